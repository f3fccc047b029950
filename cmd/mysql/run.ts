/** Runs `xenon mysql ...`. */
import type { Outcome } from "../exit.ts";
import { findConfig } from "../lookup.ts";
import { printFacts } from "../output/facts.ts";
import { mysqlBackup, mysqlRebuild } from "./backup_rebuild.ts";
import { killServer, prepareStop, setVariables, startOrStopServer } from "./server.ts";
import { mysqlStatus, showRewound } from "./facts.ts";
import { holdOrRelease } from "./hold.ts";
import { changeUser, getUsers } from "./users.ts";
import { changeDeadlineMs, factsDeadlineMs, openCluster, workDeadlineMs } from "../calls/open.ts";
import type { CommandContext } from "../ports.ts";
import { setSwitch } from "../calls/ask.ts";
import type { MysqlCommand } from "./command.ts";

export async function runMysql(command: MysqlCommand, around: CommandContext): Promise<Outcome> {
  if (command.kind === "rebuildme") return await mysqlRebuild(command, around);
  const { world } = around;
  const cluster = await openCluster(command.common, around);
  const deadlineMs = changeDeadlineMs(command.common);
  switch (command.kind) {
    case "backup":
    case "cancelbackup":
    case "restore":
      return await mysqlBackup(cluster, command, around);
    case "status": {
      const facts = await mysqlStatus(cluster, factsDeadlineMs(command.common));
      return printFacts(facts, { form: command.form, world });
    }
    case "rewound": {
      const facts = await showRewound(cluster, factsDeadlineMs(command.common));
      return printFacts(facts, { form: command.form, world });
    }
    case "getuser": {
      const facts = await getUsers(cluster, deadlineMs);
      return printFacts(facts, { form: command.form, world });
    }
    case "changeUser":
      return await changeUser(cluster, world, { change: command.change, deadlineMs });
    case "start":
    case "shutdown": {
      const params = command.kind === "shutdown" ? { force: command.force } : {};
      const limitMs = workDeadlineMs(command.common);
      return await startOrStopServer(cluster, world, {
        what: command.kind,
        params,
        deadlineMs: limitMs,
      });
    }
    case "hold":
    case "release":
      return await holdOrRelease(cluster, command);
    case "prestop":
      return await prepareStop(cluster, command.pid, async () => {
        const found = await findConfig(world, command.common.config);
        return await around.programs.fenceWithoutAgent(found, command.pid);
      });
    case "kill":
      return await killServer(cluster, deadlineMs);
    case "startmonitor":
    case "stopmonitor": {
      const on = command.kind === "startmonitor";
      return await setSwitch(cluster, { name: "monitor", on, deadlineMs });
    }
    case "sysvar":
      return await setVariables(cluster, { statement: command.statement, deadlineMs });
  }
}
