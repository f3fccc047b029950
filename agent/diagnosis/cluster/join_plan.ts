/**
 * The plan of `xenon join`. The command runs the first step, reads the facts again and plans again,
 * so it can be interrupted anywhere. Its dry run lists all steps, and the advice to replace a member
 * is given only if none is a refusal.
 *
 * For a reinstalled replica whose data is too old, while commits wait for it, the steps are: record,
 * prepare, startAgent, checkCopy, checkMembers, suspend, remove, copy, add, awaitCount and finish.
 */
import type { JoinState } from "../../schemas/join.ts";
import {
  lacksAcknowledgers,
  lacksServers,
  leavesTooFewVoters,
  maySuspendWrites,
  nodesAreIdle,
  nodesVote,
  primaryServesClients,
  withoutReinstalled,
} from "./conditions.ts";
import {
  type ClusterFacts,
  hasOldEntry,
  hasStarted,
  isMember,
  type JoinFacts,
  type JoinObstacle,
  type JoinStep,
  staysIdle,
} from "./join_facts.ts";
import {
  clusterObstacle,
  dataObstacle,
  lastingObstacle,
  needsCopy,
  noPrimary,
  replacementMistake,
  unreachable,
} from "./join_obstacles.ts";
import { nextLeader } from "./prediction.ts";
import { hasVacancy } from "./redundancy.ts";

type Steps = Iterable<JoinStep>;

export function nextStep(facts: JoinFacts): JoinStep {
  const [first = { kind: "finish" }] = remainingSteps(facts);
  return first;
}

/** A refusal comes before every step that changes the host or the cluster, and ends the list. */
export function* remainingSteps(given: JoinFacts): Steps {
  const { cluster, request, progress } = given;
  // A reinstalled member that has kept only its configuration learns the members from the primary.
  const isAlone = request.replace !== undefined && progress.prepared !== false &&
    cluster?.view.cluster === null;
  if (cluster === null && progress.contacts !== undefined) return yield refuse(unreachable(given));
  if (cluster === null || isAlone) {
    yield* startAgent(given);
    const missing = "none lists this host; if it has been removed, run xenon cluster add MEMBER";
    return yield { kind: "wait", what: "a heartbeat from a primary", missing };
  }
  const dead = replacedMember({ ...given, cluster });
  const mistake = lastingObstacle({ ...given, cluster }, dead);
  if (mistake !== null) return yield refuse(mistake);
  // Stored first, so that the command can be repeated after a forced failover has evicted the member.
  const records = decisions({ ...given, cluster }, dead);
  if (records !== null) yield { kind: "record", records };
  const facts = { ...given, cluster, progress: { ...progress, ...records } };
  const stop = interruption(facts, dead);
  if (stop !== null) return yield stop;
  const copies = needsCopy(facts);
  yield* prepare(facts, copies);
  if (hasStarted(cluster.view) && !facts.done.has("form")) yield* enter(facts, dead, copies);
  else yield* found(facts, copies);
  const missing = facts.progress.founders && primaryServesClients(cluster);
  if (missing) yield { kind: "wait", what: "a writable primary", missing };
  yield { kind: "finish" };
}

function refuse(obstacle: JoinObstacle): JoinStep {
  return { kind: "refuse", obstacle };
}

/** The member that has yet to leave. A repeated join drops a replacement that has become a mistake. */
function replacedMember(facts: ClusterFacts): string | undefined {
  const { local, request, progress, cluster: { view } } = facts;
  const dead = request.replace ?? progress.replace;
  if (dead === undefined || !view.members.includes(dead)) return undefined;
  if (dead === local) return hasOldEntry(facts) ? dead : undefined;
  return request.replace === undefined && replacementMistake(facts, dead) ? undefined : dead;
}

/** The changes to the stored progress; null if there are none. */
function decisions(facts: ClusterFacts, dead: string | undefined): JoinState | null {
  const { local, progress, cluster: { view } } = facts;
  // `idle` also lists learners, such as the host of a replacement that has failed.
  const idle = dead !== undefined && view.idle.includes(dead) && !view.learners?.includes(dead);
  // A founder may still have the progress of its first join.
  const beginsAgain = dead === local
    ? progress.prepared !== false && progress.replace !== local
    : progress.contacts === undefined && hasStarted(view) && !isMember(facts);
  if (beginsAgain) {
    const earlier = { copyAfter: undefined, copied: undefined, founders: undefined };
    const replace = dead ?? facts.request.replace;
    return { ...earlier, contacts: [...view.members], prepared: false, replace, idle };
  }
  if (dead === progress.replace) return null;
  if (dead !== undefined) return { replace: dead, idle };
  if (view.members.includes(progress.replace ?? "")) return { replace: undefined, idle: undefined };
  return progress.prepared === false ? null : { replace: undefined };
}

/** A refusal, or the wait for an election that is due. */
function interruption(facts: ClusterFacts, dead: string | undefined): JoinStep | null {
  const { cluster, progress } = facts;
  const { view } = cluster;
  if (dead === undefined && hasPlace(facts)) return null;
  const needsPrimary = hasStarted(view) || progress.replace !== undefined;
  if (needsPrimary && view.role !== "LEADER") {
    if (view.cluster === null || nextLeader(cluster).winner === null) {
      return refuse(noPrimary(facts));
    }
    return { kind: "wait", what: "the election of a primary", missing: "it has not ended" };
  }
  const promotion = needsPrimary && !lacksAcknowledgers(cluster) && view.promotion !== "";
  const missing = promotion ? primaryServesClients(cluster) : null;
  if (missing !== null) return { kind: "wait", what: "a writable primary", missing };
  const obstacle = (needsPrimary ? clusterObstacle(facts, dead) : null) ?? dataObstacle(facts);
  return obstacle && refuse(obstacle);
}

/** Whether this host is the kind of member that it is to become. */
function hasPlace(facts: ClusterFacts): boolean {
  const { local, progress, cluster: { view } } = facts;
  if (!isMember(facts)) return false;
  if (progress.contacts === undefined || progress.founders !== undefined) return true;
  return staysIdle(facts)
    ? !view.learners?.includes(local)
    : [...view.voters, view.witness].includes(local);
}

function* prepare(facts: ClusterFacts, copies: boolean): Steps {
  const { progress, data, done, date } = facts;
  const isDue = progress.prepared === false || copies && progress.copyAfter === undefined;
  if (isMember(facts) || !isDue) return;
  // Only the rebuild can tell whether a stopped server has data to lose.
  if (data.kind === "stopped" && !done.has("checkCopy")) yield { kind: "checkCopy" };
  const records = { prepared: true, copyAfter: copies ? date : undefined };
  yield { kind: "prepare", copies, records };
}

function* startAgent({ done, own }: JoinFacts): Steps {
  if (!done.has("startAgent")) yield { kind: "startAgent" };
  if (own === null) {
    yield { kind: "wait", what: "this host's agent", missing: "it does not respond" };
  }
}

/** A rebuild checks the old data, for which a new agent must have polled its server. */
function* awaitServer({ own, data }: JoinFacts): Steps {
  if (own === null || data.kind === "stopped") return;
  if (own.mysql.state === "ALIVE" || own.backup.state !== "NONE") return;
  yield { kind: "wait", what: "MySQL on this host", missing: own.message };
}

const copy: JoinStep = { kind: "copy", records: { copyAfter: undefined, copied: true } };

function* found(facts: ClusterFacts, copies: boolean): Steps {
  const { done, progress: { founders = [] }, cluster } = facts;
  yield* startAgent(facts);
  if (copies) yield* [...awaitServer(facts), copy];
  if (!done.has("form")) return yield { kind: "form" };
  const missing = nodesVote(founders)(cluster);
  if (missing !== null) yield { kind: "wait", what: "the cluster to start", missing, isLong: true };
}

function* enter(facts: ClusterFacts, dead: string | undefined, copies: boolean): Steps {
  const { local, own, done, cluster } = facts;
  const suspension = [...suspend(facts, dead)];
  // `cluster add` has a server's data verified only if its agent has never had a member list.
  if (dead === local && own === null && !copies) {
    if (!done.has("checkAgent")) yield { kind: "checkAgent" };
    return yield* [...suspension, ...remove(facts, dead), ...startAgent(facts), ...add(facts)];
  }
  yield* startAgent(facts);
  if (copies) yield* awaitServer(facts);
  // With three voters, the dead one stays until its successor votes. During a shortage of servers,
  // only a vacancy lets the successor vote.
  const removesLast = dead !== undefined && dead !== local && !cluster.view.reduced &&
    leavesTooFewVoters(cluster.view, [dead]) && !lacksServers(cluster);
  const leaving = dead === undefined || removesLast ? [] : [dead];
  const changesFirst = suspension.length > 0 || (copies ? dead === local : leaving.length > 0);
  if (changesFirst && !isMember(facts)) {
    yield* checks(facts, copies, leaving).filter(({ kind }) => !done.has(kind));
  }
  yield* suspension;
  if (dead === local) yield* remove(facts, dead);
  if (copies) yield copy;
  if (dead !== local && !removesLast) yield* remove(facts, dead);
  yield* add(facts);
  if (removesLast) yield* remove(facts, dead);
  if (done.has("add") && !staysIdle(facts) && !done.has("awaitCount")) yield { kind: "awaitCount" };
}

/** What can be checked before a suspension or a removal. A running copy has passed its checks. */
function checks(facts: ClusterFacts, copies: boolean, leaving: readonly string[]): JoinStep[] {
  const members: JoinStep = { kind: "checkMembers", copies };
  if (!copies) return staysIdle(facts) ? [] : [{ kind: "checkAdd", leaving }, members];
  const isRunning = facts.own !== null && facts.own.backup.state !== "NONE";
  return isRunning ? [] : [{ kind: "checkCopy" }, members];
}

/** A new leader may not know of a request, so it is repeated in each term until it has taken effect. */
function isRequested({ done, cluster }: ClusterFacts, kind: JoinStep["kind"]): boolean {
  return done.get(kind) === cluster.view.term;
}

/** Commits that wait for the dead member would block its replacement. */
function* suspend(facts: ClusterFacts, dead: string | undefined): Steps {
  const { local, cluster } = facts;
  const { view } = cluster;
  const isReplacing = hasVacancy(view)
    ? !view.voters.includes(local) && !staysIdle(facts)
    : dead !== undefined && view.voters.includes(dead);
  const isShort = lacksServers(withoutReinstalled(cluster)) || lacksAcknowledgers(cluster);
  if (!isReplacing || !isShort || !maySuspendWrites(view)) return;
  const isSuspended = view.readOnly?.suspended && view.reduced;
  if (!isSuspended && !isRequested(facts, "suspend")) yield { kind: "suspend" };
}

function* remove(facts: ClusterFacts, node: string | undefined): Steps {
  if (node === undefined) return;
  if (!isRequested(facts, "remove")) return yield { kind: "remove", node };
  const missing = facts.cluster.view.message;
  yield { kind: "wait", what: `the removal of ${node}`, missing, isLong: true };
}

function* add(facts: ClusterFacts): Steps {
  const { local, done, cluster } = facts;
  if (hasPlace(facts) && !done.has("add")) return;
  const idle = staysIdle(facts);
  const isLearning = isMember(facts) && !idle && cluster.view.learners?.includes(local);
  // The request changes nothing for a learner, but a repeated join then waits like the first.
  const isAdded = hasPlace(facts) || isLearning && done.has("add");
  if (!isAdded && !isRequested(facts, "add")) return yield { kind: "add", idle };
  const missing = (idle ? nodesAreIdle : nodesVote)([local])(cluster);
  if (missing === null) return;
  yield { kind: "wait", what: `${local} to catch up with the primary`, missing, isLong: true };
}
