/** Verification in one agent: its job kind, its schedule and its reports. */
import * as v from "valibot";
import type { JobTask } from "../../../../backup/job/ports.ts";
import { gatherCluster } from "../../../diagnosis/cluster/gather.ts";
import { isDisplaced, type JobKind, type Jobs } from "../../process/jobs/jobs.ts";
import { refusing, serve } from "../../../transport/rpc/serve.ts";
import { RpcError } from "../../../schemas/rpc.ts";
import { callMs, VerifyJob, type VerifyOptions } from "./job.ts";
import { firstCheckpoint } from "../../../operations/verify/members.ts";
import {
  type Checkpoint,
  checkpointSchema,
  requestSchema,
  type VerifyRequest,
} from "../../../schemas/verify.ts";
import { Connection } from "../../../../mysql/client/client.ts";
import { loginMsMax } from "../../../../mysql/client/slow_logins.ts";
import { ComparisonSession } from "../../../../mysql/verify/comparison_session.ts";
import { createCluster } from "../../../transport/rpc/agents.ts";
import { isProven } from "../../../operations/verify/report.ts";
import { AutomaticVerification } from "./automatic.ts";
import { SessionCalls } from "./session_calls.ts";
import type { AgentContext } from "../../context.ts";

export function openVerification(
  context: AgentContext & Pick<VerifyOptions, "upstream">,
  jobs: () => Jobs,
  resources: AsyncDisposableStack,
) {
  const { self, clock, config, peers, endpoint } = context;
  // These are not the agent's own sessions, so a fence or a promotion kills them like any client.
  const connect = () =>
    Connection.connect({ ...endpoint, connectMs: loginMsMax, programName: "xenon-verify" });
  const sessions = resources.use(new SessionCalls(clock, () => ComparisonSession.open(connect)));
  const cluster = createCluster(peers, self);
  const automatic = resources.use(new AutomaticVerification({ ...context, jobs }));
  const savedCheckpoint = (task: JobTask, { resume, background }: VerifyRequest) => {
    if (task.checkpoint !== null) return checkpointOf(jobs(), task.number);
    if (background) return cleanCheckpoint(jobs(), resume);
    return resume === null ? null : checkpointOf(jobs(), resume);
  };
  const compare = async (task: JobTask, request: VerifyRequest) => {
    if (request.upstream && task.checkpoint === null) await context.upstream();
    const checkpoint = savedCheckpoint(task, request) ??
      firstCheckpoint(await gatherCluster(cluster, callMs), request);
    const maxLagMs = request.maxLagMs ?? config.verify.maxLagMs;
    const options = { ...context, cluster, maxLagMs, background: request.background === true };
    return await new VerifyJob(options, task, checkpoint).run();
  };
  const kind: JobKind = {
    accept: decodeRequest,
    async run(task) {
      const request = decodeRequest(task.request);
      if (!request.background) return await compare(task, request);
      task.report('This run has started automatically; "xenon cluster verify --cancel" stops it');
      try {
        return await untilDisplaced(task, (guarded) => compare(guarded, request));
      } finally {
        const hasSaved = jobs().checkpoint(task.number) !== null;
        if (isDisplaced(task.signal)) automatic.displaced(hasSaved ? task.number : request.resume);
      }
    },
  };
  const methods = serve({
    "verify.report": ({ job }) => refusing(() => checkpointOf(jobs(), job).report),
    "verify.request": () =>
      refusing(async () => ({ started: await automatic.start() === "started" })),
  });
  return { kind, methods: { ...sessions.methods(), ...methods } };
}

/**
 * Ends as soon as another job displaces it, because that job must not wait for a call to a member
 * that does not respond. `run` then finishes without any effect on the journal.
 */
async function untilDisplaced(task: JobTask, run: (task: JobTask) => Promise<string>) {
  const { signal } = task;
  let saving = Promise.resolve();
  const displaced = Promise.withResolvers<never>();
  signal.addEventListener("abort", () => {
    if (isDisplaced(signal)) {
      void saving.catch(() => {}).then(() => displaced.reject(signal.reason));
    }
  });
  return await Promise.race([
    displaced.promise,
    run({
      ...task,
      report: (line, kind) => void (isDisplaced(signal) || task.report(line, kind)),
      progress: (progress) => void (isDisplaced(signal) || task.progress(progress)),
      save: (step) => isDisplaced(signal) ? Promise.resolve() : saving = task.save(step),
    }),
  ]);
}

/** Null unless the job has found only equal data. A difference may be repaired before the next run. */
function cleanCheckpoint(jobs: Jobs, job: number | null): Checkpoint | null {
  if (job === null || !jobs.list().some(({ number }) => number === job)) return null;
  const decoded = v.safeParse(checkpointSchema, jobs.checkpoint(job));
  if (!decoded.success) return null;
  const { report, current } = decoded.output;
  return [...report.differences, ...current?.differences ?? []].some(isProven)
    ? null
    : decoded.output;
}

function checkpointOf(jobs: Jobs, job: number): Checkpoint {
  const decoded = v.safeParse(checkpointSchema, jobs.checkpoint(job));
  if (decoded.success) return decoded.output;
  throw new Error(`Job ${job} has compared nothing: run "xenon cluster verify"`);
}

function decodeRequest(request: unknown) {
  const decoded = v.safeParse(requestSchema, request);
  if (decoded.success) return decoded.output;
  throw new RpcError("invalidParams", `Invalid verify request: ${v.summarize(decoded.issues)}`);
}
