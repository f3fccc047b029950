/** Generated traffic, as the summary of `backup find` and the warnings of an undo see it. */
import {
  passesFilters,
  RangeMatcher,
  type Selection,
  selectsSession,
  type TimeRange,
} from "../../backup/undo/selection.ts";
import { isSameShape, parseShape, type Shape } from "../../backup/undo/shapes.ts";
import { Summarizer, type Summary } from "../../backup/undo/summary.ts";
import { Surroundings } from "../../backup/undo/surroundings.ts";
import { fromInterval } from "../../mysql/gtid.ts";
import type { Random } from "../sim/random.ts";
import { uuid } from "./catalog.ts";

export type Changes = readonly (readonly [Shape, number])[];

export interface Commit {
  readonly at: number;
  readonly thread: number;
  readonly changes: Changes;
  readonly undoes?: TimeRange;
}

export type ThreadAt = (at: number, random: Random) => number;

/** How an application connects. Its threads are from 1,000 on. */
export const pools = {
  "one session": () => 1_000,
  "a pool": (_, random) => 1_000 + random.below(8),
  "a pool that renews its sessions": (at, random) => {
    const slot = random.below(8);
    return 1_000 + slot + 8 * Math.floor((at + 5_000 * slot) / 40_000);
  },
  "a session for each request": (at) => 1_000 + at,
} as const satisfies Readonly<Record<string, ThreadAt>>;

export function shapeOf(text: string, parent?: Shape): Shape {
  return { ...parseShape(text)!, parents: parent ? [parent] : [] };
}

export function logOf(lists: readonly (readonly Commit[])[]) {
  const log = lists.flat().sort((one, other) => one.at - other.at).map((one, index) => ({
    ...one,
    source: uuid,
    number: BigInt(index + 1),
    counts: new Map(one.changes),
  }));
  return log.map((one) => ({
    ...one,
    marked: one.undoes
      ? fromInterval(uuid, {
        first: log.find(({ at }) => at >= one.undoes!.from)!.number,
        last: log.findLast(({ at }) => at <= one.undoes!.to)!.number,
      })
      : null,
  }));
}

interface Search extends TimeRange {
  readonly table?: string | null;
  /** The tables that were created when the logs begin. */
  readonly created?: readonly Shape[];
}

export function summaryOf(search: Search, ...lists: readonly (readonly Commit[])[]): Summary {
  const { from, to, table, created = [] } = search;
  const summarizer = new Summarizer(
    { from, to, isOpen: true },
    ({ name }) => name === (table ?? name),
  );
  const log = logOf(lists);
  for (const { schema, name } of created) {
    const text = `CREATE TABLE ${name} (`;
    summarizer.addStatement(log[0]!, { text, table: null, database: schema });
  }
  for (const one of log) summarizer.add(one, one.counts, one.marked, one.thread);
  return { ...summarizer.finish(), comparedFrom: from, isLimited: false };
}

/** The undo starts after the last commit. `split` has the transactions of which it selects a part. */
export function preview(selection: Selection, ...lists: readonly (readonly Commit[])[]) {
  const log = logOf(lists);
  const matcher = new RangeMatcher(selection.range);
  const surroundings = new Surroundings(selection, log.find((one) => matcher.covers(one))!.at);
  const [leading] = selection.shapes ?? [];
  const selected: Commit[] = [];
  for (const one of log) {
    const { counts, marked, thread } = one;
    const shapes = [...counts.keys()];
    const isInRange = matcher.match(one, marked !== null);
    const passes = shapes.some((own) =>
      leading ? isSameShape(own, leading) : passesFilters(selection, own)
    );
    if (isInRange && passes && selectsSession(selection, one, thread)) {
      selected.push(one);
      surroundings.addSelected(one, counts, marked !== null, thread);
    } else if (marked !== null) surroundings.addUndo(marked, counts);
    else if (isInRange || surroundings.isNear(one)) {
      surroundings.addKept(one, counts, isInRange, thread);
    }
  }
  const now = log.at(-1)!.at + 500;
  const warnings = surroundings.warnings({ startedAt: now - 1_000, now, lacksLead: false });
  return {
    threads: selected.map(({ thread }) => thread),
    split: selected.filter(({ changes }) =>
      changes.some(([own]) => !passesFilters(selection, own))
    ),
    warnings,
    reasons: warnings.map(({ reason }) => reason),
  };
}
