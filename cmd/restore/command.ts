/** The command line of `xenon restore`. */
import { InvalidArgumentError, Option } from "@commander-js/extra-typings";
import type { PlanRequest } from "../../backup/recovery/plan.ts";
import { parseSingleGtid, type Target } from "../../backup/recovery/target.ts";
import { commonOf, examples, type Found, integerBetween, type Tree } from "../arguments.ts";
import {
  addRepositoryOptions,
  parseTimeWithZone,
  type RepositoryFlags,
  repositoryFlagsOf,
} from "../backup/repository_options.ts";
import type { CommonOptions } from "../options.ts";

export interface RestoreCommand {
  readonly group: "restore";
  readonly common: CommonOptions;
  readonly flags: RepositoryFlags;
  /** Null for --stop. */
  readonly request: PlanRequest | null;
  readonly dryRun: boolean;
  /** For the temporary server. */
  readonly directory: string | undefined;
  readonly datadir: string | undefined;
  readonly mysqld: string | undefined;
  readonly bufferPoolMegabytes: number | undefined;
}

export function addRestore(tree: Tree, found: Found<RestoreCommand>): void {
  const command = tree.command("restore")
    .description("Restore a point in time, into a temporary server or an empty host")
    .addOption(
      new Option("--time <time>", "The state at this time; a zone is required")
        .argParser(parseTimeWithZone).conflicts(["before", "latest"]),
    )
    .addOption(
      new Option("--before <gtid>", "The state just before this transaction").argParser(parseGtid)
        .conflicts("latest"),
    )
    .option("--latest", "The newest archived state")
    .option("--dry-run", "Show the plan and change nothing")
    .option("--dir <directory>", "Directory of the temporary server")
    .addOption(
      new Option("--datadir <directory>", "Restore into this empty MySQL data directory").conflicts(
        "dir",
      ),
    )
    .addOption(
      new Option("--stop", "Stop the temporary server and delete its data")
        .conflicts(["time", "before", "latest", "dryRun", "datadir"]),
    )
    .option(
      "--history <number>",
      "Follow this history of xenon backup list",
      integerBetween(1, 999_999),
    )
    .option("--backup <name>", "Start from this backup")
    .option("--mysqld <path>", "The MySQL server program")
    .option(
      "--buffer-pool <mb>",
      "InnoDB buffer pool during the restore",
      integerBetween(16, 16_000_000),
    )
    .addHelpText(
      "after",
      examples(
        "xenon restore --time '2026-07-31 15:58:33+02:00' --dry-run",
        "xenon restore --before 3e11fa47-71ca-11e1-9e33-c80aa9429562:2301",
        "xenon restore --latest --repository /backup/xenon --datadir /var/lib/mysql",
      ),
    )
    .action((options, self) => {
      const { time, before, latest, history = null, backup = null } = options;
      const target: Target | null = time !== undefined
        ? { kind: "time", at: time }
        : before !== undefined
        ? { kind: "before", gtid: before }
        : latest
        ? { kind: "latest" }
        : null;
      if (target === null && !options.stop) {
        self.error("one of --time, --before, --latest or --stop is required");
      }
      found({
        group: "restore",
        common: commonOf(self),
        flags: repositoryFlagsOf(self),
        request: target === null ? null : { target, history, backup },
        dryRun: options.dryRun === true,
        directory: options.dir,
        datadir: options.datadir,
        mysqld: options.mysqld,
        bufferPoolMegabytes: options.bufferPool,
      });
    });
  addRepositoryOptions(command);
}

function parseGtid(word: string): string {
  const gtid = parseSingleGtid(word);
  if (gtid !== null) return gtid;
  throw new InvalidArgumentError("Expected one GTID as UUID:NUMBER; xenon backup find prints it.");
}
