/** Output of `mysql status` and `mysql rewound`. */
import type { Facts } from "../output/facts.ts";
import { askLocal } from "../calls/gather.ts";
import { mysqlStatusJson } from "../cluster/node_json.ts";
import type { Cluster } from "../ports.ts";
import { readersWarning } from "../../agent/base/schemas/node.ts";
import { requestLocal } from "../calls/ask.ts";

/** The local server's state, with radondb/xenon's keys plus the node's status message. */
export async function mysqlStatus(cluster: Cluster, deadlineMs: number): Promise<Facts> {
  const status = await askLocal(cluster, deadlineMs);
  const exact = mysqlStatusJson(status);
  const value = { ...exact, sentence: status.sentence };
  const rows = Object.entries(value).map(([key, fact]) => [key, String(fact)]);
  return { table: { header: ["Fact", "Value"], rows }, value, exact };
}

const next = "run the same xenon version on all hosts";

/** Newest first. */
export async function showRewound(cluster: Cluster, deadlineMs: number): Promise<Facts> {
  const what = "list the rewound transactions";
  const { taken } = await requestLocal(cluster, {
    method: "node.takenBack",
    params: {},
    deadlineMs,
    what,
    next,
  });
  const rows = taken.map(({ at, transactions, gtids, file }) => {
    return [at, String(transactions), gtids, file];
  });
  const table = { header: ["At", "Transactions", "GTIDs", "File"], rows };
  const below = taken.length === 0 ? "" : "\nRead a file with: mysqlbinlog --verbose FILE\n";
  const warnings = taken.map(({ at, readers }) =>
    readers === undefined ? "" : `${at}: ${readersWarning(readers)}\n`
  );
  return { table, value: { taken }, below: below + warnings.join("") };
}
