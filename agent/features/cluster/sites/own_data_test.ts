import assert from "node:assert/strict";
import { formatLine, parse } from "../../../../mysql/gtid.ts";
import { purposeUuid } from "../../../../mysql/sql/empty_transaction.ts";
import { gtids, plainUpstream, uuid } from "../../../../tests/fakes/standby.ts";
import {
  foreignGtids,
  isDump,
  notesForSource,
  provesDump,
  skipNote,
  verificationToStore,
} from "./own_data.ts";

const equal = { result: "equal", endedAt: 1 } as const;
const different = { result: "different", endedAt: 1 } as const;

Deno.test("only a complete and equal comparison ends a known difference", () => {
  assert.deepEqual(verificationToStore(different, { ...equal, partial: false }), equal);
  assert.equal(verificationToStore(different, { ...equal, partial: true }), null);
  assert.equal(
    verificationToStore(different, { result: "incomplete", endedAt: 2, partial: false }),
    null,
  );
});

Deno.test("a partial comparison proves a difference, but no equality", () => {
  assert.deepEqual(verificationToStore(equal, { ...different, partial: true }), different);
  assert.equal(verificationToStore(undefined, { ...equal, partial: true })?.result, "incomplete");
});

Deno.test("following another source keeps known damage, but not an equal comparison", () => {
  const record = { upstream: plainUpstream, verified: equal };
  assert.deepEqual(notesForSource(record, ["north:3306", "east:3306"]), { verified: equal });
  assert.deepEqual(notesForSource(record, ["north:3306"]), {});
  const damage = { diverged: "reused", verified: different };
  assert.deepEqual(notesForSource({ ...record, ...damage }, ["north:3306"]), damage);
});

Deno.test("a server's tagged and empty transactions count as its own", () => {
  const all = parse(`${gtids("a:1,b:1:batch:1")},${purposeUuid(uuid("b"))}:1`);
  assert.equal(formatLine(foreignGtids(all, all, [uuid("b")])), gtids("a:1"));
});

Deno.test("a skip ends only with an equal comparison that began after it", () => {
  const { verified } = skipNote("skipped a:1", 5);
  const result = { result: "equal", partial: false, endedAt: 9 } as const;
  assert.equal(verificationToStore(verified, { ...result, startedAt: 4 }), null);
  assert.equal(verificationToStore(verified, { ...result, startedAt: 6 })?.result, "equal");
});

Deno.test("kept data counts as a dump, unless the cluster is a standby or has been the upstream", () => {
  const source = parse(gtids("a:1-9"));
  assert.equal(isDump({}, uuid("b"), source), true);
  assert.equal(isDump({}, uuid("a"), source), false);
  assert.equal(isDump({ upstream: plainUpstream }, uuid("b"), source), false);
  assert.deepEqual(notesForSource({ dump: "loaded" }, ["north:3306"]), { dump: "loaded" });
});

Deno.test("a dump is proven by a complete comparison of the primary, also if a replica was left out", () => {
  const result = { partial: false, differing: [], uncompared: ["b"] };
  assert.equal(provesDump(result, "a"), true);
  assert.equal(provesDump(result, "b"), false);
  assert.equal(provesDump({ ...result, partial: true }, "a"), false);
  assert.equal(provesDump({ ...result, differing: ["c"] }, "a"), false);
});
