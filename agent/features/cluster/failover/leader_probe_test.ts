import assert from "node:assert/strict";
import type { State } from "../../../../raft/model/state.ts";
import { FakeClock } from "../../../../tests/fakes/clock.ts";
import type { Peers } from "../../../transport/rpc/calls.ts";
import { LeaderProbe } from "./leader_probe.ts";
import { fakeConfig } from "../../../../tests/fakes/context.ts";

Deno.test("the leader is probed after a missed heartbeat, and not without a leader", async () => {
  const clock = new FakeClock();
  const following = (id: string) => ({
    role: "follower",
    leader: { id },
    leaderHeardAt: clock.now(),
  });
  let state = following("a");
  const gone: string[] = [];
  const probe = new LeaderProbe({
    clock,
    peers: { call: () => Promise.resolve({ failed: { kind: "refused" } }) } as unknown as Peers,
    config: fakeConfig(),
    state: () => state as State,
    post: (event) => event.kind === "peerGone" && gone.push(event.peer),
  });
  probe.heard();
  await clock.advance(299);
  assert.equal(gone.length, 0);
  await clock.advance(1);
  assert.deepEqual(gone, ["a"]);

  state = { ...state, role: "leader" };
  await clock.advance(1_000);
  assert.equal(clock.waiting, 0);

  state = following("b");
  probe.heard();
  await clock.advance(300);
  assert.deepEqual(gone, ["a", "b"]);
});
