/** What `xenon undo` says about a selection that has correct work, or that leaves wrong changes. */
import { formatTime } from "../../backup/restore/target.ts";
import { formatSession } from "../../backup/undo/sessions.ts";
import { formatShape, type ShapeCounts, type ShapeName } from "../../backup/undo/shapes.ts";
import type { Warning } from "../../backup/undo/surroundings.ts";
import { plural } from "../../lib/text.ts";
import { formatLine } from "../../mysql/gtid.ts";
import { tableLabel } from "../../mysql/verify/table.ts";
import { CommandError } from "../exit.ts";
import { gtidCharactersMax, type PathFlags, printable, undoCommandFor } from "./command_text.ts";

export interface ShownWarning {
  readonly reason: Warning["reason"];
  readonly message: string;
  /** Corrects the selection. */
  readonly command: string | null;
  readonly changes: readonly { readonly shape: string; readonly rows: number }[];
}

/** With these, the undo would revert correct work. */
const harmful: readonly Warning["reason"][] = ["usualChanges", "earlierUndo"];
const shapesShownMax = 3;
const shapesListedMax = 100;

/** Such as "500 updates of price in shop.orders". */
export function describeShape(shape: ShapeName, rows: number): string {
  const columns = shape.columns.length === 0 ? "" : ` of ${shape.columns.join(", ")}`;
  return `${plural(rows, shape.verb.toLowerCase())}${columns} in ${tableLabel(shape)}`;
}

export function describeChanges(changes: ShapeCounts): string {
  const shown = largestFirst(changes).slice(0, shapesShownMax)
    .map(([shape, rows]) => describeShape(shape, rows));
  return [...shown, ...changes.size > shapesShownMax ? ["others"] : []].join(" and ");
}

function largestFirst(changes: ShapeCounts) {
  return [...changes].sort(([, one], [, other]) => other - one);
}

export function showWarning(warning: Warning, paths: PathFlags): ShownWarning {
  const { reason, changes, corrected } = warning;
  const isPrintable = corrected !== null &&
    ("from" in corrected.range || formatLine(corrected.range).length <= gtidCharactersMax);
  return {
    reason,
    message: printable(messageFor(warning)),
    command: isPrintable ? undoCommandFor(corrected, paths) : null,
    changes: largestFirst(changes).slice(0, shapesListedMax)
      .map(([shape, rows]) => ({ shape: formatShape(shape), rows })),
  };
}

/** Throws if the undo would revert correct work. */
export function refuseIfHarmful(warnings: readonly ShownWarning[]): void {
  const found = warnings.find(({ reason }) => harmful.includes(reason));
  if (found === undefined) return;
  const review = "add --sql FILE, and remove the statements for correct changes before you run it";
  // The error line has no room for a long command.
  throw new CommandError("The undo would revert correct work. No row was changed", {
    details: linesOf(found, found.message.replace(/^./, (first) => first.toUpperCase())),
    next: found.command === null ? review : `run the command above, or ${review}`,
  });
}

export function warningLines(warning: ShownWarning): readonly string[] {
  return linesOf(warning, `Warning: ${warning.message}`);
}

function linesOf({ reason, command }: ShownWarning, text: string): readonly string[] {
  if (command === null) return [`${text}.`];
  const purpose = harmful.includes(reason) ? "To keep the correct changes" : "To undo these too";
  return [`${text}. ${purpose}:`, `  ${command}`];
}

function describeUsual({ changes, corrected, shared }: Warning): string {
  const list = describeChanges(changes);
  if (shared === undefined) {
    return `the selection has ${list} by the application, whose sessions also make such changes ` +
      `outside the range${corrected ? "" : ". The other sessions are too many for --session"}`;
  }
  const same = `the selection has ${list} by sessions that also make such changes outside the ` +
    "range, so the mistake and the application seem to use the same sessions";
  if (corrected !== null) return same;
  if (shared.length === 0) return `${same}, or a new one for each request`;
  return `${same}. To undo all these changes, including the correct ones, add --session ` +
    shared.map(formatSession).join();
}

function messageFor(warning: Warning): string {
  const { reason, changes, at } = warning;
  const list = describeChanges(changes);
  const time = formatTime(at ?? 0);
  const ifCorrect = "If they are correct, the selection may have correct changes too";
  switch (reason) {
    case "typedEnd":
      return `--to means the start of the second or minute that was typed, and leaves out ${list} ` +
        `within it, until ${time}`;
    case "before":
      return `the selection is preceded by ${list}, since ${time} or earlier. ${ifCorrect}`;
    case "after":
      return `the selection is followed by ${list}, until ${time}. ${ifCorrect}`;
    case "ongoing":
      return `the mistake may still be going on: the last such change was at ${time}. ` +
        "If so, stop its source, and then look for the rest with xenon backup find";
    case "usualChanges":
      return describeUsual(warning);
    case "sharedSessions":
      return "the selected sessions also make such changes outside the range, so correct ones may " +
        "be among the selection, and wrong ones just beside it";
    case "otherSessions":
      return `other sessions did the same work within the range, and their ${list} are kept`;
    case "dependentRows":
      return `rows that may depend on the selected ones are not restored: ${list}`;
    case "relatedChanges":
      return `the same transactions or statements may also have made ${list}, which are kept`;
    case "logStart":
      return `the available logs begin at ${time}, and the mistake may have begun earlier. ` +
        "Only a backup has the rows from before that";
    case "earlierUndo":
      return "the GTIDs include an earlier undo among other changes, so the rows that it restored " +
        "would become wrong again. A time range leaves it out";
  }
}
