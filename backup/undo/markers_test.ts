import assert from "node:assert/strict";
import { parse } from "../../mysql/gtid.ts";
import { uuid } from "../../tests/fakes/catalog.ts";
import { markedGtids, setMarker } from "./markers.ts";

Deno.test("markers keep their stored form, and name what was undone", () => {
  const gtid = `${uuid}:tag:7`;
  assert.equal(setMarker(gtid), `SAVEPOINT \`xenon_undo_set:${gtid}\``);
  const markers = [setMarker(gtid), `SAVEPOINT \`xenon_undo:${gtid}:0-1,4-4\``];
  for (const marker of markers) assert.deepEqual(markedGtids(marker), parse(gtid));
  assert.equal(markedGtids("SAVEPOINT `xenon_undo_set:other`"), null);
});
