/** `xenon mysql`, and its read-only commands. */
import { readersWarning } from "../../agent/schemas/node.ts";
import { encodeKeys } from "../../agent/schemas/released_keys.ts";
import { callOrRefuse } from "../../procedures/calls.ts";
import { askLocal } from "../../procedures/gather.ts";
import { withOutput } from "../arguments.ts";
import { openCluster, queryDeadlineMs } from "../calls/connect.ts";
import { requestChange } from "../calls/request.ts";
import { mysqlStatusJson } from "../cluster/node_tables.ts";
import { command, group, section } from "../command.ts";
import type { Output } from "../output/formats.ts";
import type { Cluster } from "../ports.ts";
import { copyCommands } from "./backup_rebuild.ts";
import { rotateCommand } from "./rotate.ts";
import { serverCommands } from "./server.ts";
import { userCommands } from "./users.ts";

export const mysqlCommand = group({
  name: "mysql",
  description: "Manage the local MySQL server and MySQL accounts",
  examples: [
    "xenon mysql status",
    "xenon mysql rebuildme",
    "xenon mysql backup --to=/backup/mysql",
    "xenon mysql getuser -o table",
  ],
  commands: [
    section("Local server", serverCommands),
    section("Recovery", [
      ...copyCommands,
      command({
        name: "rewound",
        description: "List unacknowledged transactions that were rewound after a failover",
        examples: [
          "xenon mysql rewound",
          "xenon mysql rewound -o json",
          "xenon mysql rewound --dismiss",
        ],
        options: (line) =>
          withOutput(line).option(
            "--dismiss",
            "End this member's warnings about external replicas",
          ),
        defaultFormat: "table",
        async run(context, { dismiss }) {
          if (!dismiss) {
            return await showRewound(await openCluster(context), queryDeadlineMs(context));
          }
          const action = "dismiss the warnings";
          return await requestChange(context, {
            method: "node.dismissReaders",
            params: {},
            action,
            next,
          });
        },
      }),
    ]),
    section("Accounts", [...userCommands, rotateCommand]),
    section("Compatibility with xenoncli", [
      command({
        name: "status",
        description: "Print the local server's replication status as JSON",
        examples: ["xenon mysql status"],
        options: withOutput,
        defaultFormat: "compatible",
        run: async (context) =>
          await mysqlStatus(await openCluster(context), queryDeadlineMs(context)),
      }),
    ]),
  ],
});

/** The local server's state, with radondb/xenon's keys plus the node's status message. */
export async function mysqlStatus(cluster: Cluster, deadlineMs: number): Promise<Output> {
  const status = await askLocal(cluster, deadlineMs);
  const exact = mysqlStatusJson(status);
  const value = { ...exact, ...encodeKeys({ message: status.message }) };
  const rows = Object.entries(value).map(([key, fact]) => [key, String(fact)]);
  return { table: { header: ["Fact", "Value"], rows }, value, exact };
}

const next = "check xenon cluster status";

/** Newest first. */
export async function showRewound(cluster: Cluster, deadlineMs: number): Promise<Output> {
  const action = "list the rewound transactions";
  const { taken } = await callOrRefuse(cluster, {
    method: "node.takenBack",
    params: {},
    deadlineMs,
    action,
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
