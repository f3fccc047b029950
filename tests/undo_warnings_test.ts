/** The refusals and warnings of an undo, for a script beside an application that makes the same changes. */
import assert from "node:assert/strict";
import { ofShapes, type Selection, unfiltered } from "../backup/undo/selection.ts";
import type { Warning } from "../backup/undo/surroundings.ts";
import { explain } from "../cmd/exit.ts";
import { refuseIfHarmful, showWarning } from "../cmd/undo/warnings.ts";
import { parse } from "../mysql/gtid.ts";
import { uuid } from "./fakes/catalog.ts";
import {
  type Changes,
  type Commit,
  logOf,
  pools,
  preview,
  shapeOf,
  type ThreadAt,
} from "./fakes/workloads.ts";
import { Random } from "./sim/random.ts";

const price = shapeOf("shop.orders:update:price");
const state = shapeOf("shop.orders:update:state");
const stock = shapeOf("shop.stock:update:qty");
const range = { from: 400_000, to: 410_000 };
const byShape: Selection = { ...unfiltered, range, ...ofShapes([price]) };
const byTable: Selection = { ...unfiltered, range, tables: [price] };

function application(threadAt: ThreadAt, { from = 0, everyMs = 400, shape = price } = {}) {
  const random = new Random(1);
  return Array.from({ length: (440_000 - from) / everyMs }, (_, step): Commit => {
    const at = from + step * everyMs + random.below(everyMs);
    return { at, thread: threadAt(at, random), changes: [[shape, 1]] };
  });
}

/** It fills the range, unless it has another number of steps. */
function script(threadAt: (step: number) => number, steps = 500, changes: Changes = [[price, 1]]) {
  return Array.from(
    { length: steps },
    (_, step): Commit => ({ at: range.from + 20 * step, thread: threadAt(step), changes }),
  );
}

/** What the command prints, or null if it continues. */
function refusalOf(warnings: readonly Warning[]): string | null {
  try {
    refuseIfHarmful(warnings.map((one) => showWarning(one, {})));
    return null;
  } catch (error) {
    return explain(error).stderr;
  }
}

function gtidsOf(commits: readonly Commit[], ...others: readonly Commit[][]) {
  const threads = new Set(commits.map(({ thread }) => thread));
  const own = logOf([commits, ...others]).filter(({ thread }) => threads.has(thread));
  return parse(`${uuid}:${own[0]!.number}-${own.at(-1)!.number}`);
}

for (const [name, threadAt] of Object.entries(pools)) {
  Deno.test(`the application's changes are refused, with the script's sessions, beside ${name}`, () => {
    const loads = [{}, { everyMs: 5_000 }, { everyMs: 50 }, { from: 396_000 }];
    for (const [load, workers] of loads.flatMap((one) => [[one, 1], [one, 3]] as const)) {
      const traffic = application(threadAt, load);
      const mistake = script((step) => 7 + step % workers);
      const wide = { ...byTable, range: { from: 398_000, to: 430_000 } };
      const byGtid = { ...unfiltered, range: gtidsOf(mistake, traffic) };
      for (const [index, selection] of [byShape, byTable, wide, byGtid].entries()) {
        const details = JSON.stringify({ load, workers, index });
        const { warnings } = preview(selection, traffic, mistake);
        assert.match(refusalOf(warnings) ?? "", /xenon undo .* --session 7@/, details);
        const { corrected } = warnings.find(({ reason }) => reason === "usualChanges")!;
        const { threads, reasons } = preview(corrected!, traffic, mistake);
        assert.deepEqual([threads, reasons], [mistake.map(({ thread }) => thread), []], details);
      }
    }
  });

  Deno.test(`a range without the application's changes is not refused, beside ${name}`, () => {
    const traffic = application(threadAt).filter(({ at }) => at < range.from || at > range.to);
    assert.deepEqual(preview(byShape, traffic, script(() => 9)).reasons, []);
  });

  Deno.test(`a range that ends within the script is a warning with the rest, beside ${name}`, () => {
    const lists = [application(threadAt), script(() => 9, 700)];
    const narrower = preview(byShape, ...lists).warnings[0]!.corrected!;
    const { warnings, reasons } = preview(narrower, ...lists);
    assert.deepEqual([reasons, refusalOf(warnings)], [["after"], null]);
    const rest = preview(warnings[0]!.corrected!, ...lists);
    assert.deepEqual([rest.threads, rest.reasons], [Array(700).fill(9), []]);
  });

  Deno.test(`a range with only the application's changes is refused, beside ${name}`, () => {
    const { warnings } = preview(byShape, application(threadAt));
    assert.match(refusalOf(warnings) ?? "", /--sql/);
    assert.equal(warnings[0]!.corrected, null);
  });
}

Deno.test("a script with fewer changes than the application's only session is told from it", () => {
  const lists = [application(pools["one session"], { from: 390_000 }), script(() => 9, 10)];
  const { warnings, reasons } = preview(byShape, ...lists);
  assert.deepEqual(reasons, ["usualChanges"]);
  assert.deepEqual(preview(warnings[0]!.corrected!, ...lists).threads, Array(10).fill(9));
});

Deno.test("a range that begins or ends within a script is not refused", () => {
  const styles = [() => 9, (step: number) => 7 + step % 3, (step: number) => 100 + step];
  for (const [index, threadAt] of styles.entries()) {
    const mistake = script(threadAt, 1_000);
    const later = [{ at: 440_000, thread: 1_000, changes: [[state, 1]] } as const];
    const selection = { ...byShape, range: { from: 405_000, to: 410_000 } };
    const { warnings, reasons } = preview(selection, mistake, later);
    assert.deepEqual([reasons, refusalOf(warnings)], [["before", "after"], null], `${index}`);
    const { threads, reasons: left } = preview(warnings[0]!.corrected!, mistake, later);
    assert.deepEqual([threads.length, left], [1_000, []], `${index}`);
  }
});

Deno.test("a script that reconnects is refused only if the application's changes are among its own", () => {
  const mistake = script((step) => 100 + step);
  const pool = application(pools["a pool"]);
  for (const traffic of [pool, application(pools["a session for each request"])]) {
    const { warnings } = preview(byShape, traffic, mistake);
    assert.match(refusalOf(warnings) ?? "", /--sql/);
    assert.equal(warnings[0]!.corrected, null);
  }
  const paused = pool.filter(({ at }) => at < range.from || at > range.to);
  assert.deepEqual(preview(byShape, paused, mistake).reasons, []);
});

Deno.test("a script in the application's sessions is refused, with --shape if that separates them", () => {
  const mistake = script((step) => 1_000 + step % 8);
  for (const everyMs of [400, 10]) {
    const other = application(pools["a pool"], { shape: state, everyMs, from: 390_000 });
    const { warnings } = preview(byTable, other, mistake);
    assert.match(refusalOf(warnings) ?? "", /--shape shop.orders:update:price$/m);
    const { threads, reasons } = preview(warnings[0]!.corrected!, other, mistake);
    assert.deepEqual([threads.length, reasons], [500, []]);
  }

  const same = application(pools["a pool"]);
  const refusal = refusalOf(preview(byShape, same, mistake).warnings) ?? "";
  assert.match(refusal, /same sessions[^]*--sql/);
  const sessions = refusal.match(/\d+(?=@)/g)!.map((id) => ({ id: Number(id), server: "" }));
  const forced = preview({ ...byShape, sessions }, same, mistake);
  assert.deepEqual([forced.reasons, refusalOf(forced.warnings)], [["sharedSessions"], null]);
  assert.ok(forced.threads.length > 500);
});

Deno.test("one GTID of the application gives no warning", () => {
  const selection = { ...unfiltered, range: parse(`${uuid}:1000`) };
  for (const threadAt of Object.values(pools)) {
    assert.deepEqual(preview(selection, application(threadAt)).reasons, []);
  }
});

Deno.test("the batches of an undo give no warning, and are refused among other changes", () => {
  const mistake = script(() => 9, 100);
  const undoes = { from: range.from, to: mistake.at(-1)!.at };
  const batches = Array.from({ length: 5 }, (_, step) => (
    { at: 403_000 + 500 * step, thread: 20, changes: [[price, 20]] as const, undoes }
  ));
  const traffic = application(pools["a pool"]);
  const sessions = [{ id: 20, server: uuid }];
  const reversal = { ...byTable, range: gtidsOf(batches, traffic, mistake), sessions };
  assert.deepEqual(preview(reversal, traffic, mistake, batches).reasons, []);

  const { warnings } = preview({ ...unfiltered, range: parse(`${uuid}:1-105`) }, mistake, batches);
  assert.match(refusalOf(warnings) ?? "", new RegExp(`xenon undo ${uuid}:1-100$`, "m"));
});

Deno.test("the commands of refusals and warnings select whole transactions", () => {
  const mistake = script(() => 9, 700, [[price, 1], [stock, 2]]);
  for (const shape of [state, price]) {
    const traffic = application(pools["a pool"], { shape });
    for (const first of [byShape, byTable, { ...byTable, columns: ["price"] }]) {
      let { warnings } = preview(first, traffic, mistake);
      let selected = 0;
      for (let round = 0; round < 3 && warnings.length > 0; round++) {
        for (const { corrected } of warnings) {
          assert.equal(preview(corrected!, traffic, mistake).split.length, 0);
        }
        const next = preview(warnings[0]!.corrected!, traffic, mistake);
        [warnings, selected] = [next.warnings, next.threads.length];
      }
      assert.deepEqual([selected, warnings], [700, []]);
    }
  }
});
