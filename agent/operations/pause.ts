/**
 * Pauses and resumes automatic failovers. Every reachable member stores the pause, and the others learn of it
 * from the leader.
 */
import { formatDuration } from "../../raft/model/reason_messages.ts";
import { type Cluster, Refusal } from "../transport/rpc/agents.ts";
import { hasServingPrimary } from "../diagnosis/cluster/conditions.ts";
import { type ClusterView, roundDeadlineMs, statusesOf } from "../diagnosis/cluster/gather.ts";
import { listed, timeOf } from "../diagnosis/cluster/text.ts";
import { assessCluster, pauseOf } from "../diagnosis/cluster/verdict.ts";
import { callPeer, isError } from "../transport/rpc/calls.ts";

export interface PauseOptions {
  /** Milliseconds since 1970. */
  readonly date: number;
  readonly deadlineMs: number;
  /** Runs the checks and changes nothing. */
  readonly dryRun?: boolean;
}

export interface Pause extends PauseOptions {
  readonly forMs: number;
  readonly reason: string;
}

/** The keys appear in JSON output and must not change. */
export interface PauseResult {
  readonly paused: boolean;
  readonly until: string | null;
  readonly reason: string;
  readonly message: string;
  /** The members that stored it. */
  readonly told: readonly string[];
  /** The members that did not. */
  readonly unreachable: readonly string[];
}

const repeat = "check xenon cluster status, then repeat the command";

/** Starts a pause, or replaces the current one. */
export async function startPause(
  cluster: Cluster,
  gathered: ClusterView,
  pause: Pause,
): Promise<PauseResult> {
  if (!hasServingPrimary(gathered)) {
    throw new Refusal(
      `Cannot pause failovers without a writable primary. ${assessCluster(gathered).message}`,
      {
        next: "run xenon why, and pause them once there is a primary",
      },
    );
  }
  const { forMs, reason, date, dryRun } = pause;
  const stored = await store(cluster, gathered, pause);
  const until = new Date(date + forMs).toISOString();
  const end = timeOf(until);
  const message =
    `Failovers ${dryRun ? "would be" : "are"} paused for ${formatDuration(forMs)}, until ${end}: ` +
    `${gathered.view.id} remains the primary, and no replica is promoted automatically`;
  return { paused: true, until, reason, message, ...stored };
}

/** Ends a pause or a cooldown. If there is no primary, an election follows. */
export async function endPause(
  cluster: Cluster,
  gathered: ClusterView,
  options: PauseOptions,
): Promise<PauseResult> {
  await refuseDuringRelease(cluster, gathered);
  const stored = await store(cluster, gathered, { ...options, forMs: 0, reason: "" });
  const message = resumeMessage(gathered, options);
  return { paused: false, until: null, reason: "", message, ...stored };
}

function resumeMessage({ nodes, view }: ClusterView, { dryRun }: PauseOptions): string {
  const ends = dryRun ? "would end" : "has ended";
  if (pauseOf(nodes) !== null) return `The pause ${ends}: automatic failover is on`;
  if (view?.cooldown) return `The cooldown ${ends}: a slow primary is replaced as usual`;
  return "Failovers were not paused";
}

export function pauseLines({ message, unreachable }: PauseResult): readonly string[] {
  if (unreachable.length === 0) return [message];
  return [
    message,
    `${listed(unreachable, "and")} did not respond, and will learn of it from the leader`,
  ];
}

/** The primary of an unfinished release is writable without a leader, and an election would block its commits. */
async function refuseDuringRelease(cluster: Cluster, { nodes }: ClusterView): Promise<void> {
  const call = { method: "release.inspect", params: {}, deadlineMs: roundDeadlineMs } as const;
  const outside = statusesOf(nodes).filter((status) => status.cluster === null);
  await Promise.all(outside.map(async ({ id }) => {
    const answer = await callPeer(cluster, id, call);
    if ("failed" in answer && isError(answer.failed, "version")) {
      throw new Refusal(`Cannot resume failovers: ${answer.failed.message}`, { next: repeat });
    }
    const released = "ok" in answer ? answer.ok.released : null;
    if (released?.finished !== false || released.plan.primary !== id) return;
    throw new Refusal(`Cannot resume failovers: the primary ${id} has left the cluster`, {
      next: "finish that with xenon cluster release; xenon cluster add adopts the servers again",
    });
  }));
}

/** A quorum must store it, so that every election includes a voter that knows of it. */
async function store(
  cluster: Cluster,
  gathered: ClusterView,
  { forMs, reason, date, deadlineMs, dryRun }: Pause,
): Promise<Pick<PauseResult, "told" | "unreachable">> {
  const { nodes, view } = gathered;
  const cannot = `Cannot ${forMs === 0 ? "resume" : "pause"} failovers`;
  if (view === null) {
    throw new Refusal(`${cannot}: ${assessCluster(gathered).message}`, { next: repeat });
  }
  const reachable = statusesOf(nodes);
  const last = Math.max(...reachable.map(({ pause }) => pause?.number ?? 0));
  // The time makes it unlikely that two operators choose the same number.
  const params = { number: Math.max(last + 1, Math.floor(date)), forMs, reason };
  const answers = await Promise.all(reachable.map(async ({ id }) => {
    if (dryRun) return { id, reason: null };
    const answer = await callPeer(cluster, id, { method: "raft.pause", params, deadlineMs });
    return { id, reason: "ok" in answer ? null : answer.failed.message };
  }));
  const told = answers.filter(({ reason }) => reason === null).map(({ id }) => id);
  const unreachable = nodes.map(({ id }) => id).filter((id) => !told.includes(id));
  const voters = told.filter((id) => view.voters.includes(id)).length;
  if (voters >= view.quorum.q) return { told, unreachable };
  const details = answers.flatMap(({ id, reason }) => reason === null ? [] : `${id}: ${reason}`);
  const stored = dryRun ? "could store" : "stored";
  throw new Refusal(
    `${cannot} on the whole cluster: ${voters} of ${view.voters.length} voters ${stored} it, ` +
      `and the quorum is ${view.quorum.q}`,
    { details, next: repeat },
  );
}
