import assert from "node:assert/strict";
import type { Inheritance } from "../../../schemas/settings.ts";
import { asPrimary, differing, planInheritance, withOwn, withPrimary } from "./inheritance.ts";

const empty: Inheritance = { cluster: "c", own: null, primary: null, changed: [], atStart: {} };
const failover = { self: "b", replicas: null, listed: [], byRole: [] };

function reading(time_zone: string, offsets = "00:00/00:00", run = "1") {
  return { values: { time_zone }, zone: { offsets, now: "+00:00" }, serverUuid: "u", run };
}

Deno.test("SYSTEM is compared by what it means on each host", () => {
  assert.deepEqual(differing(reading("SYSTEM"), reading("SYSTEM", "09:00/09:00")), ["time_zone"]);
  assert.deepEqual(differing(reading("+00:00"), reading("SYSTEM")), []);
});

Deno.test("auto_increment_offset differs only if the primary's increment gives it an effect", () => {
  const server = (auto_increment_increment: string, auto_increment_offset: string) => ({
    ...reading("SYSTEM"),
    values: { auto_increment_increment, auto_increment_offset },
  });
  assert.deepEqual(differing(server("1", "2"), server("1", "1")), []);
  assert.deepEqual(differing(server("2", "2"), server("2", "1")), ["auto_increment_offset"]);
});

Deno.test("a primary with a substitute passes on the real zone, until an operator sets another", () => {
  const primary = { id: "a", ...reading("Europe/Berlin", "01:00/02:00") };
  const record = { ...empty, primary, substitute: "+01:00" };
  const passed = (own: string) => asPrimary(record, "b", reading(own)).primary?.values.time_zone;
  assert.deepEqual([passed("+01:00"), passed("+03:00")], ["Europe/Berlin", "+03:00"]);
});

Deno.test("a restart that discards a value set before the adoption is no operator's change", () => {
  const changedBy = (setAtRuntime: readonly string[]) => {
    const first = withOwn(empty, reading("+09:00"), setAtRuntime);
    return withOwn(first, reading("+01:00", undefined, "2"), []).changed;
  };
  assert.deepEqual([changedBy(["time_zone"]), changedBy([])], [[], ["time_zone"]]);
});

Deno.test("a failover keeps a change only if it was evidently meant for the primary", () => {
  const after = (id: string) => {
    const equal = withPrimary(withOwn(empty, reading("+09:00"), []), { id, ...reading("+09:00") });
    return withOwn(equal, reading("+01:00", undefined, "2"), []);
  };
  const names = ["time_zone"];
  assert.deepEqual(planInheritance(after("a"), failover), { taken: names, kept: [] });
  assert.deepEqual(planInheritance(after("b"), failover), { taken: [], kept: names });
  assert.deepEqual(planInheritance(after("a"), { ...failover, listed: names }).kept, names);
  assert.deepEqual(planInheritance(after("a"), { ...failover, byRole: names }).taken, []);
});
