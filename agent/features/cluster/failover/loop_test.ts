/** The event loop while the disk stalls or is full. */
import assert from "node:assert/strict";
import type { Event } from "../../../../raft/model/event.ts";
import { freshDurable, type NodeId, type Position } from "../../../../raft/model/types.ts";
import { FakeClock } from "../../../../tests/fakes/clock.ts";
import { StateWriteError } from "../../../state/store.ts";
import { Loop } from "./loop.ts";
import { gtidPositions } from "../../../schemas/positions.ts";

const id = "a:8801" as NodeId;

const protocol = {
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
  minAcknowledgements: 1,
  witness: false,
  priority: 100,
  superIdle: false,
  hasVip: true,
  zone: "",
  positions: gtidPositions,
};

Deno.test("a full queue drops repeating events, but never operation results", () => {
  const dropped: Event["kind"][] = [];
  const loop = new Loop({
    protocol,
    durable: freshDurable("m"),
    seed: 1,
    date: () => 0,
    clock: new FakeClock(),
    interpret: () => {},
    changed: () => {},
    suspended: () => {},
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

Deno.test("after a failed write, nothing is answered until the state is on disk", async () => {
  const clock = new FakeClock();
  const seen: string[] = [];
  let full = true;
  const loop = new Loop({
    protocol,
    durable: freshDurable("m"),
    seed: 1,
    date: () => 0,
    clock,
    interpret({ kind }) {
      if (kind === "persist" && full) throw new StateWriteError("full");
      seen.push(kind);
    },
    changed: () => {},
    suspended: (error) => seen.push(error?.message ?? "continued"),
    dropped: () => {},
  });
  const running = loop.run();
  await assert.rejects(
    loop.restart(({ durable }) => Promise.resolve(durable)),
    /cannot be written/,
  );
  loop.post({ kind: "campaign", at: clock.now(), request: 1 });
  await clock.advance(10_000);
  assert.deepEqual(seen, ["full"]);
  full = false;
  await clock.advance(1_000);
  loop.post({ kind: "campaign", at: clock.now(), request: 2 });
  await clock.advance(1);
  assert.deepEqual(seen, ["full", "persist", "continued", "answer"]);
  loop.stop();
  await running;
});
