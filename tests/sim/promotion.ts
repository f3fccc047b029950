/** A promotion that makes no progress yields to a member that can finish it. */
import { Violation } from "./checkers.ts";
import type { FakeServer } from "./fake_mysql.ts";
import { Fetchers } from "./fetch.ts";
import { isPortFault, portFaults } from "./firewalls.ts";
import type { SimCluster } from "./forced_quorum.ts";
import type { Random } from "./random.ts";
import { nameOf } from "./view.ts";
import type { RunOptions } from "./world.ts";

export const obstacles = [
  ...portFaults,
  /** The elected node's applier never ends its transaction. */
  "applierBusy",
  /** Its mysqld freezes during the promotion. Its vote is then lost too. */
  "serverHang",
  /** Its replicas never finish changing their source. */
  "slowRepoint",
] as const;
type Obstacle = typeof obstacles[number];

/** Twice the longest wait for a slow step, and the elections in between. */
const limitElections = 70;

/**
 * The primary's host is lost permanently, and one replica has a permanent obstacle. That replica often
 * has the most data, so it must be elected first. Another one can lead, and writes must return.
 */
export function obstructedRun(obstacle: Obstacle, voters: number): RunOptions {
  let random: Random;
  return {
    shape: { hosts: voters, founders: voters, idle: [], careful: true },
    ...{ priorities: false, forcesFailover: false, faults: [] },
    extend(run) {
      random = run.random;
      new Fetchers(run.cluster, run.core).start();
    },
    afterRecovery(cluster) {
      const { servers, network, hosts, clock, checkers, agents: [agent] } = cluster;
      const primary = servers.find(({ writable }) => writable);
      if (primary === undefined || agent === undefined) return;
      const replicas = servers.filter((server) => server !== primary);
      const victim = random.pick(replicas);
      const others = replicas.filter((server) => server !== victim);
      // No other member could get the last transactions from a server that is busy or frozen.
      const isAhead = random.chance(0.5) && obstacle !== "applierBusy" && obstacle !== "serverHang";
      // Equal backlogs, so that any replica may be elected.
      for (const replica of replicas) replica.applierBusy = obstacle === "applierBusy";
      clock.run(clock.now + 300);
      if (isAhead) { for (const { index } of others) network.cut(primary.index, index, "all"); }
      else for (const { index } of replicas) network.cut(index, primary.index, "all");
      clock.run(clock.now + 200);
      obstruct(cluster, obstacle, { victim, others, random });
      hosts.lose(primary.index);
      const lostAt = clock.now;
      while (checkers.lastAcknowledgedAt < lostAt + 100) {
        clock.run(clock.now + 500);
        if (clock.now - lostAt < limitElections * agent.config.electionMs) continue;
        const which = `${obstacle} on ${nameOf(victim.index)}${isAhead ? ", which is ahead" : ""}`;
        throw new Violation("liveness", `writes did not return with ${which}`);
      }
    },
  };
}

function obstruct(
  { network, clock, agents }: SimCluster,
  obstacle: Obstacle,
  on: { readonly victim: FakeServer; readonly others: FakeServer[]; readonly random: Random },
): void {
  const { victim, others, random } = on;
  if (!isPortFault(obstacle)) {
    // Without its vote and acknowledgement, the others of three voters have no quorum.
    if (obstacle === "serverHang" && others.length === 1) return;
    const strike = () => {
      const leads = agents[victim.index]?.state?.role === "leader";
      const isElected = agents.some(({ state }) => state?.role === "leader");
      victim.hung ||= leads && obstacle === "serverHang";
      for (const other of others) {
        other.slowRepoint = leads && obstacle === "slowRepoint";
        other.applierBusy &&= !isElected;
      }
      clock.after(5, strike);
    };
    clock.after(1, strike);
  } else {
    const client = random.pick([victim, random.pick(others)]).index;
    network.firewalls.add(obstacle, { client, host: victim.index });
  }
}
