import assert from "node:assert/strict";
import { BehindError } from "../../../../mysql/objects/read.ts";
import { FakeClock } from "../../../../tests/fakes/clock.ts";
import type { NodeId } from "../../../../raft/model/types.ts";
import type { Findings } from "../../../diagnosis/registry/finding.ts";
import { extraObjects } from "../../../diagnosis/checks/objects.ts";
import { ObjectComparison } from "./comparison.ts";
import { electionWarning } from "../../../diagnosis/registry/effects.ts";

function setUp() {
  const clock = new FakeClock();
  const world = { epoch: "1", onlyOnPrimary: "", isBehind: false, tableMs: 0, tableScans: 0 };
  let findings: Findings = [];
  const comparison = new ObjectComparison({
    self: "db2" as NodeId,
    clock,
    reportFindings: (_, reported) => findings = reported,
    replica: () => ({ primary: "db1", epoch: world.epoch }),
    openPair: () =>
      Promise.resolve({
        sameSeries: true,
        primary({ kind }) {
          if (kind === "table") {
            world.tableScans++;
            clock.freeze(world.tableMs);
          }
          const entry = { id: "a", bucket: 0, count: 1, checksum: 1 };
          return Promise.resolve({
            entries: kind === world.onlyOnPrimary ? [entry] : [],
            executed: "x",
          });
        },
        replica: ({ after }) =>
          after && world.isBehind
            ? Promise.reject(new BehindError(0))
            : Promise.resolve({ entries: [], executed: "x" }),
      }),
  });
  const warnings = () => typeof findings === "function" ? findings() : findings;
  const kindsAfter = async (ms: number) => {
    await clock.advance(ms);
    await comparison.runDue();
    return warnings().map(({ about }) => about);
  };
  return { world, comparison, warnings, kindsAfter };
}

Deno.test("a component is noticed within a minute, and a view at the next interval", async () => {
  const { world, kindsAfter, warnings } = setUp();
  assert.deepEqual(await kindsAfter(0), []);
  world.onlyOnPrimary = "component";
  assert.deepEqual(await kindsAfter(50_000), ["component"]);
  assert.equal(electionWarning(warnings()), null);
  world.onlyOnPrimary = "view";
  assert.deepEqual(await kindsAfter(30_000), []);
  assert.deepEqual(await kindsAfter(520_000), ["view"]);
});

Deno.test("repeated requests do not keep a slow kind running, and none is lost", async () => {
  const { world, comparison, kindsAfter } = setUp();
  world.tableMs = 3_000;
  await kindsAfter(0);
  world.onlyOnPrimary = "view";
  for (const start of ["soon", "soon", "quick"] as const) await comparison.request(start, 1_000);
  assert.deepEqual(await kindsAfter(0), ["view"]);
  assert.equal(world.tableScans, 1);
  await kindsAfter(30_000);
  assert.equal(world.tableScans, 2);
});

Deno.test("lag neither raises nor clears a warning, but a new primary clears it", async () => {
  const { world, kindsAfter, warnings } = setUp();
  world.onlyOnPrimary = "view";
  for (const [isBehind, expected] of [[true, []], [false, ["view"]], [true, ["view"]]] as const) {
    world.isBehind = isBehind;
    assert.deepEqual(await kindsAfter(30_000), expected);
  }
  world.epoch = "2";
  assert.deepEqual(warnings(), []);
});

Deno.test("a new primary is compared at once, and earlier differences stay known until then", async () => {
  const { world, comparison, kindsAfter, warnings } = setUp();
  world.onlyOnPrimary = "view";
  await kindsAfter(0);
  world.epoch = "2";
  world.isBehind = true;
  comparison.observe();
  assert.match(warnings()[0]!.message, /the view a differed/);
  const report = await comparison.request("none", 1_000);
  assert.deepEqual(extraObjects("db1", null, report), ["the view a"]);
  assert.deepEqual(extraObjects("db3", null, report), []);
  world.onlyOnPrimary = "";
  assert.deepEqual(await kindsAfter(30_000), []);
  assert.deepEqual(extraObjects("db1", await comparison.request("none", 0), report), []);
});

Deno.test("a copy that has failed is not advised again, until the object has existed", async () => {
  const { world, comparison, kindsAfter, warnings } = setUp();
  const advisesCopy = () => warnings().map(({ fix }) => /doctor --fix/.test(fix ?? ""));
  world.onlyOnPrimary = "trigger";
  await kindsAfter(0);
  assert.deepEqual(advisesCopy(), [true]);
  await comparison.request("none", 1_000, ["trigger"]);
  assert.deepEqual(advisesCopy(), [false]);
  world.epoch = "2";
  await kindsAfter(0);
  assert.deepEqual(advisesCopy(), [false]);
  assert.match(warnings()[0]?.fix ?? "", /mysqldump/);
  for (const kind of ["", "trigger"]) {
    world.onlyOnPrimary = kind;
    await comparison.request("all", 1_000);
  }
  assert.deepEqual(advisesCopy(), [true]);
});

Deno.test("a difference counts for elections until it is compared again, or this node leads", async () => {
  const { world, comparison, kindsAfter } = setUp();
  world.onlyOnPrimary = "optimizer_cost";
  await kindsAfter(0);
  assert.equal(comparison.differs, false);
  world.onlyOnPrimary = "trigger";
  await comparison.request("successor", 1_000);
  Object.assign(world, { epoch: "2", isBehind: true });
  await kindsAfter(0);
  assert.equal(comparison.differs, true);
  comparison.becamePrimary();
  assert.equal(comparison.differs, false);
});

Deno.test("a switchover compares a slow kind again only if it has differed", async () => {
  const { world, comparison, kindsAfter } = setUp();
  Object.assign(world, { tableMs: 4_000, onlyOnPrimary: "table" });
  await kindsAfter(0);
  world.onlyOnPrimary = "";
  await comparison.request("successor", 10_000);
  assert.equal(comparison.differs, false);
  const { tableScans } = world;
  await comparison.request("successor", 10_000);
  assert.equal(world.tableScans, tableScans);
});

Deno.test("a switchover compares a slow kind that a session may have changed", async () => {
  const { world, comparison, kindsAfter } = setUp();
  world.tableMs = 4_000;
  await kindsAfter(0);
  world.onlyOnPrimary = "table";
  assert.deepEqual((await comparison.request("soon", 1_000)).awaited, ["table"]);
  assert.equal((await comparison.request("successor", 10_000)).awaited, undefined);
  assert.equal(comparison.differs, true);
});

Deno.test("one slow comparison does not keep a switchover from repeating it", async () => {
  const { world, comparison, kindsAfter } = setUp();
  await kindsAfter(0);
  world.tableMs = 8_000;
  await comparison.request("all", 10_000);
  Object.assign(world, { tableMs: 0, onlyOnPrimary: "table" });
  await comparison.request("successor", 10_000);
  assert.equal(comparison.differs, true);
});
