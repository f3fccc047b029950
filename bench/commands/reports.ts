/** The commands and routes that change nothing. */
import { byClient } from "./timer.ts";
import type { Group } from "./turn.ts";

const plainCommands = [
  "why",
  "history list",
  "history disturbances",
  "history show",
  "cluster log",
  "cluster raft",
  "cluster xenon",
  "cluster set",
  "raft status",
  "raft nodes",
  "errant list",
  "mysql rewound",
  "jobs list",
  "backup list",
  "config check",
  "config show",
  "config example",
  "config haproxy",
  "token list",
  "tls status",
  "audit",
  "ping",
  "xenon ping",
  "version",
  "version --all",
  "completion bash",
  "help",
];
const dryRuns = [
  "switchover",
  "cluster restart",
  "mysql rebuildme",
  "cluster release",
  "restore --latest",
];
const auditReaders = 8;

export const reports: Group = async ({ cluster, timer, replica, name }) => {
  const { nodes, directory } = cluster;
  for (const line of ["status", "cluster status", "cluster mysql"]) {
    await timer.command(replica, line, { manual: byClient(nodes, "SHOW REPLICA STATUS") });
  }
  const manualMethods = {
    "cluster gtid": byClient(nodes, "SELECT @@gtid_executed"),
    "mysql status": byClient([replica], "SHOW REPLICA STATUS"),
    "mysql getuser": byClient([replica], "SELECT user, host FROM mysql.user"),
  };
  for (const [line, manual] of Object.entries(manualMethods)) {
    await timer.command(replica, line, { manual });
  }
  for (const line of plainCommands) await timer.command(replica, line);
  await timer.command(replica, "errant show", { exits: [0, 1] });
  await timer.work(
    `audit, ${auditReaders} at once`,
    () => Promise.all(Array.from({ length: auditReaders }, () => replica.xenonOk("audit"))),
  );
  await timer.command(replica, "report", { args: [`${directory}/${name}.tar.gz`] });
};

/** Warnings make doctor exit with 1. */
export const checks: Group = async ({ timer, replica }) => {
  for (const line of ["doctor", "doctor --here"]) {
    await timer.command(replica, line, { exits: [0, 1] });
  }
  for (const line of dryRuns) await timer.command(replica, `${line} --dry-run`);
};
