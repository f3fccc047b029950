import assert from "node:assert/strict";
import fc from "fast-check";
import { formatLine } from "../../mysql/gtid.ts";
import { backup, day, history, upTo, uuid } from "../../tests/fakes/catalog.ts";
import {
  type Catalog,
  coveredBy,
  entriesMax,
  gapsOf,
  lineageOf,
  rangesOf,
  withDamage,
} from "./catalog.ts";
import { CatalogBuilder } from "./catalog_builder.ts";
import type { Row } from "./catalog_index.ts";
import { sortRows } from "./packed_rows.ts";
import { keys, padded } from "./records.ts";
import { expiryOf, replacedIn } from "./retention.ts";
import { recordsOf } from "./segments.ts";

const minute = 60_000;
const nameOf = (first: number, suffix = "a") => `${padded(first)}-${suffix}`;

/** A transaction number is also its commit time, in minutes. */
function segmentRow(first: number, last: number, more: object = {}): Row {
  const summary = {
    name: nameOf(first),
    history: 1,
    before: upTo(first - 1),
    gtids: `${uuid}:${first}-${last}`,
    firstAt: first * minute,
    lastAt: last * minute,
    ...{ pieces: 1, bytes: 1, objects: 1, storedBytes: 1 },
    ...more,
  };
  return [keys.segment(summary), 1, 1, summary, ""];
}

function backupRow(last: number): Row {
  const summary = { ...backup(last), gtids: upTo(last), takenAt: last * minute };
  return [keys.backup(summary.name), 1, 1, summary, ""];
}

async function build(rows: readonly Row[], fork = 0): Promise<Catalog> {
  const histories = [history(1, { createdAt: 0 })];
  if (fork > 0) histories.push(history(2, { parent: 1, start: upTo(fork), createdAt: 3 * day }));
  const all = await sortRows([
    ...rows,
    ...histories.map((one): Row => [keys.history(one.number), 1, 1, one, ""]),
  ]);
  const builder = new CatalogBuilder(
    await sortRows(all.slice().map(([key]) => [key, 1, 1] as const)),
    [],
  );
  for (const row of all.slice()) builder.add(row);
  return builder.build([]);
}

function decisionsOf(catalog: Catalog) {
  const options = { policy: { keepCount: 2, keepDays: 0 }, now: 3 * day };
  const names = (items: Iterable<{ readonly name: string }>) =>
    recordsOf(items).map(({ name }) => name).toArray().sort();
  return catalog.histories.map((history) => {
    const lineage = lineageOf(catalog, history);
    return {
      ranges: rangesOf(lineage).map((range) => ({ ...range, gtids: formatLine(range.gtids) })),
      sets: [coveredBy(lineage), gapsOf(lineage)].map(formatLine),
      expired: names(expiryOf(catalog, { ...options, history }).expired),
      replaced: names(replacedIn(catalog, options.now)),
      superseded: names(catalog.superseded),
    };
  });
}

Deno.test("runs change no range, gap or deletion", async () => {
  const length = 600;
  const some = (maxLength: number) => fc.uniqueArray(fc.nat(length - 4), { maxLength });
  const archives = fc.record({
    lost: some(3),
    repeated: some(3),
    merged: some(2),
    damaged: some(3),
    backups: fc.uniqueArray(fc.integer({ min: 1, max: 3 * length }), {
      minLength: 1,
      maxLength: 5,
    }),
    fork: fc.nat(3 * length),
  });
  const firstOf = (at: number) => 3 * at + 2;
  await fc.assert(
    fc.asyncProperty(archives, async (archive) => {
      const mergedRow = (first: number) => {
        const merged = { at: 0, from: [0, 3, 6].map((offset) => nameOf(first + offset)) };
        return segmentRow(first, first + 8, { name: nameOf(first, "m"), merged });
      };
      const catalog = await build([
        ...Array(length).keys().filter((at) => !archive.lost.includes(at)).map(firstOf)
          .map((first) => segmentRow(first, first + 2)),
        ...archive.repeated.map(firstOf)
          .map((first) => segmentRow(first + 1, first + 4, { name: nameOf(first + 1, "r") })),
        ...archive.merged.map(firstOf).map(mergedRow),
        ...archive.backups.map(backupRow),
      ], archive.fork);
      assert.ok(catalog.segments.length < 170, `${catalog.segments.length} segments`);
      const damage = { names: archive.damaged.map((at) => nameOf(firstOf(at))), objects: [] };
      const separate = { ...catalog, segments: [...recordsOf(catalog.segments)] };
      assert.deepEqual(
        decisionsOf(withDamage(catalog, damage)),
        decisionsOf(withDamage(separate, damage)),
      );
    }),
    { numRuns: 15 },
  );
});

Deno.test("a catalog that does not fit in memory is refused with the remedy", async () => {
  const rows = Array.from(
    { length: entriesMax.read + 1 },
    (_, at) => segmentRow(2 * at + 2, 2 * at + 2),
  );
  await assert.rejects(build(rows), /more than 16000 .* move the oldest files of catalog\/binlog/);
});
