/** Clients lose their way to the virtual IP on some hosts, while the members still reach each other. */
import { LinkLosses } from "../../agent/features/routing/vip/link_losses.ts";
import { SwitchoverRule } from "../../agent/features/routing/vip/switchover_rule.ts";
import { isLeading } from "../../raft/model/state.ts";
import type { SimAgent } from "./agent.ts";
import { Violation } from "./checkers.ts";
import { stableRun } from "./disturbances.ts";
import type { FakeServer } from "./fake_mysql.ts";
import { nameOf } from "./view.ts";
import type { ExtendedRun, RunOptions } from "./world.ts";

type Range = readonly [minMs: number, maxMs: number];

const pollMs = 100;
/** The standard timing tolerates a disturbance of this length. */
const shortMs = 2_000;
/** An election timeout, and the time for a switchover. */
const movedMs = 6_000;
const observedMs = 12_000;

/** Runs the agent's rule on every host. A restart of the agent resets it. */
function startRules({ cluster: { agents, clock, hosts }, flaws }: ExtendedRun): void {
  for (const agent of agents) {
    let rule = new SwitchoverRule();
    const poll = () => {
      clock.after(pollMs, poll);
      if (!agent.alive) rule = new SwitchoverRule();
      if (!agent.alive || agent.state === null || agent.pausedUntil > clock.now) return;
      const given = { config: agent.config, state: agent.state };
      const { config, state } = flaws.switchoverRuleSees?.(given) ?? given;
      const id = rule.next(config, state, agent.localNow());
      const target = agents.find(({ index }) => nameOf(index) === id);
      if (target !== undefined) hosts.operators.report("takeover", target.index, 0);
    };
    clock.after(pollMs, poll);
  }
}

/** A healthy cluster, with the faults and the checkers for one script. */
class Links {
  readonly run: ExtendedRun;
  readonly primary: FakeServer;
  readonly replicas: readonly FakeServer[];
  readonly #leadersBefore: number;

  constructor(run: ExtendedRun) {
    const { servers, checkers } = run.cluster;
    const primary = servers.find(({ writable }) => writable);
    if (primary === undefined) throw new Violation("liveness", "no server is writable");
    this.run = run;
    this.primary = primary;
    this.replicas = servers.filter((server) => server !== primary);
    this.#leadersBefore = checkers.leaderCount;
    for (const server of servers) restore(server);
    this.wait(1_000);
  }

  wait(ms: number): void {
    const { clock } = this.run.cluster;
    clock.run(clock.now + ms);
  }

  cut(server: FakeServer): void {
    cut(this.run, server);
  }

  /** The primary's link fails `count` times. The ranges are the times for which it is down and up. */
  flap(count: number, down: Range, up: Range): void {
    const { primary, run: { random, cluster: { agents } } } = this;
    const agent = agents[primary.index]!;
    const losses = new LinkLosses(agent.config.electionMs);
    for (let phase = 0; phase < 2 * count; phase++) {
      const isUp = phase % 2 === 1;
      for (let leftMs = random.between(...isUp ? up : down); leftMs > 0; leftMs -= pollMs) {
        const isUnstable = losses.observe(isUp, agent.localNow());
        if (isUp && !isUnstable) restore(primary);
        else if (primary.reach.reachable) this.cut(primary);
        this.wait(Math.min(leftMs, pollMs));
      }
    }
    restore(primary);
  }

  /** Leaves one replica or more with a link. */
  cutSomeReplicas(): void {
    const kept = this.run.random.pick(this.replicas);
    for (const server of this.replicas) {
      if (server !== kept && this.run.random.chance(0.5)) this.cut(server);
    }
  }

  /** Within this time, clients write again. No server that they cannot reach is made writable. */
  demandWrites(limitMs: number): void {
    const { servers, agents } = this.run.cluster;
    for (let waitedMs = 0; waitedMs < limitMs; waitedMs += pollMs) {
      this.wait(pollMs);
      const wrong = this.replicas.find(({ writable, reach }) => writable && !reach.reachable);
      if (wrong) throw new Violation("clientsReach", `${nameOf(wrong.index)} was made writable`);
      const serves = ({ state, hasAddress, index }: SimAgent) =>
        state && isLeading(state) && hasAddress && servers[index]?.writable &&
        servers[index].reach.reachable;
      if (agents.some(serves)) return;
    }
    throw new Violation("clientsReach", `clients reach no primary after ${limitMs} ms`);
  }

  demandElectionsMax(max: number): void {
    this.wait(observedMs);
    const count = this.run.cluster.checkers.leaderCount - this.#leadersBefore;
    if (count > max) throw new Violation("primaryStays", `${count} elections instead of ${max}`);
  }
}

function cut({ cluster: { agents } }: ExtendedRun, server: FakeServer): void {
  server.reach = { reachable: false, vipDownSince: agents[server.index]?.localNow() ?? 0 };
}

function restore(server: FakeServer): void {
  server.reach = { reachable: true };
}

function scripted(script: (links: Links) => void, voters = 3): RunOptions {
  const { stableFromMs: _, shape, ...standard } = stableRun(() => [], voters);
  let run: ExtendedRun;
  return {
    ...standard,
    shape: { ...shape, careful: true },
    lossless: true,
    faultsEndMs: 5_000,
    extend: (started) => startRules(run = started),
    afterRecovery: () => script(new Links(run)),
  };
}

function linkLost(links: Links): void {
  links.cutSomeReplicas();
  links.cut(links.primary);
  links.demandWrites(movedMs);
  restore(links.primary);
  links.demandElectionsMax(1);
}

/** The primary fails. Clients cannot reach one replica, which often has the most data. */
function successorWithoutLink(links: Links): void {
  const { primary, replicas, run: { random, cluster: { network, hosts } } } = links;
  const victim = random.pick(replicas);
  if (random.chance(0.5)) links.cut(victim);
  else victim.reach = { reachable: false };
  links.wait(1_000);
  for (const { index } of random.chance(0.7) ? replicas : []) {
    if (index !== victim.index) network.cut(primary.index, index, "all");
  }
  links.wait(300);
  if (random.chance(0.5)) hosts.lose(primary.index);
  else hosts.stopServer(primary.index, "killed");
  network.heal();
  links.demandWrites(observedMs);
  links.demandElectionsMax(2);
}

/** The primary fails. Some replicas lack its objects, and often only those have its last writes. */
function successorLacksObjects(links: Links): void {
  const { primary, replicas, run: { random, cluster: { network, hosts } } } = links;
  const equal = random.chance(0.8) ? random.pick(replicas) : null;
  for (const server of replicas) {
    server.reach = { reachable: true, objectsDiffer: server !== equal };
  }
  links.wait(1_000);
  if (equal !== null && random.chance(0.5)) network.cut(primary.index, equal.index, "all");
  links.wait(300);
  if (random.chance(0.5)) hosts.lose(primary.index);
  else hosts.stopServer(primary.index, "killed");
  network.heal();
  links.demandWrites(observedMs);
  const wrong = replicas.find((server) => server.writable && server !== (equal ?? server));
  if (wrong) throw new Violation("equalPrimary", `${nameOf(wrong.index)} lacks objects`);
  links.demandElectionsMax(equal === null ? 1 : 2);
}

export const linkProfiles = {
  linkLost: scripted(linkLost),
  linkLostOfFive: scripted(linkLost, 5),
  /** A client that has lost its connection holds a lock, so every demotion fails. */
  linkLostWithLock: scripted((links) => {
    links.primary.tableLocked = true;
    links.cut(links.primary);
    links.demandWrites(observedMs);
  }),
  linkFlaps: scripted((links) => {
    links.flap(5, [50, shortMs], [500, shortMs]);
    links.demandElectionsMax(0);
  }),
  linkKeepsFlapping: scripted((links) => {
    links.flap(15, [1_500, 2_500], [200, 1_000]);
    if (links.primary.writable) throw new Violation("clientsReach", "the primary has not moved");
    links.demandWrites(movedMs);
    links.demandElectionsMax(1);
  }),
  linkLostInPause: scripted((links) => {
    const { operators } = links.run.cluster.hosts;
    operators.keepsPause = true;
    operators.report("pause", 0, 10 * observedMs);
    links.cut(links.primary);
    links.demandElectionsMax(0);
    operators.report("pause", 0, 0);
    links.demandWrites(movedMs);
  }),
  /** The clients' switch restarts, and the primary's port is the last to return. */
  allLinksLost: scripted((links) => {
    for (const server of [links.primary, ...links.replicas]) links.cut(server);
    links.demandElectionsMax(0);
    links.replicas.forEach(restore);
    links.wait(links.run.random.between(0, shortMs));
    restore(links.primary);
    links.demandElectionsMax(0);
  }),
  /** Every primary loses its link. Within 90 s, the growing intervals allow five attempts each. */
  linkLostByEachPrimary: scripted((links) => {
    const { servers } = links.run.cluster;
    for (let waitedMs = 0; waitedMs < 90_000; waitedMs += pollMs) {
      for (const server of servers) {
        if (!server.writable) restore(server);
        else if (server.reach.reachable) links.cut(server);
      }
      links.wait(pollMs);
    }
    servers.forEach(restore);
    links.demandElectionsMax(5 * servers.length);
  }),
  /** The replicas report nothing about their links. */
  linksUnknown: scripted((links) => {
    for (const server of links.replicas) server.reach = {};
    links.cut(links.primary);
    links.demandElectionsMax(0);
  }),
  successorWithoutLink: scripted(successorWithoutLink),
  successorWithoutLinkOfFive: scripted(successorWithoutLink, 5),
  successorLacksObjects: scripted(successorLacksObjects),
  /** Links fail, load balancers forget members, and objects differ, under the general mix. */
  linksInMix: {
    forcesFailover: false,
    extend(run) {
      const { random, faultsEndMs, cluster: { servers, clock } } = run;
      startRules(run);
      for (const server of servers) {
        const unrouted = random.chance(0.3);
        const from = random.between(0, faultsEndMs);
        server.reach = { reachable: true, unrouted, objectsDiffer: server.index % 2 === 1 };
        clock.after(from, () => cut(run, server));
        clock.after(random.between(from, faultsEndMs), () => restore(server));
      }
    },
  },
} satisfies Record<string, RunOptions>;
