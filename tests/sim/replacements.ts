/** Members are lost, and an operator replaces them as `xenon join --replace` does, under the usual faults. */
import { canVote, isSuspended, memberOf, quorum, quorumOf } from "../../raft/model/quorum.ts";
import type { SimAgent } from "./agent.ts";
import { Violation } from "./checkers.ts";
import { drawFaults } from "./faults.ts";
import type { SimCluster } from "./forced_quorum.ts";
import { isLoss, loseBoth, loseData, loseStateFile } from "./losses.ts";
import type { Random } from "./random.ts";
import { onClientCommit, primariesOf } from "./read_only.ts";
import { plainShape, type Shape } from "./shape.ts";
import { nameOf } from "./view.ts";
import type { ExtendedRun, RunOptions } from "./world.ts";
import { healthyZones, within } from "./zone_profiles.ts";
import { zoneShape } from "./zones.ts";

export interface Layout {
  readonly servers: number;
  readonly hasWitness: boolean;
  readonly minimum: number;
}

interface Job {
  readonly dead: SimAgent;
  /** The dead member's state file. */
  readonly member: string;
  readonly successor: SimAgent;
}

const faultsEndMs = 12_000;
const repeatMs = 200;

/** The founders, then two spare servers and a spare witness. */
export function replacementShape({ servers, hasWitness, minimum }: Layout): Partial<Shape> {
  const founders = servers + Number(hasWitness);
  return {
    ...plainShape,
    ...{ hosts: founders + 3, founders, idle: [], lateWitnesses: [founders + 2], careful: true },
    witness: hasWitness ? servers : null,
    minAcknowledgements: minimum,
  };
}

/** No list has a lower k, and a client's commit waits for one less only as far as the layout allows. */
export function demandCount(cluster: SimCluster, { servers, hasWitness, minimum }: Layout): void {
  const { k } = quorumOf(servers + Number(hasWitness));
  const lowest = hasWitness && k > minimum ? k - 1 : k;
  onClientCommit(cluster, ({ index, semiSync }) => {
    const { membership } = cluster.agents[index]!.disk;
    const count = semiSync.on ? semiSync.k : 0;
    if (count >= lowest && (membership === null || quorum(membership).k >= k)) return;
    throw new Violation("countKept", `${nameOf(index)} committed with a wait count of ${count}`);
  });
}

function leaderOf({ agents }: SimCluster): SimAgent | undefined {
  return agents.filter(({ state }) => state?.role === "leader")
    .sort((one, other) => other.disk.term - one.disk.term)[0];
}

function hasPlace({ disk: { membership } }: SimAgent, { config }: SimAgent, member: string) {
  const entry = memberOf(membership, config.id);
  return entry?.member === member && entry;
}

/** One attempt of the command. It replaces no member whose agent responds. */
function attempt(cluster: SimCluster, { dead, member, successor }: Job): void {
  const { hosts: { operators }, network } = cluster;
  const leader = leaderOf(cluster);
  if (leader === undefined) return;
  const isListed = hasPlace(leader, dead, member);
  const responds = dead.alive && dead.disk.member === member &&
    !network.isCut(leader.index, dead.index);
  if (isListed && responds) return;
  const entry = hasPlace(leader, successor, successor.disk.member);
  if (!isListed && entry) return;
  if (!dead.isWitness) operators.suspendWrites(leader);
  const addition = successor.isWitness ? "addWitness" : "add";
  if (isListed) operators.report("replace", dead.index, 0);
  else operators.report(addition, successor.index, 0);
}

/** Up to `count` servers, which may include the primary, or the witness. */
function drawVictims(cluster: SimCluster, random: Random, layout: Layout, count: number) {
  if (layout.hasWitness && random.chance(0.25)) return [cluster.agents[layout.servers]!];
  const first = random.below(layout.servers);
  const indexes = Array.from({ length: 1 + random.below(count) }, (_, place) => first + 2 * place);
  return indexes.map((index) => cluster.agents[index % layout.servers]!);
}

/** The host is destroyed, reinstalled, or only seems to be dead and returns with its old state. */
function strike(cluster: SimCluster, random: Random, dead: SimAgent, spare: SimAgent): Job {
  const { hosts, clock, network, agents } = cluster;
  const { index, disk: { member } } = dead;
  const awayMs = random.between(500, 8_000);
  const fate = random.pick(["destroyed", "reinstalled", "powerless", "isolated"] as const);
  if (fate === "reinstalled") {
    loseBoth(cluster, index, awayMs / 4);
    return { dead, member, successor: dead };
  }
  if (fate === "isolated") {
    // Its server keeps trying to reconnect and to acknowledge.
    hosts.stopAgent(index, 2 * awayMs);
    const ways = agents.filter((other) => other !== dead)
      .flatMap((other) => [[index, other.index], [other.index, index]] as const);
    for (const [from, to] of ways) network.cut(from, to, "all");
    clock.after(awayMs, () => ways.forEach(([from, to]) => network.restore(from, to, "all")));
  } else if (fate === "powerless") hosts.powerLoss(index, awayMs);
  else {
    hosts.lose(index);
    // The end of the faults starts every host.
    if (!hosts.isHealed) clock.after(faultsEndMs + 1 - clock.now, () => hosts.lose(index));
  }
  return { dead, member, successor: spare };
}

/** Only a healthy cluster is sure to survive the loss. */
function isHealthy(cluster: SimCluster, founders: number): boolean {
  const [primary] = primariesOf(cluster);
  return primary !== undefined && !primary.disk.membership?.reduced &&
    cluster.agents.slice(0, founders).every((agent) =>
      agent === primary ||
      agent.state?.role === "follower" && agent.disk.term === primary.disk.term &&
        !agent.disk.membership?.reduced && agent.disk.uncertain === null &&
        (agent.isWitness || agent.state.server.caughtUp)
    );
}

/** Starts the operators. The result tells whether every loss has been repaired. */
function replaceMembers({ cluster, random }: ExtendedRun, layout: Layout): () => boolean {
  const { clock, agents, hosts } = cluster;
  const founders = layout.servers + Number(layout.hasWitness);
  let jobs: readonly Job[] | null = null;
  demandCount(cluster, layout);
  function repeat(): void {
    clock.after(random.between(20, 2 * repeatMs), repeat);
    if (jobs === null && isHealthy(cluster, founders)) {
      const victims = drawVictims(cluster, random, layout, quorumOf(founders).k);
      jobs = victims.map((dead, place) =>
        strike(cluster, random, dead, agents[founders + (dead.isWitness ? 2 : place)]!)
      );
    }
    // Two operators do not wait for each other.
    if (jobs !== null) attempt(cluster, random.pick(jobs));
    const [primary] = primariesOf(cluster);
    if (primary === undefined || !isSuspended(primary.disk) || !random.chance(0.2)) return;
    hosts.operators.setAccess(primary, { access: { readOnly: false, reason: "" } }, () => {});
  }
  clock.after(random.between(1_000, 4_000), repeat);
  return () => {
    const [primary] = primariesOf(cluster);
    const list = primary?.disk.membership;
    if (!primary || !list || !jobs || list.reduced || list.vacancy || list.unsettled) return false;
    return cluster.checkers.lastAcknowledgedAt > clock.now - 200 &&
      list.members.every((member) =>
        canVote(member) && member.kind !== "leaving" &&
        agents.some(({ alive, disk }) => alive && disk.member === member.member)
      ) && list.members.length === founders;
  };
}

function replacing(layout: Layout): RunOptions {
  const shape = replacementShape(layout);
  const world = { nodes: shape.hosts ?? 0, changes: false, untilMs: faultsEndMs };
  let isRepaired: () => boolean;
  return {
    ...{ shape, priorities: false, forcesFailover: false, dissolves: true },
    aim: (random) => drawFaults(random, world).filter((fault) => !isLoss(fault)),
    extend: (run) => void (isRepaired = replaceMembers(run, layout)),
    afterRecovery(cluster) {
      within(cluster, 150, "the replacement", isRepaired);
      cluster.checkers.finish(cluster.servers[primariesOf(cluster)[0]!.index]!);
    },
  };
}

/** The replica of a pair loses its data, and the witness its state file. A suspension must leave a leader. */
export function suspensionWithoutWitness({ starts }: { readonly starts: boolean }): RunOptions {
  return {
    ...healthyZones(1, (cluster) => {
      const { clock, hosts, servers, checkers } = cluster;
      const leader = leaderOf(cluster)!;
      loseData(cluster, 1 - leader.index, 300);
      if (!starts) servers[1 - leader.index]!.damage = "broken";
      loseStateFile(cluster, 2, 300);
      clock.run(clock.now + leader.config.electionMs);
      for (let attempts = 0; attempts < 20; attempts++) {
        clock.run(clock.now + repeatMs);
        hosts.operators.suspendWrites(leader);
      }
      within(cluster, 10, "the election", () => leaderOf(cluster) !== undefined);
      const reasons = [...checkers.answers.values()].map((refused) => refused?.name);
      if (reasons.includes("election_impossible") !== starts) return;
      throw new Violation("predicted", `the suspension got the answers ${[...new Set(reasons)]}`);
    }),
    shape: { ...zoneShape(1), minAcknowledgements: 1 },
    rebuilds: false,
  };
}

export const replacementProfiles = {
  replaceOfThree: replacing({ servers: 3, hasWitness: false, minimum: 1 }),
  replaceOfFour: replacing({ servers: 4, hasWitness: false, minimum: 1 }),
  replaceOfFive: replacing({ servers: 5, hasWitness: false, minimum: 1 }),
  replaceOfPair: replacing({ servers: 2, hasWitness: true, minimum: 0 }),
  replaceWhileWritesWait: replacing({ servers: 2, hasWitness: true, minimum: 1 }),
  replaceOfZones: replacing({ servers: 4, hasWitness: true, minimum: 1 }),
} satisfies Record<string, RunOptions>;
