/** Losses of files at the moments that the general mix rarely hits; see losses.ts. */
import assert from "node:assert/strict";
import { Violation } from "./checkers.ts";
import type { Fault } from "./faults.ts";
import type { SimCluster } from "./forced_quorum.ts";
import { fault, passing } from "./injected_faults.ts";
import { snapshotMemory } from "./losses.ts";
import type { Random } from "./random.ts";
import { threeVoters } from "./shape.ts";
import type { RunOptions } from "./world.ts";
import { partition, zoneShape } from "./zones.ts";

const plain = { priorities: false, forcesFailover: false };

/** A member forgets what it did in an election or under a record, while links fail in turn. */
function revertBetweenCuts(random: Random, hosts: number): readonly Fault[] {
  const at = random.between(200, 4_000);
  const revertAt = at + random.between(500, 4_000);
  const all = Array.from({ length: hosts }, (_, index) => index);
  const cuts = (period: { readonly at: number; readonly forMs: number }) =>
    all.flatMap((one) =>
      partition([one], all.filter((other) => other < one && random.chance(0.4)), period)
    );
  const node = random.chance(0.3) ? hosts - 1 : random.below(hosts);
  const kind = random.pick(
    ["diskReverted", "memoryReverted", "diskReverted", "memoryReverted", "dataLost"] as const,
  );
  const cutAt = at + random.between(-200, 500);
  const throughout = { at: cutAt, forMs: revertAt - cutAt + random.between(1_000, 4_000) };
  const others = all.filter((index) => index !== node);
  const apart = others.filter(() => random.chance(0.5));
  return [
    kind === "dataLost"
      ? fault(kind, { at: revertAt, node, forMs: 300 })
      : fault(kind, { at, node, forMs: revertAt - at }),
    ...partition(apart, others.filter((index) => !apart.includes(index)), throughout),
    ...cuts({ at: cutAt, forMs: revertAt - cutAt }),
    ...cuts({ at: revertAt, forMs: random.between(1_000, 4_000) }),
    ...random.chance(0.3)
      ? [fault("serverCrash", { at: revertAt, node: "leader", forMs: 500 })]
      : [],
  ];
}

function forgetting(
  shape: NonNullable<RunOptions["shape"]> & { readonly hosts: number },
): RunOptions {
  return {
    ...plain,
    shape,
    aim: (random) => revertBetweenCuts(random, shape.hosts),
  };
}

/** The winner loses its data after a replica has its marker. Only that replica can win, with all votes. */
const emptiedWinner: RunOptions = {
  ...{ ...plain, shape: threeVoters, rewinds: false },
  aim(random) {
    const at = random.between(3_000, 5_000);
    const when = { at, on: "promoteStep", count: 4 } as const;
    return [
      fault("isolate", { at, node: "leader", forMs: 5_000 }),
      passing("serverCrash", when, 30),
      passing("dataLost", { ...when, afterMs: 150 }, random.between(500, 2_500)),
    ];
  },
};

function snapshotWhenIdle(cluster: SimCluster, index: number): (downMs: number) => void {
  for (;; cluster.clock.run(cluster.clock.now + 1)) {
    const revert = snapshotMemory(cluster, index);
    if (revert !== null) return revert;
  }
}

/**
 * A lone primary resigns, and continues its term from a snapshot of its memory. It reuses all lost GTIDs
 * before it reaches a member, so only its resignation shows the revert.
 */
const revertedAfterResignation: RunOptions = {
  ...{ ...plain, shape: zoneShape(1), faults: [], lossless: true },
  ...{ faultsEndMs: 1_000, rebuilds: false, ignoresLeases: true },
  afterRecovery(cluster) {
    const { agents, clock, hosts, network, servers } = cluster;
    const wait = (ms: number) => clock.run(clock.now + ms);
    const primary = servers.find(({ writable }) => writable)!;
    const { index, origin } = primary;
    const others = agents.filter((agent) => agent.index !== index);
    hosts.crashServer(others.find(({ isWitness }) => !isWitness)!.index, 60_000);
    wait(3_000);
    const revert = snapshotWhenIdle(cluster, index);
    wait(300);
    const lastLost = primary.executed.count(origin);
    hosts.crashServer(index, 60_000);
    wait(300);
    for (const other of others) network.cut(index, other.index, "messages");
    revert(300);
    wait(301);
    for (let left = lastLost - primary.executed.count(origin); left >= 0; left--) {
      primary.commitEmpty();
    }
    // The next poll has these commits, and the lease still runs.
    wait(150);
    assert.ok(primary.executed.count(origin) > lastLost, "all lost GTIDs are reused");
    for (const other of others) network.restore(index, other.index, "messages");
    wait(1_000);
    if (primary.writable || agents[index]!.disk.reverted?.wasWritable !== true) {
      throw new Violation("rowsKept", "the reverted primary has reused its GTIDs unnoticed");
    }
  },
};

/** The primary of two voters continues from a snapshot of its memory, and must stop its writes. */
const revertedOfTwo: RunOptions = {
  ...{
    ...plain,
    shape: { hosts: 2, founders: 2, idle: [], minAcknowledgements: 0 },
    faults: [],
    lossless: true,
  },
  ...{ faultsEndMs: 1_000, rebuilds: false },
  afterRecovery(cluster) {
    const { clock, servers } = cluster;
    const primary = servers.find(({ writable }) => writable)!;
    const revert = snapshotWhenIdle(cluster, primary.index);
    clock.run(clock.now + 3_000);
    revert(300);
    clock.run(clock.now + 2_000);
    if (primary.writable) throw new Violation("rowsKept", "the reverted primary reuses its GTIDs");
  },
};

/** The only replica with the lost writes reconnects to the reverted primary before its agent does. */
const receiverReturnsFirst: RunOptions = {
  ...{ ...plain, shape: threeVoters },
  aim(random) {
    const behind = random.below(3);
    return [
      fault("isolate", { at: 3_000, node: behind, forMs: 1_500 }),
      fault("diskReverted", { at: 3_000, node: "leader", forMs: 1_500 }),
      fault("isolateAgent", { at: 4_500, node: (behind + 1) % 3, forMs: 7_000 }),
    ];
  },
};

/** A primary returns to its time as a replica, and gets its own markers from a server without an agent. */
const ownMarkersRelayed: RunOptions = {
  ...{ ...plain, shape: { ...zoneShape(1), minAcknowledgements: 1 } },
  aim: (random) => [
    fault("memoryReverted", {
      at: 3_000,
      node: random.below(2),
      forMs: random.between(3_500, 5_500),
    }),
    fault("leave", { at: 4_000, node: "leader", forMs: 6_000 }),
    fault("powerLoss", { at: random.between(4_500, 5_500), node: "leader", forMs: 30 }),
  ],
  lossless: true,
  afterRecovery({ checkers }) {
    if (checkers.rows.reporters.size === 0) return;
    throw new Violation("rowsKept", "a server was elected without commits that the witness knew");
  },
};

/** The primary resigns so soon after a snapshot of its memory that the revert may lose nothing. */
const resignedAtSnapshot: RunOptions = {
  ...{ ...plain, shape: threeVoters },
  aim(random) {
    const at = random.between(4_000, 6_000);
    const afterMs = random.pick([5, 30, 150]);
    const kind = random.pick(["serverCrash", "leave"] as const);
    return [
      fault("memoryReverted", { at, node: "leader", forMs: afterMs + random.pick([20, 200]) }),
      fault(kind, { at: at + afterMs, node: "leader", forMs: random.between(50, 3_000) }),
    ];
  },
};

/** The only replica receives commits without its agent, and the primary then forgets them. */
const receivedWithoutAgent: RunOptions = {
  ...{ ...plain, shape: { hosts: 2, founders: 2, idle: [], minAcknowledgements: 1 } },
  aim: (random) => [
    fault("agentCrash", { at: 4_000, node: random.below(2), forMs: 4_000 }),
    fault("memoryReverted", { at: 4_600, node: "leader", forMs: random.between(500, 3_000) }),
  ],
};

export const lossProfiles = {
  receivedWithoutAgent,
  resignedAtSnapshot,
  receiverReturnsFirst,
  ownMarkersRelayed,
  emptiedWinner,
  revertedOfTwo,
  revertedAfterResignation,
  forgetfulVoter: forgetting(threeVoters),
  forgetfulPair: forgetting(zoneShape(1)),
  forgetfulZones: forgetting(zoneShape(2)),
} satisfies Record<string, RunOptions>;
