/** Warms the target of a switchover, and describes cold buffer pools. No failure here prevents a switchover. */
import type { Peers } from "../transport/rpc/calls.ts";
import { callSlow, type SlowCall } from "../transport/rpc/slow_calls.ts";
import type { Measurement, Progress } from "../schemas/warm.ts";
import type { Cluster } from "../transport/rpc/agents.ts";
import { type Gathered, statusesOf } from "../diagnosis/cluster/gather.ts";
import { oneLine, timeOf } from "../diagnosis/cluster/text.ts";
import { formatBytes } from "../../lib/units.ts";

const deadlineMs = 10_000;
/** A smaller share of missing or unmatched pages is not reported. */
const coldShare = 0.2;
/** The same after a load, which would otherwise seem complete. */
const incompleteShare = 0.05;
/** A server reads this much from disk within seconds. */
const negligibleBytes = 16 * 2 ** 20;

/** Returns true if it took so long that the cluster may have changed. */
export async function warmTarget(
  cluster: Cluster,
  to: string,
  { report, signal }: { readonly report: (line: string) => void; readonly signal?: AbortSignal },
): Promise<boolean> {
  let waited = false;
  const progress = await followWarming(cluster, to, {
    method: "warm.start",
    report,
    onWait: () => waited = true,
    ...signal && { signal },
  });
  signal?.throwIfAborted();
  const message = describeWarming(to, progress);
  if (message !== null) report(message);
  return waited || progress.reason !== null;
}

/** The warnings of a dry run. */
export async function measureTarget(cluster: Cluster, to: string) {
  const progress = await followWarming(cluster, to, { method: "warm.measure" });
  const reason = progress.reason ?? (progress.running ? "the comparison is still running" : null);
  const state = progress.measurement === null
    ? reason && `was not measured: ${oneLine(reason)}`
    : describeCold(progress.measurement);
  return state === null ? [] : [{ name: "buffer_pool_cold", message: `its buffer pool ${state}` }];
}

/** A failure becomes the reason in the result. */
export async function followWarming(
  peers: Peers,
  to: string,
  call: Omit<SlowCall<"warm.start" | "warm.measure">, "params" | "deadlineMs">,
): Promise<Progress> {
  const answer = await callSlow(peers, to, { ...call, params: {}, deadlineMs });
  if ("ok" in answer) return answer.ok;
  return { running: false, measurement: null, loadedBytes: 0, reason: answer.failed.message };
}

/** For a round that is still running. */
export function describeProgress(
  id: string,
  { measurement, loadedBytes, reason }: Progress,
): string {
  const loaded = formatBytes(loadedBytes);
  const state = measurement === null
    ? "comparing it with the primary's"
    : `loaded ${loaded}; the primary uses ${formatBytes(measurement.listedBytes)}`;
  return `Warming the buffer pool of ${id}: ${reason === null ? state : `waiting, ${reason}`}`;
}

/** Null if nothing was needed. */
export function describeWarming(id: string, progress: Progress): string | null {
  const { measurement, loadedBytes, reason } = progress;
  const pool = `buffer pool of ${id}`;
  const loaded = formatBytes(loadedBytes);
  if (reason !== null) return `Stopped warming the ${pool} after ${loaded}: ${oneLine(reason)}`;
  const cold = measurement &&
    describeCold(measurement, loadedBytes > 0 ? incompleteShare : coldShare);
  if (loadedBytes === 0) return cold && `The ${pool} ${cold}`;
  return `Loaded ${loaded} into the ${pool}${cold === null ? "" : `, which ${cold}`}`;
}

export function coldLines({ nodes }: Pick<Gathered, "nodes">): readonly string[] {
  return statusesOf(nodes).flatMap(({ id, mysqld: { bufferPool } }) => {
    const cold = bufferPool && describeCold(bufferPool);
    return cold ? `The buffer pool of ${id} ${cold} (${timeOf(bufferPool.measuredAt)}).` : [];
  });
}

function describeCold(
  { listedBytes, missingBytes, unmatchedBytes }: Measurement,
  shareMin = coldShare,
): string | null {
  const share = (bytes: number) =>
    `${Math.round(100 * bytes / listedBytes)}% of the primary's ${formatBytes(listedBytes)}`;
  if (missingBytes + unmatchedBytes <= Math.max(shareMin * listedBytes, negligibleBytes)) {
    return null;
  }
  if (missingBytes > Math.min(unmatchedBytes, coldShare * listedBytes)) {
    return `is cold: it lacks ${share(missingBytes)}`;
  }
  return `may be cold: page numbers differ for ${share(unmatchedBytes)}`;
}
