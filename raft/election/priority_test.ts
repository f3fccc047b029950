import assert from "node:assert/strict";
import { comparePreference, type Preference, preferred, priorityWaitMs } from "./priority.ts";
import type { Config, NodeId } from "../model/types.ts";

Deno.test("the highest priority is preferred, unless the node has a large apply backlog", () => {
  const ranked: readonly Preference[] = [
    { unapplied: 3 },
    { unapplied: 16, unappliedMs: 9_000 },
    { priority: 80, unapplied: 0 },
    { priority: 80, unapplied: 200 },
    { priority: 1, unapplied: 0 },
    { priority: 100, unapplied: 201 },
    { priority: 50, unapplied: 201 },
    { priority: 100, unapplied: 2_000 },
    { priority: 100, unapplied: 50, unappliedMs: 9_000 },
    { suspect: true, healthWarning: "server_crashing", unapplied: 0 },
    { healthWarning: "command_missing", unapplied: 0 },
    { priority: 0, unapplied: 0 },
  ];
  const sorted = ranked.toReversed().sort((one, other) => comparePreference(one, other));
  assert.deepEqual(sorted, ranked);
});

Deno.test("at equal priority the last leader's zone is preferred, and an empty zone is ignored", () => {
  const node = (id: string, zone: string, priority?: number) => {
    return { id: id as NodeId, zone, ...priority === undefined ? {} : { priority } };
  };
  const nodes = [
    node("a", "south"),
    node("b", "north"),
    node("c", "north"),
    node("d", "north", 90),
  ];
  assert.deepEqual(preferred(nodes, "north"), ["b", "c"]);
  assert.deepEqual(preferred(nodes, ""), ["a", "b", "c"]);
  assert.deepEqual(preferred(nodes.slice(1, 3), "north"), [], "equal nodes do not wait");
  assert.deepEqual(preferred(nodes.slice(1, 3), "south"), []);
  assert.deepEqual(preferred([], "north"), []);
});

Deno.test("a low priority delays the campaign, and the highest does not", () => {
  const wait = (priority: number) => priorityWaitMs({ priority } as Config, 500);
  assert.deepEqual([100, 50, 1].map(wait), [0, 250, 495]);
});

Deno.test("a node that clients would not reach ranks last, whatever its priority", () => {
  const order = [{ priority: 1 }, { unrouted: true }, { suspect: true }, { reachable: false }]
    .map((node) => ({ ...node, unapplied: 0 }));
  assert.deepEqual(order.toReversed().sort((one, other) => comparePreference(one, other)), order);
});
