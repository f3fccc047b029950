/** Decides from the rows on the primary which changes of a batch can be undone. Pure. */
import { changesIn, type Need, type Obstacle, obstacles, partsIn, type Span } from "./order.ts";
import type { Changes } from "./plan.ts";
import type { ChangeKind } from "./rows.ts";
import type { StagedTable } from "./staging.ts";
import { isConflict, type State } from "./states.ts";
import type { Column } from "./tables.ts";

/** Changes with equal findings share one object. */
export interface Finding {
  readonly table: StagedTable;
  readonly kind: ChangeKind;
  /** By the row itself, without its obstacles. */
  readonly state: State;
  /** The columns of an updated row that must be set back. */
  readonly columns: readonly Column[];
  /** The selection has updated the key that identifies the row. */
  readonly hasNewKey: boolean;
  /** The number of rows that are in the way, or of parents that are missing. */
  readonly obstacles: Readonly<Record<Obstacle, number>>;
}

type Progress = Pick<Changes, "dependencies" | "states">;
type Judged = Pick<Finding, "kind" | "state" | "obstacles">;

/** What a column of an updated row holds. */
export const holds = { unchanged: "-", newValue: "n", otherValue: "x" } as const;

/** `fields`, such as "pending:-n:0:0:0", are the row's state, what each compared column holds, and the obstacles. */
export function parseFinding(
  { compared, key }: Pick<StagedTable, "compared" | "key">,
  kind: ChangeKind,
  fields: string,
): Omit<Finding, "table"> {
  const [ofRow, values = "", ...counts] = fields.split(":");
  const [duplicate = 0, parent = 0, children = 0] = counts.map(Number);
  const holding = (letter: string) => compared.filter((_, at) => values[at] === letter);
  const columns = holding(holds.newValue);
  let state = ofRow as State;
  if (kind === "updated" && state === "pending") {
    if (holding(holds.otherValue).some(({ isIgnored }) => !isIgnored)) state = "changed";
    else if (columns.length === 0) state = "alreadyRestored";
  }
  const hasNewKey = columns.some((column) => key.columns.includes(column));
  return { kind, state, columns, hasNewKey, obstacles: { duplicate, parent, children } };
}

/** Sets the state of the changes that need not or cannot be undone, and removes those. */
export function settle<T extends Judged>(
  progress: Progress,
  findings: Map<number, T>,
): ReadonlyMap<number, T> {
  const { states } = progress;
  // Within a group, a conflict also affects the changes before it.
  for (let before = Infinity; findings.size < before;) {
    before = findings.size;
    for (const [change, finding] of findings) {
      if (states.of(change) === "pending") states.set(change, stateOf(progress, change, finding));
      if (states.of(change) !== "pending") findings.delete(change);
    }
  }
  return findings;
}

/** Gives up each tied part that has a conflict. Returns whether any of those had pending changes. */
export function holdBack(
  { order, states }: Pick<Changes, "order" | "states">,
  span: Span,
): boolean {
  let hasChanged = false;
  for (const part of order.isTied.length === 0 ? [] : partsIn(order, span)) {
    if (order.isTied.at(order.parts.at(order.changes.at(part.start))) === 0) continue;
    if (!changesIn(order, part).some((change) => isConflict(states.of(change)))) continue;
    for (const change of changesIn(order, part)) {
      if (states.of(change) !== "pending") continue;
      states.set(change, "transaction");
      hasChanged = true;
    }
  }
  return hasChanged;
}

/** An obstacle is no conflict if a pending change removes it. */
function stateOf({ dependencies, states }: Progress, change: number, finding: Judged): State {
  if (!dependencies.hasNeeds(change)) {
    if (finding.state !== "pending") return finding.state;
    return obstacles.find((obstacle) => finding.obstacles[obstacle] > 0) ?? "pending";
  }
  const needs = (obstacle: Obstacle) =>
    dependencies.needsOf(change).filter((need) => need.obstacle === obstacle);
  const isPending = (need: Need) => states.of(need.change) === "pending";
  const removed = (obstacle: Obstacle) =>
    needs(obstacle).filter(isPending).reduce((sum) => sum + 1, 0);
  // The row that looks like the deleted one may be another, which is about to get its old key.
  const isOtherRow = finding.kind === "deleted" && removed("duplicate") > 0;
  if (finding.state !== "pending" && !isOtherRow) return finding.state;
  // A later row with the parent's key is not the parent.
  if (needs("parent").some((need) => isConflict(states.of(need.change)))) return "parent";
  return obstacles.find((obstacle) => finding.obstacles[obstacle] > removed(obstacle)) ?? "pending";
}
