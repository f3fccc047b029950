/** The command line of `xenon backup`. */
import {
  commonOf,
  examples,
  type Found,
  integerBetween,
  outputOption,
  type Tree,
} from "../arguments.ts";
import type { CommonOptions, FactsForm } from "../options.ts";
import type { When } from "../when.ts";
import {
  addRepositoryOptions,
  parseTimeOrAge,
  type RepositoryFlags,
  repositoryFlagsOf,
} from "./repository_options.ts";

interface Reading {
  readonly flags: RepositoryFlags;
  readonly form: FactsForm;
}

export interface FindRequest extends Reading {
  readonly kind: "find";
  readonly table: string | null;
  readonly text: string | null;
  readonly since: When | null;
  readonly until: When | null;
  readonly limit: number;
}

export type BackupCommand =
  & { readonly group: "backup"; readonly common: CommonOptions }
  & (
    | Reading & { readonly kind: "list" | "verify" }
    | FindRequest
    | Reading & { readonly kind: "claim"; readonly cluster: string }
    | { readonly kind: "now" | "drill" }
  );

export function addBackup(tree: Tree, found: Found<BackupCommand>): void {
  const group = tree.command("backup")
    .description("Backups and archived binary logs in the repository")
    .addHelpText("after", examples("xenon backup list", "xenon backup find --text 'DROP TABLE'"));
  const base = (self: Tree) => ({ group: "backup", common: commonOf(self) } as const);
  const reading = (self: Tree, form: FactsForm = "usual") => ({
    ...base(self),
    flags: repositoryFlagsOf(self),
    form,
  });
  addRepositoryOptions(
    group.command("list")
      .description("List the backups and the recoverable time ranges")
      .addOption(outputOption())
      .addHelpText("after", examples("xenon backup list -o json"))
      .action(({ output }, self) => found({ ...reading(self, output), kind: "list" })),
  );
  addRepositoryOptions(
    group.command("find")
      .description("Find archived transactions, and print their GTID and time")
      .option("--table <name>", "Transactions that change TABLE or DATABASE.TABLE")
      .option("--text <text>", "Statements that contain this text")
      .option("--since <time>", 'A time with a zone, or an age such as "2h"', parseTimeOrAge)
      .option("--until <time>", 'A time with a zone, or an age such as "10m"', parseTimeOrAge)
      .option("--limit <count>", "Maximum number of matches", integerBetween(1, 100_000), 20)
      .addOption(outputOption())
      .addHelpText(
        "after",
        examples("xenon backup find --table shop.orders --text drop --since 2h"),
      )
      .action(({ table = null, text = null, since = null, until = null, limit, output }, self) =>
        found({ ...reading(self, output), kind: "find", table, text, since, until, limit })
      ),
  );
  group.command("now")
    .description("Take a backup into the repository now, on a replica")
    .addHelpText("after", examples("xenon backup now"))
    .action((_options, self) => found({ ...base(self), kind: "now" }));
  group.command("drill")
    .description("Test a restore of the newest point now, on a replica")
    .addHelpText("after", examples("xenon backup drill"))
    .action((_options, self) => found({ ...base(self), kind: "drill" }));
  addRepositoryOptions(
    group.command("verify")
      .description("Download every object and compare it with its checksum")
      .addHelpText("after", examples("xenon backup verify"))
      .action((_options, self) => found({ ...reading(self), kind: "verify" })),
  );
  addRepositoryOptions(
    group.command("claim")
      .description("Make a cluster the only owner of the repository")
      .argument("<cluster>", "The cluster's UUID, from its status warning")
      .addHelpText("after", examples("xenon backup claim 3e11fa47-71ca-41e1-9e33-c80aa9429562"))
      .action((cluster, _options, self) => found({ ...reading(self), kind: "claim", cluster })),
  );
}
