/** What is wrong with one member, and the remedy. Every report of a member's health derives from this. */
import { agentControl } from "../../config/agent_control.ts";
import { severityOf, withTrait } from "../registry/checks.ts";
import type { NodeStatus } from "../../schemas/status.ts";
import { type Advice, type Remedy, remedy } from "./advice.ts";
import {
  commitsWait,
  hasLostQuorum,
  hasWarning,
  isDelayed,
  isIntended,
  isStoppedByJob,
  isUnreachableOnlyFromHere,
  readLockOf,
  servesClients,
  unhealthy,
} from "./conditions.ts";
import { type ClusterView, failureName, type Gathered, type StatusResult } from "./gather.ts";
import { lastSeenNotes } from "./names.ts";
import { nextLeader } from "./prediction.ts";
import { needsOf, unmetCondition } from "./premature.ts";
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

const restoreState = "it lost its state file. If its earlier state still exists, set " +
  "raft.meta-datadir to that directory and restart its agent";

const startMysql = remedy("start MySQL on that host", commands.startMysql);
const rebuild = remedy(
  "rebuild it on that host, which saves its extra transactions to files",
  commands.rebuild({ force: true }),
);

const awaitLeader =
  "it was the primary, so the agent keeps MySQL stopped until there is a new one, " +
  "for up to 10 minutes, to rewind unacknowledged transactions. After a start without that rewind, it may need a rebuild";

const waitForJob = symptom("server_unavailable", ["warn", "Job running"], "wait for its job");
const awaitVote: Problem = {
  ...waitForJob,
  message:
    'wait for its job, whose progress "xenon jobs" shows on that host. It then votes again, ' +
    "and writes return by themselves if a replica has every acknowledged write",
};

const unreachable = {
  get gone() {
    return remedy("start the agent on that host", agentControl().start);
  },
  late: { message: "check that its host is up and its agent is not frozen or overloaded" },
  unreachable: { message: "restore its host or the network to it, then start its agent" },
} as const;

const checkPath: Remedy = {
  message:
    "the primary reaches its agent, but this host does not: check the network and firewall from here, and that agent's load",
};

/** The other reasons have their remedy in the node's own status message. */
export function remediesByReason(id: string, on: string): Readonly<Record<string, Remedy>> {
  const addAgain = { ...remedy("add it again, from another member", commands.add(id)), on };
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
    state_file_new: {
      ...remedy(
        `${restoreState}; otherwise, on another member`,
        commands.removeAndAdd(id),
      ),
      on,
    },
    no_member: addAgain,
    member_removed: addAgain,
    left_out: readmission(id, on),
    replicas_unconnected: {
      message:
        "too few replicas could connect to it as the primary: check its firewall and bind_address",
    },
    successor_awaited: {
      message:
        "bring back a node that may be writable, or set [raft] priority above 0 here and restart the agent",
    },
  } satisfies Partial<Record<ProblemName, Remedy>>;
}

/** `extra` is the GTID set that only the evicted server has, if that is known. */
function readmission(id: string, member: string, extra: unknown = null): Remedy {
  const add = commands.add(id);
  if (extra === "") {
    return { ...remedy("it was evicted; add it again, from a member", add), on: member };
  }
  const rebuild = commands.rebuild({ from: member === id ? "MEMBER" : member, force: true });
  if (extra === null) {
    return {
      message: `it was evicted; with its MySQL running, run "${add.line}" on a member. If it has ` +
        `transactions that the cluster lacks, first run "${rebuild.line}" on the evicted host`,
    };
  }
  const what = `it was evicted; before "${add.line}" can add it again, rebuild it on that host, ` +
    "which saves its extra transactions to files";
  return remedy(what, rebuild);
}

/** Empty for a healthy member. */
export function problemsOf(node: StatusResult, cluster: ClusterView): readonly Problem[] {
  if ("failed" in node) {
    const how = failureName(node.failed);
    const state = ["bad", "Agent unreachable"] as const;
    if (how === "refused") {
      return [{ name: "agent_refuses", message: oneLine(node.failed.message), state }];
    }
    const onlyFromHere = isUnreachableOnlyFromHere(cluster, node);
    return [{ name: `agent_${how}`, ...onlyFromHere ? checkPath : unreachable[how], state }];
  }
  const { ok: status } = node;
  const view = cluster.view ?? status;
  // The other problems are those of the data that the job replaces.
  if (isStoppedByJob(status)) {
    return [view.leader === "" && view.voters.includes(status.id) ? awaitVote : waitForJob];
  }
  const warnings = warningsOf(status, view);
  const reasons = reasonsOf(status, { ...cluster, view });
  const symptom = serverProblem(status) ?? roleProblem(status, view);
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
  const other = explained ? null : failoverProblem(status, view);
  if (other && !problems.some(({ name }) => name === other.name)) problems.push(other);
  return problems.map((problem) => whenPossible(problem, status, { nodes: cluster.nodes, view }));
}

function warningsOf(status: NodeStatus, view: NodeStatus): readonly Problem[] {
  const { warnings, role, mysql } = status;
  const sourceFails = hasWarning(view, "binlog_missing");
  return warnings.filter(({ note }) => !note).map((warning) => {
    const { name } = warning;
    const message = oneLine(warning.message);
    // Clients get errors before the server stalls enough for a failover.
    if (named("disk_nearly_full")(warning) && role === "LEADER" && mysql.state === "ALIVE") {
      const what = `${message}; until then, move the primary`;
      return { name, ...remedy(what, commands.switchover) };
    }
    return sourceFails && named("transactions_out_of_reach", "receiver_failed")(warning)
      ? { name, message: `it needs no rebuild: ${view.id} cannot send its binary log` }
      : { ...warning, message, needs: needsOf(warning, status) };
  });
}

function reasonsOf(status: NodeStatus, gathered: Gathered): readonly Problem[] {
  const { id, ineligible, reasons, cluster } = status;
  const { view } = gathered;
  const names = new Set([...ineligible?.reasons ?? [], ...reasons].map(({ name }) => name));
  if (cluster === null && view.members.includes(id) && view.id !== id) names.add("state_file_new");
  // The health warning of such an interim leader has the remedy, which is unrelated to priorities.
  const explained: readonly ProblemName[] = [
    "diverged",
    "virtual_ip_unreachable",
    "load_balancer_missing",
  ];
  if (explained.some((name) => names.has(name))) names.delete("successor_awaited");
  if (view.leader !== "") names.delete("transactions_lost");
  // Only a member can be released.
  if (!view.members.includes(id)) names.delete("replication_held");
  // Waiting does not help a replica that cannot catch up.
  const needsRebuild = names.has("transactions_extra") || names.has("transactions_skipped") ||
    names.has("server_reverted") ||
    status.warnings.some((one) => needsOf(one, status)?.kind === "rebuild");
  if (names.has("applier_failed") || needsRebuild) names.delete("transactions_uncertain");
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
  if (view.reduced && view.voters.includes(id)) {
    remedies.state_file_new = {
      message: `${restoreState}; otherwise stop its agent, evict it as "xenon why" then advises, ` +
        "and add it again. No voter can be removed while redundancy is reduced",
    };
  }
  if (view.reduced?.k === 0 && view.reduced.leader === id) {
    remedies.state_file_new = {
      message: "it lost its state file, and had the only copy of the last writes. Keep its data: " +
        "it becomes a member again once MySQL runs with that data. If MySQL still accepts " +
        "writes, that waits until the other server is back",
    };
  }
  const eviction = reasons.find(named("left_out"));
  // On an evicted host, the view may be that host's own.
  remedies.left_out = readmission(
    id,
    view.id === id ? String(eviction?.node ?? id) : view.id,
    eviction?.transactions,
  );
  return [...names].flatMap((name) => remedies[name] ? [{ name, ...remedies[name] }] : []);
}

/** A command that cannot run now is not offered, and the message names its condition. */
function whenPossible(problem: Problem, status: NodeStatus, cluster: Gathered): Problem {
  const { fix, needs, instruction: _, ...rest } = problem;
  const condition = needs ? unmetCondition(needs, status, cluster) : null;
  if (fix === undefined || condition === null) return problem;
  // These messages name the lack of another primary themselves.
  const complete = named("diverged", "server_crashing")(problem) &&
    ["", status.id].includes(cluster.view.leader);
  if (complete) return rest;
  return {
    ...rest,
    deferred: { message: rest.message, fix, when: `run "${fix}" only ${condition}` },
    message: `${condition}: ${rest.message}`,
  };
}

/** A node's status message knows nothing of the other members, so its advice may have to wait. */
export function statusWithConditions(node: StatusResult, cluster: ClusterView): string {
  const deferred = problemsOf(node, cluster).flatMap((problem) => problem.deferred?.when ?? []);
  return [statusMessage(node), ...lastSeenNotes(node, cluster), ...new Set(deferred)].join("; ");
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
    if (status.clients?.reachable === false) {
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
  if (name === "paused" && leader === "") {
    const what = "bring back the last primary, or allow a failover";
    return { name, ...remedy(what, "xenon cluster resume") };
  }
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
