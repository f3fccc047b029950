/** Injected bugs in the rules for a lowered wait count. */
import { isLowered } from "../../raft/model/quorum.ts";
import type { State } from "../../raft/model/state.ts";
import type { Reduction } from "../../raft/model/types.ts";
import { type Core, realCore } from "./core.ts";
import type { SimCluster } from "./forced_quorum.ts";
import type { InjectedBug } from "./injected.ts";
import { withoutFields, withState } from "./injected_core.ts";
import { healthyZones, within, zoneFaults, zoneProfiles } from "./zone_profiles.ts";

const witness = 2;

/** Of two servers, the primary stops reaching the replica. */
function cutReplica(cluster: SimCluster) {
  const { agents, network, servers } = cluster;
  within(cluster, 5, "the first promotion", () => servers.some(({ writable }) => writable));
  const leader = agents.find(({ state }) => state?.role === "leader")!;
  network.cut(leader.index, 1 - leader.index, "all");
  return leader;
}

/** The record does not reach the witness, which then elects the replica. */
function recordIsLost(cluster: SimCluster): void {
  const { network, clock } = cluster;
  const leader = cutReplica(cluster);
  leader.stateFile.writeMs = 50;
  within(cluster, 5, "the record", () => Boolean(leader.state?.durable.membership?.reduced));
  network.cut(leader.index, witness, "all");
  clock.run(clock.now + 5000);
}

/** The replica is elected under the primary's record and continues alone. Then only the other one runs. */
function successorIsLost(cluster: SimCluster): void {
  const { network, clock, hosts, agents } = cluster;
  const leader = cutReplica(cluster);
  const successor = agents[1 - leader.index]!;
  within(cluster, 5, "the lower count", () => isLowered(leader.disk));
  network.heal();
  clock.run(clock.now + leader.config.electionMs);
  hosts.operators.report("takeover", successor.index, 0);
  within(cluster, 5, "the switchover", () => leader.state?.role === "follower");
  clock.run(clock.now + 5);
  network.cut(successor.index, leader.index, "all");
  clock.run(clock.now + 3000);
  hosts.lose(successor.index);
  clock.run(clock.now + 5000);
}

/** The replica stops receiving just before the count is raised, and then the primary is lost. */
function replicaFallsBehind(cluster: SimCluster): void {
  const { network, clock, hosts } = cluster;
  const leader = cutReplica(cluster);
  const { electionMs } = leader.config;
  within(cluster, 5, "the lower count", () => isLowered(leader.disk));
  network.heal();
  clock.run(clock.now + 2.8 * electionMs);
  cutReplica(cluster);
  clock.run(clock.now + 0.55 * electionMs);
  hosts.lose(leader.index);
  clock.run(clock.now + 5000);
}

const lowersAtOnce: Core = {
  ...realCore,
  step(config, state, event) {
    const [next, effects] = realCore.step(config, state, event);
    const reduced = next.durable.membership?.reduced;
    const isNew = next.role === "leader" && reduced && !state.durable.membership?.reduced;
    return [next, isNew ? [...effects, { kind: "lowerWaitCount", op: 0, k: reduced.k }] : effects];
  },
};

function withRecord(state: State, change: Partial<Reduction>): State {
  const { durable, durable: { membership } } = state;
  if (!membership?.reduced) return state;
  const reduced = { ...membership.reduced, ...change };
  return { ...state, durable: { ...durable, membership: { ...membership, reduced } } };
}

const dropsUnverified: Core = {
  ...realCore,
  step(config, state, event) {
    const [next, effects] = realCore.step(config, state, event);
    if (next.role !== "leader" || next.change?.stage !== "raising") return [next, effects];
    const done = { kind: "waitCountSet", at: event.at, op: next.change.op } as const;
    const [after, more] = realCore.step(config, next, done);
    return [after, [...effects, ...more]];
  },
};

const losesWrite = { foundBy: ["acknowledgedIsKept", "oneAcknowledger"], seedsMax: 200 } as const;

export const zoneBugs: readonly InjectedBug[] = [
  {
    name: "the wait count is lowered before the voters have stored the record",
    options: { ...healthyZones(1, recordIsLost), core: lowersAtOnce },
    ...losesWrite,
  },
  ...[1, 2].map((size) => ({
    name: `an election among ${2 * size} servers ignores the record of a lowered count`,
    options: {
      ...zoneFaults(size),
      core: withState((state) =>
        state.role === "candidate" ? withRecord(state, { servers: [] }) : state
      ),
    },
    ...losesWrite,
  })),
  {
    name: "a leader lowers the wait count under the record of its predecessor",
    options: {
      ...healthyZones(1, successorIsLost),
      core: withState((state) =>
        state.role === "leader" ? withRecord(state, { term: state.durable.term }) : state
      ),
    },
    ...losesWrite,
  },
  {
    name: "the record is dropped before a commit has verified the full count",
    options: { ...healthyZones(1, replicaFallsBehind), core: dropsUnverified },
    ...losesWrite,
  },
  {
    name: "a primary whose port is closed lowers its count and stays",
    options: { ...zoneProfiles.closedPrimary, core: withoutFields("sourceUnreachable") },
    foundBy: ["liveness"],
    seedsMax: 5,
  },
  {
    name: "a lone primary without its state file stays outside the cluster",
    options: { ...zoneProfiles.loneWithoutState, core: withoutFields("invitation") },
    foundBy: ["liveness", "predicted"],
    seedsMax: 5,
  },
  {
    name: "killsServerAlone",
    options: { ...zoneProfiles.isolatedDuringRaise, flaws: { killsServerAlone: true } },
    foundBy: ["killNeeded"],
    seedsMax: 20,
  },
  {
    name: "commits wait again for a replica that keeps failing",
    options: {
      ...zoneProfiles.flappingReplica,
      core: withState((state) =>
        state.role === "leader"
          ? { ...state, redundancy: { ...state.redundancy, relapses: 0 } }
          : state
      ),
    },
    foundBy: ["liveness"],
    seedsMax: 5,
  },
];
