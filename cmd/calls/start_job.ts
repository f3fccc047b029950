/** Starts a job, after any routine job that prevents it has ended. */
import { type AgentCall, callPeer, isError } from "../../agent/transport/rpc/calls.ts";
import type { Result } from "../../agent/schemas/methods.ts";
import { BlockingJobs, type MemberJob, newestJobs } from "../../agent/operations/routine_jobs.ts";
import { CommandError } from "../exit.ts";
import type { Cluster, CommandContext } from "../ports.ts";
import { readMemberNames } from "./host_names.ts";
import { callError } from "../../procedures/calls.ts";

const pollMs = 1_000;
/** Allows for a slow call, and for a difference between the clocks of two hosts. */
const recentMs = 60_000;

/** The jobs to wait for. */
interface Blockers {
  readonly kinds: readonly string[];
  /** Called only after a refusal. Defaults to the local node. */
  readonly nodes?: () => Promise<readonly string[]>;
}

/** Ctrl-C ends the wait, and nothing is started then. */
export async function startWhenFree<M extends "jobs.submit" | "backup.start">(
  cluster: Cluster,
  call: AgentCall<M> & { readonly next: string },
  { kinds, nodes }: Blockers,
  context: CommandContext,
): Promise<Result<M>> {
  const blockingJobs = new BlockingJobs(cluster, kinds);
  for (;;) {
    const answer = await callPeer(cluster, cluster.local, call);
    if ("ok" in answer) return answer.ok;
    const jobs = isError(answer.failed, "refused")
      ? await blockingJobs.find(await nodes?.() ?? [cluster.local])
      : [];
    if (jobs.every((job) => endedLongBefore(job, context.env.date()))) {
      throw callError(cluster.local, answer.failed, call);
    }
    for (const job of jobs) {
      if (job.state === "running") await waitForEnd(cluster, job, context);
    }
  }
}

/** Such a job did not cause the refusal, and a second attempt would count as a second failure. */
function endedLongBefore({ endedAt }: MemberJob, date: number): boolean {
  return endedAt !== null && Date.parse(endedAt) < date - recentMs;
}

/** Also returns if the job's agent stops responding. */
async function waitForEnd(
  cluster: Cluster,
  { node, number, kind }: MemberJob,
  { env, services }: CommandContext,
): Promise<void> {
  using screen = await services.openScreen();
  const names = await readMemberNames(cluster);
  const job = `job ${number} (${kind}) on ${names.of(node)}`;
  env.report(`Waiting for ${job} to end; Ctrl-C cancels this command`);
  for (;;) {
    await screen.wait(pollMs);
    const [newest] = await newestJobs(cluster, [node]);
    if (screen.detached) {
      throw new CommandError(`Nothing was started: the wait for ${job} was canceled`, {
        next: `repeat the command later, or run "xenon jobs cancel ${number}" there first`,
      });
    }
    if (newest?.number !== number || newest.state !== "running") return;
  }
}
