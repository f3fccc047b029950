/** Random outages in which some members cannot lead. The advice of `xenon why` must end them. */
import { Violation } from "./checkers.ts";
import type { Core } from "./core.ts";
import type { FakeServer } from "./fake_mysql.ts";
import { Fetchers } from "./fetch.ts";
import type { SimCluster } from "./forced_quorum.ts";
import { fault } from "./injected_faults.ts";
import { followAdvice, writesAfterSettling } from "./prediction.ts";
import type { Random } from "./random.ts";
import { threeVoters } from "./shape.ts";
import type { RunOptions } from "./world.ts";

const damages = ["none", "applierFails", "held", "broken", "crashing", "lost"] as const;
type Damage = typeof damages[number];

export interface OutageCounts {
  fetched: number;
  advised: number;
}

/**
 * After the usual faults, one sound replica falls behind, the primary fails, and every other server gets
 * a random damage. The checkers allow only the loss of what no reachable host has.
 */
export function outageRun(counts: OutageCounts = { fetched: 0, advised: 0 }): RunOptions {
  let [fetchers, random] = [] as unknown as [Fetchers, Random];
  return {
    forcesFailover: false,
    extend(run) {
      fetchers = new Fetchers(run.cluster, run.core);
      random = run.random;
      fetchers.start();
    },
    afterRecovery(cluster) {
      if (!writesAfterSettling(cluster)) return;
      causeOutage(cluster, random);
      if (!writesAfterSettling(cluster)) {
        counts.advised++;
        followAdvice(cluster, fetchers);
      }
      counts.fetched += Math.sign(fetchers.applied);
    },
  };
}

function causeOutage(cluster: SimCluster, random: Random): void {
  const { agents, servers, network, clock } = cluster;
  const primary = servers.find(({ writable }) => writable);
  const replicas = servers.filter(({ index }) => agents[index]?.state?.following?.acknowledge);
  if (primary === undefined || replicas.length === 0) return;
  const sound = random.pick(replicas);
  network.cut(primary.index, sound.index, "all");
  clock.run(clock.now + random.between(0, 300));
  const damaged = replicas.filter((server) => server !== sound)
    .map((server) => [server, random.pick(damages)] as const);
  for (const [server, kind] of damaged) damage(cluster, server, kind);
  clock.run(clock.now + random.between(0, 200));
  damage(cluster, primary, random.pick(["lost", "lost", "broken"]));
  network.restore(primary.index, sound.index, "all");
}

function damage(cluster: SimCluster, server: FakeServer, kind: Damage): void {
  const { hosts, clock } = cluster;
  if (kind === "applierFails") server.applierFails = true;
  if (kind === "held") server.hold = "stopped";
  if (kind === "lost") hosts.lose(server.index);
  if (kind !== "broken" && kind !== "crashing") return;
  server.damage = kind;
  hosts.stopServer(server.index, "killed");
  if (kind === "crashing") clock.after(1_200, () => damage(cluster, server, kind));
}

/** Fetches race with elections and returning leaders: appliers are held while primaries fail. */
export function fetchRaces(core?: Core): RunOptions {
  return {
    ...core && { core },
    forcesFailover: false,
    extend: ({ cluster }) => new Fetchers(cluster, core).start(),
    moreFaults: (random) =>
      [2_500, 5_500, 8_500].flatMap((at) => [
        fault("isolate", { at: at - 400, node: random.below(7), forMs: 400 }),
        fault("holdApplier", { at: at - 50, node: random.below(7), forMs: 2_500 }),
        fault("powerLoss", { at, node: "leader", forMs: random.between(1_000, 3_000) }),
      ]),
  };
}

/** The primary's host is lost while no replica can connect to one of the other two servers. */
export function closedPortRun(): RunOptions {
  return {
    ...{ shape: threeVoters, priorities: false, forcesFailover: false, faults: [] },
    extend: ({ cluster, core }) => new Fetchers(cluster, core).start(),
    afterRecovery({ servers, network, hosts, clock, checkers }) {
      const primary = servers.find(({ writable }) => writable);
      if (primary === undefined) return;
      // Its vote would not count after a restart.
      const closed = servers.find((one) => one !== primary && !one.settings.relayLogRecovery);
      if (closed === undefined) return;
      network.firewalls.add("closeMysqlPort", { client: closed.index, host: closed.index });
      hosts.lose(primary.index);
      clock.run(clock.now + 30_000);
      if (clock.now - checkers.lastAcknowledgedAt < 1_500) return;
      throw new Violation("liveness", "the member that accepts replicas did not take over");
    },
  };
}
