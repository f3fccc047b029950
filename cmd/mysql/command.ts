/** The words of `xenon mysql ...`. */
import type { CommonOptions, FactsForm } from "../options.ts";
import {
  addBackups,
  addRebuild,
  type BackupCommand,
  type RebuildCommand,
} from "./backup_rebuild_command.ts";
import { addHoldCommands, type HoldCommand } from "./hold_command.ts";
import { addUserCommands, type UserCommand } from "./users_command.ts";
import {
  commonOf,
  examples,
  type Found,
  outputOption,
  type Tree,
  wholeNumber,
} from "../arguments.ts";

export type MysqlCommand =
  | StatusCommand
  | BackupCommand
  | ServerCommand
  | HoldCommand
  | UserCommand
  | RebuildCommand;

interface StatusCommand {
  readonly group: "mysql";
  readonly common: CommonOptions;
  readonly kind: "status" | "takenback";
  readonly form: FactsForm;
}

/** Adds `mysql` with all its commands. */
export function addMysql(tree: Tree, found: Found<MysqlCommand>): void {
  const group = tree.command("mysql").description("The MySQL server of this host, and accounts")
    .addHelpText(
      "after",
      examples(
        "xenon mysql status",
        "xenon mysql rebuildme",
        "xenon mysql backup --to=/backup/mysql",
        "xenon mysql getuser -o table",
      ),
    );
  addBackups(group, found);
  addRebuild(group, found);
  group.command("status")
    .description("Replication and server of this host, as JSON")
    .addOption(outputOption())
    .addHelpText("after", examples("xenon mysql status"))
    .action(({ output }, self) =>
      found({ group: "mysql", kind: "status", form: output ?? "exact", common: commonOf(self) })
    );
  group.command("takenback")
    .description("What this server wrote as a leader and gave up, as nobody acknowledged it")
    .addOption(outputOption())
    .addHelpText("after", examples("xenon mysql takenback", "xenon mysql takenback -o json"))
    .action(({ output }, self) =>
      found({
        group: "mysql",
        kind: "takenback",
        form: output ?? "table",
        common: commonOf(self),
      })
    );
  addServerWords(group, found);
  addHoldCommands(group, found);
  addUserCommands(group, found);
}

export type ServerCommand =
  & { readonly group: "mysql"; readonly common: CommonOptions }
  & (
    | { readonly kind: "start" | "kill" | "startmonitor" | "stopmonitor" }
    | { readonly kind: "shutdown"; readonly force: boolean }
    | { readonly kind: "prestop"; readonly pid: number }
    | { readonly kind: "sysvar"; readonly statement: string }
  );

const simple = {
  start: "Start mysqld and wait until it answers, or say why it does not",
  kill: "Kill mysqld at once (SIGKILL); the monitor starts it again",
  startmonitor: "Start mysqld again whenever it dies, from now on",
  stopmonitor: "Leave mysqld alone when it dies, from now on",
} as const;

/** Adds the server commands to the group `mysql`. */
function addServerWords(group: Tree, found: Found<ServerCommand>): void {
  for (const kind of Object.keys(simple) as (keyof typeof simple)[]) {
    group.command(kind)
      .description(simple[kind])
      .addHelpText("after", examples(`xenon mysql ${kind}`))
      .action((_options, self) => found({ group: "mysql", kind, common: commonOf(self) }));
  }
  group.command("shutdown")
    .description("Stop mysqld cleanly until mysql start; a leader hands over first")
    .option(
      "--force",
      "Also where this node leads and nobody can take over: ends all writes",
      false,
    )
    .addHelpText("after", examples("xenon mysql shutdown", "xenon mysql shutdown --force"))
    .action(({ force }, self) =>
      found({ group: "mysql", kind: "shutdown", force, common: commonOf(self) })
    );
  group.command("prestop")
    .description("Switch over before systemd stops mysqld; for ExecStop of its unit")
    .argument("<pid>", "Main process of the unit", wholeNumber(1, 2 ** 22))
    .addHelpText("after", examples("xenon mysql prestop 1234"))
    .action((pid, _options, self) =>
      found({ group: "mysql", kind: "prestop", pid, common: commonOf(self) })
    );
  group.command("sysvar")
    .description("Set global variables of this host's server until it restarts")
    .argument("<statement>", '"SET GLOBAL name=value", or several with commas')
    .addHelpText("after", examples('xenon mysql sysvar "SET GLOBAL long_query_time=0.5"'))
    .action((statement, _options, self) =>
      found({ group: "mysql", kind: "sysvar", statement, common: commonOf(self) })
    );
}
