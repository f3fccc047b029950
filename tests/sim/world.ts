/** One simulated run: a cluster, its clients and its faults, all derived from one seed. */
import { InvariantError } from "../../raft/model/invariant.ts";
import type { Config, Durable, NodeId } from "../../raft/model/types.ts";
import { HostAddress } from "./address.ts";
import { SimAgent } from "./agent.ts";
import { Checkers, Violation } from "./checkers.ts";
import { Client } from "./clients.ts";
import { Clock } from "./clock.ts";
import { type Core, realCore } from "./core.ts";
import { Random } from "./random.ts";
import { FakeServer } from "./fake_mysql.ts";
import {
  drawFaults,
  drawForgetting,
  drawLateAnswers,
  drawLooseness,
  drawPauses,
  drawRestarts,
  type Fault,
} from "./faults.ts";
import { Adoption } from "./adoption.ts";
import { drawRebuilds } from "./rebuild.ts";
import { Release } from "./release.ts";
import type { Flaws } from "./flaws.ts";
import { Coordinator, type CoordinatorContext } from "./bootstrap.ts";
import { drawMajority, ForcedFailover, type SimCluster } from "./forced_quorum.ts";
import { HealthyLeaders } from "./healthy_leaders.ts";
import { Hosts } from "./hosts.ts";
import { LateAnswers } from "./late_answers.ts";
import { post, refusesConnections } from "./messages.ts";
import { drawWitnessChanges, withLateWitnesses } from "./late_witnesses.ts";
import { demandLife } from "./liveness.ts";
import { drawLoss, isLoss } from "./losses.ts";
import { drawMood, Network } from "./network.ts";
import { Replication } from "./replication.ts";
import {
  drawConfigs,
  drawDurables,
  drawShape,
  forgetfulShape,
  hasNoServer,
  initialMembers,
  makeRivals,
  namesOf,
  plainShape,
  type Shape,
} from "./shape.ts";
import { isStalemate, isStranger } from "./stalemates.ts";
import { TimeChecks } from "./time_checks.ts";
import type { Environment } from "./environment.ts";
import { nameOf } from "./view.ts";
import { drawZoneFaults, drawZoneShape } from "./zones.ts";

export interface HostTiming extends Pick<Environment, "addressMs" | "addressWaitMs"> {
  readonly timers: Partial<Config>;
}

export interface RunOptions {
  readonly core?: Core;
  readonly flaws?: Flaws;
  /** Changes the settings of every node, for injected bugs. */
  readonly configure?: (config: Config) => Config;
  /** Replaces the drawn timing. */
  readonly timing?: Partial<Config>;
  /** Draws a timing for each host instead. */
  readonly timings?: (random: Random, hosts: number, flaws: Flaws) => readonly HostTiming[];
  /** Draws targeted faults instead of a mix, for injected bugs. */
  readonly aim?: (random: Random) => readonly Fault[];
  /** Draws faults in addition to the mix. */
  readonly moreFaults?: (random: Random) => readonly Fault[];
  /** Fixes part of the cluster's shape, for injected bugs. */
  readonly shape?: Partial<Shape>;
  /** Three servers that lose their received transactions at every restart. */
  readonly forgetful?: boolean;
  /** Whether former primaries are rewound. Drawn if omitted. */
  readonly rewinds?: boolean;
  /** Whether nodes have priorities, with some read-only. Drawn if omitted. */
  readonly priorities?: boolean;
  /** Whether witnesses join the running cluster. Drawn if omitted. */
  readonly lateWitnesses?: boolean;
  /** The share of runs with two zones and a witness, whose faults are added to the mix. */
  readonly zonesPart?: number;
  /** Whether a majority is lost and a failover is forced. Drawn if omitted. */
  readonly forcesFailover?: boolean;
  /** Every server has a semi-sync replica outside the cluster. */
  readonly unmanagedAcknowledger?: boolean;
  /** From this time the primary must stay. Only the faults lose messages. */
  readonly stableFromMs?: number;
  /** Continues after a healthy leader was deposed, so that an injected bug can go on to lose data. */
  readonly allowsDeposing?: boolean;
  /** A host that returns with its memory still has its lease and the virtual IP. */
  readonly ignoresLeases?: boolean;
  /** The end of the fault phase, for faults that take minutes. */
  readonly faultsEndMs?: number;
  /** More time for the recovery, for a timing that is longer than the drawn ones. */
  readonly extraRecoveryMs?: number;
  /** Only the faults lose messages. */
  readonly lossless?: boolean;
  /** The share of runs in which a member loses files; see losses.ts. */
  readonly lossPart?: number;
  /** The bootstrap of a fresh cluster keeps the first host as its primary. */
  readonly adopts?: boolean;
  /** False if operators rebuild no replica. */
  readonly rebuilds?: boolean;
  /** Whether the general mix has rebuilds in progress. By default it does, unless it is extended. */
  readonly copies?: boolean;
  /** The faults may leave no cluster, so only safety is checked. */
  readonly dissolves?: boolean;
  /** Continues the run once the cluster has recovered from its faults. */
  readonly afterRecovery?: (cluster: SimCluster) => void;
  /** Adds to the run before it starts. A returned function replaces the liveness check. */
  readonly extend?: (run: ExtendedRun) => (() => void) | void;
  /** Replaces the drawn faults, for shrinking. */
  readonly faults?: readonly Fault[];
  readonly trace?: (line: string) => void;
}

export interface ExtendedRun {
  readonly cluster: SimCluster;
  readonly random: Random;
  readonly core: Core;
  readonly flaws: Flaws;
  readonly faultsEndMs: number;
  /** Starts another cluster of the same shape, with its own faults. */
  readonly addSite: (name: string) => SimCluster;
}

export interface RunResult {
  readonly seed: number;
  readonly violation: Violation | null;
  readonly faults: readonly Fault[];
  readonly acknowledged: number;
  readonly leaders: number;
}

const usualEndMs = 12_000;
const recoveryMs = 9_000;
/** An operator may try several nodes before a forced failover succeeds. */
const forcingMs = 5_000;
const lookAgainMs = 2500;
const rebuildMs = 700;
const maintainMs = 250;

/** Runs one seed to its end, or to the first violation. */
export function run(seed: number, options: RunOptions = {}): RunResult {
  const { faultsEndMs = usualEndMs, extraRecoveryMs = 0 } = options;
  const random = new Random(seed);
  const late = Random.aside(seed, 31);
  const drawnShape = withLateWitnesses(late, drawShape(random), options.lateWitnesses);
  const zones = Random.aside(seed, 67);
  const hasZones = zones.chance(options.zonesPart ?? 0);
  const shape = hasZones ? drawZoneShape(zones, drawnShape) : chooseShape(drawnShape, options);
  const fates = random.fork();
  const faultWorld = { nodes: shape.hosts, changes: shape.changes, untilMs: faultsEndMs };
  const majority = drawMajority(seed, shape, options.forcesFailover);
  const copies = options.copies ?? !(options.extend || options.moreFaults || majority.length > 0);
  const drawn = options.aim?.(fates) ?? [
    ...drawFaults(fates, faultWorld),
    ...drawLateAnswers(Random.aside(seed, 7), faultWorld),
    ...drawPauses(Random.aside(seed, 23), faultWorld),
    ...drawRestarts(Random.aside(seed, 41), faultWorld),
    ...options.moreFaults?.(Random.aside(seed, 43)) ?? [],
    ...copies ? drawRebuilds(Random.aside(seed, 59), faultWorld) : [],
    ...hasZones ? drawZoneFaults(zones, shape.founders - 1, faultsEndMs) : [],
    ...drawWitnessChanges(late, shape, faultsEndMs),
    ...shape.lost.length > 0 ? [] : drawLooseness(Random.aside(seed, 13), faultWorld),
    ...shape.lost.length > 0 ? [] : drawForgetting(Random.aside(seed, 17), faultWorld),
  ];
  const losses = Random.aside(seed, 71);
  const loses = losses.chance(options.lossPart ?? 0) && !drawn.some(isLoss);
  const faults = options.faults ?? (loses ? [...drawn, drawLoss(losses, faultWorld)] : drawn);
  const world = build(random, shape, { ...options, faults, seed });
  const { clock, checkers, hosts, agents, servers } = world;
  const forcedFailover = new ForcedFailover(world, majority);
  const release = new Release(world, options.core ?? realCore);
  hosts.onRelease = (at) => release.run(at);
  const demandExtended = extend(world, shape, { ...options, seed });
  let violation: Violation | null = null;
  try {
    for (const agent of agents) clock.after(random.between(0, 200), () => agent.boot());
    clock.run(faultsEndMs);
    const lost = [...shape.lost, ...majority];
    // Work that a freeze has delayed continues only at the freeze's original end.
    const frozenMs = Math.max(0, ...agents.map(({ pausedUntil }) => pausedUntil - faultsEndMs));
    const extraMs = frozenMs + extraRecoveryMs + (majority.length > 0 ? forcingMs : 0);
    hosts.heal(lost);
    const living = agents.filter((agent) => !lost.includes(agent.index));
    if (majority.length > 0) forcedFailover.run(living[0]?.index ?? 0);
    const lives = () => {
      const members = (forcedFailover.wasNeedless ? agents : living)
        .filter((agent) => !isStranger(world, agent));
      demandLife({ agents: members, servers, checkers, now: clock.now });
      forcedFailover.demandKnown();
    };
    const bootstrapped = agents.some((agent) => agent.disk.membership !== null);
    if (options.dissolves) clock.run(faultsEndMs + lookAgainMs);
    // Operators who name different nodes may block each other's bootstrap.
    else if (bootstrapped || !world.contested) {
      untilAlive(world, { faultsEndMs, extraMs }, demandExtended ?? lives);
    }
    options.afterRecovery?.(world);
  } catch (error) {
    violation = broken(error);
  }
  options.trace?.(violation?.message ?? "no violation");
  return {
    seed,
    violation,
    faults,
    acknowledged: checkers.acknowledgedCount,
    leaders: checkers.leaderCount,
  };
}

function chooseShape(drawn: Shape, { forgetful, shape }: RunOptions): Shape {
  if (forgetful) return forgetfulShape;
  return shape ? { ...drawn, ...plainShape, ...shape } : drawn;
}

function extend(
  cluster: SimCluster,
  shape: Shape,
  options: RunOptions & { readonly seed: number },
) {
  const { seed, core = realCore, flaws = {}, trace, faultsEndMs = usualEndMs } = options;
  const { clock } = cluster;
  const random = Random.aside(seed, 47);
  function addSite(name: string): SimCluster {
    const faults = drawFaults(random, { nodes: shape.hosts, changes: false, untilMs: faultsEndMs });
    const traced = trace && { trace: (line: string) => trace(`${line} [site ${name}]`) };
    const site = build(random.fork(), shape, { ...options, ...traced, faults, clock });
    for (const server of site.servers) server.origin = name + server.origin;
    for (const agent of site.agents) clock.after(random.between(0, 200), () => agent.boot());
    clock.after(faultsEndMs, () => site.hosts.heal([]));
    return site;
  }
  return options.extend?.({ cluster, random, core, flaws, faultsEndMs, addSite });
}

/** A run ends as soon as the cluster is healthy. If it never is, that is a violation. */
function untilAlive(
  cluster: SimCluster,
  { faultsEndMs, extraMs }: Readonly<Record<"faultsEndMs" | "extraMs", number>>,
  demand: () => void,
): void {
  const { clock, hosts } = cluster;
  const endMs = faultsEndMs + recoveryMs + extraMs;
  for (let at = faultsEndMs + lookAgainMs; at < endMs; at += lookAgainMs) {
    clock.run(at);
    if (livenessViolation(demand) === null) return;
  }
  clock.run(endMs);
  // A rebuild that has just begun must be able to start its server.
  clock.run(Math.max(endMs, hosts.rebuiltAt + rebuildMs));
  const violation = livenessViolation(demand);
  if (violation !== null && !isStalemate(cluster)) throw violation;
}

function livenessViolation(demand: () => void): Violation | null {
  try {
    demand();
    return null;
  } catch (error) {
    if (error instanceof Violation && error.checker === "liveness") return error;
    throw error;
  }
}

function broken(error: unknown): Violation {
  if (error instanceof Violation) return error;
  if (error instanceof InvariantError) return new Violation("invariant", error.message);
  throw error;
}

interface Built extends SimCluster {
  /** Two operators try to bootstrap clusters of different nodes. */
  readonly contested: boolean;
}

function build(
  random: Random,
  shape: Shape,
  options: RunOptions & {
    readonly faults: readonly Fault[];
    readonly seed: number;
    readonly clock?: Clock;
  },
): Built {
  const { clock = new Clock(), flaws = {}, core = realCore } = options;
  const rewinds = options.rewinds ?? Random.aside(options.seed, 17).chance(0.5);
  const network = new Network(drawMood(random), random.fork());
  const servers = drawServers(random, shape, { ...options, flaws });
  if (options.lossless || options.stableFromMs !== undefined) network.heal();
  for (const server of servers) server.unmanagedAcknowledger = !!options.unmanagedAcknowledger;
  if (shape.rivals) makeRivals(servers);
  const replication = new Replication(servers, { clock, network, random: random.fork() });
  const agents: SimAgent[] = [];
  const checkers = new Checkers(clock, servers, agents);
  replication.onConnected = checkers.connected;
  const trace = options.trace === undefined ? null : tracer(clock, options.trace);
  const kernels = Random.aside(options.seed, 9);
  const addresses = watchTime(checkers, { clock, random: kernels, agents, servers }, options);
  const lateAnswers = new LateAnswers(clock, Random.aside(options.seed, 8));
  const links = { network, lateAnswers, replication };
  const cluster = { clock, random: random.fork(), ...links, servers, agents, addresses, trace };
  const hosts = new Hosts(cluster, options.faults);
  checkers.onAnswered = (index, request, refused) => hosts.answered(index, request, refused);
  checkers.onRecorded = (index, disk) => hosts.recorded(index, disk);
  hosts.onLoss = checkers.rows.lose;
  checkers.isOff = (index) => hosts.isOff(index);
  const configs = drawConfigs(random, shape, options);
  const durables = drawDurables(shape);
  const { electionMs } = configs[0] as Config;
  const addressMs = kernels.pick([electionMs / 2, electionMs - 101]);
  const timings = options.timings?.(kernels, shape.hosts, flaws) ?? [];
  for (const server of servers) {
    const { timers, ...leases } = timings[server.index] ??
      { timers: {}, addressMs, addressWaitMs: addressMs };
    const environment: Environment = {
      clock,
      random: random.fork(),
      core,
      config: { ...configs[server.index] as Config, ...timers },
      site: { server, replication, clock, random: random.fork(), flaws, rewinds },
      address: addresses[server.index] as HostAddress,
      ...leases,
      indexOf: (id) => id.charCodeAt(0) - "a".charCodeAt(0),
      post: (envelope) => post({ ...cluster, hosts }, envelope),
      hook: (point, index) => hosts.hook(point, index),
      stopServer: (index, how) => hosts.stopServer(index, how),
      refusesConnections: (id) => refusesConnections({ ...cluster, hosts }, server.index, id),
      observer: checkers,
      answering: () => answering(server.index, { clock, network, agents }),
      trace,
    };
    agents.push(new SimAgent(server.index, environment, durables[server.index] as Durable));
    maintain(clock, replication, server);
  }
  const writers = servers.filter((server) => !hasNoServer(shape, server.index));
  drawClients(random, clock, writers).forEach((client) => client.run());
  const adoption = options.adopts && { adoption: new Adoption({ ...cluster, hosts, flaws }) };
  const contested = shape.fresh &&
    startBootstraps(random, shape, { ...cluster, random, ...adoption });
  if (options.rebuilds ?? !shape.rivals) {
    watchInvalid(clock, agents, { ...options, servers, hosts });
  }
  return { clock, network, checkers, hosts, agents, servers, contested };
}

function drawServers(
  random: Random,
  shape: Shape,
  { forgetful, flaws }: { readonly forgetful?: boolean; readonly flaws: Flaws },
): readonly FakeServer[] {
  const recovery = drawRecoveryChance(random, shape, forgetful);
  return namesOf(shape.hosts).map((name, index) =>
    new FakeServer(index, name, {
      settings: {
        relayLogRecovery: random.chance(recovery),
        syncRelayLog: shape.careful || random.chance(0.5),
      },
      flaws,
    })
  );
}

function drawRecoveryChance(random: Random, shape: Shape, forgetful = false): number {
  if (shape.careful) return 0;
  return forgetful ? 1 : random.pick([0, 0.3, 1]);
}

/** The agents that this one can currently reach. */
function answering(
  index: number,
  world: {
    readonly clock: Clock;
    readonly network: Network;
    readonly agents: readonly SimAgent[];
  },
): readonly NodeId[] {
  const { clock, network, agents } = world;
  const reached = agents.filter((agent) =>
    agent.index !== index && agent.alive && agent.pausedUntil <= clock.now &&
    !network.isCut(index, agent.index) && !network.isCut(agent.index, index)
  );
  return reached.map((agent) => nameOf(agent.index) as NodeId);
}

/** Sets up the virtual IP on every host, and the timing checks. */
function watchTime(
  checkers: Checkers,
  world: {
    readonly clock: Clock;
    readonly random: Random;
    readonly agents: readonly SimAgent[];
    readonly servers: readonly FakeServer[];
  },
  { stableFromMs = Infinity, allowsDeposing = false, ignoresLeases = false }: RunOptions,
): readonly HostAddress[] {
  const { clock, random, agents, servers } = world;
  const addresses = servers.map(({ index }) =>
    new HostAddress(index, { clock, random: random.fork() })
  );
  if (ignoresLeases) return addresses;
  const checks = new TimeChecks(clock, {
    agents,
    addresses,
    servers,
    stableFromMs,
    rows: checkers.rows,
  });
  checkers.onOpened = checks.opened;
  const leaders = new HealthyLeaders(clock, agents, checkers.rows);
  checkers.onStepped = (agent) => {
    checks.stepped(agent);
    if (!allowsDeposing) leaders.stepped(agent);
  };
  return addresses;
}

/**
 * One operator bootstraps all nodes, and sometimes a second one does too. True if they name
 * different nodes.
 */
function startBootstraps(random: Random, shape: Shape, world: CoordinatorContext): boolean {
  const members = initialMembers(shape);
  const at = random.below(shape.founders);
  new Coordinator(world, { at, members, untilMs: Infinity }).run();
  if (world.adoption || !random.chance(0.4)) return false;
  const fewer = random.chance(0.5) ? members : members.filter((member) => member.kind === "voter");
  const list = fewer.length > 2 && random.chance(0.5) ? fewer.slice(1) : fewer;
  const second = list[random.below(list.length)];
  const other = members.findIndex((member) => member.id === second?.id);
  const mark = other === at ? "'" : "";
  new Coordinator(world, { at: other, members: list, untilMs: usualEndMs, mark }).run();
  return list.length !== members.length;
}

function drawClients(
  random: Random,
  clock: Clock,
  servers: readonly FakeServer[],
): readonly Client[] {
  const count = random.pick([2, 4, 8]);
  return Array.from({ length: count }, () =>
    new Client(servers, {
      clock,
      random: random.fork(),
      habits: {
        betweenMs: random.pick([20, 60, 200]),
        timeoutMs: random.pick([300, 1000, 3000]),
        loyalty: random.pick([0, 0.5, 0.95]),
      },
    }));
}

function maintain(clock: Clock, replication: Replication, server: FakeServer): void {
  replication.maintain(server);
  clock.after(maintainMs, () => maintain(clock, replication, server));
}

/**
 * After the faults, operators rebuild each node that has reported for seconds that it cannot
 * follow. As in xenon, each rebuild waits until the previous node has caught up.
 */
function watchInvalid(
  clock: Clock,
  agents: readonly SimAgent[],
  world: { readonly servers: readonly FakeServer[]; readonly hosts: Hosts } & RunOptions,
): void {
  const since = new Map<number, number>();
  let rebuilding: { readonly agent: SimAgent; readonly at: number } | null = null;
  const poll = () => {
    clock.after(200, poll);
    const agoMs = clock.now - (rebuilding?.at ?? 0);
    if (rebuilding !== null && agoMs > 400 && (agoMs > 1_500 || isBack(rebuilding.agent))) {
      rebuilding = null;
    }
    const leader = agents.find((agent) => agent.state?.role === "leader");
    const donor = world.servers[leader?.index ?? -1];
    for (const agent of agents) {
      const { index, state } = agent;
      const invalid = state?.role === "follower" &&
        (state.invalid !== null ||
          !agent.isWitness && !donor?.canServe(world.servers[index] as FakeServer));
      const waited = clock.now - (since.get(index) ?? clock.now) >= 800;
      if (!invalid || !donor?.alive) {
        since.delete(index);
      } else if (waited && rebuilding === null) {
        since.delete(index);
        rebuilding = { agent, at: clock.now };
        world.hosts.rebuild(index, donor);
      } else if (!since.has(index)) {
        since.set(index, clock.now);
      }
    }
  };
  clock.after(world.faultsEndMs ?? usualEndMs, poll);
}

/** A rebuilt node is certain again once it has caught up with a writable primary. */
function isBack({ state, disk }: SimAgent): boolean {
  if (state === null || disk.uncertain !== null) return false;
  return state.role === "leader" || (state.role === "follower" && state.leader !== null);
}

function tracer(
  clock: Clock,
  print: (line: string) => void,
): (index: number, line: () => string) => void {
  return (index, line) => print(`${clock.now.toFixed(1).padStart(9)} ${nameOf(index)} ${line()}`);
}
