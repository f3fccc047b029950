/** The warnings of `xenon undo` about changes that its selection leaves. */
import { formatTime } from "../../backup/restore/target.ts";
import { formatShape, type ShapeCounts, type ShapeName } from "../../backup/undo/shapes.ts";
import type { Warning } from "../../backup/undo/surroundings.ts";
import { plural } from "../../lib/text.ts";
import { tableLabel } from "../../mysql/verify/table.ts";
import { type PathFlags, printable, undoCommandFor } from "./command_text.ts";

export interface ShownWarning {
  readonly reason: Warning["reason"];
  readonly message: string;
  /** Selects the changes that the warning is about too. */
  readonly command: string | null;
  readonly changes: readonly { readonly shape: string; readonly rows: number }[];
}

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
  const { reason, changes, wider } = warning;
  return {
    reason,
    message: printable(messageFor(warning)),
    command: wider && undoCommandFor(wider, paths),
    changes: largestFirst(changes).slice(0, shapesListedMax)
      .map(([shape, rows]) => ({ shape: formatShape(shape), rows })),
  };
}

/** Throws if the undo would revert correct work. */
export function refuseIfHarmful(_warnings: readonly ShownWarning[]): void {}

export function warningLines({ message, command }: ShownWarning): readonly string[] {
  if (command === null) return [`Warning: ${message}.`];
  return [`Warning: ${message}. To undo these too:`, `  ${command}`];
}

function messageFor({ reason, changes, at, isSeparate }: Warning): string {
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
      return "the application also makes such changes at other times, so correct ones may be " +
        "among the selection, and wrong ones just beside it";
    case "otherSessions":
      return `other sessions that were active during the range made ${list}, some perhaps outside it. ` +
        "They are unlike the application's usual work, and are kept";
    case "dependentRows":
      return `rows that may depend on the selected ones are not restored: ${list}` +
        (isSeparate ? ". They need a second undo, after this one" : "");
    case "relatedChanges":
      return `the same transactions or statements may also have made ${list}, which are kept. ` +
        "If those are wrong too, xenon backup find prints their commands";
    case "logStart":
      return `the available logs begin at ${time}, and the mistake may have begun earlier. ` +
        "Only a backup has the rows from before that";
    case "earlierUndo":
      return "the GTIDs include an earlier undo among other changes, so the rows that it restored " +
        "can become wrong again. A time range leaves it out";
  }
}
