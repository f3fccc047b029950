/** The command line of `xenon restore`. */
import { InvalidArgumentError, Option } from "@commander-js/extra-typings";
import type { PlanRequest } from "../../backup/recovery/plan.ts";
import { emptySet, type GtidSet, parse, union } from "../../mysql/gtid.ts";
import {
  parseSingleGtid,
  parseTablePattern,
  type TablePattern,
  type Target,
} from "../../backup/recovery/target.ts";
import { commonOf, examples, type Found, integerBetween, type Tree } from "../arguments.ts";
import {
  addRepositoryOptions,
  parseTimeOrAge,
  type RepositoryFlags,
  repositoryFlagsOf,
  type TimeOrAge,
} from "../backup/repository_options.ts";
import type { CommonOptions } from "../options.ts";

export interface RestoreCommand {
  readonly group: "restore";
  readonly common: CommonOptions;
  readonly flags: RepositoryFlags;
  /** Null for --stop. */
  readonly request: Omit<PlanRequest, "target"> & { readonly target: Target | TimeOrAge } | null;
  readonly dryRun: boolean;
  /** For the temporary server. */
  readonly directory: string | undefined;
  readonly datadir: string | undefined;
  readonly mysqld: string | undefined;
  readonly bufferPoolMegabytes: number | undefined;
}

function defineRestore(tree: Tree) {
  return tree.command("restore")
    .description("Restore a point in time, into a temporary server or an empty host")
    .addOption(
      new Option("--time <time>", 'A time with a zone, or an age such as "10m"')
        .argParser(parseTimeOrAge).conflicts(["before", "latest"]),
    )
    .addOption(
      new Option("--before <gtid>", "The state just before this transaction").argParser(parseGtid)
        .conflicts("latest"),
    )
    .option("--latest", "The newest archived state")
    .option("--skip <gtids>", "Leave out these transactions", addGtids)
    .addOption(
      new Option("--only <names>", "Restore only these schemas or SCHEMA.TABLEs").argParser(
        addPatterns,
      ).conflicts("exclude"),
    )
    .option("--exclude <names>", "Leave out these schemas or SCHEMA.TABLEs", addPatterns)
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
    );
}

export function addRestore(tree: Tree, found: Found<RestoreCommand>): void {
  const command = defineRestore(tree).action((options, self) => {
    const { time, before, latest, history = null, backup = null } = options;
    const { skip = emptySet, only = [], exclude = [] } = options;
    const position: Target | null = before !== undefined
      ? { kind: "before", gtid: before }
      : latest
      ? { kind: "latest" }
      : null;
    const target = time ?? position;
    if (target === null && !options.stop) {
      self.error("one of --time, --before, --latest or --stop is required");
    }
    found({
      group: "restore",
      common: commonOf(self),
      flags: repositoryFlagsOf(self),
      request: target === null
        ? null
        : { target, history, backup, skip, tables: { only, exclude } },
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

function addGtids(word: string, earlier: GtidSet = emptySet): GtidSet {
  try {
    return union(earlier, parse(word));
  } catch {
    throw new InvalidArgumentError("Expected GTIDs such as UUID:7 or UUID:7-9:12.");
  }
}

function addPatterns(word: string, earlier: readonly TablePattern[] = []): readonly TablePattern[] {
  const patterns = word.split(",").map((name) => parseTablePattern(name.trim()));
  if (patterns.every((pattern) => pattern !== null)) return [...earlier, ...patterns];
  throw new InvalidArgumentError(
    "Expected SCHEMA or SCHEMA.TABLE, separated by commas.",
  );
}
