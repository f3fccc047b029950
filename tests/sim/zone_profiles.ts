/** Fault profiles for two zones and a witness. */
import { isLowered } from "../../raft/model/quorum.ts";
import { freshDurable } from "../../raft/model/types.ts";
import { Violation } from "./checkers.ts";
import type { SimCluster } from "./forced_quorum.ts";
import { followAdvice } from "./prediction.ts";
import type { Random } from "./random.ts";
import type { RunOptions } from "./world.ts";
import { drawZoneFaults, zoneOf, zoneShape } from "./zones.ts";

/** Only the faults of zones. */
export function zoneFaults(serversPerZone: number): RunOptions {
  const shape = zoneShape(serversPerZone);
  return {
    ...{ shape, priorities: false, forcesFailover: false },
    aim: (random) => drawZoneFaults(random, shape.witness, 12_000),
  };
}

/** Runs `then` on a healthy cluster. */
export function healthyZones(
  serversPerZone: number,
  then: (cluster: SimCluster) => void,
): RunOptions {
  return {
    ...zoneFaults(serversPerZone),
    faults: [],
    lossless: true,
    faultsEndMs: 1000,
    afterRecovery: then,
  };
}

/** Runs until `isDone`, for at most so many election timeouts. */
export function within(
  { clock, agents }: SimCluster,
  elections: number,
  what: string,
  isDone: () => boolean,
): void {
  const until = clock.now + elections * agents[0]!.config.electionMs;
  while (!isDone()) {
    if (clock.now > until) throw new Violation("liveness", `${what} took too long`);
    clock.run(clock.now + 5);
  }
}

export function demandWrites(cluster: SimCluster): void {
  const { clock, checkers } = cluster;
  const since = clock.now + 200;
  within(cluster, 8, "the next write", () => checkers.lastAcknowledgedAt > since);
}

function demandRedundancy(cluster: SimCluster): void {
  within(
    cluster,
    30,
    "the return of redundancy",
    () =>
      cluster.agents.every(({ state, disk, isWitness }) =>
        !disk.membership?.reduced && disk.uncertain === null &&
        (isWitness || state?.role === "leader" || state?.server.caughtUp)
      ),
  );
}

/** Each zone loses power in turn, and the other one keeps writing. */
function zonesInTurn(cluster: SimCluster): void {
  const { agents, hosts } = cluster;
  for (const zone of [0, 1, 0]) {
    demandRedundancy(cluster);
    for (const index of zoneOf(agents.length - 1, zone)) hosts.lose(index);
    demandWrites(cluster);
    hosts.returnLost();
  }
  demandRedundancy(cluster);
}

/** The replica works for ten election timeouts at a time, and delays commits only at first. */
function flappingReplica(cluster: SimCluster): void {
  const { agents, hosts, clock } = cluster;
  demandRedundancy(cluster);
  const leader = agents.find(({ state }) => state?.role === "leader")!;
  for (let failures = 0; failures < 5; failures++) {
    if (failures > 2 && !isLowered(leader.disk)) {
      throw new Violation("liveness", `commits depend on a replica that failed ${failures} times`);
    }
    hosts.lose(1 - leader.index);
    demandWrites(cluster);
    clock.run(clock.now + leader.config.electionMs);
    hosts.returnLost();
    clock.run(clock.now + 10 * leader.config.electionMs);
  }
  demandRedundancy(cluster);
}

/** The primary of two servers is cut off while it raises the count, so its commits wait. */
function isolatedDuringRaise(cluster: SimCluster): void {
  const { agents, network, clock } = cluster;
  demandRedundancy(cluster);
  const leader = agents.find(({ state }) => state?.role === "leader")!;
  network.cut(leader.index, 1 - leader.index, "all");
  within(cluster, 5, "the lower count", () => isLowered(leader.disk));
  network.heal();
  const raises = () => leader.state?.role === "leader" && leader.state.change?.stage === "raising";
  const until = clock.now + 10 * leader.config.electionMs;
  while (!raises() && clock.now < until) clock.run(clock.now + 0.5);
  for (const { index } of agents) network.cut(leader.index, index, "all");
  clock.run(clock.now + 5 * leader.config.electionMs);
  network.heal();
  demandWrites(cluster);
  demandRedundancy(cluster);
}

/** No other host reaches the primary's MySQL. With `both`, that also holds for the replica's. */
function closedPrimary(cluster: SimCluster, { both = false, idle = false } = {}): void {
  const { agents, network, servers, clock, checkers } = cluster;
  demandRedundancy(cluster);
  const { index, config } = agents.find(({ state }) => state?.role === "leader")!;
  const before = checkers.leaderCount;
  if (idle) {
    // The firewall keeps the clients out too, and no commit is waiting.
    const server = servers[index]!;
    const commit = server.commit.bind(server);
    server.commit = (session) => server.readOnly ? commit(session) : undefined;
    clock.run(clock.now + 100);
  }
  for (const host of both ? [0, 1] : [index]) {
    network.firewalls.add("cutMysqlPort", { client: host, host });
  }
  within(cluster, 10, "the takeover", () => servers[1 - index]!.writable);
  demandWrites(cluster);
  clock.run(clock.now + 15 * config.electionMs);
  if (checkers.leaderCount > before + 1) throw new Violation("primaryStays", "it moved back");
  demandWrites(cluster);
}

/** The primary continues alone, and loses its state file, with or without a restart of its server. */
function loneWithoutState(cluster: SimCluster, random: Random): void {
  const { agents, hosts, clock } = cluster;
  demandRedundancy(cluster);
  const leader = agents.find(({ state }) => state?.role === "leader")!;
  const replica = 1 - leader.index;
  hosts.lose(replica);
  demandWrites(cluster);
  clock.run(clock.now + random.between(0, 2_000));
  const restarts = random.chance(0.5);
  if (restarts) hosts.lose(leader.index);
  leader.crash();
  leader.stateFile.reset(freshDurable("new"));
  clock.run(clock.now + random.between(10, 2_000));
  if (hosts.down.has(leader.index)) hosts.returnLost([leader.index]);
  else leader.boot();
  clock.run(clock.now + random.between(0, 4_000));
  if (random.chance(0.5)) {
    hosts.returnLost();
    within(cluster, 12, "the election", () => leader.state?.role === "leader");
    demandWrites(cluster);
    return demandRedundancy(cluster);
  }
  if (!restarts) {
    // The witness alone must not stop the writes. The manual asks for a restart before a forced failover.
    clock.run(clock.now + 5_000);
    demandWrites(cluster);
    hosts.lose(leader.index);
    hosts.returnLost([leader.index]);
  }
  // The advice evicts the replica, and the checkers allow no loss of what the primary has.
  clock.run(clock.now + 5_000);
  followAdvice(cluster);
  if (leader.state?.role !== "leader") throw new Violation("liveness", "it is not the leader");
}

function loneWithoutStateRun(): RunOptions {
  let random: Random;
  return {
    ...healthyZones(1, (cluster) => loneWithoutState(cluster, random)),
    extend: (run) => void (random = run.random),
  };
}

/** A receiver notices its lost source before blocked commits alone lower the count. */
const slowElections = { electionMs: 1200, leaseMs: 950 };

export const zoneProfiles = {
  zones: { zonesPart: 1, copies: true },
  serversInTurn: healthyZones(1, zonesInTurn),
  zonesInTurn: healthyZones(2, zonesInTurn),
  flappingReplica: healthyZones(1, flappingReplica),
  isolatedDuringRaise: { ...healthyZones(1, isolatedDuringRaise), rewinds: true },
  closedPrimary: { ...healthyZones(1, closedPrimary), rewinds: true, timing: slowElections },
  closedIdlePrimary: {
    ...healthyZones(1, (cluster) => closedPrimary(cluster, { idle: true })),
    ...{ rewinds: true, timing: slowElections },
  },
  closedServers: {
    ...healthyZones(1, (cluster) => closedPrimary(cluster, { both: true })),
    ...{ rewinds: true, timing: slowElections },
  },
  loneWithoutState: loneWithoutStateRun(),
} satisfies Record<string, RunOptions>;
