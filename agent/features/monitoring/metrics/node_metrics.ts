/** Metrics of a node: its role, the cluster's failure tolerance, and its server. Pure. */
import type { State } from "../../../../raft/model/state.ts";
import { type NodeStatus, type PublishStatus, roles } from "../../../schemas/status.ts";
import { counter, gauge, type Metric, oneOf, present } from "../../../transport/http/exposition.ts";
import { commitsWait } from "../../../diagnosis/cluster/conditions.ts";
import { problemsOf } from "../../../diagnosis/cluster/member_problems.ts";
import { countIn } from "../../../../mysql/gtid.ts";
import { titleOf } from "../../../diagnosis/registry/problems.ts";
import { isForcedAsynchronous } from "../../../../raft/model/quorum.ts";
import { commitsWithinZone } from "../../../diagnosis/cluster/redundancy.ts";

export interface NodeFacts {
  /** On a leader, the members that report that they acknowledge. MySQL also counts lost connections. */
  readonly acknowledging?: number;
  readonly status: NodeStatus;
  readonly state: State;
  /** The node is the writable primary. */
  readonly open: boolean;
}

const healths = ["alive", "blocked", "hung", "dead", "unknown"] as const;

/** All metrics except those of the history, the jobs and the process. */
export function nodeMetrics(facts: NodeFacts): readonly Metric[] {
  const { status } = facts;
  return [
    ...roleMetrics(facts),
    ...status.role === "LEADER" ? [...leaderMetrics(facts), ...redundancyMetrics(facts)] : [],
    ...publishMetrics(status.publish),
    ...standbyMetrics(status),
    ...fitnessMetrics(status),
    ...status.role === "WITNESS" ? [] : [...serverMetrics(facts), ...errantMetrics(facts.state)],
  ];
}

function roleMetrics({ status, state, open }: NodeFacts): readonly Metric[] {
  const { agentVersion: version, cluster, leader, counters } = status;
  const writesOpen = state.role === "follower" ? state.leader?.writable ?? false : open;
  return [
    gauge("xenon_build_info", "Version of the agent.", present([{ version }])),
    gauge(
      "xenon_cluster_info",
      "UUID of the node's cluster.",
      present(cluster === null ? [] : [{ uuid: cluster }]),
    ),
    gauge("xenon_observing", "1 while the node is not in a cluster.", cluster === null),
    gauge("xenon_role", "1 for the current role.", oneOf("role", roles, status.role)),
    gauge("xenon_term", "Raft term; it increases with each election.", status.term),
    gauge("xenon_members", "Cluster members, including idle ones.", status.members.length),
    gauge("xenon_voters", "Members with a vote.", status.voters.length),
    gauge("xenon_primary", "1 if this node is the writable primary.", open),
    gauge("xenon_leader_known", "1 while this node knows a leader.", leader !== ""),
    gauge(
      "xenon_leader_info",
      "The leader that this node knows.",
      present(leader === "" ? [] : [{ leader }]),
    ),
    gauge(
      "xenon_writes_open",
      "1 while this node knows a writable primary.",
      writesOpen && !status.readOnly,
    ),
    gauge(
      "xenon_cluster_read_only",
      "1 while the cluster is read-only on purpose.",
      Boolean(status.readOnly),
    ),
    gauge(
      "xenon_pause_left_seconds",
      "Remaining time of the failover pause; 0 without one.",
      (status.pause?.leftMs ?? 0) / 1_000,
    ),
    gauge(
      "xenon_cooldown_left_seconds",
      "Remaining time of the cooldown, which tolerates a slow primary; 0 without one.",
      (status.cooldown?.leftMs ?? 0) / 1_000,
    ),
    counter(
      "xenon_elections_total",
      "Elections that this node has started since its agent started.",
      counters.candidatePromotes,
    ),
  ];
}

/** Only the leader hears from all other members. */
function leaderMetrics({ status, state, acknowledging = Infinity }: NodeFacts): readonly Metric[] {
  const { tolerance, downtime, mysql: { semiSync } } = status;
  const needed = semiSync.source ? semiSync.k : 0;
  return [
    gauge(
      "xenon_writes_waiting",
      "1 while commits wait because too few replicas acknowledge them.",
      state.server.health === "blocked" || commitsWait(status),
    ),
    gauge("xenon_acknowledgements_needed", "Acknowledgements that a commit waits for.", needed),
    gauge(
      "xenon_acknowledging_replicas",
      "Connected replicas that acknowledge.",
      Math.min(semiSync.clients, acknowledging),
    ),
    gauge(
      "xenon_margin_losses",
      "Node failures that the cluster can still tolerate without losing data.",
      tolerance.losses,
    ),
    gauge(
      "xenon_margin_reason",
      "1 for each reason that lowers the failure tolerance, with the affected voter.",
      present(tolerance.reasons.map(({ name: reason, node }) => ({ reason, node: node ?? "" }))),
    ),
    gauge(
      "xenon_commit_throttle_seconds",
      "The delay that the agent adds to commits so that replicas can catch up.",
      (status.commitThrottleMs ?? 0) / 1_000,
    ),
    gauge(
      "xenon_writes_away_estimate_seconds",
      "Estimated write downtime if the primary's host failed now.",
      downtime === null ? null : downtime.ms / 1_000,
    ),
  ];
}

function redundancyMetrics({ status, state }: NodeFacts): readonly Metric[] {
  return [
    gauge(
      "xenon_redundancy_reduced_timestamp_seconds",
      "Since when commits wait for fewer replicas than usual; absent otherwise.",
      status.reduced ? status.reduced.since / 1_000 : null,
    ),
    gauge(
      "xenon_forced_asynchronous",
      "1 while replication is asynchronous after a forced failover.",
      isForcedAsynchronous(state.durable.membership),
    ),
    gauge(
      "xenon_zone_loses_writes",
      "1 if the voters span several zones, and commits need only the primary's.",
      commitsWithinZone({ nodes: [], view: status }, status),
    ),
  ];
}

function fitnessMetrics(status: NodeStatus): readonly Metric[] {
  const { id, ineligible, warnings } = status;
  const problems = new Set(
    problemsOf({ id, ok: status }, { nodes: [], view: status }).map(({ name }) => name),
  );
  const reasons = new Set(ineligible?.reasons.map(({ name }) => name));
  const names = new Set(warnings.map(({ name }) => name));
  return [
    gauge(
      "xenon_problem",
      "1 for each problem of this node that xenon why reports.",
      present([...problems].map((problem) => ({ problem }))),
    ),
    gauge(
      "xenon_unfit",
      "1 for each reason why this node cannot become the primary.",
      present([...reasons].map((reason) => ({ reason }))),
    ),
    gauge(
      "xenon_trouble",
      "1 for each health warning.",
      present([...names].map((warning) => ({ trouble: warning }))),
    ),
    gauge(
      "xenon_trouble_info",
      "The title of each health warning in xenon_trouble.",
      present([...names].map((trouble) => ({ trouble, title: titleOf(trouble) }))),
    ),
  ];
}

function serverMetrics({ status, state }: NodeFacts): readonly Metric[] {
  const { mysql, mysqld, ageMs } = status;
  const { version } = mysql;
  const alive = mysql.state === "ALIVE";
  // Outside a cluster, a server without a source is not a replica.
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
      "1 for the current health of the server; blocked means that commits wait.",
      oneOf("health", healths, state.server.health),
    ),
    gauge(
      "xenon_mysql_read_only",
      "1 while the server refuses client writes.",
      mysql.option === "" || !alive ? null : mysql.option === "READONLY",
    ),
    gauge(
      "xenon_mysql_monitored",
      "1 if the agent restarts the server after a crash.",
      mysqld.monitor === "ON",
    ),
    gauge(
      "xenon_mysql_facts_age_seconds",
      "Time since the last successful poll of the server.",
      ageMs / 1_000,
    ),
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
      "Replication lag.",
      replicates ? behind : null,
    ),
  ];
}

/** Both are 0 on a server without any. */
function errantMetrics({ server: { errants } }: State): readonly Metric[] {
  return [
    gauge(
      "xenon_errant_transactions",
      "Transactions that this server has and the primary lacks.",
      countIn(errants?.set ?? ""),
    ),
    gauge(
      "xenon_diverged",
      "1 while errant transactions may have changed data on this server.",
      (errants?.diverged ?? "") !== "",
    ),
  ];
}

/** The metrics of `[publish] command`. Only a leader that has such a command reports them. */
function publishMetrics(publish: PublishStatus | undefined): readonly Metric[] {
  if (publish === undefined) return [];
  const { state, failures, tookMs } = publish;
  return [
    gauge("xenon_published", "1 if the last publish command succeeded.", state === "published"),
    counter("xenon_publish_failures_total", "Failed publish commands.", failures),
    gauge(
      "xenon_publish_seconds",
      "Time from the election to the first successful publish command.",
      tookMs === null ? [] : [{ value: tookMs / 1_000, labels: {} }],
    ),
  ];
}

/** Only the leader of a standby has a channel to the upstream. */
function standbyMetrics({ upstream, standbys = [] }: NodeStatus): readonly Metric[] {
  const channel = upstream?.channel ?? null;
  return [
    gauge("xenon_standby", "1 while the cluster follows an upstream.", upstream !== undefined),
    gauge(
      "xenon_upstream_info",
      "The server from which the standby replicates.",
      present(channel?.source ? [{ source: channel.source }] : []),
    ),
    gauge(
      "xenon_upstream_replicating",
      "1 while replication from the upstream runs without an error.",
      channel && channel.state === "replicating",
    ),
    gauge("xenon_upstream_lag_seconds", "Lag behind the upstream.", channel && channel.lagSeconds),
    gauge(
      "xenon_standby_contact_timestamp_seconds",
      "When a standby cluster last reported its position to this node.",
      standbys.map(({ cluster, seenAt }) => ({
        labels: { standby: cluster },
        value: Date.parse(seenAt) / 1_000,
      })),
    ),
  ];
}
