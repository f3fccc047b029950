/** Decides whether a cluster continues its history in the repository or starts a new one. */
import {
  contains,
  count,
  formatLine,
  type GtidSet,
  intersect,
  isEmpty,
  union,
} from "../../mysql/gtid.ts";
import { type Catalog, coveredBy, lineageOf, unionOf } from "../repository/catalog.ts";
import type { History } from "../repository/records.ts";

export interface ClusterPosition {
  readonly cluster: string;
  /** The term of the last forced failover; 0 if there was none. */
  readonly forcedTerm: number;
  readonly committed: GtidSet;
  /** After a restart of the agent, the committed set may briefly be behind both this and the archive. */
  readonly executed: GtidSet;
}

export type HistoryChoice =
  | { readonly kind: "continue" | "start"; readonly history: History }
  /** The repository shares no transaction with this cluster. */
  | { readonly kind: "foreign"; readonly cluster: string };

export function chooseHistory(
  catalog: Catalog,
  { cluster, forcedTerm, committed, executed }: ClusterPosition,
  now: number,
): HistoryChoice {
  const start = (reason: History["reason"], parent: History | null): HistoryChoice => ({
    kind: "start",
    history: {
      number: (catalog.histories.at(-1)?.number ?? 0) + 1,
      cluster,
      forcedTerm,
      parent: parent?.number ?? null,
      start: formatLine(parent === null ? committed : shared(parent)),
      reason,
      createdAt: now,
    },
  });
  const gtids = union(committed, executed);
  const shared = (history: History) => intersect(storedIn(catalog, history), gtids);
  const own = catalog.histories.findLast((history) => history.cluster === cluster);
  if (own !== undefined) {
    if (forcedTerm > own.forcedTerm) return start("forced_failover", own);
    if (contains(gtids, storedIn(catalog, own))) return { kind: "continue", history: own };
    return start("lost_transactions", own);
  }
  const closest = catalog.histories.toSorted((a, b) => Number(count(shared(a)) - count(shared(b))))
    .at(-1);
  if (closest === undefined) return start("first", null);
  if (isEmpty(shared(closest))) return { kind: "foreign", cluster: closest.cluster };
  return start("restore", closest);
}

function storedIn(catalog: Catalog, history: History): GtidSet {
  const lineage = lineageOf(catalog, history);
  return unionOf([...lineage.backups, ...lineage.segments], coveredBy(lineage));
}

/** Why a history started, to follow "History 2 started". */
export function describeReason(reason: string): string {
  const reasons: Readonly<Record<string, string>> = {
    first: "when archiving began",
    restore: "because the cluster was restored",
    forced_failover: "after a forced failover",
    lost_transactions: "because the primary lacks transactions that were already archived",
  };
  return reasons[reason] ?? reason;
}
