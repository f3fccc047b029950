/** What planned work needs to know about a wait count that a primary with a witness can lower. */
import { continueAloneCommand } from "../../backup/rebuild/cluster_problems.ts";
import { pollUntil } from "../../lib/clock.ts";
import { hasServingPrimary, isAcknowledging } from "../diagnosis/cluster/conditions.ts";
import {
  gatherCluster,
  type Gathered,
  roundDeadlineMs,
  statusesOf,
} from "../diagnosis/cluster/gather.ts";
import { fullCount } from "../diagnosis/cluster/redundancy.ts";
import type { NodeStatus } from "../schemas/status.ts";
import { type Cluster, Refusal } from "../transport/rpc/agents.ts";
import { callPeer } from "../transport/rpc/calls.ts";

const raising = { everyMs: 500, limitMs: 60_000 };
/** The fence of a busy primary, an election and a promotion. */
const suspending = { everyMs: 250, limitMs: 120_000 };

export interface Waiting {
  readonly cluster: Cluster;
  readonly clock: Parameters<typeof pollUntil>[0];
}

/** An addition to a warning that writes will stop. Empty unless the setting would prevent that. */
export function continueAloneHint({ nodes, view: { witness, quorum, pair } }: Gathered): string {
  const isSupported = statusesOf(nodes).every(({ lowestCount }) => lowestCount !== undefined);
  return isSupported && (pair || witness !== null && quorum.n === 3)
    ? ` (after "${continueAloneCommand}", one server continues alone)`
    : "";
}

/** Whether the count is lowered, although enough replicas are back. */
export function isRaiseDue({ nodes, view }: Gathered, isBack = isAcknowledging): boolean {
  const back = statusesOf(nodes).filter((status) =>
    status.id !== view.leader && view.voters.includes(status.id) && isBack(status)
  );
  return Boolean(view.reduced) && back.length >= fullCount(view);
}

/**
 * Makes the primary reject writes instead of letting them wait, because waiting commits block a copy. It
 * allows them again by itself. See `raft/membership/suspension.ts`.
 */
export async function suspendWrites(
  { cluster, clock }: Waiting,
  leader: string,
  report: (line: string) => void,
): Promise<void> {
  const call = { method: "cluster.suspendWrites", params: {}, deadlineMs: 30_000 } as const;
  const answer = await callPeer(cluster, leader, call);
  const next = "see xenon why, and repeat the command";
  if ("failed" in answer) {
    throw new Refusal(`Cannot suspend the writes on ${leader}: ${answer.failed.message}`, { next });
  }
  report(`No replica acknowledges, so ${leader} rejects writes until this server does`);
  const isLowered = await pollUntil(clock, suspending, async () => {
    const gathered = await gatherCluster({ ...cluster, local: leader }, roundDeadlineMs);
    if (!hasServingPrimary(gathered)) return false;
    // The missing replica may have returned.
    const { view } = gathered;
    return view.readOnly === null || view.quorum.k < fullCount(view);
  });
  if (!isLowered) throw new Refusal(`${leader} has not become a read-only primary`, { next });
}

/**
 * The last step of a job or a join that has started this member's server. It ends with a warning instead
 * of an error, because the cause may be on another member.
 */
export async function awaitFullCount(
  { cluster, clock }: Waiting,
  status: () => NodeStatus,
  { signal, report }: { readonly signal?: AbortSignal; readonly report: (line: string) => void },
): Promise<void> {
  if (!status().reduced && !status().readOnly?.suspended) return;
  report("Waiting for the primary to return to its usual number of acknowledgements");
  let isLowered = true;
  await pollUntil(clock, raising, async () => {
    const gathered = await gatherCluster(cluster, roundDeadlineMs);
    if (signal?.aborted || gathered.view === null) return true;
    const { reduced, readOnly, readOnlyPrimary, pause } = gathered.view;
    isLowered = Boolean(reduced);
    // The list allows writes before the server does.
    const isOpening = readOnly === null && readOnlyPrimary && !pause?.leftMs;
    if (!reduced && (readOnly?.suspended || isOpening)) return false;
    // This server's receiver may not have connected yet.
    return !isRaiseDue(gathered, (one) => one.id === cluster.local || isAcknowledging(one));
  });
  if (isLowered) report('warning: the wait count is still lowered: see "xenon why"');
}
