/** How a node is, as numbers: its part in the cluster, what a failover would cost, and its server. Pure. */
import type { State } from "../../raft/state.ts";
import { type NodeStatus, roles } from "../status/wire_status.ts";
import { counter, gauge, type Metric, oneOf, present } from "./exposition.ts";
import { errantMetrics } from "./errant_metrics.ts";

export interface NodeFacts {
  readonly status: NodeStatus;
  readonly state: State;
  /** It leads, and its server takes writes. */
  readonly open: boolean;
}

const healths = ["alive", "blocked", "hung", "dead", "unknown"] as const;

/** Everything but history, jobs and the process. */
export function nodeMetrics(facts: NodeFacts): readonly Metric[] {
  const { status } = facts;
  return [
    ...roleMetrics(facts),
    ...status.role === "LEADER" ? leaderMetrics(facts) : [],
    ...fitnessMetrics(status),
    ...status.role === "WITNESS" ? [] : [...serverMetrics(facts), ...errantMetrics(facts.state)],
  ];
}

function roleMetrics({ status, state, open }: NodeFacts): readonly Metric[] {
  const { agentVersion: version, cluster, leader, counters } = status;
  const writesOpen = state.role === "follower" ? state.leader?.opened ?? false : open;
  return [
    gauge("xenon_build_info", "Version of the agent.", present([{ version }])),
    gauge(
      "xenon_cluster_info",
      "UUID of the cluster that the node is in.",
      present(cluster === null ? [] : [{ uuid: cluster }]),
    ),
    gauge("xenon_observing", "1 while the node is in no cluster.", cluster === null),
    gauge("xenon_role", "1 for the present role.", oneOf("role", roles, status.role)),
    gauge("xenon_term", "Term of the protocol: each election has a higher one.", status.term),
    gauge("xenon_members", "Members of the cluster, idle ones too.", status.members.length),
    gauge("xenon_voters", "Members with a vote.", status.voters.length),
    gauge("xenon_primary", "1 where this node leads and its server takes writes.", open),
    gauge("xenon_leader_known", "1 while this node knows a leader.", leader !== ""),
    gauge(
      "xenon_leader_info",
      "The leader that this node knows.",
      present(leader === "" ? [] : [{ leader }]),
    ),
    gauge(
      "xenon_writes_open",
      "1 while a leader takes writes, as far as this node knows.",
      writesOpen,
    ),
    gauge(
      "xenon_pause_left_seconds",
      "How long failovers stay paused; 0 while they are not.",
      (status.pause?.leftMs ?? 0) / 1_000,
    ),
    gauge(
      "xenon_cooldown_left_seconds",
      "How long this leader stays patient with a slow server; 0 without a cooldown.",
      (status.cooldown?.leftMs ?? 0) / 1_000,
    ),
    counter(
      "xenon_elections_total",
      "How often this node stood for election since its agent started.",
      counters.candidatePromotes,
    ),
  ];
}

/** Only a leader hears from all others. */
function leaderMetrics({ status, state }: NodeFacts): readonly Metric[] {
  const { margin, away, mysql: { semiSync } } = status;
  const needed = semiSync.source ? semiSync.k : 0;
  return [
    gauge(
      "xenon_writes_waiting",
      "1 while commits wait, as too few replicas acknowledge them.",
      state.server.health === "blocked" || semiSync.clients < needed,
    ),
    gauge("xenon_acknowledgements_needed", "Acknowledgements that a commit waits for.", needed),
    gauge(
      "xenon_acknowledging_replicas",
      "Connected replicas that acknowledge.",
      semiSync.clients,
    ),
    gauge(
      "xenon_margin_losses",
      "Nodes that can still be lost so that a lossless failover stays possible.",
      margin.losses,
    ),
    gauge(
      "xenon_margin_reason",
      "1 for each reason why the margin is not larger, with the voter that it is about.",
      present(margin.reasons.map(({ name: reason, node }) => ({ reason, node: node ?? "" }))),
    ),
    gauge(
      "xenon_writes_away_estimate_seconds",
      "How long writes would be away if the host of the leader died now.",
      away === null ? null : away.ms / 1_000,
    ),
  ];
}

function fitnessMetrics({ unfit, troubles }: NodeStatus): readonly Metric[] {
  const reasons = new Set(unfit?.reasons.map(({ name }) => name));
  const names = new Set(troubles.map(({ name }) => name));
  return [
    gauge(
      "xenon_unfit",
      "1 for each reason why this node could not lead now.",
      present([...reasons].map((reason) => ({ reason }))),
    ),
    gauge(
      "xenon_trouble",
      "1 for each trouble that would spoil the next failover.",
      present([...names].map((trouble) => ({ trouble }))),
    ),
  ];
}

function serverMetrics({ status, state }: NodeFacts): readonly Metric[] {
  const { mysql, mysqld, ageMs } = status;
  const { version } = mysql;
  const alive = mysql.state === "ALIVE";
  // Outside a cluster a server without a source is no replica.
  const hasSource = status.cluster !== null || mysql.sourceLogFile + mysql.lastError !== "";
  const replicates = status.role !== "LEADER" && alive && hasSource;
  const behind = mysql.secondsBehind === "" ? null : Number(mysql.secondsBehind);
  return [
    gauge(
      "xenon_mysql_info",
      "Version of MySQL.",
      present(version === "" ? [] : [{ version }]),
    ),
    gauge(
      "xenon_mysql_health",
      "1 for the present health of the server; blocked: commits wait.",
      oneOf("health", healths, state.server.health),
    ),
    gauge(
      "xenon_mysql_read_only",
      "1 while the server refuses writes of clients.",
      mysql.option === "" || !alive ? null : mysql.option === "READONLY",
    ),
    gauge(
      "xenon_mysql_monitored",
      "1 where the agent starts a dead server again.",
      mysqld.monitor === "ON",
    ),
    gauge("xenon_mysql_facts_age_seconds", "Age of what is known of the server.", ageMs / 1_000),
    gauge(
      "xenon_replication_receiver_running",
      "1 while the receiver runs.",
      replicates ? mysql.receiverRunning : null,
    ),
    gauge(
      "xenon_replication_applier_running",
      "1 while the applier runs.",
      replicates ? mysql.applierRunning : null,
    ),
    gauge(
      "xenon_replication_lag_seconds",
      "How far the applier is behind the leader, as MySQL says.",
      replicates ? behind : null,
    ),
  ];
}
