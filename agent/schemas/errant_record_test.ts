import assert from "node:assert/strict";
import { batchOf } from "../features/data/errant/calls.ts";
import * as record from "./errant_record.ts";

const own = "11111111-1111-1111-1111-111111111111";
const other = "22222222-2222-2222-2222-222222222222";
const fresh: record.Known = { errant: "", errantRecord: record.emptyRecord };
const nothing = { harmless: "", memory: "", data: "", unreadable: "", tables: [], details: [] };

function facts(executed: string, more = {}) {
  return { serverUuid: own, executed, received: "", purged: "", ...more };
}

/** A former primary that wrote 1-5, and then 6 as a replica. */
function withErrant(kind: "harmless" | "data" | "memory"): record.Known {
  const replica = record.polled(fresh, facts(`${own}:1-5`), "replica");
  const found = record.polled(replica, facts(`${own}:1-6`), "between");
  return record.classified(found, { ...nothing, scope: "tables", [kind]: `${own}:6` });
}

Deno.test("own GTIDs are errant from the first poll as a replica on, until the node leads", () => {
  assert.equal(withErrant("data").errant, `${own}:6`);
  const leading = record.polled(withErrant("harmless"), facts(`${own}:1-7`), "primary");
  const fenced = record.polled(leading, facts(`${own}:1-9`), "between");
  assert.equal(record.polled(fenced, facts(`${own}:1-10`), "replica").errant, `${own}:6`);
});

Deno.test("what was received is never errant, and an idle poll changes nothing", () => {
  const known = withErrant("data");
  assert.equal(record.polled(known, facts(`${own}:1-6`), "replica"), known);
  const received = facts(`${own}:1-7`, { received: `${own}:7` });
  assert.equal(record.polled(known, received, "replica").errant, `${own}:6`);
});

Deno.test("a set from an adoption or an older state file counts as diverged until it is read", () => {
  const known = record.polled({ ...fresh, errant: `${other}:3` }, facts(`${other}:1-3`), "replica");
  assert.equal(record.unclassified(known), `${other}:3`);
  assert.equal(record.diverged(record.settled(known, `${other}:1-3`, "")), `${other}:3`);
});

Deno.test("an empty transaction on the primary ends no divergence, and replicas still skip it", () => {
  const executed = `${own}:1-6`;
  const accepted = record.settled(withErrant("data"), executed, "");
  const skip = `${own}:6`;
  const told = { set: "", skip, diverged: skip, emptied: false };
  assert.deepEqual(record.errantsOf(accepted, executed), told);
  assert.equal(record.polled(accepted, facts(executed), "replica").errant, "");
  const verified = record.cleared(accepted, skip);
  assert.deepEqual(record.errantsOf(verified, executed), { ...told, diverged: "" });
});

Deno.test("a reconciled harmless transaction is forgotten, unless its binary log has expired", () => {
  const executed = `${own}:1-6`;
  const after = (purged: string) =>
    record.errantsOf(record.settled(withErrant("harmless"), executed, purged), executed);
  assert.equal(after(""), undefined);
  assert.deepEqual(after(executed), { set: "", skip: `${own}:6`, diverged: "", emptied: false });
});

Deno.test("a rebuild ends the divergence; another UUID on the same data does not", () => {
  const executed = `${own}:1-6`;
  const after = (purged: string) =>
    record.diverged(
      record.polled(withErrant("data"), facts(executed, { serverUuid: other, purged }), "between"),
    );
  assert.equal(after(executed), "");
  assert.equal(after(""), `${own}:6`);
});

Deno.test("a GTID that was reset by hand still counts, and its number is not skipped when reused", () => {
  const reset = record.vanished(record.settled(withErrant("data"), `${own}:6`, ""), `${own}:6`);
  const told = { set: "", skip: "", diverged: `${own}:6`, emptied: false };
  assert.deepEqual(record.errantsOf(reset, `${own}:1-6`), told);
});

Deno.test("a large set is committed a hundred at a time", () => {
  assert.equal(batchOf(`${own}:1-60,${other}:1:5-9000000`), `${own}:1-60,${other}:1:5-43`);
});
