/**
 * The job of `xenon cluster restart`. It reads the roles again before each member, so a failover
 * only changes the order. A cancellation takes effect when the current member is running again.
 */
import type { JobTask } from "../../../../backup/job/ports.ts";
import { wait, waitUnless } from "../../../../lib/clock.ts";
import { messageOf, plural } from "../../../../lib/text.ts";
import { callPeer, isError } from "../../../transport/rpc/calls.ts";
import { encodeSubmitParams } from "../../../schemas/jobs.ts";
import {
  type ClusterRestartRequest,
  restartKinds,
  type RestartPhase,
  type RestartProgress,
  type ServerRestartRequest,
} from "../../../schemas/restart.ts";
import type { NodeStatus } from "../../../schemas/status.ts";
import { type Cluster, Refusal } from "../../../transport/rpc/agents.ts";
import {
  caughtUp,
  type Condition,
  hasWarning,
  primaryServesClients,
  unhealthy,
} from "../../../diagnosis/cluster/conditions.ts";
import { gatherCluster, type Gathered, statusesOf } from "../../../diagnosis/cluster/gather.ts";
import {
  describeDivergence,
  describeJob,
  hasReason,
  hasSuccessor,
  isServerDown,
  operatorHold,
  planRestart,
  restartCallMs,
  restartOrder,
  runningJobs,
} from "../../../operations/restart_plan.ts";
import { BlockingJobs } from "../../../operations/routine_jobs.ts";
import { eventWarnings, planSwitchover, runSwitchover } from "../../../operations/switchover.ts";
import { oneLine } from "../../../diagnosis/cluster/text.ts";
import { clientObstacles } from "../../../operations/upgrade_checks.ts";
import { assessCluster } from "../../../diagnosis/cluster/verdict.ts";
import { warmTarget } from "../../../operations/warm.ts";
import type { Context } from "../../context.ts";
import { readJobToEnd, requireDone } from "../../../operations/job_pages.ts";
import { seriesOf } from "../../../../backup/restore/ranges.ts";
import { isRaiseDue } from "../../../operations/wait_count.ts";

/** The restart of the local server, as a job of its own or within a cluster restart. */
export interface ServerRestartTask extends Pick<JobTask, "number" | "signal" | "report"> {
  readonly request: ServerRestartRequest;
  /** Where to begin. */
  readonly phase: RestartPhase;
  readonly save: (phase: RestartPhase) => Promise<void>;
}

export interface ClusterRestartOptions extends Pick<Context, "clock" | "date"> {
  readonly cluster: Cluster;
  readonly restartServer: (task: ServerRestartTask) => Promise<string>;
}

/** A fault ends the job if it lasts. Work that grows with the data, and other jobs, have no time limit. */
interface Delay {
  readonly kind: "fault" | "work" | "job";
  readonly message: string;
}

const pollMs = 500;
const faultMsMax = 120_000;
const reportEveryMs = 10_000;
const switchoverMs = 25_000;
/** Few attempts, because each may interrupt writes. */
const switchoversMax = 3;
const switchoverRetryMs = 30_000;
/** An agent that returns later than this stops no further server, because nobody expects it. */
const resumeMsMax = 3_600_000;

/** `saved` is the checkpoint of an earlier agent process, or null. */
export async function restartCluster(
  options: ClusterRestartOptions,
  task: JobTask & { readonly request: ClusterRestartRequest },
  saved: RestartProgress | null,
): Promise<string> {
  if (saved !== null) return await new ClusterRestart(options, task, saved).run();
  if (task.resumed) throw new Error("The agent restarted during the checks: repeat the command");
  const date = options.date();
  const plan = await planRestart(options.cluster, task.request, { date, ownJob: task.number })
    .catch((error) => Promise.reject(new Error(withDetails(error))));
  return await new ClusterRestart(options, task, {
    savedAt: date,
    upgrade: task.request.upgrade,
    remaining: plan.restart,
    restarted: plan.alreadyRestarted,
    current: null,
    finished: false,
  }).run();
}

class ClusterRestart {
  readonly #options: ClusterRestartOptions;
  readonly #task: JobTask;
  readonly #request: ClusterRestartRequest;
  readonly #blockingJobs: BlockingJobs;
  #progress: RestartProgress;
  #failedSwitchovers = 0;
  #warmed: string | undefined;

  constructor(
    options: ClusterRestartOptions,
    task: JobTask & { readonly request: ClusterRestartRequest },
    progress: RestartProgress,
  ) {
    this.#options = options;
    this.#task = task;
    this.#request = task.request;
    this.#blockingJobs = new BlockingJobs(options.cluster);
    this.#progress = progress;
  }

  async run(): Promise<string> {
    try {
      await this.#restartAll();
    } catch (error) {
      if (this.#task.agentIsStopping()) throw error;
      this.#task.report(await this.#verdict());
      const { remaining } = this.#progress;
      const left = remaining.length === 0 ? "" : ` Not finished: ${remaining.join(", ")}.`;
      const message = withDetails(error).replace(/\.$/, "");
      throw new Error(
        `${message}.${left} Once the cause is corrected, repeat the command to continue`,
        { cause: error },
      );
    }
    const servers = plural(this.#progress.restarted.length, "server");
    return `Restarted ${servers}. ${await this.#verdict()}`;
  }

  async #restartAll(): Promise<void> {
    const expired = this.#options.date() - this.#progress.savedAt > resumeMsMax;
    await this.#save({});
    await this.#finishCurrent();
    if (expired) throw new Error("The agent restarted over an hour after the last step began");
    while (true) {
      const inSync = caughtUp();
      const { gathered, next } = await this.#retry((gathered) =>
        this.#nextMember(gathered, inSync)
      );
      if (next === undefined) return await this.#save({ finished: true });
      if (next.role === "LEADER" && hasSuccessor(gathered)) await this.#switchOver(next.id);
      else await this.#restart(next);
    }
  }

  /** The next member, once the cluster can do without it. There is none after the last. */
  async #nextMember(gathered: Gathered, inSync: Condition) {
    const { remaining, restarted } = this.#progress;
    const gone = remaining.find((id) => !gathered.view.members.includes(id));
    if (gone !== undefined) return fault(`${gone} is no longer a member`);
    const errant = this.#checkDivergence(gathered);
    if (errant !== null) return errant;
    const [job] = await runningJobs(this.#options.cluster, gathered, this.#task.number);
    if (job !== undefined && remaining.length > 0) {
      // Two cluster restarts would wait for each other.
      return (job.kind === restartKinds.cluster ? fault : otherJob)(describeJob(job));
    }
    const [next] = restartOrder(gathered, remaining);
    if (next !== undefined && isServerDown(next)) return { gathered, next };
    const nodes = gathered.nodes.filter(({ id }) =>
      id === gathered.view.leader || (id !== next?.id && !this.#request.skip.includes(id))
    );
    const unready = statusesOf(nodes).find((status) =>
      restarted.includes(status.id) && hasReason(status, "server_unfit", "server_unavailable")
    );
    const [problem] = [
      primaryServesClients(gathered),
      ...nodes.map((node) => unhealthy(node, gathered.view)),
      unready &&
      `${unready.id} could not be promoted: ${oneLine(unready.ineligible?.message ?? "")}`,
    ].filter((message) => typeof message === "string");
    if (problem !== undefined) return fault(problem);
    const uncertain = statusesOf(nodes).find((status) =>
      gathered.view.voters.includes(status.id) && hasReason(status, "transactions_uncertain")
    );
    const behind = uncertain ? `${uncertain.id} is catching up` : inSync({ ...gathered, nodes });
    if (behind !== null) return work(behind);
    if (isRaiseDue(gathered)) return work("the primary has not raised its wait count again yet");
    return await this.#checkClients(gathered) ?? { gathered, next };
  }

  /** A diverged member cannot take over. If it wrote at its start, the others would diverge too. */
  #checkDivergence({ nodes }: Gathered): Delay | null {
    const status = statusesOf(nodes).filter(({ id }) => !this.#request.skip.includes(id)).find(
      (status) => status.mayHaveDiverged,
    );
    if (status === undefined) return null;
    const message = describeDivergence(status, this.#progress);
    if (hasWarning(status, "diverged")) throw new Error(message);
    return fault(message);
  }

  /**
   * Stops at the first restarted member on which applications would fail, while the others can still
   * replace the primary. An upgraded member that cannot be checked is a fault.
   */
  async #checkClients({ view, nodes }: Gathered): Promise<Delay | null> {
    const { leader: primary, voters } = view;
    const { restarted, remaining } = this.#progress;
    if (!remaining.includes(primary)) return null;
    const seriesOn = (node: string) =>
      seriesOf(statusesOf(nodes).find(({ id }) => id === node)?.mysql.version ?? "");
    const replicas = restarted.filter((id) => voters.includes(id));
    const upgraded = replicas.filter((id) => seriesOn(id) !== seriesOn(primary));
    const servers = { primary, replicas, upgraded };
    const { obstacles, unchecked } = await clientObstacles(this.#options.cluster, servers);
    if (obstacles.length > 0) {
      throw new Error(`Stopped before the switchover. ${obstacles.join("; ")}`);
    }
    if (unchecked.length === 0) return null;
    return fault(
      `${unchecked.join("; ")}. Correct that, or test the applications on ${upgraded[0]} and ` +
        `run "xenon cluster switchover --to ${upgraded[0]}"`,
    );
  }

  async #switchOver(from: string): Promise<void> {
    const { cluster, clock } = this.#options;
    const { plan } = await this.#retry(async (gathered) => {
      if (gathered.view.leader !== from) return { plan: null };
      try {
        const options = { preferred: this.#warmed, force: this.#request.force, timing: clock };
        return { plan: await planSwitchover(cluster, gathered, options) };
      } catch (error) {
        if (error instanceof Refusal) return fault(withDetails(error));
        throw error;
      }
    });
    if (plan === null) return;
    const { report, signal } = this.#task;
    if (this.#request.warm !== false && this.#warmed === undefined) {
      this.#warmed = plan.to;
      // The caller checks the cluster again.
      if (await warmTarget(cluster, plan.to, this.#task)) return;
    }
    for (const { message } of eventWarnings(plan)) report(`Warning for ${plan.to}: ${message}`);
    report(`Switching over from ${from} to ${plan.to}`);
    const limits = { deadlineMs: switchoverMs, timing: clock };
    try {
      report((await runSwitchover(cluster, plan, limits)).message);
    } catch (error) {
      if (!(error instanceof Refusal) || ++this.#failedSwitchovers >= switchoversMax) throw error;
      report(messageOf(error));
      report(`Trying again in ${switchoverRetryMs / 1_000} s`);
      await waitUnless(signal, clock, switchoverRetryMs);
    }
  }

  async #restart(status: NodeStatus): Promise<void> {
    const { id: node } = status;
    const hold = operatorHold(status);
    if (hold !== null) throw new Error(hold);
    const { remaining, restarted } = this.#progress;
    const position = `${restarted.length + 1} of ${restarted.length + remaining.length}`;
    const isLocal = node === this.#options.cluster.local;
    const current = isLocal ? { node, phase: "check" as const } : await this.#submit(node);
    // The caller waits for the other job, and checks the cluster again.
    if (current === null) return;
    this.#task.report(`Restarting MySQL on ${node} (${position})`);
    await this.#save({ current });
    await this.#finishCurrent();
  }

  get #serverRequest(): ServerRestartRequest {
    const { upgrade, force } = this.#request;
    return { upgrade, force, coordinator: this.#options.cluster.local };
  }

  /** Null if a routine job has started on the member since the checks. */
  async #submit(node: string): Promise<RestartProgress["current"]> {
    const params = encodeSubmitParams(restartKinds.server, this.#serverRequest);
    const call = { method: "jobs.submit", params, deadlineMs: restartCallMs } as const;
    const answer = await callPeer(this.#options.cluster, node, call);
    if ("ok" in answer) return { node, job: answer.ok.number };
    const blocking = isError(answer.failed, "refused") ? await this.#blockingJobs.find([node]) : [];
    if (blocking.length > 0) return null;
    throw new Error(`${node}: ${answer.failed.message}`);
  }

  async #finishCurrent(): Promise<void> {
    const { current, remaining, restarted } = this.#progress;
    if (current === null) return;
    const { node } = current;
    const report = (line: string) => this.#task.report(`  ${line}`);
    try {
      report(
        "job" in current ? await this.#follow(current, report) : await this.#options.restartServer({
          ...this.#task,
          request: this.#serverRequest,
          phase: current.phase,
          save: (phase) => this.#save({ current: { node, phase } }),
          report,
        }),
      );
    } catch (error) {
      throw new Error(`${node}: ${messageOf(error)}`, { cause: error });
    }
    await this.#save({
      current: null,
      remaining: remaining.filter((id) => id !== node),
      restarted: [...restarted, node],
    });
  }

  /** Relays the output of a member's job, also across a restart of its agent. Returns its result. */
  async #follow(
    { node, job: number }: { readonly node: string; readonly job: number },
    report: (line: string) => void,
  ): Promise<string> {
    const { cluster, clock } = this.#options;
    const followed = { node, number, deadlineMs: restartCallMs, outageMsMax: faultMsMax };
    const result = await readJobToEnd(cluster, followed, {
      now: () => clock.now(),
      sleep: (ms) => wait(clock, ms),
      onPage({ job, lines }) {
        for (const line of job.state === "running" ? lines : lines.slice(0, -1)) report(line);
      },
    });
    return requireDone(result);
  }

  /** Repeats `attempt` with a new view of the cluster for as long as it returns a delay. */
  async #retry<T extends object>(attempt: (gathered: Gathered) => Promise<T | Delay>): Promise<T> {
    const { cluster, clock } = this.#options;
    const { signal, report } = this.#task;
    let healthyAt = clock.now();
    let reportedAt = clock.now();
    let reported = "";
    for (;; await waitUnless(signal, clock, pollMs)) {
      const gathered = await gatherCluster(cluster, restartCallMs);
      const result = gathered.view === null ? fault("no agent responds") : await attempt(gathered);
      signal.throwIfAborted();
      if (!("message" in result)) return result;
      if (result.kind !== "fault") healthyAt = clock.now();
      if (clock.now() - healthyAt >= faultMsMax) {
        throw new Error(`Stopped after waiting ${faultMsMax / 1_000} s: ${result.message}`);
      }
      // A job can run for hours, so it is reported immediately and only once.
      const isDue = result.kind === "job"
        ? result.message !== reported
        : clock.now() - reportedAt >= reportEveryMs;
      if (!isDue) continue;
      reported = result.message;
      reportedAt = clock.now();
      report(`Waiting: ${result.message}`);
    }
  }

  async #save(change: Partial<RestartProgress>): Promise<void> {
    this.#progress = { ...this.#progress, ...change, savedAt: this.#options.date() };
    await this.#task.save({ step: this.#progress.current?.node ?? "", checkpoint: this.#progress });
  }

  async #verdict(): Promise<string> {
    return assessCluster(await gatherCluster(this.#options.cluster, restartCallMs)).message;
  }
}

function fault(message: string): Delay {
  return { kind: "fault", message };
}

function work(message: string): Delay {
  return { kind: "work", message };
}

function otherJob(message: string): Delay {
  return { kind: "job", message };
}

function withDetails(error: unknown): string {
  return [messageOf(error), ...error instanceof Refusal ? error.details : []].join("; ");
}
