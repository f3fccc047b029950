/**
 * Checks `xenon why` against the outcome: one more host is lost, writes must do what status predicted,
 * and the advised command must restore them. The prediction and the advice are the product's own.
 */
import { assessWithAdvice } from "../../agent/diagnosis/cluster/assessment.ts";
import {
  type Gathered,
  newestOf,
  type StatusResult,
} from "../../agent/diagnosis/cluster/gather.ts";
import { nextLeader, nextLosses } from "../../agent/diagnosis/cluster/prediction.ts";
import { checkData } from "../../agent/diagnosis/checks/data.ts";
import { describe } from "../../agent/diagnosis/registry/finding.ts";
import { evictedIds } from "../../agent/features/monitoring/checks/member_probes.ts";
import type { NodeStatus } from "../../agent/schemas/status.ts";
import type { Position } from "../../raft/model/types.ts";
import { rebuild } from "./rebuild.ts";
import { assessCluster } from "../../agent/diagnosis/cluster/verdict.ts";
import { Counters } from "../../agent/features/monitoring/status/counters.ts";
import { snapshot } from "../../agent/features/monitoring/status/snapshot.ts";
import { freshMemory } from "../../agent/state/store.ts";
import type { SimAgent } from "./agent.ts";
import { Violation } from "./checkers.ts";
import type { FakeServer } from "./fake_mysql.ts";
import { Fetchers } from "./fetch.ts";
import { alternativeTo, assess } from "../../raft/membership/forced_quorum.ts";
import { ForcedFailover, type SimCluster } from "./forced_quorum.ts";
import { gtidsOf, MARKER, uuidOf } from "./transactions.ts";
import { factsOf, mysqlPort, nameOf } from "./view.ts";
import type { Random } from "./random.ts";
import type { RunOptions } from "./world.ts";
import { noJobs } from "../fakes/context.ts";

/** What is wrong with one replica before the prediction. */
export const impairments = ["none", "applierFailed", "hostLost"] as const;
export type Impairment = typeof impairments[number];

/** Enough for several elections, and for the grace period of a leader without a quorum. */
const settleMs = 7_000;
const stepMs = 1_000;

/** `lost` selects the voter that fails. Each checked prediction is added to `predictions`. */
export function predictionRun(
  lost: number,
  impairment: Impairment,
  predictions = new Set<string>(),
): RunOptions {
  return {
    forcesFailover: false,
    afterRecovery(cluster) {
      impair(cluster, impairment);
      if (!writesAfterSettling(cluster)) return;
      const losses = nextLosses(gather(cluster));
      const loss = losses[lost % losses.length];
      if (loss === undefined || losses.length === 1) return;
      cluster.hosts.lose(indexOf(cluster, loss.node));
      const writes = writesAfterSettling(cluster);
      if (writes !== ["writes_go_on", "another_leads"].includes(loss.then)) {
        const { message } = assessCluster(gather(cluster));
        throw new Violation("predicted", `${loss.then} without ${loss.node}, but: ${message}`);
      }
      predictions.add(loss.then);
      const hasServer = cluster.agents.some(({ state, isWitness }) => state !== null && !isWitness);
      if (!writes && hasServer) followAdvice(cluster);
    },
  };
}

/**
 * Takes the state that random faults have left, stops all messages between agents, and then damages or
 * loses random hosts. The election after that must do what status and the dry run predict.
 */
export function leaderlessRun(predictions = new Set<string>()): RunOptions {
  let random: Random;
  return {
    forcesFailover: false,
    dissolves: true,
    copies: true,
    rebuilds: false,
    extend({ cluster, faultsEndMs, random: given }) {
      random = given;
      const { clock, servers, hosts } = cluster;
      const at = faultsEndMs + random.pick([1, 1_500]);
      if (random.chance(0.4)) {
        const index = random.below(servers.length);
        clock.after(at - random.between(600, 1_200), () => rebuild(cluster, index, 1_200));
      }
      clock.after(at, () => {
        separate(cluster, "cut");
        for (const { index } of servers) {
          if (random.chance(0.3)) hosts.stopServer(index, "killed");
          else if (random.chance(0.25)) hosts.lose(index);
        }
      });
    },
    afterRecovery: (cluster) => demandElection(cluster, predictions),
  };
}

function separate({ servers, network }: SimCluster, action: "cut" | "restore"): void {
  for (const from of servers) {
    for (const to of servers) if (from !== to) network[action](from.index, to.index, "messages");
  }
}

function demandElection(cluster: SimCluster, predictions: Set<string>): void {
  const { clock, hosts, agents, checkers } = cluster;
  // Pauses end, the leader is fenced, and a former leader's server does not wait for a rewind.
  for (const ms of [agents.some(({ state }) => state?.paused) ? 12_000 : 3_000, 1_000, 1_000]) {
    clock.run(clock.now + ms);
    hosts.startServers();
  }
  const living = agents.filter(({ state }) => state !== null);
  const lists = new Set(living.flatMap(({ disk }) => JSON.stringify(disk.membership ?? [])));
  lists.delete("[]");
  // Status shows one member list, and cannot tell which one the election would adopt.
  if (lists.size !== 1 || living.some(({ state }) => state?.role === "leader")) return;
  const seen = gather(cluster);
  const { winner, electable, uncertain } = nextLeader(seen);
  const { message } = assessCluster(seen);
  separate(cluster, "restore");
  const asked = living.find(({ config }) => seen.view.members.includes(config.id));
  const plan = asked &&
    assess(asked.config, asked.config.id, new Fetchers(cluster).inventory(asked));
  const before = checkers.leaderCount;
  for (let ms = 0; ms < 3 * settleMs && checkers.leaderCount === before; ms += 5) {
    clock.run(clock.now + 5);
  }
  const elected = agents.find(({ state }) => state?.role === "leader")?.config.id;
  const holds = (ids: readonly string[]) => elected ? ids.includes(elected) : ids.length === 0;
  // The dry run also requires enough servers to acknowledge.
  if (!holds(electable) || plan?.electable.length && !holds(plan.electable)) {
    const predicted = `status [${electable}], dry run [${plan?.electable}]`;
    throw new Violation(
      "predicted",
      `${elected ?? "no node"} was elected; ${predicted}: ${message}`,
    );
  }
  if (winner !== null && writesAfterSettling(cluster) && plan?.electable.length === 0) {
    throw new Violation("predicted", `writes returned, although the dry run refused: ${message}`);
  }
  if (winner) predictions.add("elected");
  else predictions.add(uncertain.length > 0 ? "uncertain" : "blocked");
  if (uncertain.length > 0) followAdvice(cluster);
}

function impair({ agents, servers, hosts }: SimCluster, impairment: Impairment): void {
  const replica = servers.find(({ index }) => agents[index]?.state?.following?.acknowledge);
  if (replica === undefined) return;
  if (impairment === "applierFailed") replica.applierFails = true;
  if (impairment === "hostLost") hosts.lose(replica.index);
}

export function writesAfterSettling({ clock, checkers }: SimCluster): boolean {
  clock.run(clock.now + settleMs);
  return clock.now - checkers.lastAcknowledgedAt < 1_500;
}

/** Runs the advised commands in order until writes return. One may reveal the need for another. */
export function followAdvice(
  cluster: SimCluster,
  fetchers = new Fetchers(cluster),
  isDone = () => writesAfterSettling(cluster),
): void {
  for (let round = 0; round < 3; round++) {
    const seen = gather(cluster);
    // The remedy is a change of the configuration, which is not modeled.
    if (seen.view.reasons[0]?.name === "successor_awaited") return;
    followSetting(cluster);
    for (const { fix = "" } of assessWithAdvice(seen).advice) {
      const [, to, forced] = /^xenon cluster failover --to (\w+)( --allow-data-loss)?$/.exec(fix) ??
        [];
      if (to === undefined) continue;
      failOver(cluster, fetchers, { index: indexOf(cluster, to), forced: forced !== undefined });
      if (isDone()) return;
    }
    if (isDone()) return;
  }
  throw new Violation(
    "predicted",
    `no advice restores writes: ${assessCluster(gather(cluster)).message}`,
  );
}

/** Lowers the minimum of acknowledgements, if that is advised. */
export function followSetting(cluster: SimCluster): void {
  for (const { node, fix = "" } of assessWithAdvice(gather(cluster)).advice) {
    const [, minimum] = /^xenon config set raft.min-acknowledgements (\d)$/.exec(fix) ?? [];
    const agent = cluster.agents.find(({ config }) => config.id === node);
    if (minimum && agent) Object.assign(agent.config, { minAcknowledgements: Number(minimum) });
  }
}

/** As `xenon cluster failover`, and again for the node that a refusal names. */
export function failOver(
  cluster: SimCluster,
  fetchers: Fetchers,
  { index, forced }: { readonly index: number; readonly forced: boolean },
): void {
  const { hosts, clock, agents, servers } = cluster;
  const agent = agents[index] as SimAgent;
  const server = servers[index] as FakeServer;
  hosts.startServers();
  clock.run(clock.now + stepMs);
  fetchers.fetch(agent, true);
  clock.run(clock.now + stepMs);
  if (!forced) return hosts.operators.report("takeover", index, 0);
  if (server.applierFailed && !alternativeTo(agent.config.id, fetchers.inventory(agent))) {
    server.emptyRelayLog();
    clock.run(clock.now + stepMs);
  }
  let next = index;
  new ForcedFailover(cluster, []).report(index, (better) => next = better ?? index);
  clock.run(clock.now + stepMs);
  if (next !== index) failOver(cluster, fetchers, { index: next, forced });
}

export function indexOf({ agents }: SimCluster, id: string): number {
  return agents.findIndex(({ index }) => nameOf(index) === id);
}

export function gather({ agents, servers }: SimCluster): Gathered {
  const all = agents.map((agent) => answerOf(agent, servers[agent.index] as FakeServer));
  const view = newestOf(all.toSorted((one, other) => epochOf(other) - epochOf(one)));
  const nodes = all.filter(({ id }) => view.members.includes(id));
  const list = agents.find(({ config }) => config.id === view.id)?.disk.membership;
  const evicted = all.filter((node) =>
    "ok" in node && view.role === "LEADER" && list && evictedIds(list).includes(node.id)
  );
  if (evicted.length === 0) return { nodes, view };
  return { nodes, view: { ...view, runningEvicted: evicted.map(({ id }) => id) }, evicted };
}

function epochOf(node: StatusResult): number {
  return "ok" in node ? node.ok.epoch : 0;
}

export function answerOf(agent: SimAgent, server: FakeServer): StatusResult {
  const { config, state } = agent;
  if (state === null) {
    return { id: config.id, failed: { kind: "unreachable", message: "its host is down" } };
  }
  const status = snapshot({
    config,
    state,
    facts: server.alive && !config.witness ? withSource(server) : null,
    factsAgeMs: 0,
    now: agent.localNow(),
    mysqlEndpoint: `${config.id}:${mysqlPort}`,
    serverRuns: server.alive,
    serverIsRestarting: false,
    serverLacksData: server.damage === "broken" && server.binlog.length === 0,
    monitor: true,
    notes: [],
    warnings: [
      ...state.server.crashing ? [{ name: "server_crashing", message: "" } as const] : [],
      ...[...checkData(config, state, "")].map((one) => ({ ...one, message: describe(one) })),
    ],
    memory: freshMemory,
    jobs: noJobs,
    uptimeSeconds: 0,
    stateUptimeSeconds: 0,
    agentVersion: "",
    names: { cluster: "", host: "" },
    lastSeen: {},
    clients: { balancers: [] },
    settings: [],
    downtime: null,
    cooldown: null,
    counters: new Counters().current,
  });
  const sets = server.alive && !config.witness &&
    { executed: gtidsOf(server.executed.text()), received: gtidsOf(state.server.position) };
  const cluster = status.cluster && uuidOf(MARKER);
  const election = status.election && { election: withGtids(status.election) };
  const purged = status.mysql.purged && { purged: gtidsOf(server.purged.text()) };
  const mysql = { ...status.mysql, ...sets, ...purged };
  return { id: config.id, ok: { ...status, cluster, mysql, ...election } };
}

function withSource(server: FakeServer): ReturnType<typeof factsOf> {
  const facts = factsOf(server);
  const source = { sourceHost: nameOf(server.upstream?.source.index ?? 25), sourcePort: mysqlPort };
  const replication = facts.replication && { ...facts.replication, ...source };
  return { ...facts, replication, purged: server.purged.text() };
}

function withGtids(election: NonNullable<NodeStatus["election"]>): typeof election {
  const { promised, bound, heard, committed = "", checked = [] } = election;
  return {
    ...election,
    promised: gtidsOf(promised as Position),
    committed: gtidsOf(committed as Position),
    ...bound !== undefined && { bound: gtidsOf(bound as Position) },
    ...heard !== undefined && { heard: gtidsOf(heard as Position) },
    checked: checked.map((leader) => ({ ...leader, origin: uuidOf(leader.origin) })),
  };
}
