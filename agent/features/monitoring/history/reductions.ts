/** The history events for the beginning and the end of a lowered wait count. */
import { plural } from "../../../../lib/text.ts";
import { isLowered, sameVoters } from "../../../../raft/model/quorum.ts";
import type { State } from "../../../../raft/model/state.ts";
import { describeCopies } from "../../../diagnosis/cluster/redundancy.ts";
import type { RedundancyKind } from "../../../schemas/history.ts";

/** Only the leader records them. */
export function reductionEvent(
  { durable: before }: State,
  { durable: after, role }: State,
): { readonly kind: RedundancyKind; readonly message: string } | null {
  if (role !== "leader" || before.membership === null || after.membership === null) return null;
  const { reduced } = after.membership;
  if (reduced) {
    if (isLowered(before) || !isLowered(after)) return null;
    const copies = describeCopies(reduced);
    const message = `Too few replicas can acknowledge: new writes may exist ${copies}`;
    return { kind: "redundancy_reduced", message };
  }
  const ended = before.membership.reduced;
  // A forced failover also drops the record, but restores nothing.
  if (!ended || !sameVoters(before.membership, after.membership)) return null;
  const wasUnused = ended.term === after.term && !isLowered(before);
  const message = `Every write is on the primary and ${plural(ended.k + 1, "replica")} again`;
  return wasUnused ? null : { kind: "redundancy_restored", message };
}
