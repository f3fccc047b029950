/** From the summary of `backup find` to the warnings of its first command, for a script among pooled sessions. */
import assert from "node:assert/strict";
import type { Shape } from "../backup/undo/shapes.ts";
import {
  type Changes,
  type Commit,
  pools,
  preview,
  shapeOf,
  summaryOf,
  type ThreadAt,
} from "./fakes/workloads.ts";
import { Random } from "./sim/random.ts";

const shape = (text: string, parent?: Shape) => shapeOf(`shop.${text}`, parent);
const order = shape("orders:insert");
const item = shape("items:insert");
const state = shape("orders:update:state");
const removed = shape("orders:delete");
const removedItem = shape("items:delete", removed);
const stock = shape("stock:update:qty");
const cancellation: Changes = [[state, 1], [removedItem, 2], [stock, 1]];
const requests: readonly Changes[] = [
  [[order, 1], [item, 2], [stock, 1]],
  [[state, 1]],
  [[state, 1]],
  [[removedItem, 1], [stock, 1]],
];
const startsAt = 100_000;
const endsAt = 200_000;

/** The application has been running for 40 minutes when the busy time begins. */
const beginsAt = -2_400_000;

function application(
  random: Random,
  perSecond = 30,
  threadAt: ThreadAt = pools["a pool"],
): Commit[] {
  return Array.from({ length: 200 + perSecond * endsAt / 1_000 }, (_, index) => {
    const at = index < 200 ? beginsAt + 1 + random.below(-beginsAt) : random.below(endsAt);
    return { at, thread: threadAt(at - beginsAt, random), changes: random.pick(requests) };
  });
}

/** 40 rounds a second. */
function script(thread: number, from = startsAt, steps = [cancellation], rounds = 200): Commit[] {
  return Array.from({ length: rounds }).flatMap((_, round) =>
    steps.map((changes, step) => ({ at: from + 25 * round + step, thread, changes }))
  );
}

function summarize(table: string | null, ...lists: readonly Commit[][]) {
  return summaryOf({ from: beginsAt, to: endsAt, table, created: [item] }, ...lists).entries;
}

const load: Commit[] = [{ at: beginsAt, thread: 1, changes: [[item, 5_000]] }];
const styles: Readonly<Record<string, Commit[]>> = {
  "transactions": script(9),
  "single statements": script(9, startsAt, cancellation.map((one) => [one])),
  "three large statements": script(
    9,
    startsAt,
    cancellation.map(([one, rows]) => [[one, 200 * rows]]),
    1,
  ),
};

for (const [name, threadAt] of Object.entries(pools)) {
  Deno.test(`the first command selects exactly a script over three tables, beside ${name}`, () => {
    for (const [seed, perSecond] of [5, 60].entries()) {
      const traffic = application(new Random(seed + 1), perSecond, threadAt);
      for (const [style, mistake] of Object.entries(styles)) {
        for (const table of [null, "orders"]) {
          const details = `${style}, ${perSecond} a second, table ${table}`;
          const [first, ...others] = summarize(table, load, traffic, mistake);
          assert.deepEqual([
            first!.shape,
            first!.stretch.rows,
            [...first!.included],
          ], [
            state,
            200,
            [[removedItem, 400], [stock, 200]],
          ], details);
          assert.ok(others.every(({ kind }) => kind !== "script"), details);
          const { threads: selected, reasons } = preview(first!.selection!, traffic, mistake);
          assert.deepEqual([selected, reasons], [mistake.map(() => 9), []], details);
        }
      }
    }
  });
}

const traffic = application(new Random(1));
const ofOneRun = summarize("orders", load, traffic, script(9))[0]!.selection!;

Deno.test("the other sessions of a script are in its command, and a warning if they are left out", () => {
  const cases: readonly (readonly [readonly string[], Commit[]])[] = [
    [["after"], script(10, startsAt + 5_100)],
    [["after"], script(10, startsAt + 5_100, [cancellation], 4)],
    [["before"], script(8, startsAt - 5_100)],
    [["before", "after", "otherSessions"], [
      ...script(10, startsAt - 40),
      ...script(11, startsAt + 70),
    ]],
    [["before", "after"], [...script(8, startsAt - 30_000), ...script(10, startsAt + 15_000)]],
    [["after"], script(9, startsAt + 5_000)],
  ];
  for (const [index, [expected, more]] of cases.entries()) {
    const lists = [traffic, script(9), more];
    const { reasons, warnings } = preview(ofOneRun, ...lists);
    assert.deepEqual(reasons, expected, `case ${index}`);
    for (
      const selection of [warnings[0]!.corrected!, summarize(null, load, ...lists)[0]!.selection!]
    ) {
      const { threads: selected, reasons } = preview(selection, ...lists);
      assert.deepEqual([selected.length, reasons], [200 + more.length, []], `case ${index}`);
      assert.ok(selected.every((thread) => thread < 1_000));
    }
  }
});

Deno.test("a script that continues is reported, in its own session or in one for each run", () => {
  const continued = script(9, startsAt + 5_000, [cancellation], 3_800);
  assert.deepEqual(preview(ofOneRun, traffic, script(9), continued).reasons, ["after", "ongoing"]);
  const runs = Array.from({ length: 40 }, (_, run) => script(10 + run, 110_000 + 2_200 * run));
  const { warnings } = preview(ofOneRun, traffic, script(9), ...runs);
  assert.deepEqual(warnings.map(({ reason, corrected }) => [reason, corrected]), [["after", null], [
    "ongoing",
    null,
  ]]);
});

Deno.test("child rows are a warning if a step of the script deleted them, and not the application", () => {
  const parents = script(9, startsAt, [[[removed, 1]]]);
  const selection = { ...ofOneRun, tables: [removed] };
  assert.deepEqual(preview(selection, traffic, parents).reasons, []);
  const children = script(8, startsAt - 900, [[[removedItem, 400]]], 1);
  const { reasons, warnings } = preview(selection, traffic, children, parents);
  const all = preview(warnings[0]!.corrected!, traffic, children, parents);
  assert.deepEqual([reasons, all.threads.length, all.reasons], [["dependentRows"], 201, []]);
});

Deno.test("the counts of a load and of an undone script lack the application's changes", () => {
  const undoes = { from: startsAt, to: startsAt + 4_975 };
  const undo = {
    at: endsAt,
    thread: 20,
    undoes,
    changes: [[state, 195], [item, 400], [stock, 96]],
  } as const;
  const entries = summarize(null, load, traffic, script(9), [undo]);
  const counts = (wanted: string) =>
    new Map(
      entries.filter(({ kind }) => kind === wanted).map((
        one,
      ) => [one.shape, [one.stretch.rows, one.restoredRows]]),
    );
  assert.deepEqual(counts("load"), new Map([[item, [5_000, undefined]]]));
  assert.deepEqual(counts("undone"), new Map([[removedItem, [400, undefined]]]));
  assert.deepEqual(counts("partial"), new Map([[state, [200, 195]], [stock, [200, 96]]]));
  assert.equal(counts("script").size, 0);
  const usual = traffic.filter(({ changes }) => changes[0]![0] === state).length;
  assert.equal(counts("usual").get(state)?.[0], usual);
});

Deno.test("a large request of the application is no part of a script, and does not hide it", () => {
  const large = Array.from({ length: 20 }, (_, step): Commit => ({
    at: 10_000 * step,
    thread: 500 + step,
    changes: [[state, 30]],
  }));
  const [first] = summarize("orders", load, traffic, large, script(9));
  assert.deepEqual(first!.selection, ofOneRun);
  assert.deepEqual(preview(ofOneRun, traffic, large, script(9)).reasons, []);
});

/** Each worker reconnects after 100 updates, which take 2.5 s. */
function job(workers: number, connections: number, from = startsAt): Commit[] {
  return Array.from({ length: workers * connections }).flatMap((_, at) =>
    script(100 + at, from + 2_500 * Math.floor(at / workers) + at % workers, [[[state, 1]]], 100)
  );
}

function undoOf(commits: readonly Commit[], changes: Changes, at = endsAt): Commit[] {
  const times = commits.map((one) => one.at);
  return [{
    at,
    thread: 20,
    changes,
    undoes: { from: Math.min(...times), to: Math.max(...times) },
  }];
}

Deno.test("an undo of more columns marks no usual change as undone, and hides no later job", () => {
  const both = shape("orders:update:state,total");
  const earlier = script(9, 5_000, [[[both, 1]]], 3_000);
  const mistake = job(2, 4, 150_000);
  const lists = [traffic, earlier, undoOf(earlier, [[both, 3_000]], 90_000), mistake];
  const entries = summarize("orders", load, ...lists);
  assert.deepEqual(entries.filter((one) => one.shape === state).map(({ kind }) => kind), [
    "script",
    "usual",
  ]);
  const { threads: selected, reasons } = preview(entries[0]!.selection!, ...lists);
  assert.deepEqual([selected.length, reasons], [mistake.length, []]);
  const withoutJob = summarize("orders", load, ...lists.slice(0, -1));
  assert.deepEqual(withoutJob.filter(({ kind }) => kind === "undone").map((one) => one.shape), [
    both,
  ]);
});

Deno.test("a job keeps its whole command until undos have written all its rows", () => {
  const mistake = job(3, 4);
  const early = mistake.filter(({ at }) => at < startsAt + 4_800);
  const late = mistake.filter(({ thread }) => thread >= 106);
  const first = undoOf(early, [[state, early.length]]);
  const second = undoOf(late, [[state, late.length]]);
  const rest = undoOf(mistake, [[state, mistake.length - early.length - late.length]]);
  const cases = [["script", first], ["partial", [...first, ...second]]] as const;
  for (const [kind, undos] of cases) {
    const [entry, ...others] = summarize("orders", load, traffic, mistake, [...undos])
      .filter((one) => one.shape === state);
    assert.deepEqual([entry!.kind, ...others.map((one) => one.kind)], [kind, "usual", "undo"]);
    assert.equal(preview(entry!.selection!, traffic, mistake).threads.length, mistake.length);
  }
  const undone = summarize("orders", load, traffic, mistake, first, second, rest)
    .filter(({ kind }) => kind === "undone");
  assert.deepEqual(undone.map((one) => [one.stretch.rows, one.selection]), [[1_200, null]]);
});

Deno.test("an undo of one worker does not hide the others from a warning", () => {
  const undo = undoOf(script(9), [[state, 200], [item, 400], [stock, 200]]);
  const selection = { ...ofOneRun, sessions: [{ ...ofOneRun.sessions![0]!, id: 8 }] };
  const workers = [8, 9, 10].map((thread) => script(thread));
  const { reasons, warnings } = preview(selection, traffic, ...workers, undo);
  assert.deepEqual([reasons, warnings[0]!.corrected?.sessions?.length], [["otherSessions"], 3]);
});

Deno.test("the application's changes get no command, also if the logs begin with them", () => {
  const mistake = job(1, 4);
  for (const more of [[], [...mistake, ...undoOf(mistake, [[state, 400]])]]) {
    assert.deepEqual(summarize("orders", load, traffic, more).filter((one) => one.selection), []);
  }
});

Deno.test("a burst with many usual changes in the same sessions gets numbers instead of a command", () => {
  const mistake = script(0, startsAt, [[[state, 1]]], 400)
    .map((one, index) => ({ ...one, thread: 1_000 + index % 8 }));
  const [{ kind, selection, mixed } = assert.fail()] = summarize(
    "orders",
    load,
    application(new Random(1), 10),
    mistake,
  );
  assert.deepEqual([kind, selection, mixed?.sessions.size], ["burst", null, 5]);
});

Deno.test("the summary says that a script has continued during the search", () => {
  const continues = (from: number) =>
    summarize("orders", load, traffic, script(9, from))[0]!.continues;
  assert.deepEqual([startsAt, endsAt - 4_000].map(continues), [false, true]);
});
