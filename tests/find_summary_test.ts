/** The order and the commands of the summary of `backup find`, for generated traffic. */
import assert from "node:assert/strict";
import { fromInterval } from "../mysql/gtid.ts";
import { uuid } from "./fakes/catalog.ts";
import { Random } from "./sim/random.ts";
import { formatShape, parseShape, type Shape } from "../backup/undo/shapes.ts";
import { Summarizer } from "../backup/undo/summary.ts";

interface Commit {
  readonly at: number;
  readonly changes: readonly (readonly [Shape, number])[];
  /** The number of the last transaction that it names, or the times of the first and the last. */
  readonly undoes?: number | readonly [number, number];
  readonly thread?: number;
  readonly source?: string;
}

const hourMs = 3_600_000;
const shape = (text: string, parent?: Shape): Shape => ({
  ...parseShape(`shop.${text}`)!,
  parents: parent ? [parent] : [],
});
const order = shape("orders:insert");
const paid = shape("orders:update:state");
const repriced = shape("orders:update:price,state");
const price = shape("orders:update:price");
const removed = shape("orders:delete");
const removedItem = shape("items:delete", removed);

/** At random times of two hours, of which the second is the period. */
function traffic(random: Random, one: Shape, count: number): Commit[] {
  return Array.from(
    { length: count },
    () => ({ at: random.below(2 * hourMs), changes: [[one, 1]] }),
  );
}

/** It stalls now and then. */
function loop(random: Random, count: number, ...changes: Commit["changes"]): Commit[] {
  let at = hourMs + random.below(hourMs / 2);
  return Array.from({ length: count }, () => ({
    at: at += 1 + random.below(random.chance(0.01) ? 300 : 10),
    changes,
  }));
}

function summarize(...lists: readonly Commit[][]) {
  return summarizeTable(null, ...lists);
}

function summarizeTable(table: string | null, ...lists: readonly Commit[][]) {
  const summarizer = new Summarizer(
    { from: hourMs, to: 2 * hourMs },
    ({ name }) => name === (table ?? name),
  );
  const creation = { text: "CREATE TABLE fresh (id INT)", table: null, database: "shop" };
  const commits = lists.flat().sort((one, other) => one.at - other.at);
  const firstInPeriod = commits.findIndex(({ at }) => at >= hourMs);
  for (
    const [index, { at, changes, undoes, thread = 1_000 + index % 8, source = uuid }] of commits
      .entries()
  ) {
    const transaction = { source, number: BigInt(index + 2), at };
    if (index === firstInPeriod) summarizer.addStatement(transaction, creation);
    const [first, last] = typeof undoes !== "object" ? [1, undoes] : [
      commits.findIndex((one) => one.at >= undoes[0]) + 2,
      commits.findLastIndex((one) => one.at <= undoes[1]) + 2,
    ];
    const marked = last ? fromInterval(uuid, { first: BigInt(first), last: BigInt(last) }) : null;
    summarizer.add(transaction, new Map(changes), marked, thread);
  }
  return summarizer.finish().entries;
}

const usual = (random: Random) =>
  [order, paid, repriced].flatMap((one) => traffic(random, one, 2_000));

Deno.test("a loop of a new shape comes first, with its exact times", () => {
  for (let seed = 1; seed <= 10; seed++) {
    const random = new Random(seed);
    const mistake = loop(random, 20 + random.below(1_500), [price, 1]);
    const load: Commit = { at: hourMs, changes: [[shape("fresh:insert"), 1e6]] };
    const entries = summarize(usual(random), mistake, [load]);
    assert.deepEqual(entries.map(({ kind }) => kind), ["new", "usual", "usual", "usual", "load"]);
    assert.deepEqual(entries[0]!.selection?.range, {
      from: mistake[0]!.at,
      to: mistake.at(-1)!.at,
    });
    assert.deepEqual(entries[0]!.selection?.shapes, [price]);
  }
});

Deno.test("a burst of a usual shape comes first, with few correct changes", () => {
  for (let seed = 1; seed <= 20; seed++) {
    const random = new Random(seed);
    const mistake = loop(random, 1_500, [price, 1]);
    const correct = traffic(random, price, seed % 2 === 0 ? 10 : 7_000);
    const [{ kind, stretch: { first, last, rows } } = assert.fail()] = summarize(
      usual(random),
      mistake,
      correct,
    );
    assert.equal(kind, "burst");
    assert.ok(first.at <= mistake[0]!.at && last.at >= mistake.at(-1)!.at, `seed ${seed}`);
    assert.ok(rows < 1_530, `seed ${seed}: ${rows}`);
  }
});

Deno.test("one large statement among small ones is selected by its GTID", () => {
  const random = new Random(1);
  const [first] = summarize(usual(random), loop(random, 1, [paid, 500]));
  assert.deepEqual([first!.stretch.rows, first!.selection?.tables], [500, []]);
  assert.ok(!("from" in first!.selection!.range));
});

Deno.test("a command includes cascades, and the usual work of its transactions", () => {
  const random = new Random(1);
  const mistake = loop(random, 50, [removedItem, 2], [removed, 1], [order, 1]);
  const [first] = summarize(
    traffic(random, order, 2e4),
    traffic(random, removedItem, 300),
    mistake,
  );
  assert.deepEqual(first!.selection?.shapes?.map(formatShape), [
    "shop.orders:delete",
    "shop.items:delete",
    "shop.orders:insert",
  ]);
});

Deno.test("a script that deletes children and then their parents gets one command", () => {
  const at = 1.5 * hourMs;
  const [first] = summarize(usual(new Random(1)), [
    { at, changes: [[removedItem, 100]], thread: 9 },
    { at: at + 900, thread: 9, changes: [[removed, 50]] },
  ]);
  const { tables, sessions } = first!.selection!;
  assert.deepEqual([tables.length, sessions?.length], [2, 1]);
});

Deno.test("a mistake counts as undone only if an undo has written most of its rows", () => {
  const mistake = inSessions(loop(new Random(1), 100, [price, 1]), () => 9);
  const kindsAfter = (rows: number) =>
    summarize(mistake, [{ at: 2 * hourMs, changes: [[price, rows]], undoes: 101 }]).map((
      { kind },
    ) => kind);
  assert.deepEqual(kindsAfter(100), ["undone", "undo"]);
  assert.deepEqual(kindsAfter(60), ["new", "undo"]);
});

Deno.test("the regular work on a table that was just created is no mistake", () => {
  const random = new Random(1);
  const regular = shape("fresh:update:state");
  const wrong = shape("fresh:delete");
  const work = traffic(random, regular, 4_000).filter(({ at }) => at > hourMs);
  assert.equal(summarize(usual(random), work, loop(random, 50, [wrong, 1]))[0]!.shape, wrong);
});

Deno.test("on an idle server, a statement stands out from a later repair, and batches stay together", () => {
  const commit = (step: number, one: Shape, rows: number): Commit => ({
    at: hourMs + 50 * step,
    changes: [[one, rows]],
  });
  const [first] = summarize([commit(0, price, 10_000), commit(1, paid, 500), commit(2, price, 1)]);
  assert.deepEqual([first!.shape, first!.stretch.rows], [price, 10_000]);
  for (let length = 2; length < 30; length++) {
    const batches = Array.from(
      { length },
      (_, step) => ({ ...commit(step, price, 1_000), thread: 9 }),
    );
    assert.equal(summarize(batches)[0]!.stretch.transactions, length);
  }
});

function inSessions(commits: readonly Commit[], thread: (index: number) => number): Commit[] {
  return commits.map((one, index) => ({ ...one, thread: thread(index) }));
}

Deno.test("a burst is selected by its sessions, unless the script reconnects or shares a pool", () => {
  for (let seed = 1; seed <= 5; seed++) {
    const random = new Random(seed);
    const mistake = loop(random, 1_500, [price, 1]);
    const correct = traffic(random, price, 7_000);
    const chosen = (script: (index: number) => number, application: typeof script) => {
      const [first] = summarize(inSessions(mistake, script), inSessions(correct, application));
      const ids = first!.selection?.sessions?.map(({ id }) => id);
      if (ids) assert.equal(first!.stretch.rows, 1_500);
      return ids?.sort();
    };
    const pool = (index: number) => index % 4;
    const reconnecting = (index: number) => 100 + index;
    assert.deepEqual(chosen(() => 9, pool), [9]);
    assert.deepEqual(chosen((index) => 7 + index % 3, reconnecting), [7, 8, 9]);
    assert.equal(chosen(reconnecting, pool), undefined);
    assert.equal(chosen(pool, pool), undefined);
  }
});

Deno.test("the same session ID on another server is another session", () => {
  const random = new Random(1);
  const source = "0badcafe-0000-0000-0000-000000000000";
  const mistake = inSessions(loop(random, 1_500, [price, 1]), () => 9);
  const correct = traffic(random, price, 7_000).map((one) => ({ ...one, thread: 9, source }));
  assert.deepEqual(summarize(mistake, correct)[0]!.selection?.sessions, [
    { id: 9, server: uuid.slice(0, 8) },
  ]);
});

Deno.test("a burst of a usual shape gets the other tables of its transactions", () => {
  const random = new Random(1);
  const amount = shape("items:update:amount");
  const stock = shape("stock:update:count");
  const mistake = loop(random, 500, [paid, 1], [amount, 2], [stock, 1]);
  const correct = [paid, stock].flatMap((one) => inSessions(traffic(random, one, 20_000), () => 1));
  const selectionOf = (commits: Commit[]) =>
    summarizeTable("orders", commits, correct)[0]?.selection;
  const { tables, sessions } = selectionOf(inSessions(mistake, () => 9))!;
  assert.deepEqual([tables.map(({ name }) => name), sessions?.length], [[
    "orders",
    "items",
    "stock",
  ], 1]);
});

Deno.test("a repaired burst is not offered again", () => {
  for (let seed = 1; seed <= 5; seed++) {
    const random = new Random(seed);
    const mistake = loop(random, 1_500, [price, 1]);
    const undoes = [mistake[0]!.at, mistake.at(-1)!.at] as const;
    const entries = summarize(mistake, traffic(random, price, 7_000), [
      { at: 2 * hourMs, changes: [[price, 1_490]], undoes },
    ]);
    assert.deepEqual(entries.filter(({ selection }) => selection), [], `seed ${seed}`);
  }
});

Deno.test("the fastest part of a session's loop is no burst of its own", () => {
  const mistake = Array.from({ length: 500 }, (_, step): Commit => ({
    at: hourMs + Math.min(step, 480) * 5 + Math.max(0, step - 480) / 2,
    changes: [[price, 1]],
    thread: 9,
  }));
  const [{ kind, stretch } = assert.fail()] = summarize(mistake);
  assert.deepEqual([kind, stretch.rows], ["new", 500]);
});
