/**
 * Predicts which node would be elected now, and why the others would not. It applies the voters' rule: a
 * candidate must have every transaction that its voters have.
 */
import { promotionBlocker } from "../../base/schemas/checks.ts";
import { gtidPositions, position } from "../../base/schemas/positions.ts";
import type { NodeStatus } from "../../base/schemas/status.ts";
import { count, parse } from "../../../mysql/gtid.ts";
import { plural } from "../../../lib/text.ts";
import type { Position } from "../../../raft/types.ts";
import { comparePreference, type Preference, PRIORITY_MAX } from "../../../raft/priority.ts";
import type { ReasonName } from "../../../raft/reason.ts";
import { dataRefusal } from "../../../raft/vote.ts";
import type { Gathered, MissingNode, StatusResult } from "./gather.ts";
import { oneLine } from "./text.ts";
import { hasWarning } from "./conditions.ts";

/** Why a node would not be elected. */
export interface Blocker {
  readonly name: string;
  readonly message: string;
}

/** One voter with a MySQL server. The keys here and in `Outlook` appear in JSON output. */
export interface CandidateOutlook {
  readonly id: string;
  /** Null if it is eligible. */
  readonly blocker: Blocker | null;
  readonly priority: number;
  readonly zone: string;
}

/** The predicted result of an election. */
export interface Outlook {
  readonly winner: string | null;
  /** The winner first, then the other eligible nodes, then the rest. */
  readonly chances: readonly CandidateOutlook[];
  /** The available votes, and the quorum. */
  readonly votes: number;
  readonly needed: number;
}

type Answered = Exclude<StatusResult, MissingNode>;

/** A suffix with the node's zone and, unless it is the default, its priority. */
export function describePolicy(
  { priority, zone }: Pick<CandidateOutlook, "priority" | "zone">,
): string {
  const parts = [
    ...priority === PRIORITY_MAX ? [] : [`with priority ${priority}`],
    ...zone === "" ? [] : [`in zone ${zone}`],
  ];
  return parts.length === 0 ? "" : `, ${parts.join(", ")}`;
}

/** The election that would follow if these nodes were lost. */
export function nextLeader({ nodes, view }: Gathered, lost: readonly string[] = []): Outlook {
  const { voters, witness, quorum } = view;
  const others = nodes.filter(({ id }) => voters.includes(id) && !lost.includes(id));
  // The vote of an uncertain voter needs those of all others, or the last leader as the candidate.
  const voting = others.filter((node) => "ok" in node).filter(hasVote)
    .filter((node) => !lost.includes(view.id) || !isUncertain(node.ok));
  const chances = others.filter(({ id }) => id !== witness).map((node) => ({
    node,
    blocker: blockerOf(node, { voting, view }),
  }));
  const zone = view.role === "LEADER" ? view.zone : "";
  const order = ({ node, blocker }: typeof chances[number]) => {
    if ("failed" in node) return [2, 0];
    return [Number(blocker !== null), Number(node.ok.troubles.length > 0)];
  };
  // Ties keep the order of the member list, as in a real election.
  chances.sort((one, other) => {
    const [left, right] = [order(one), order(other)];
    const at = left.findIndex((rank, index) => rank !== right[index]);
    if (at >= 0) return (left[at] ?? 0) - (right[at] ?? 0);
    return comparePreference(preferenceOf(one.node), preferenceOf(other.node), zone);
  });
  const [first] = chances;
  const enough = voting.length >= quorum.q;
  return {
    winner: enough && first?.blocker === null ? first.node.id : null,
    chances: chances.map(({ node, blocker }) => {
      const { priority = PRIORITY_MAX, zone = "" } = preferenceOf(node);
      return { id: node.id, blocker, priority, zone };
    }),
    votes: voting.length,
    needed: quorum.q,
  };
}

/** A node cannot vote while its server is down, because its GTID set is unknown. */
function hasVote({ id, ok: status }: Answered): boolean {
  if (status.unfit?.reasons[0]?.name === "disabled" || status.role === "IDLE") return false;
  if (cannotWriteState(status)) return false;
  return status.witness === id || status.role === "WITNESS" || status.mysql.state === "ALIVE";
}

export function cannotWriteState(status: NodeStatus): boolean {
  return hasWarning(status, "state_unwritable");
}

export function isCrashing(status: NodeStatus): boolean {
  return hasWarning(status, "server_crashing");
}

/** These do not prevent a campaign, or a forced failover overrides them. */
const minorBlockers: readonly string[] = [
  "transactions_uncertain",
  "transactions_lost",
  "committed_missing",
  "no_vote",
  "paused",
  "priority_zero",
  "super_idle",
  "diverged",
] satisfies ReasonName[];

/** Whether the node can be the target of `cluster failover`. */
export function canStand({ unfit }: NodeStatus): boolean {
  return unfit === null || minorBlockers.includes(unfit.reasons[0]?.name ?? "");
}

export function isUncertain(status: NodeStatus): boolean {
  return status.unfit?.reasons.some(({ name }) => name === "transactions_uncertain") ?? false;
}

interface Others {
  readonly voting: readonly Answered[];
  readonly view: NodeStatus;
}

function blockerOf(node: StatusResult, { voting, view }: Others): Blocker | null {
  if ("failed" in node) return { name: "silent", message: "it is unreachable" };
  const { unfit, role, mysql } = node.ok;
  if (mysql.state !== "ALIVE") {
    return { name: "server_unavailable", message: "its MySQL is not available" };
  }
  if (unfit !== null) {
    return { name: unfit.reasons[0]?.name ?? "server_unfit", message: oneLine(unfit.sentence) };
  }
  // An older agent does not report a reason.
  if (role !== "LEADER" && role !== "FOLLOWER" && role !== "CANDIDATE") {
    return { name: "server_unfit", message: `it is ${role}` };
  }
  // A replica of a running primary lacks only the transactions in transit.
  if (view.role === "LEADER" && mysql.receiverRunning) return null;
  return missingTransactions(node, { voting, view });
}

function missingTransactions(
  { id, ok: status }: Answered,
  { voting, view }: Others,
): Blocker | null {
  const candidate = gtidPositions.union(votingPosition(status), position(status.errant));
  const refusals = voting.flatMap((voter) => {
    if (voter.id === id) return [];
    // A diverged voter first passes on the transactions that only it has, then transfers the leadership.
    if (voter.ok.unfit?.reasons[0]?.name === "diverged") return [];
    const promised = votingPosition(voter.ok);
    const refused = dataRefusal({ positions: gtidPositions }, view.cluster ?? "", {
      candidate,
      promised,
    });
    return refused === null ? [] : [{ voter: voter.id, refused, promised }];
  });
  const [first] = refusals;
  if (first === undefined || voting.length - refusals.length >= view.quorum.q) return null;
  const lacking = Number(count(parse(gtidPositions.subtract(first.promised, candidate))));
  return {
    name: first.refused.name,
    message: `it lacks ${plural(lacking, "transaction")} that ${first.voter} has`,
  };
}

/** The set that voters compare: executed plus retrieved, without errant transactions. */
export function votingPosition({ mysql, errant }: NodeStatus): Position {
  const all = gtidPositions.union(position(mysql.executed), position(mysql.received));
  return gtidPositions.subtract(all, position(errant));
}

function preferenceOf(node: StatusResult): Preference {
  if ("failed" in node) return { unapplied: 0 };
  const { priority, zone, mysql, suspect, troubles } = node.ok;
  return {
    priority,
    zone,
    suspect: Boolean(suspect) || isCrashing(node.ok),
    healthWarning: promotionBlocker(troubles)?.name ?? null,
    unapplied: unapplied(mysql),
  };
}

function unapplied({ executed, received }: NodeStatus["mysql"]): number {
  return Number(count(parse(gtidPositions.subtract(position(received), position(executed)))));
}
