/** The options of `xenon undo`, and the selection that they describe. */
import { InvalidArgumentError, Option } from "@commander-js/extra-typings";
import { ofShapes, type Selection } from "../../backup/undo/selection.ts";
import { parseSession, type Session } from "../../backup/undo/sessions.ts";
import { parseShape, type ShapeName } from "../../backup/undo/shapes.ts";
import type { RowVerb } from "../../mysql/binary_log/row_events.ts";
import { type GtidSet, isEmpty } from "../../mysql/gtid.ts";
import { parseNames, quotingAdvice, splitNames } from "../../mysql/sql/names.ts";
import type { TableName } from "../../mysql/verify/table.ts";
import { type CommandLine, outputOption } from "../arguments.ts";
import { parseExactTime, withRepositoryOptions } from "../backup/repository_options.ts";
import { addGtids, addPatterns } from "../restore/options.ts";
import { resolveUnitEnd, resolveWhen, type When } from "../when.ts";
import { outputFormats } from "../output/formats.ts";

export function undoOptions(line: CommandLine) {
  const own = line.argument(
    "[gtids]",
    "A GTID from xenon backup find, or a set such as UUID:7-9",
    addGtids,
  )
    .option("--from <time>", 'Start of a time range, such as "14:02" on this host', parseBound)
    .option("--to <time>", "End of the time range", parseBound)
    .option("--table <names>", "Only changes of these SCHEMA.TABLEs", addTables)
    .option("--change <kinds>", "Only these of insert, update and delete", addVerbs)
    .addOption(
      new Option("--column <names>", "Only updates, and only these columns of them")
        .argParser(addNames).conflicts("change"),
    )
    .addOption(
      new Option("--shape <shape>", "Only changes of this shape, as xenon backup find prints it")
        .argParser(addShape).conflicts(["table", "change", "column"]),
    )
    .option(
      "--session <ids>",
      "Only transactions of these sessions, each ID or ID@SERVER_UUID",
      addSessions,
    )
    .option(
      "--ignore-column <names>",
      "Keep later changes of these columns, without a conflict",
      addNames,
    )
    .option("--dry-run", "Show the rows and conflicts, and change no row", false)
    .option("--sql <file>", "Write SQL to review into this new file, and change no row")
    .option("--yes", "Do not ask for confirmation", false)
    .option("--conflicts <file>", "New file for the rows that are not restored")
    .option("--dir <directory>", "Directory of the temporary server")
    .option("--mysqld <path>", "The MySQL server program")
    .addOption(outputOption().argParser(parseFormat));
  return withRepositoryOptions(own);
}

export type UndoFlags = ReturnType<ReturnType<typeof undoOptions>["opts"]>;

export function selectionOf(gtids: GtidSet | undefined, flags: UndoFlags, now: number): Selection {
  const {
    table: tables = [],
    change: verbs = [],
    column: columns = [],
    ignoreColumn: ignored = [],
  } = flags;
  const filters = {
    tables,
    verbs,
    columns,
    ignored,
    ...flags.shape && ofShapes(flags.shape),
    ...flags.session && { sessions: flags.session },
  };
  if (gtids && !isEmpty(gtids) && !flags.from && !flags.to) return { ...filters, range: gtids };
  if (gtids || !flags.from || !flags.to || filters.tables.length === 0) {
    throw new InvalidArgumentError("Give either GTIDs, or --from, --to and --table");
  }
  const range = { from: resolveWhen(flags.from, now), to: resolveWhen(flags.to, now) };
  if (range.from > range.to) throw new InvalidArgumentError("--from is later than --to");
  // A repeated command would also select the work since the first one.
  if (range.to > now) throw new InvalidArgumentError("--to is in the future");
  return { ...filters, range: { ...range, unitEnd: resolveUnitEnd(flags.to, now) } };
}

function parseFormat(text: string) {
  const format = outputFormats.find((one) => one === text);
  if (format !== undefined) return format;
  throw new InvalidArgumentError(
    `Allowed choices are ${outputFormats.join(", ")}. To write SQL to a file, use --sql FILE.`,
  );
}

function parseBound(text: string): When {
  const when = parseExactTime(text);
  if (when.kind !== "ago") return when;
  throw new InvalidArgumentError(
    'Expected a time such as "14:02". An age would move after the preview.',
  );
}

function addTables(argument: string, earlier: readonly TableName[] = []): readonly TableName[] {
  const tables = addPatterns(argument);
  if (tables.every((table): table is TableName => table.name !== null)) {
    return [...earlier, ...tables];
  }
  throw new InvalidArgumentError("Expected SCHEMA.TABLE, separated by commas.");
}

function addShape(argument: string, earlier: readonly ShapeName[] = []): readonly ShapeName[] {
  const shape = parseShape(argument);
  if (shape !== null) return [...earlier, shape];
  throw new InvalidArgumentError(
    "Expected a shape such as shop.orders:delete or shop.orders:update:price,tax. " +
      quotingAdvice(splitNames(argument, ":")[0]!),
  );
}

function addSessions(argument: string, earlier: readonly Session[] = []): readonly Session[] {
  const sessions = argument.split(",").map((text) => parseSession(text.trim()));
  if (sessions.every((one) => one !== null)) return [...earlier, ...sessions];
  throw new InvalidArgumentError(
    "Expected sessions such as 812 or 812@3e11fa47, separated by commas.",
  );
}

function addVerbs(argument: string, earlier: readonly RowVerb[] = []): readonly RowVerb[] {
  const verbs = addNames(argument.toUpperCase());
  if (verbs.every((verb): verb is RowVerb => /^(INSERT|UPDATE|DELETE)$/.test(verb))) {
    return [...earlier, ...verbs];
  }
  throw new InvalidArgumentError("Expected insert, update or delete, separated by commas.");
}

function addNames(argument: string, earlier: readonly string[] = []): readonly string[] {
  const names = parseNames(argument);
  if (names === null) throw new InvalidArgumentError("Expected names, separated by commas.");
  return [...earlier, ...names];
}
