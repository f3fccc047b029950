/** What is wrong with one member, and the remedy. Every report of a member's health derives from this. */
import { isRevertName } from "../../../raft/model/state.ts";
import { describeUnlogged } from "../../../raft/model/reason_messages.ts";
import { agentControl } from "../../config/agent_control.ts";
import { severityOf, withTrait } from "../registry/checks.ts";
import { gtidPositions, position } from "../../schemas/positions.ts";
import type { NodeStatus } from "../../schemas/status.ts";
import { type Advice, type Remedy, remedy } from "./advice.ts";
import {
  commitsWait,
  hasLostQuorum,
  hasLostState,
  hasWarning,
  isDelayed,
  isIntended,
  isStateUnknown,
  isStoppedByJob,
  isUnreachableOnlyFromHere,
  lacksData,
  readLockOf,
  servesClients,
  unhealthy,
  votingPosition,
} from "./conditions.ts";
import {
  type ClusterView,
  failureName,
  type Gathered,
  isTooOld,
  statusesOf,
  type StatusResult,
} from "./gather.ts";
import { discardsData } from "./join_advice.ts";
import { lastSeenNotes } from "./names.ts";
import { nextLeader } from "./prediction.ts";
import { unmetCondition } from "./premature.ts";
import { oneLine, statusMessage } from "./text.ts";
import { named, type ProblemName, titleOf } from "../registry/problems.ts";
import { commands } from "../registry/commands.ts";

export interface Problem extends Omit<Advice, "node"> {
  /** Replaces the member's usual state, such as "Read-only", in its rating. */
  readonly state?: readonly [level: "warn" | "bad", label: string];
  /** For a command that cannot run now: the message without its condition, and when to run it. */
  readonly deferred?: { readonly message: string; readonly fix: string; readonly when: string };
}

export const lagWarningSeconds = 10;

const seeStatusMessage = '"xenon why" shows the cause under "Node status"';

const startMysql = remedy("start MySQL on that host", commands.startMysql);
const rebuild = remedy(
  "rebuild it on that host, which saves its extra transactions to files",
  commands.rebuild({ force: true }),
);

export const endPause = remedy("bring back the last primary, or allow a failover", commands.resume);

const awaitLeader =
  "it was the primary, so the agent keeps MySQL stopped until it hears from a successor, " +
  "for up to 10 minutes, to rewind unacknowledged transactions. After a start without that rewind, it may need a rebuild";

const waitForJob = symptom("server_unavailable", ["warn", "Job running"], "wait for its job");
const awaitVote: Problem = {
  ...waitForJob,
  message:
    'wait for its job, whose progress "xenon jobs" shows on that host. It then votes again, ' +
    "and writes return by themselves if a replica has every acknowledged write",
};

const unreachable = {
  late: { message: "check that its host is up and its agent is not frozen or overloaded" },
  unreachable: { message: "restore its host or the network to it, then start its agent" },
} as const;

const checkPath: Remedy = {
  message:
    "its agent answers the primary's heartbeats, but did not answer this status request: check the network for packet loss, the firewall, and that agent's load",
};

const rebuildEmpty = remedy("it has lost its data; rebuild it on that host", commands.rebuild());

function rejoin(id: string, { witness = false, discardData = false } = {}): Remedy {
  const what = "it lost its state file. If its earlier state still exists, set raft.meta-datadir " +
    "to that directory and restart its agent; otherwise let it join again, ";
  const copy = "with a copy that first saves its extra transactions to files, ";
  const command = commands.replace(id, { witness, discardData });
  return remedy(`${what}${discardData ? copy : ""}on that host`, command);
}

/** The other reasons have their remedy in the node's own status message. */
export function remediesByReason(id: string, on: string): Readonly<Record<string, Remedy>> {
  const readmit = "to retire that host, uninstall xenon there; otherwise add it again, from " +
    "another member";
  const addAgain = { ...remedy(readmit, commands.add(id)), on };
  return {
    disabled: remedy("enable it again, on that host", "xenon raft enable"),
    server_stopped: startMysql,
    server_stalled: remedy("check its load and disk; to stop waiting", "xenon mysql kill"),
    transactions_extra: rebuild,
    transactions_skipped: rebuild,
    server_reverted: remedy(
      "it went back in time, and replication cannot return what it lost; rebuild it on that host",
      commands.rebuild({ force: true }),
    ),
    committed_missing: {
      message: "bring back MySQL on the former primary; if no server has those transactions any " +
        `more, see what "xenon cluster failover --to ${id}" would lose`,
    },
    replication_held: remedy(
      "when the maintenance is done, resume the stopped replication on that host",
      "xenon mysql release",
    ),
    transactions_uncertain: {
      message:
        "its vote counts again once it has caught up with a primary, or all voters are reachable",
    },
    transactions_lost: {
      message: "it has lost transactions: bring back the members that have them",
    },
    data_lost: rebuildEmpty,
    state_file_new: rejoin(id),
    no_member: addAgain,
    member_removed: addAgain,
    left_out: readmission(id, on),
    replicas_unconnected: {
      message:
        "too few replicas could connect to it as the primary: check its firewall, bind_address and TLS",
    },
    successor_awaited: {
      message:
        "bring back a node that may be writable, or set [raft] priority above 0 here and restart the agent",
    },
  } satisfies Partial<Record<ProblemName, Remedy>>;
}

/** `extra` is the GTID set that only the evicted server has, if that is known. */
function readmission(id: string, member: string, extra: unknown = null, needsCopy = false): Remedy {
  const add = commands.add(id);
  const from = member === id ? "MEMBER" : member;
  const before = `it was evicted; before "${add.line}" can add it again, rebuild it on that host`;
  if (needsCopy && !extra) return remedy(before, commands.rebuild({ from }));
  if (extra === "") {
    const what = "it was evicted; stop its agent to retire it, or add it again, from a member";
    return { ...remedy(what, add), on: member };
  }
  const rebuild = commands.rebuild({ from, force: true });
  if (extra === null) {
    return {
      message: `it was evicted; with its MySQL running, run "${add.line}" on a member. If it has ` +
        `transactions that the cluster lacks, first run "${rebuild.line}" on the evicted host`,
    };
  }
  const what = `${before}, which saves its extra transactions to files for you to review`;
  return remedy(what, rebuild);
}

function evictionRemedy(status: NodeStatus, view: NodeStatus): Remedy {
  const { id, role, reasons, cluster, mysql } = status;
  const eviction = reasons.find(named("left_out"));
  // On an evicted host, the view may be that host's own.
  const member = view.id === id ? String(eviction?.node ?? id) : view.id;
  if (role === "WITNESS") return readmission(id, member, "");
  if (cluster === null && mysql.option === "READWRITE") {
    const what = "it was evicted, but its MySQL is still writable. A shutdown would report its " +
      "waiting commits as successful, so kill it and start it read-only, on that host";
    return remedy(what, "xenon mysql kill && xenon mysql start");
  }
  // A node without a state file, or with another problem, does not report its extra transactions.
  const compared = mysql.state === "ALIVE" && view.role === "LEADER"
    ? gtidPositions.subtract(votingPosition(status), votingPosition(view))
    : null;
  const reused = status.ineligible?.reasons.find(({ name }) => isRevertName(name));
  const extra = reused?.transactions ?? eviction?.transactions ?? compared;
  const isEmpty = status.mysqld.noData || lacksData(status, view) && !lacksData(view, view);
  const isOutdated = mysql.state === "ALIVE" &&
    gtidPositions.subtract(position(view.mysql.purged ?? ""), votingPosition(status)) !== "";
  return readmission(id, member, extra, isEmpty || isOutdated);
}

/** Whether a rebuild would give up data about which a warning has its own instructions. */
function hasDataToRescue({ warnings, ineligible, reasons }: NodeStatus): boolean {
  const all = [...warnings, ...ineligible?.reasons ?? [], ...reasons];
  return all.some(
    named("only_copy", "unlogged_writes", "gtids_reused", "acknowledged_only_here"),
  ) ||
    warnings.some(({ needs }) => needs?.kind === "rebuild" && needs.force);
}

/** Whether the remedy is `join --replace`, which also copies the data if that is needed. */
function joinsAgain(status: NodeStatus, view: NodeStatus): boolean {
  return hasLostState(status) && view.members.includes(status.id) && !hasDataToRescue(status);
}

/** The remedy for a member without its state file. */
function lostStateRemedy(status: NodeStatus, view: NodeStatus): Remedy {
  const { id, role } = status;
  if (view.reduced?.k === 0 && view.reduced.leader === id && !lacksData(status, view)) {
    return {
      message: "it lost its state file, and had the only copy of the last writes. Keep its data: " +
        "it becomes a member again once MySQL runs with that data. If MySQL still accepts " +
        "writes, that waits until the other server is back",
    };
  }
  const advice = rejoin(id, { witness: role === "WITNESS", discardData: discardsData(status) });
  return hasDataToRescue(status) ? deferredUntil("once it is rebuilt", advice) : advice;
}

function leaveOtherCluster(id: string, member: string): Remedy {
  const { stop, startAndWait } = agentControl(id);
  const what = `it is in another cluster than ${member}. If ${member} has the right data, run ` +
    `"${commands.add(id).line}" there, after this on ${id}`;
  return remedy(what, `${stop} && xenon cluster leave --force && ${startAndWait}`);
}

/** Empty for a healthy member. */
export function problemsOf(node: StatusResult, cluster: ClusterView): readonly Problem[] {
  if ("failed" in node) {
    if (isTooOld(node)) {
      return [{
        name: "agent_older",
        message: node.failed.message,
        state: ["bad", "Agent too old"],
      }];
    }
    const how = failureName(node.failed);
    const state = ["bad", "Agent unreachable"] as const;
    if (how === "refused") {
      return [{ name: "agent_refuses", message: oneLine(node.failed.message), state }];
    }
    const onlyFromHere = isUnreachableOnlyFromHere(cluster, node);
    const advice = how === "gone"
      ? remedy("start the agent on that host", agentControl(node.id).start)
      : unreachable[how];
    return [{ name: `agent_${how}`, ...onlyFromHere ? checkPath : advice, state }];
  }
  const { ok: status } = node;
  const view = cluster.view ?? status;
  // The other problems are those of the data that the job replaces.
  if (isStoppedByJob(status)) {
    const isOutage = view.leader === "" && !isStateUnknown(cluster);
    return [isOutage && view.voters.includes(status.id) ? awaitVote : waitForJob];
  }
  const warnings = warningsOf(status, { ...cluster, view });
  // The reasons and the role would be judged as in a cluster without a primary.
  const isKnown = !isStateUnknown(cluster);
  const reasons = isKnown ? reasonsOf(status, { ...cluster, view }) : [];
  const symptom = serverProblem(status) ?? (isKnown ? roleProblem(status, view) : null);
  // A cause has the better remedy, but a health warning may be unrelated.
  const cause = reasons[0] ??
    warnings.find((warning) =>
      warning.name === symptom?.name || withTrait("preventsStart")(warning)
    );
  const problems = [...warnings, ...reasons, ...symptom && !cause ? [symptom] : []]
    .map((problem) =>
      problem === cause ? { ...problem, ...symptom && { state: symptom.state } } : problem
    );
  const explained = problems.some(({ name }) => severityOf(name) === "error");
  const other = explained || !isKnown ? null : failoverProblem(status, view);
  if (other && !problems.some(({ name }) => name === other.name)) problems.push(other);
  return problems.map((problem) => whenPossible(problem, status, { nodes: cluster.nodes, view }));
}

function warningsOf(status: NodeStatus, { nodes, view }: Gathered): readonly Problem[] {
  const { warnings, role, mysql } = status;
  const sourceFails = hasWarning(view, "binlog_missing");
  // A server with skip-grant-tables accepts no network connection. Its own warning has the remedy,
  // so the warnings about failed connections to it are left out.
  const closed = statusesOf(nodes).filter(({ mysqld }) => mysqld.skipsGrantTables).map(({ id }) =>
    id
  );
  const isExplained = ({ name, source = "" }: NodeStatus["warnings"][number]) =>
    closed.includes(name === "server_unreachable" ? status.id : source);
  return warnings.filter((warning) => !warning.note && !isExplained(warning)).map((warning) => {
    const { name } = warning;
    const message = oneLine(warning.message);
    // Clients get errors before the server stalls enough for a failover.
    if (named("disk_nearly_full")(warning) && role === "LEADER" && mysql.state === "ALIVE") {
      const what = `${message}; until then, move the primary`;
      return { name, ...remedy(what, commands.switchover) };
    }
    if (warning.needs?.kind === "rebuild" && view.leader !== "" && joinsAgain(status, view)) {
      return { name, ...lostStateRemedy(status, view) };
    }
    return sourceFails && named("transactions_out_of_reach", "receiver_failed")(warning)
      ? { name, message: `it needs no rebuild: ${view.id} cannot send its binary log` }
      : { ...warning, message, needs: warning.needs ?? null };
  });
}

const rebuildReasons: readonly ProblemName[] = [
  "data_lost",
  "transactions_extra",
  "transactions_skipped",
  "server_reverted",
  "gtids_reused",
  "acknowledged_only_here",
];

/** The reasons that remain after a rebuild. */
const listReasons: readonly string[] = [
  "state_file_new",
  "left_out",
  "no_member",
  "member_removed",
  "disabled",
] satisfies ProblemName[];

function reasonsOf(status: NodeStatus, gathered: Gathered): readonly Problem[] {
  const { id, ineligible, reasons, cluster } = status;
  const { view } = gathered;
  const all = [...ineligible?.reasons ?? [], ...reasons].map(({ name }) => name);
  // Without data, the server cannot start, and has no transactions to compare.
  const names = new Set(
    status.mysqld.noData ? ["data_lost", ...all.filter((name) => listReasons.includes(name))] : all,
  );
  if (cluster !== null && cluster !== view.cluster) {
    return [{ name: "other_cluster", ...leaveOtherCluster(id, view.id) }];
  }
  if (cluster === null && view.members.includes(id) && view.id !== id) names.add("state_file_new");
  if (cluster === null && view.runningEvicted?.includes(id)) names.add("left_out");
  // The health warning of such an interim leader has the remedy, which is unrelated to priorities.
  const explained: readonly ProblemName[] = [
    "diverged",
    "rows_unverified",
    "virtual_ip_unreachable",
    "load_balancer_missing",
    "objects_differ",
  ];
  if (explained.some((name) => names.has(name))) names.delete("successor_awaited");
  if (view.leader !== "") names.delete("transactions_lost");
  if (hasWarning(status, "binlog_unsent")) names.delete("replicas_unconnected");
  if (names.has("state_file_new")) names.delete("data_lost");
  if (joinsAgain(status, view)) rebuildReasons.forEach((name) => names.delete(name));
  // The remedy for an eviction includes a rebuild, if that is needed.
  if (names.has("left_out")) return [{ name: "left_out", ...evictionRemedy(status, view) }];
  // Only a member can be released.
  if (!view.members.includes(id)) names.delete("replication_held");
  // Waiting does not help a replica that cannot catch up.
  const needsRebuild = rebuildReasons.some((name) => names.has(name)) ||
    status.warnings.some(({ needs }) => needs?.kind === "rebuild");
  if (names.has("applier_failed") || names.has("state_file_new") || needsRebuild) {
    names.delete("transactions_uncertain");
  }
  if (needsRebuild && view.leader !== "") names.delete("committed_missing");
  const remedies = { ...remediesByReason(id, view.id) };
  if (view.leader === "") {
    const what = "there is no primary, and the election may need this replica: resume replication";
    remedies.replication_held = remedy(what, "xenon mysql release");
  }
  if (names.has("committed_missing") && (view.leader || nextLeader(gathered).winner)) {
    remedies.committed_missing = {
      message: "wait until it has received them from the new primary",
    };
  }
  if (["", id].includes(view.leader)) {
    const what = "it may lack rows that its GTID set does not show. Start another " +
      "server; only if all others are lost, accept its data as it is";
    remedies.rows_unverified = remedy(what, `xenon errant accept ${id} --force`);
  } else if (status.suspect?.tables?.differ) {
    remedies.rows_unverified = { message: "wait until its tables outside InnoDB are repaired" };
  }
  if (status.lacksUnlogged && view.members.includes(id) && !needsRebuild && !hasLostState(status)) {
    const what = `it lacks ${describeUnlogged(status.lacksUnlogged)}, and cannot be promoted; ` +
      "to copy them, rebuild it on that host";
    names.add("unlogged_missing");
    remedies.unlogged_missing = remedy(what, commands.rebuild());
  }
  remedies.state_file_new = lostStateRemedy(status, view);
  return [...names].flatMap((name) => remedies[name] ? [{ name, ...remedies[name] }] : []);
}

/** A command that cannot run now is not offered, and the message names its condition. */
function whenPossible(problem: Problem, status: NodeStatus, cluster: Gathered): Problem {
  const condition = problem.needs ? unmetCondition(problem.needs, status, cluster) : null;
  if (problem.fix === undefined || condition === null) return problem;
  // These messages name the lack of another primary themselves.
  const complete = named("diverged", "server_crashing")(problem) &&
    ["", status.id].includes(cluster.view.leader);
  const { fix: _, needs: __, instruction: ___, ...rest } = problem;
  return complete ? rest : { ...rest, ...deferredUntil(condition, problem) };
}

function deferredUntil(condition: string, { message, fix = "" }: Remedy): Omit<Problem, "name"> {
  return {
    deferred: { message, fix, when: `run "${fix}" only ${condition}` },
    message: `${condition}: ${message}`,
  };
}

/** A node's status message knows nothing of the other members, so its advice may have to wait. */
export function statusWithConditions(node: StatusResult, cluster: ClusterView): string {
  const deferred = problemsOf(node, cluster).flatMap((problem) => problem.deferred?.when ?? []);
  // The agent of a member without its state file describes itself as a new host. Only the other
  // members' list shows that it was a member.
  const isForgotten = "ok" in node && node.ok.cluster === null &&
    cluster.view?.members.includes(node.id);
  const message = isForgotten
    ? statusMessage(node).replace(/^[^;]*/, "Has lost its state file")
    : statusMessage(node);
  return [message, ...lastSeenNotes(node, cluster), ...new Set(deferred)].join("; ");
}

type Symptom = Problem & Required<Pick<Problem, "state">>;

function symptom(name: ProblemName, state: Symptom["state"], advice: Remedy | string): Symptom {
  return { name, state, ...typeof advice === "string" ? { message: advice } : advice };
}

function serverProblem(status: NodeStatus): Symptom | null {
  const { id, witness, role, mysql, mysqld } = status;
  const name = "server_unavailable";
  if (role === "WITNESS" || witness === id) return null;
  if (mysqld.starting) {
    const wait = "wait for MySQL to start; its error log shows the progress of a crash recovery";
    return symptom(name, ["warn", "MySQL is starting"], wait);
  }
  if (mysqld.overloaded) return symptom(name, ["warn", "MySQL is overloaded"], "reduce its load");
  if (mysqld.inaccessible) {
    return symptom(name, ["bad", "The agent cannot connect to MySQL"], ownMessage(status));
  }
  if (mysql.state === "ALIVE") return null;
  const wait = mysqld.awaitsLeader
    ? awaitLeader
    : `the agent restarts MySQL automatically; if it stays down, ${seeStatusMessage}`;
  return symptom(name, ["bad", "MySQL is down"], mysqld.monitor === "ON" ? wait : startMysql);
}

/** The status message also lists the health warnings, which are problems of their own. */
function ownMessage({ warnings, message }: NodeStatus): string {
  return warnings.length > 0 ? seeStatusMessage : oneLine(message);
}

function roleProblem(status: NodeStatus, view: NodeStatus): Symptom | null {
  const { id, cluster, role, mysql, errant } = status;
  const own = ownMessage(status);
  if (cluster === null) return null;
  if (role === "LEADER" && id === view.id) {
    const blocked = ["bad", "Commits are blocked"] as const;
    if (hasLostQuorum(status)) return symptom("quorum_silent", ["bad", "No quorum"], own);
    if (!servesClients(status)) {
      return symptom("promotion_pending", ["warn", "Not writable yet"], own);
    }
    if (status.clients.reachable === false) {
      const cause = status.warnings.find(
        named("virtual_address", "virtual_address_unbound", "virtual_address_duplicate"),
      );
      const unreached = symptom("virtual_address", ["bad", "Clients cannot reach it"], own);
      return { ...unreached, ...cause && { name: cause.name } };
    }
    if (readLockOf(status) !== null) return symptom("global_read_lock", blocked, own);
    if (commitsWait(status) && !status.readOnlyPrimary) {
      return symptom("writes_wait", blocked, "commits wait until more replicas acknowledge them");
    }
    if (!status.tolerance.reasons.some(({ name }) => name === "semi_sync_loose")) return null;
    const repair = { message: status.tolerance.message, fix: "xenon raft enablechecksemisync" };
    return symptom("semi_sync_loose", ["bad", "Writes are not safe"], repair);
  }
  if (mysql.option === "READWRITE") {
    return symptom("server_open", ["bad", "Writable, but not the primary"], own);
  }
  if (!view.members.includes(id)) return symptom("no_member", ["bad", "Not a member"], own);
  if (role === "INVALID") return symptom("only_copy", ["bad", "Needs a rebuild"], own);
  if (role === "CANDIDATE") {
    return symptom("election_pending", ["warn", "Running for election"], "it is waiting for votes");
  }
  if (errant === "") return null;
  const name = hasWarning(status, "diverged") ? "diverged" : "errant";
  return symptom(
    name,
    ["warn", "Errant transactions"],
    remedy("see its errant transactions", "xenon errant list"),
  );
}

/** Why a member without another problem would not help in a failover. */
function failoverProblem(status: NodeStatus, view: NodeStatus): Problem | null {
  const { id, ineligible, leader, role, mysql } = status;
  const name = ineligible?.reasons[0]?.name ?? "server_unfit";
  if (name === "replica_delayed" && leader === "") {
    const what = "if no other member can be promoted, run on that host";
    return { name, ...remedy(what, "xenon mysql release --clear-delay") };
  }
  if (name === "paused" && leader === "") return { name, ...endPause };
  const mayLead = role !== "WITNESS" && view.voters.includes(id);
  if (ineligible !== null && mayLead && !isIntended(name)) {
    return { name, message: `fix this: ${oneLine(ineligible.message)}` };
  }
  // Without a leader, no member is expected to replicate.
  if (view.leader === "") return null;
  if (role === "FOLLOWER" && !mysql.applierRunning) {
    const message = oneLine(mysql.lastError) || "the agent is starting the applier";
    return { name: "applier_stopped", message };
  }
  const uncounted = view.tolerance.reasons.find(({ node, name }) =>
    node === id && !isIntended(name)
  );
  const notReady = unhealthy({ id, ok: status }, view);
  // The member confirms this itself within seconds, and then names the remedy.
  if (notReady !== null && uncounted && named("transactions_out_of_reach")(uncounted)) {
    return { name: "replica_not_ready", message: oneLine(notReady) };
  }
  const message = notReady ??
    (uncounted &&
      `the primary does not count it for the failure tolerance. ${titleOf(uncounted.name)}`);
  if (message) {
    return { name: uncounted?.name ?? "replica_not_ready", message: oneLine(message) };
  }
  if (isDelayed(status) || Number(mysql.secondsBehind) < lagWarningSeconds) return null;
  return {
    name: "replica_lagging",
    message: `it is ${mysql.secondsBehind} s behind, which lengthens a failover`,
  };
}
