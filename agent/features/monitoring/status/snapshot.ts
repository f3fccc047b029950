/** Builds the node's status record from the last poll of MySQL and the Raft state. */
import { countsOfVoters } from "../../../../mysql/replication/acknowledgers.ts";
import type { ServerFacts } from "../../../../mysql/facts/facts.ts";
import { isOperatorDelay } from "../../../../mysql/plans/plan_throttle.ts";
import { receivesOrRestarts } from "../../../../mysql/plans/plan_follow.ts";
import { heardField } from "../../../../raft/data/heard.ts";
import { inForce } from "../../../../raft/data/committed.ts";
import { divergedBy } from "../../../../raft/data/errant.ts";
import { isHeld, requiredOfCandidate } from "../../../../raft/data/held.ts";
import { readOnlyPolicy } from "../../../../raft/election/priority.ts";
import { describe, reasonOf } from "../../../../raft/describe.ts";
import { pauseRefusal } from "../../../../raft/maintenance/pause.ts";
import {
  isPair,
  lowestCount,
  memberOf,
  quorum,
  quorumOf,
  reducedCount,
  voters,
  votesNeeded,
  witnessOf,
} from "../../../../raft/model/quorum.ts";
import { lackedUnlogged } from "../../../../raft/data/unlogged.ts";
import { certainAfterRestart } from "../../../../raft/data/uncertain.ts";
import {
  awaitedCount,
  isManaged,
  isReadOnlyPrimary,
  type State,
} from "../../../../raft/model/state.ts";
import { chain } from "../../../../raft/model/reason.ts";
import { campaignRefusal, ineligibleReason } from "../../../../raft/election/eligibility.ts";
import {
  isStarting,
  peerReasonMessage,
  reasonMessage,
  serverStateMessage,
} from "../../../../raft/model/reason_messages.ts";
import { voterRefusal } from "../../../../raft/election/vote.ts";
import type { Access, Config, Member, NodeId, Source } from "../../../../raft/model/types.ts";
import type { PredictedDowntime } from "./downtime.ts";
import { failureTolerance } from "../../../diagnosis/cluster/prediction.ts";
import type { JobView } from "../../../ports.ts";
import { looseSemiSync, shownOrder } from "./notes.ts";
import type { NodeStatus, PublishStatus, Role } from "../../../schemas/status.ts";
import type { NodeMemory } from "../../../state/store.ts";
import type { Finding } from "../../../diagnosis/registry/finding.ts";
import { promotionBlocker } from "../../../diagnosis/registry/effects.ts";
import type { Cooldown } from "../../mysql/watch/cooldown.ts";
import { features } from "../../../schemas/previous_release.ts";

export interface SnapshotContext {
  readonly config: Config;
  readonly state: State;
  readonly facts: ServerFacts | null;
  readonly factsAgeMs: number;
  /** The corrected lag; see `lag.ts`. */
  readonly lagSeconds?: number | null;
  /** The monotonic time. */
  readonly now: number;
  /** The time since it last knew a leader, or since the agent started. */
  readonly leaderlessMs?: number;
  /** `host:port` of the server. */
  readonly mysqlEndpoint: string;
  readonly serverRuns: boolean;
  /** MySQL is restarting, and the host has not rebooted. */
  readonly serverIsRestarting: boolean;
  readonly serverIsStopping?: boolean;
  readonly startAwaitsLeader?: boolean;
  readonly serverLacksData?: boolean;
  readonly monitor: boolean;
  readonly bufferPool?: NodeStatus["mysqld"]["bufferPool"] | null;
  readonly rebuildProblems?: readonly string[];
  readonly pendingRestart?: readonly string[];
  /** Appended to the status message. */
  readonly notes: readonly string[];
  readonly warnings: readonly Finding[];
  readonly memory: Pick<
    NodeMemory,
    "verification" | "errant" | "stopped" | "switchover" | "readers" | "uncheckedRedo"
  >;
  readonly jobs: JobView;
  readonly suspect?: NodeStatus["suspect"];
  readonly unlogged?: NodeStatus["unlogged"] | null;
  readonly repository?: NonNullable<NodeStatus["repository"]> | null;
  readonly uptimeSeconds: number;
  readonly stateUptimeSeconds: number;
  readonly agentVersion: string;
  readonly pendingSettings?: readonly string[];
  readonly names: NodeStatus["names"];
  readonly lastSeen: NodeStatus["lastSeen"];
  readonly clients: NodeStatus["clients"];
  /** The members whose version is too old to work with this one. */
  readonly tooOld?: readonly string[];
  readonly settings: NodeStatus["settings"];
  readonly downtime: PredictedDowntime | null;
  readonly cooldown: Cooldown | null;
  readonly publish?: PublishStatus | null;
  readonly counters: Omit<NodeStatus["counters"], "stateUptimeSeconds">;
}

/** Never queries the server, so a hung server cannot delay a status. */
export function snapshot(context: SnapshotContext): NodeStatus {
  const { config, state } = context;
  const { membership } = state.durable;
  const members = membership?.members ?? [];
  return {
    version: 1,
    id: config.id,
    cluster: membership?.cluster ?? null,
    names: context.names,
    lastSeen: context.lastSeen,
    clients: context.clients,
    ...context.pendingSettings?.length ? { pendingSettings: context.pendingSettings } : {},
    ...standingOf(context),
    leader: leaderOf(config, state),
    voters: membership === null ? [] : voters(membership).map((member) => member.id),
    idle: members.filter(({ kind }) => kind === "idle" || kind === "learner").map(({ id }) => id),
    ...learnersOf(members),
    witness: witnessOf(membership)?.id ?? null,
    members: members.map(({ id }) => id),
    ...countsOf(config, state),
    tolerance: toleranceOf(context),
    // During a pause there is no automatic failover to predict.
    downtime: state.paused ? null : context.downtime,
    ...context.publish && { publish: context.publish },
    ...throttleOf(context.facts),
    priority: config.priority,
    zone: config.zone,
    ...zonesOf(config, state),
    ...{ features },
    readOnlyPrimary: isReadOnlyPrimary(state),
    readOnly: readOnlyOf(membership?.access),
    pause: pauseOf(state, context.now),
    cooldown: context.cooldown,
    message: [
      ownStatusMessage(config, state),
      ...context.notes,
      ...context.warnings.map(({ message }) => message),
    ].join("; "),
    reasons: [
      ...chain(reasonOf(config, state) ?? ""),
      ...context.memory.stopped ? [{ name: "server_stopped" } as const] : [],
    ],
    ineligible: ineligibilityOf(context),
    acknowledges: acknowledgementOf(context),
    ...electionField(context),
    switchover: state.role === "leader" ? shownOrder(context.memory.switchover) : null,
    errant: context.memory.errant,
    ...context.state.server.errants?.diverged && { mayHaveDiverged: true },
    warnings: context.warnings.map(shownWarning),
    ...context.memory.readers?.length ? { readers: context.memory.readers } : {},
    suspect: context.suspect ?? null,
    ...unloggedFields(context),
    ...context.memory.verification && { verification: context.memory.verification },
    ...context.repository && { repository: context.repository },
    mysqld: mysqldOf(context),
    backup: {
      state: context.jobs.backupState,
      lastError: context.jobs.lastError,
      last: context.jobs.lastBackup,
      ...typeof context.memory.uncheckedRedo === "number" && { uncheckedRedo: true },
      ...context.rebuildProblems?.length ? { rebuildProblems: [...context.rebuildProblems] } : {},
    },
    mysql: mysqlOf(context),
    uptimeSeconds: context.uptimeSeconds,
    counters: { ...context.counters, stateUptimeSeconds: context.stateUptimeSeconds },
    // A witness has no server to poll.
    ageMs: Number.isFinite(context.factsAgeMs) ? Math.max(0, context.factsAgeMs) : 0,
    agentVersion: context.agentVersion,
    promotion: state.role === "leader" && state.stage === "promoting" ? "WaitUntilAfterGTID" : "",
    settings: context.settings,
  };
}

export type Standing = Pick<NodeStatus, "role" | "term" | "epoch">;

/** The part of the status that every log line has. */
export function standingOf(
  { config, state, jobs }: Pick<SnapshotContext, "config" | "state" | "jobs">,
): Standing {
  const { term, membership } = state.durable;
  // While a job controls the server, the node does not vote until it has caught up again.
  const role = jobs.controlReason === null ? roleOf(config, state) : "LEARNER";
  return { role, term, epoch: membership?.epoch ?? 0 };
}

/** The role that operators see. */
export function roleOf(config: Config, state: State): Role {
  const kind = memberOf(state.durable.membership, config.id)?.kind;
  if (state.role === "leader") return "LEADER";
  if (config.witness) return "WITNESS";
  if (state.durable.disabled || kind === "idle") return "IDLE";
  if (kind === "learner") return "LEARNER";
  if (state.role === "follower" && state.invalid !== null) return "INVALID";
  return state.role === "candidate" ? "CANDIDATE" : "FOLLOWER";
}

/** Id of the leader as this node knows it; empty while unknown. */
export function leaderOf(config: Config, state: State): string {
  if (state.role === "leader") return config.id;
  return state.role === "follower" ? state.leader?.id ?? "" : "";
}

/** Where the MySQL of a member can be reached, as far as this node knows. */
export function sourceOf(config: Config, state: State, id: NodeId): Source | null {
  if (id === config.id) return config.source;
  if (state.role === "leader") return state.replies[id]?.source ?? null;
  return state.role === "follower" && state.leader?.id === id ? state.leader.source : null;
}

/** The Raft status message, plus the server's state if it is down. */
export function ownStatusMessage(config: Config, state: State): string {
  const { health, ineligible } = state.server;
  const message = describe(config, state);
  if (config.witness || health === "alive" || health === "blocked") return message;
  if (isStarting(state.server) || !hasServerAsReason(config, state)) {
    return `${message}; ${serverStateMessage(state.server)}`;
  }
  return ineligible === null ? message : `${message}: ${reasonMessage(ineligible)}`;
}

/** The Raft status message then already ends with the server's current health. */
function hasServerAsReason(config: Config, state: State): boolean {
  if (!isManaged(state.durable)) return false;
  if (state.role === "fencing" && state.pollDeadline !== null) return false;
  const reason = reasonOf(config, state);
  const cause = reason?.name === "not_standing" ? reason.cause : reason;
  return typeof cause !== "string" && cause?.name === "server_unavailable" &&
    cause.health === state.server.health && !cause.shuttingDown;
}

function countsOf(
  config: Config,
  state: State,
): Pick<NodeStatus, "quorum" | "reduced" | "lowestCount" | "reducible" | "pair"> {
  const { membership } = state.durable;
  const sizes = membership === null ? quorumOf(0) : quorum(membership);
  return {
    quorum: state.role === "leader" ? { ...sizes, k: awaitedCount(state) } : sizes,
    reduced: membership?.reduced ?? null,
    lowestCount: lowestCount(state.durable, config.minAcknowledgements),
    reducible: reducedCount(state.durable, 0) !== null,
    ...isPair(membership) && { pair: true },
  };
}

function zonesOf(config: Config, state: State): Pick<NodeStatus, "zones"> {
  if (state.role !== "leader" || config.zone === "") return {};
  const zones = Object.entries(state.replies).map(([id, { zone = "" }]) => [id, zone]);
  return { zones: Object.fromEntries(zones) };
}

function toleranceOf(context: SnapshotContext): NodeStatus["tolerance"] {
  const { state, facts } = context;
  const clients = facts === null ? undefined : countsOfVoters(facts.semiSyncSource).clients;
  return failureTolerance({ ...context, clients, loose: looseSemiSync(state, facts) });
}

function acknowledgementOf(
  { config, state, facts }: SnapshotContext,
): NodeStatus["acknowledges"] {
  const { following, server, durable } = state;
  if (roleOf(config, state) !== "FOLLOWER" || server.health !== "alive") return "no";
  if (!following || facts === null || !receivesOrRestarts(facts, following.source)) return "no";
  if (following.acknowledge) {
    const { enabled, status } = facts.semiSyncReplica;
    return enabled && status && facts.replication?.receiver === "running" ? "yes" : "restarting";
  }
  const { membership, member } = durable;
  const mine = memberOf(membership, config.id);
  if (!membership || quorum(membership).k === 0) return "no";
  if (mine?.kind !== "voter" || mine.member !== member) return "no";
  // A new voter, or one whose hold has just ended, is told by a later heartbeat.
  return isHeld(server) ? "spare" : "restarting";
}

function electionField(
  { config, state, leaderlessMs }: SnapshotContext,
): Pick<NodeStatus, "election"> {
  const { durable, server } = state;
  const { membership, uncertain, bound, lastLeader, checked } = durable;
  if (membership === null) return {};
  const responds = config.witness || server.health === "alive" || server.health === "blocked";
  const required = requiredOfCandidate(config, state, server.position);
  const election = {
    votes: responds && voterRefusal(config, durable) === null,
    ...state.role === "fencing" && { fencing: true },
    ...leaderlessMs !== undefined && leaderOf(config, state) === "" && { leaderlessMs },
    stands: (campaignRefusal(config, state) ?? pauseRefusal(config, state)) === null,
    readOnly: (divergedBy(config, server) ?? readOnlyPolicy(config)) !== null,
    needed: votesNeeded(membership),
    uncertain: uncertain !== null,
    healthWarning: server.healthWarning,
    ...server.objectsDiffer && { objectsDiffer: true },
    promised: config.positions.union(durable.promised, required),
    ...bound !== undefined && { bound },
    committed: inForce(config, durable),
    ...leaderOf(config, state) === "" && heardField(config, durable),
    lastLeader,
    checked,
  };
  return { election };
}

function unloggedFields(
  { config, state, unlogged }: SnapshotContext,
): Pick<NodeStatus, "unlogged" | "lacksUnlogged"> {
  const lacked = lackedUnlogged(state.durable.membership, unlogged ? { unlogged } : state.server);
  return {
    ...unlogged && { unlogged },
    ...lacked && !config.witness && { lacksUnlogged: { node: lacked.node, tables: lacked.tables } },
  };
}

function throttleOf(facts: ServerFacts | null): Pick<NodeStatus, "commitThrottleMs"> {
  const micros = facts?.commitDelayMicros ?? 0;
  return micros === 0 || isOperatorDelay(micros) ? {} : { commitThrottleMs: micros / 1_000 };
}

function pauseOf(state: State, now: number): NodeStatus["pause"] {
  const { pause } = state.durable;
  if (pause === null) return null;
  const { number, reason, until } = pause;
  const leftMs = Math.max(0, until - state.wallClockOffset - now);
  return { number, leftMs, until: new Date(until).toISOString(), reason };
}

function ineligibilityOf({ config, state, warnings }: SnapshotContext): NodeStatus["ineligible"] {
  if (state.role === "leader") return null;
  const found = [
    campaignRefusal(config, state),
    ineligibleReason(config, state),
    pauseRefusal(config, state),
  ].filter((reason) => reason !== null);
  const [first] = found;
  if (first === undefined) {
    // In an outage it still campaigns, because it may have to pass on the last writes.
    const blocker = leaderOf(config, state) === "" ? undefined : promotionBlocker(warnings);
    return blocker ? { message: blocker.message, reasons: [{ name: blocker.name }] } : null;
  }
  const reasons = found.flatMap(chain);
  return {
    message: peerReasonMessage(first),
    reasons: reasons.filter(({ name }, at) =>
      reasons.findIndex((reason) => reason.name === name) === at
    ),
  };
}

function shownWarning(warning: SnapshotContext["warnings"][number]) {
  const { name, message, command, sql, source, severity } = warning;
  return {
    name,
    message,
    ...command && { fix: command.line, needs: command.needs ?? null },
    ...sql && { sql },
    ...severity === "note" && { note: true },
    ...source && { source },
  };
}

function mysqldOf(context: SnapshotContext): NodeStatus["mysqld"] {
  const { config, state, facts } = context;
  const { health, busy, ineligible } = state.server;
  // A failed poll leaves its error as text; before the first one, the reason has a name.
  const hasFailed = facts === null && typeof ineligible === "string";
  const inaccessible = context.serverRuns && hasFailed && !busy;
  return {
    running: context.serverRuns ? "RUNNING" : "NOTRUNNING",
    ...isStarting(state.server) && { starting: true },
    ...health === "unknown" && busy && { overloaded: true },
    ...health === "unknown" && inaccessible && { inaccessible },
    ...facts?.privileges.skipsGrantTables && { skipsGrantTables: true },
    ...health === "blocked" && { commitsBlocked: true },
    ...context.serverIsStopping && { stopping: true },
    ...context.startAwaitsLeader && !context.serverRuns && { awaitsLeader: true },
    ...context.serverLacksData && !context.serverRuns && { noData: true },
    monitor: context.monitor && context.jobs.controlReason === null ? "ON" : "OFF",
    restarting: context.serverIsRestarting && certainAfterRestart(state.durable) &&
      voterRefusal(config, state.durable) === null,
    ...context.bufferPool && { bufferPool: context.bufferPool },
    ...context.pendingRestart?.length ? { pendingRestart: context.pendingRestart } : {},
  };
}

function mysqlOf(context: SnapshotContext): NodeStatus["mysql"] {
  const { facts, state, mysqlEndpoint } = context;
  if (facts === null) return { ...emptyMysql, endpoint: mysqlEndpoint };
  const { replication } = facts;
  const { lagSeconds = replication?.lagSeconds } = context;
  const leading = state.role === "leader";
  const log = leading ? facts.binlogEnd : replication?.read;
  const option = facts.superReadOnly || facts.readOnly ? "READONLY" : "READWRITE";
  return {
    state: state.server.health === "dead" || state.server.health === "hung" ? "DEAD" : "ALIVE",
    option,
    executed: facts.executed,
    received: facts.received,
    ...leading && state.durable.membership?.override && facts.purged !== "" &&
      { purged: facts.purged },
    // radondb/xenon shows a primary's threads as running; scripts rely on it.
    receiverRunning: leading || replication?.receiver === "running",
    applierRunning: leading || replication?.applier === "running",
    secondsBehind: leading ? "0" : String(lagSeconds ?? ""),
    ...replication?.delaySeconds ? { delaySeconds: replication.delaySeconds } : {},
    lastError: replication?.receiverError || replication?.applierError || "",
    sourceLogFile: log?.file ?? "",
    sourceLogPosition: log?.position ?? 0,
    endpoint: mysqlEndpoint,
    serverUuid: facts.serverUuid,
    version: facts.version.text,
    semiSync: {
      source: facts.semiSyncSource.enabled,
      replica: facts.semiSyncReplica.enabled,
      k: countsOfVoters(facts.semiSyncSource).waitForCount,
      clients: countsOfVoters(facts.semiSyncSource).clients,
    },
  };
}

const emptyMysql = {
  state: "DEAD",
  option: "",
  executed: "",
  received: "",
  receiverRunning: false,
  applierRunning: false,
  secondsBehind: "",
  lastError: "",
  sourceLogFile: "",
  sourceLogPosition: 0,
  serverUuid: "",
  version: "",
  semiSync: { source: false, replica: false, k: 0, clients: 0 },
} as const;

function learnersOf(members: readonly Member[]): Pick<NodeStatus, "learners"> {
  const learners = members.filter(({ kind }) => kind === "learner").map(({ id }) => id);
  return learners.length === 0 ? {} : { learners };
}

function readOnlyOf(access: Access | undefined) {
  if (!access?.readOnly) return null;
  const { reason, replacedBy, suspended } = access;
  return {
    reason,
    ...replacedBy !== undefined && { replacedBy },
    ...suspended?.resumes && { suspended: true as const },
  };
}
