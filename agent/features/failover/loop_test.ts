/** The event queue while the disk stalls. */
import assert from "node:assert/strict";
import type { Event } from "../../../raft/event.ts";
import { freshDurable, type NodeId, type Position } from "../../../raft/types.ts";
import { FakeClock } from "../../../tests/fakes/clock.ts";
import { Loop } from "./loop.ts";
import { gtidPositions } from "../../base/schemas/positions.ts";

const id = "a:8801" as NodeId;

Deno.test("a full queue drops repeating events, but never operation results", () => {
  const dropped: Event["kind"][] = [];
  const loop = new Loop({
    protocol: {
      id,
      source: { id, host: "a", port: 3306 },
      heartbeatMs: 250,
      electionMs: 1_000,
      leaseMs: 700,
      graceMs: 10_000,
      restartMs: 2_000,
      requestMs: 500,
      transferMs: 5_000,
      lagMsMax: 3_000,
      witness: false,
      priority: 100,
      superIdle: false,
      hasVip: true,
      zone: "",
      positions: gtidPositions,
    },
    durable: freshDurable("m"),
    seed: 1,
    date: () => 0,
    clock: new FakeClock(),
    interpret: () => {},
    changed: () => {},
    dropped: ({ kind }) => dropped.push(kind),
  });
  const gone: Event = { kind: "peerGone", at: 1, peer: id };
  for (let count = 0; count < 1_024; count++) loop.post(gone);
  assert.deepEqual(dropped, []);
  loop.post({ kind: "fenced", at: 1, op: 1 });
  loop.post({ kind: "opFailed", at: 1, op: 2, error: "no" });
  const held = "" as Position;
  loop.post({ kind: "rewound", at: 1, before: held, position: held });
  loop.post(gone);
  loop.post({ kind: "tick", at: 1 });
  assert.deepEqual(dropped, ["peerGone", "tick"]);
});
