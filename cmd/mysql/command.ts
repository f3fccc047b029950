/** Command definitions of `xenon mysql`. */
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
  integerBetween,
  outputOption,
  type Tree,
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
  readonly kind: "status" | "rewound";
  readonly form: FactsForm;
}

export function addMysql(tree: Tree, found: Found<MysqlCommand>): void {
  const group = tree.command("mysql").description(
    "Manage the local MySQL server and MySQL accounts",
  )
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
    .description("Print the local server's replication status as JSON")
    .addOption(outputOption())
    .addHelpText("after", examples("xenon mysql status"))
    .action(({ output }, self) =>
      found({ group: "mysql", kind: "status", form: output ?? "exact", common: commonOf(self) })
    );
  group.command("rewound").alias("takenback")
    .description("List unacknowledged transactions that were rewound after a failover")
    .addOption(outputOption())
    .addHelpText("after", examples("xenon mysql rewound", "xenon mysql rewound -o json"))
    .action(({ output }, self) =>
      found({
        group: "mysql",
        kind: "rewound",
        form: output ?? "table",
        common: commonOf(self),
      })
    );
  addServerCommands(group, found);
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

const descriptions = {
  start: "Start mysqld and wait until it accepts connections",
  kill: "Kill mysqld with SIGKILL; the agent restarts it",
  startmonitor: "Enable the automatic restart of mysqld",
  stopmonitor: "Disable the automatic restart of mysqld",
} as const;

function addServerCommands(group: Tree, found: Found<ServerCommand>): void {
  for (const kind of Object.keys(descriptions) as (keyof typeof descriptions)[]) {
    group.command(kind)
      .description(descriptions[kind])
      .addHelpText("after", examples(`xenon mysql ${kind}`))
      .action((_options, self) => found({ group: "mysql", kind, common: commonOf(self) }));
  }
  group.command("shutdown")
    .description("Stop mysqld until the next mysql start; a primary switches over first")
    .option(
      "--force",
      "Stop the primary even if no replica can take over; this stops all writes",
      false,
    )
    .addHelpText("after", examples("xenon mysql shutdown", "xenon mysql shutdown --force"))
    .action(({ force }, self) =>
      found({ group: "mysql", kind: "shutdown", force, common: commonOf(self) })
    );
  group.command("prestop")
    .description("Switch over before systemd stops mysqld (for the unit's ExecStop)")
    .argument("<pid>", "The unit's main process ID", integerBetween(1, 2 ** 22))
    .addHelpText("after", examples("xenon mysql prestop 1234"))
    .action((pid, _options, self) =>
      found({ group: "mysql", kind: "prestop", pid, common: commonOf(self) })
    );
  group.command("sysvar")
    .description("Set global variables on the local server until it restarts")
    .argument("<statement>", '"SET GLOBAL name=value"; separate several assignments with commas')
    .addHelpText("after", examples('xenon mysql sysvar "SET GLOBAL long_query_time=0.5"'))
    .action((statement, _options, self) =>
      found({ group: "mysql", kind: "sysvar", statement, common: commonOf(self) })
    );
}
