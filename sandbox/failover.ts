/** Injects a fault on the primary, waits for the failover and reports its timing. */
import type { Cluster } from "./cluster.ts";
import type { ClusterNode } from "./cluster_node.ts";
import { nullOnTimeout, waitFor } from "./wait.ts";
import { type Ledger, longestGap } from "./ledger.ts";
import { describePhases, phasesOf, readLogs } from "./timeline.ts";
import { pause } from "../lib/real_clock.ts";

export interface FailoverOptions {
  readonly cluster: Cluster;
  readonly ledger: Ledger;
  readonly report: (message: string) => void;
  readonly fault: (leader: ClusterNode) => Promise<void>;
  /** Short description of the fault. */
  readonly what: string;
}

/** The new primary, or null if none was elected in time. */
export interface Failover {
  readonly former: ClusterNode;
  readonly leader: ClusterNode | null;
  /** Write downtime: the longest gap between two acknowledged writes. */
  readonly outageMs: number;
}

const failoverMs = 30_000;
const settleMs = 1_500;
const writeMs = 10_000;

/** Injects the fault, waits for the new primary's first write, and prints the timeline. */
export async function failOver(options: FailoverOptions): Promise<Failover> {
  const { cluster, ledger, report, fault, what } = options;
  const former = await cluster.waitForPrimary();
  const firstAt = performance.now();
  report(`${what} on the primary ${former.id} (MySQL at ${former.mysql})`);
  const faultAt = performance.now();
  await fault(former);
  const leader = await nullOnTimeout(
    cluster.waitForPrimary({ except: former, deadlineMs: failoverMs }),
  );
  if (leader === null) {
    report(`No new primary after ${failoverMs / 1000} s`);
    return { former, leader: null, outageMs: performance.now() - faultAt };
  }
  const first = await nullOnTimeout(
    waitFor(() => firstWrite(ledger, leader, faultAt), "no write", writeMs),
  );
  await pause(settleMs);
  const gap = longestGap(ledger.acknowledged, { fromAt: firstAt, untilAt: performance.now() });
  const wallAt = performance.timeOrigin + faultAt;
  for (const line of describePhases(phasesOf(readLogs(cluster.nodes, wallAt), wallAt))) {
    report(line);
  }
  const outcome = first === null
    ? "No write was acknowledged after the fault"
    : `First write acknowledged ${Math.round(first - faultAt)} ms after the fault`;
  const downtimeMs = Math.round(gap.ms);
  report(
    `Failover complete: ${leader.id} is the primary. ${outcome}. Write downtime: ${downtimeMs} ms`,
  );
  return { former, leader, outageMs: gap.ms };
}

/** Monotonic time of the first write that the given primary acknowledged after a given time. */
export function firstWrite(ledger: Ledger, leader: ClusterNode, afterAt: number): number | null {
  const found = ledger.acknowledged.find(({ at, server }) =>
    at > afterAt && server === leader.mysql
  );
  return found?.at ?? null;
}

const rejoinMs = 40_000;
/**
 * A rebuilt replica must apply all earlier writes. On a busy machine it may still lag afterwards.
 */
const appliedMs = 12_000;

/** Waits until the old primary is a replica, or reports why it cannot become one. */
export async function waitForRejoin(
  cluster: Cluster,
  former: ClusterNode,
  report: (message: string) => void,
): Promise<"following" | "invalid" | "absent"> {
  const rejoined = async () => {
    const status = await former.status();
    if (status?.role === "INVALID") return { kind: "invalid", message: status.sentence } as const;
    const threads = status?.mysql.receiverRunning && status.mysql.applierRunning;
    return status?.role === "FOLLOWER" && status.leader !== "" && threads
      ? { kind: "following", message: status.sentence } as const
      : null;
  };
  const found = await nullOnTimeout(waitFor(rejoined, "no rejoin", rejoinMs));
  if (found === null) {
    const status = await former.status();
    const state = status?.sentence ?? "no response";
    report(`${former.id} has not rejoined after ${rejoinMs / 1000} s: ${state}`);
    return "absent";
  }
  report(`${former.id} restarted: ${found.message}`);
  if (found.kind === "following") {
    await nullOnTimeout(cluster.waitHealthy(rejoinMs));
    await nullOnTimeout(cluster.waitApplied(appliedMs));
  }
  return found.kind;
}
