import assert from "node:assert/strict";
import { formatLine, parse } from "../../mysql/gtid.ts";
import { type Catalog, chainFrom, gapsOf, lineageOf, rangesOf } from "./catalog.ts";
import {
  backup,
  catalog,
  day,
  history,
  otherUuid,
  segment,
  upTo,
  uuid,
} from "../../tests/fakes/catalog.ts";

function ranges(all: Catalog, number = 1): readonly string[] {
  return rangesOf(lineageOf(all, all.histories[number - 1]!)).map(({ from, to }) =>
    `${from / day}-${to / day}`
  );
}

Deno.test("overlapping segments of several members form one range", () => {
  const segments = [segment(8, 12), segment(2, 6), segment(4, 9)];
  assert.deepEqual(ranges(catalog({ backups: [backup(3), backup(7)], segments })), ["3-12"]);
});

Deno.test("a gap ends a range, and the next backup starts another", () => {
  const all = catalog({
    backups: [backup(3), backup(9)],
    segments: [segment(2, 5), segment(8, 12)],
  });
  assert.deepEqual(ranges(all), ["3-5", "9-12"]);
  assert.equal(formatLine(gapsOf(lineageOf(all, history(1)))), `${uuid}:6-7`);
});

Deno.test("damaged backups and segments are not counted as recoverable", () => {
  const segments = [segment(2, 5), segment(6, 8, { damaged: true }), segment(9, 12)];
  const backups = [backup(3), backup(10, { damaged: true })];
  assert.deepEqual(ranges(catalog({ backups, segments })), ["3-5"]);
});

Deno.test("a chain prefers an intact duplicate to a damaged segment", () => {
  const damaged = segment(2, 8, { damaged: true });
  const names = (...others: ReturnType<typeof segment>[]) =>
    chainFrom(parse(upTo(1)), [damaged, ...others]).segments.map(({ name }) => name);
  assert.deepEqual(names(segment(2, 9)), ["s2-9"]);
  assert.deepEqual(names(segment(9, 9)), ["s2-8", "s9-9"]);
});

Deno.test("a new history builds on its parent only up to the fork", () => {
  const fork = history(2, { parent: 1, start: upTo(6), createdAt: 20 * day });
  const own = segment(7, 7, {
    name: "own",
    history: 2,
    gtids: parse(`${otherUuid}:1-4`),
    firstAt: 19 * day,
    lastAt: 25 * day,
  });
  const all = catalog({
    histories: [history(1), fork],
    backups: [backup(3), backup(8)],
    segments: [segment(2, 9), own],
  });
  const { backups, segments } = lineageOf(all, fork);
  assert.deepEqual(backups.map(({ name }) => name), ["b3"]);
  assert.equal(
    formatLine(chainFrom(backups[0]!.gtids, segments).gtids),
    `${upTo(6)},${otherUuid}:1-4`,
  );
  assert.deepEqual([ranges(all, 1), ranges(all, 2)], [["3-9"], ["19-25"]]);
});

Deno.test("a range ends with the last archived commit, however late a backup ends", () => {
  const backups = [backup(3), backup(5, { takenAt: 9 * day })];
  assert.deepEqual(ranges(catalog({ backups, segments: [segment(2, 5)] })), ["3-5"]);
});
