import assert from "node:assert/strict";
import { parse } from "../../mysql/gtid.ts";
import { uuid } from "../../tests/fakes/catalog.ts";
import { markedGtids, markerStatements } from "./markers.ts";

Deno.test("markers keep their stored form, and name what was undone", () => {
  const gtid = `${uuid}:tag:7`;
  const markers = [true, false].flatMap((
    isOneTransaction,
  ) => [...markerStatements({ gtid, isOneTransaction }, [4, 0, 1])]);
  assert.deepEqual(markers, [
    `SAVEPOINT \`xenon_undo:${gtid}:0-1,4-4\``,
    `SAVEPOINT \`xenon_undo_set:${gtid}\``,
  ]);
  for (const marker of markers) assert.deepEqual(markedGtids(marker), parse(gtid));
  assert.equal(markedGtids("SAVEPOINT `xenon_undo_set:other`"), null);
});
