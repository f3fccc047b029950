/** An agent without a state file only observes, so a former leader's server stays writable for a while. */
import assert from "node:assert/strict";
import { fetchable } from "../../raft/data/fetch.ts";
import { EMPTY_POSITION, type NodeId, type Position } from "../../raft/model/types.ts";
import type { Random } from "./random.ts";
import type { Fault } from "./faults.ts";
import { fault } from "./injected_faults.ts";
import { threeVoters } from "./shape.ts";
import { compactPositions } from "./transactions.ts";
import { run, type RunOptions } from "./world.ts";

const seeds = Array.from({ length: 60 }, (_, index) => index + 1);

/** The agent returns at once, and may hear no other agent for seconds while its server still replicates. */
function lostState(random: Random): readonly Fault[] {
  const at = random.between(3000, 6000);
  const node = random.pick(["leader", "leader", 0, 1] as const);
  return [
    ...random.chance(0.6) ? [fault("isolateAgent", { at, node, forMs: 4000 })] : [],
    fault("stateLost", { at: at + 1, node, forMs: random.between(10, 300) }),
  ];
}

const options: RunOptions = {
  shape: { ...threeVoters, careful: true },
  priorities: false,
  forcesFailover: false,
  aim: lostState,
};

Deno.test("a member that lost its state file loses no write and never commits after a later leader", () => {
  for (const seed of seeds) {
    const { violation } = run(seed, options);
    assert.equal(violation, null, `seed ${seed}: ${violation?.message}`);
  }
});

Deno.test("that depends on the voters stopping their receivers", () => {
  const flaws = { freezeLeavesReceiver: true };
  const broken = (seed: number) => run(seed, { ...options, flaws }).violation?.checker;
  assert.ok(
    seeds.some((seed) => ["oneAcknowledger", "acknowledgedIsKept"].includes(broken(seed) ?? "")),
  );
});

Deno.test("a member without its state file supplies only the transactions of the last leader", () => {
  const config = { id: "a" as NodeId, positions: compactPositions };
  const reply = {
    kind: "inventoryReply",
    ...{ term: 2, membership: null, leader: null, leaderSilentMs: null },
    ...{ lastLeader: null, promised: EMPTY_POSITION, uncertain: false, ready: true, votes: true },
    ineligible: null,
  } as const;
  const checked = [{ term: 2, id: "b" as NodeId, origin: "b" }];
  const own = { ...reply, position: "*1.2 b5" as Position, checked };
  const fetches = (position: string) =>
    fetchable(config, own, {
      ...reply,
      id: "c" as NodeId,
      checked: [],
      position: position as Position,
      ineligibleName: "state_file_new",
    }) !== EMPTY_POSITION;
  assert.deepEqual(["*1.2 b7", "*1.2 b7 c1"].map(fetches), [true, false]);
});
