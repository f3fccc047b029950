/** Prints a selection as the command line of `xenon undo`. */
import { formatTime } from "../../backup/restore/target.ts";
import type { Selection } from "../../backup/undo/selection.ts";
import { formatSession } from "../../backup/undo/sessions.ts";
import { formatShape } from "../../backup/undo/shapes.ts";
import { quoteShell } from "../../lib/text.ts";
import { formatLine } from "../../mysql/gtid.ts";
import { formatName, formatTablePattern } from "../../mysql/sql/names.ts";

const pathOptions = ["conflicts", "dir", "mysqld"] as const;
export type PathFlags = Partial<Readonly<Record<typeof pathOptions[number], string>>>;

/** A longer set of GTIDs is not printed. */
export const gtidCharactersMax = 300;

/** Leaves the results of `quoteShell` unchanged, except for a final newline. */
export function printable(line: string): string {
  return line.replace(/[\p{Cc}\p{Cf}]/gu, "?");
}

/** As they are typed on the command line. */
export function describeFilters(selection: Selection): string {
  const { tables, verbs, columns, ignored, shapes, sessions = [] } = selection;
  const lists = {
    "--table": shapes ? [] : tables.map(formatTablePattern),
    "--change": shapes ? [] : verbs.map((verb) => verb.toLowerCase()),
    "--column": columns.map(formatName),
    "--session": sessions.map(formatSession),
    "--ignore-column": ignored.map(formatName),
  };
  return [
    ...shapes?.map((shape) => `--shape ${quoteShell(formatShape(shape))}`) ?? [],
    ...Object.entries(lists).filter(([, list]) => list.length > 0)
      .map(([option, list]) => `${option} ${quoteShell(list.join())}`),
  ].join(" ");
}

/** Times are printed in full, because 14:02 is another time tomorrow. */
export function undoCommandFor(selection: Selection, flags: PathFlags = {}): string {
  const { range } = selection;
  const gtids = "from" in range ? "" : formatLine(range);
  const times = "from" in range && `--from ${formatTime(range.from)} --to ${formatTime(range.to)}`;
  const paths = pathOptions.map((name) => flags[name] && `--${name} ${quoteShell(flags[name])}`);
  const words = [
    "xenon undo",
    times || (gtids.length > gtidCharactersMax ? "GTIDS" : gtids),
    describeFilters(selection),
    ...paths,
  ];
  return printable(words.filter(Boolean).join(" "));
}
