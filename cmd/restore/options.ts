/** The options of `xenon restore`. */
import { InvalidArgumentError, Option } from "@commander-js/extra-typings";
import {
  parseSingleGtid,
  parseTablePattern,
  type TablePattern,
} from "../../backup/restore/target.ts";
import { emptySet, type GtidSet, parse, union } from "../../mysql/gtid.ts";
import { quotingAdvice, splitNames } from "../../mysql/sql/names.ts";
import { type CommandLine, integerBetween, type OptionsOf, quantityBetween } from "../arguments.ts";
import { parseTimeOrAge, withRepositoryOptions } from "../backup/repository_options.ts";
import { units } from "../../lib/units.ts";

export function restoreOptions(line: CommandLine) {
  const own = line.addOption(
    new Option("--time <time>", 'A time with a zone, or an age such as "10m"')
      .argParser(parseTimeOrAge).conflicts(["before", "latest"]),
  )
    .addOption(
      new Option("--before <gtid>", "The state just before this transaction").argParser(parseGtid)
        .conflicts("latest"),
    )
    .option("--latest", "The newest archived state")
    .addOption(
      new Option("--copy <names>", "Copy these schemas or SCHEMA.TABLEs to the primary")
        .argParser(addPatterns).conflicts(["datadir", "stop"]),
    )
    .option("--into <schema>", "With --copy, use this schema on the primary")
    .option("--json-as-text", "With --copy, accept that values inside JSON lose their types")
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
    .addOption(new Option("--stop", "Stop the temporary server and delete its data")
      .conflicts(["time", "before", "latest", "dryRun", "datadir"]))
    .option(
      "--history <number>",
      "Follow this history of xenon backup list",
      integerBetween(1, 999_999),
    )
    .option("--backup <name>", "Start from this backup")
    .option("--allow-damaged", "Continue after a damaged page or a failed drill")
    .option("--mysqld <path>", "The MySQL server program")
    .option(
      "--buffer-pool <mb>",
      "InnoDB buffer pool during the restore",
      quantityBetween(16, 16_000_000, units.megabytes),
    );
  return withRepositoryOptions(own);
}

export type RestoreOptions = OptionsOf<typeof restoreOptions>;

function parseGtid(argument: string): string {
  const gtid = parseSingleGtid(argument);
  if (gtid !== null) return gtid;
  throw new InvalidArgumentError("Expected one GTID as UUID:NUMBER; xenon backup find prints it.");
}

export function addGtids(argument: string, earlier: GtidSet = emptySet): GtidSet {
  try {
    return union(earlier, parse(argument));
  } catch {
    throw new InvalidArgumentError("Expected GTIDs such as UUID:7 or UUID:7-9:12.");
  }
}

export function addPatterns(
  argument: string,
  earlier: readonly TablePattern[] = [],
): readonly TablePattern[] {
  const patterns = splitNames(argument, ",").map((text) => {
    const pattern = parseTablePattern(text);
    if (pattern !== null) return pattern;
    throw new InvalidArgumentError(
      `Expected SCHEMA or SCHEMA.TABLE, separated by commas. ${quotingAdvice(text)}`,
    );
  });
  return [...earlier, ...patterns];
}
