/**
 * Checks `xenon why` against the outcome: one more host is lost, writes must do what status predicted,
 * and the advised command must restore them. The prediction and the advice are the product's own.
 */
import { assessWithAdvice } from "../../agent/shared/cluster/assessment.ts";
import { type Gathered, newestOf, type StatusResult } from "../../agent/shared/cluster/gather.ts";
import { nextLosses } from "../../agent/shared/cluster/next_loss.ts";
import { assessCluster } from "../../agent/shared/cluster/verdict.ts";
import { Counters } from "../../agent/features/status/counters.ts";
import { snapshot } from "../../agent/features/status/snapshot.ts";
import { freshMemory } from "../../agent/base/state/store.ts";
import type { SimAgent } from "./agent.ts";
import { Violation } from "./checkers.ts";
import type { FakeServer } from "./fake_mysql.ts";
import { Fetchers } from "./fetch.ts";
import { alternativeTo } from "../../raft/forced_quorum.ts";
import { ForcedFailover, type SimCluster } from "./forced_quorum.ts";
import { gtidsOf, MARKER, uuidOf } from "./transactions.ts";
import { factsOf, nameOf } from "./view.ts";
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
      if (!writes) followAdvice(cluster);
    },
  };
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
export function followAdvice(cluster: SimCluster, fetchers = new Fetchers(cluster)): void {
  for (let round = 0; round < 3; round++) {
    const seen = gather(cluster);
    // The remedy is a change of the configuration, which is not modeled.
    if (seen.view.reasons[0]?.name === "successor_awaited") return;
    for (const { fix = "" } of assessWithAdvice(seen).advice) {
      const [, to, forced] = /^xenon cluster failover --to (\w+)( --allow-data-loss)?$/.exec(fix) ??
        [];
      if (to === undefined) continue;
      failOver(cluster, fetchers, { index: indexOf(cluster, to), forced: forced !== undefined });
      if (writesAfterSettling(cluster)) return;
    }
    if (writesAfterSettling(cluster)) return;
  }
  throw new Violation(
    "predicted",
    `no advice restores writes: ${assessCluster(gather(cluster)).message}`,
  );
}

/** As `xenon cluster failover`, and again for the node that a refusal names. */
function failOver(
  cluster: SimCluster,
  fetchers: Fetchers,
  { index, forced }: { readonly index: number; readonly forced: boolean },
): void {
  const { hosts, clock, agents, servers } = cluster;
  const [agent, server] = [agents[index] as SimAgent, servers[index] as FakeServer];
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

function indexOf({ agents }: SimCluster, id: string): number {
  return agents.findIndex(({ index }) => nameOf(index) === id);
}

function gather({ agents, servers }: SimCluster): Gathered {
  const all = agents.map((agent) => answerOf(agent, servers[agent.index] as FakeServer));
  const view = newestOf(all.toSorted((one, other) => epochOf(other) - epochOf(one)));
  return { nodes: all.filter(({ id }) => view.members.includes(id)), view };
}

function epochOf(node: StatusResult): number {
  return "ok" in node ? node.ok.epoch : 0;
}

function answerOf(agent: SimAgent, server: FakeServer): StatusResult {
  const { config, state } = agent;
  if (state === null) {
    return { id: config.id, failed: { kind: "unreachable", message: "its host is down" } };
  }
  const status = snapshot({
    config,
    state,
    facts: server.alive && !config.witness ? factsOf(server) : null,
    factsAgeMs: 0,
    now: agent.localNow(),
    mysqlEndpoint: "",
    serverRuns: server.alive,
    serverIsRestarting: false,
    monitor: true,
    notes: [],
    warnings: state.server.crashing ? [{ name: "server_crashing", message: "" }] : [],
    memory: freshMemory,
    jobs: noJobs,
    uptimeSeconds: 0,
    stateUptimeSeconds: 0,
    agentVersion: "",
    settings: [],
    downtime: null,
    cooldown: null,
    counters: new Counters().current,
  });
  const sets = server.alive && !config.witness &&
    { executed: gtidsOf(server.executed.text()), received: gtidsOf(state.server.position) };
  const cluster = status.cluster && uuidOf(MARKER);
  return { id: config.id, ok: { ...status, cluster, mysql: { ...status.mysql, ...sets } } };
}
