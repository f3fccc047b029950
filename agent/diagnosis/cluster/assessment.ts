/**
 * The assessment of the cluster and its members that status, why, doctor, dry runs, the HTTP API and
 * the dashboard present. A member needs attention exactly if there is advice for it.
 */
import type { UpstreamStatus } from "../../schemas/standby.ts";
import type { NodeStatus } from "../../schemas/status.ts";
import { type Advice, remedy } from "./advice.ts";
import {
  hasReplicaAhead,
  hasServingPrimary,
  hasWarning,
  isDelayed,
  isStateUnknown,
  reachesQuorum,
} from "./conditions.ts";
import { type ClusterView, statusesOf, type StatusResult } from "./gather.ts";
import { lagWarningSeconds, type Problem, problemsOf } from "./member_problems.ts";
import { replacementAdvice } from "./join_advice.ts";
import { outageAdvice } from "./outage_advice.ts";
import { isInVerdict, type MemberProblem, rankedProblems } from "./ranking.ts";
import { formatLag, listed } from "./text.ts";
import { assessCluster, type Verdict } from "./verdict.ts";
import { commands } from "../registry/commands.ts";
import type { ratingLevels } from "../../schemas/assessment.ts";
import { commitsWithinZone, fullCount, hasVacancy } from "./redundancy.ts";

export interface Rating {
  readonly level: typeof ratingLevels[number];
  /** A few words, such as "MySQL is down". */
  readonly message: string;
}

/** With fewer voters, there is no automatic failover. */
const recommendedVoters = 3;

/** The verdict, and everything that needs an operator's attention, in the order in which to do it. */
export function assessWithAdvice(
  gathered: ClusterView,
): { verdict: Verdict; advice: readonly Advice[] } {
  const verdict = assessCluster(gathered);
  const groups = [...rankedProblems(gathered).values()];
  const waits = ({ problem }: MemberProblem) => problem.deferred || isInVerdict(problem);
  const adviceFor = ({ member, problem }: MemberProblem) => adviceOf(member, problem);
  const first = groups.flatMap((group) => [
    ...group.filter((one) => !waits(one)).map(adviceFor),
    ...group.flatMap(({ member }) => replacementAdvice(gathered, member)),
  ]).concat(clusterAdvice(gathered));
  const last = groups.flat().filter(waits).map(adviceFor);
  const outage = outageAdvice(gathered, verdict);
  const isNew = ({ node, name }: Advice) =>
    !outage.some((advice) => advice.node === node && advice.name === name);
  return { verdict, advice: [...first.filter(isNew), ...outage, ...last.filter(isNew)] };
}

function adviceOf({ id }: StatusResult, { state: _, deferred: __, ...problem }: Problem): Advice {
  return { node: id, ...problem };
}

export function assessMember(
  gathered: ClusterView,
  node: StatusResult,
): { rating: Rating; advice: readonly Advice[] } {
  const problems = problemsOf(node, gathered);
  const advice = problems.map((problem) => adviceOf(node, problem));
  const state = problems.find(({ state }) => state)?.state;
  if (state || "failed" in node) return { rating: rating(...state ?? ["bad", ""]), advice };
  const { cluster, warnings } = node.ok;
  const label = accessLabel(node.ok);
  if (advice.length === 0) return { rating: rating(cluster ? "ok" : "neutral", label), advice };
  const concern = warnings.length > 0 ? "with a warning" : "not ready for a failover";
  return { rating: rating("warn", `${label}, ${concern}`), advice };
}

function accessLabel({ role, mysql }: NodeStatus): string {
  if (role === "WITNESS") return "Running";
  const access = mysql.option === "READWRITE" ? "Writable" : "Read-only";
  const votes = role === "LEADER" || role === "FOLLOWER";
  return votes ? access : `${access}, no vote`;
}

/** The advice that concerns no single member, apart from an outage. */
export function clusterAdvice(gathered: ClusterView): readonly Advice[] {
  return [
    ...tooFewVoters(gathered),
    ...reducedRedundancy(gathered),
    ...differentMinimums(gathered),
    ...zoneAdvice(gathered),
    ...failedSwitchover(gathered),
  ];
}

function reducedRedundancy({ nodes, view }: ClusterView): readonly Advice[] {
  if (view?.role !== "LEADER" || !view.reduced) return [];
  if (view.readOnly?.suspended) {
    const command = `xenon config set raft.min-acknowledgements ${view.reduced.k}`;
    const message = 'writes resume when "xenon join" or the rebuild has finished on the replica. ' +
      `To resume them now, with one copy less, run "${command}" on the primary`;
    return [{ node: view.id, name: "writes_suspended", message }];
  }
  const message = hasReplicaAhead({ nodes })
    ? "full redundancy cannot return while the primary lacks transactions of a replica"
    : outlookOfReduction(view);
  return [{ node: view.id, name: "redundancy_reduced", message }];
}

function outlookOfReduction(view: NodeStatus): string {
  if (hasWarning(view, "replica_falling_behind")) {
    return "full redundancy cannot return while a replica is falling behind";
  }
  return hasVacancy(view)
    ? "full redundancy returns once the new server has joined and caught up"
    : "full redundancy returns by itself once enough replicas are back and have caught up";
}

/** Only the primary's minimum counts, so a difference would first show after a failover. */
function differentMinimums({ nodes, view }: ClusterView): readonly Advice[] {
  if (view?.role !== "LEADER" || !view.reducible) return [];
  // The remedy, `config set --cluster`, needs every member to respond.
  if (nodes.some((node) => "failed" in node)) return [];
  const servers = statusesOf(nodes).filter(({ id, reducible, epoch }) =>
    reducible && epoch === view.epoch && view.voters.includes(id) && id !== view.witness
  );
  const k = fullCount(view);
  const continuing = servers.filter((one) => one.lowestCount < k).map(({ id }) => id);
  const waiting = servers.map(({ id }) => id).filter((id) => !continuing.includes(id));
  if (continuing.length === 0 || waiting.length === 0) return [];
  const what = `raft.min-acknowledgements lets ${listed(continuing, "and")} continue with fewer ` +
    `copies after a failure, but not ${listed(waiting, "or")}. Set it on all members, to ${k} ` +
    `so that writes wait, or to ${k - 1} so that they continue`;
  const fix = `xenon config set raft.min-acknowledgements ${k - 1} --cluster`;
  return [{ node: view.id, name: "minimums_differ", ...remedy(what, fix) }];
}

function tooFewVoters({ view, nodes }: ClusterView): readonly Advice[] {
  if (view?.role !== "LEADER") return [];
  if (hasVacancy(view)) {
    // `join` would be refused, and the advice for the outage applies.
    if (!reachesQuorum({ view, nodes })) return [];
    const message = 'a replacement has not ended yet. If "xenon join" was interrupted, repeat it ' +
      "on the new host, or invite another host and run it there without --replace";
    return [{ node: view.id, name: "voters_few", message }];
  }
  if (view.voters.length >= recommendedVoters) return [];
  const what = `add hosts until there are ${recommendedVoters} voters, to tolerate a failure. ` +
    'Run "xenon join" on each, after this on a member';
  return [{ node: view.id, name: "voters_few", ...remedy(what, "xenon invite HOST") }];
}

function failedSwitchover({ view }: ClusterView): readonly Advice[] {
  if (!view?.switchover?.refused) return [];
  const what =
    "discard the failed switchover with xenon cluster switchover --cancel, or fix its cause and repeat it";
  const { to } = view.switchover;
  const command = to === null ? commands.switchover : commands.switchoverTo(to);
  return [{ node: view.id, name: "switchover_refused", ...remedy(what, command) }];
}

/** Rates a replica's connection to the primary. With "ok" and "warn", both threads run. */
export function rateReplication(gathered: ClusterView, node: StatusResult): Rating {
  const { view } = gathered;
  if ("failed" in node || isStateUnknown(gathered)) return rating("neutral", "Replication unknown");
  if (node.ok.role === "WITNESS") return rating("neutral", "Votes only");
  const { state, receiverRunning, applierRunning, secondsBehind, semiSync } = node.ok.mysql;
  if (state !== "ALIVE" || view?.role !== "LEADER") return rating("bad", "Not replicating");
  if (!receiverRunning) return rating("bad", "Receiver stopped");
  if (!applierRunning) return rating("bad", "Applier stopped");
  const mode = semiSync.replica && !(view.pair && view.quorum.k === 0) ? "Semi-sync" : "Async";
  const seconds = secondsBehind === "" ? null : Number(secondsBehind);
  return isDelayed(node.ok)
    ? rating("ok", `Delayed, ${formatLag(seconds)}`)
    : rateLag(mode, seconds);
}

/** Rates a standby cluster's connection to its upstream. */
export function rateUpstream({ channel }: UpstreamStatus): Rating {
  if (channel === null) return rating("neutral", "Replication unknown");
  if (channel.state === "failed") return rating("bad", "Replication failed");
  if (channel.state === "connecting") return rating("warn", "Connecting");
  return rateLag("Async", channel.lagSeconds);
}

function rateLag(mode: string, seconds: number | null): Rating {
  return rating(
    (seconds ?? 0) >= lagWarningSeconds ? "warn" : "ok",
    `${mode}, ${formatLag(seconds)}`,
  );
}

function rating(level: Rating["level"], message: string): Rating {
  return { level, message };
}

/** A warning for a layout over several zones that protects less than it appears to. */
export function zoneAdvice(gathered: ClusterView): readonly Advice[] {
  if (!hasServingPrimary(gathered)) return [];
  const { view, nodes } = gathered;
  // A reduced failure tolerance has its own advice.
  if (view.tolerance.reasons.length > 0 || !commitsWithinZone(gathered, view)) return [];
  const message = `acknowledged writes may exist only in zone ${view.zone}: spread the voters so ` +
    `that the primary's zone has at most ${view.quorum.k} of them`;
  const advice = { node: view.id, name: "zone_loses_writes", message };
  const target = statusesOf(nodes).find((status) =>
    status.role === "FOLLOWER" && status.ineligible === null && status.zone !== "" &&
    !commitsWithinZone(gathered, status)
  );
  if (target === undefined) return [advice];
  const what = `${message}, or move the primary to zone ${target.zone}, where each commit waits ` +
    "for another zone";
  return [{ ...advice, ...remedy(what, `${commands.switchover.line} --to ${target.id}`) }];
}
