/** Metrics of a server's errant transactions. Pure. */
import { count, parse } from "../../mysql/gtid.ts";
import type { State } from "../../raft/state.ts";
import { gauge, type Metric } from "./exposition.ts";

/** Both are 0 on a server without any. */
export function errantMetrics({ server: { errants } }: State): readonly Metric[] {
  return [
    gauge(
      "xenon_errant_transactions",
      "Transactions that this server has and the primary lacks.",
      Number(count(parse(errants?.set ?? ""))),
    ),
    gauge(
      "xenon_diverged",
      "1 while errant transactions may have changed data on this server.",
      (errants?.diverged ?? "") !== "",
    ),
  ];
}
