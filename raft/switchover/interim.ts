/**
 * Interim leaders. A node that must stay read-only (`[raft] priority = 0`, or diverged) may be the
 * only one with the latest writes, so it campaigns too, after all others. If elected, it runs the
 * whole promotion except the last step, lets the others fetch what they lack, and transfers
 * leadership to the first one that has caught up. Writes are down meanwhile.
 */
import type { Candidate, Follower, Leader } from "../model/state.ts";
import { type Config, EMPTY_POSITION, type Millis, type NodeId } from "../model/types.ts";
import { finishRequest, type Step } from "../roles/common.ts";
import { beginTransfer, bySuitability, successorsOf, transferRefusal } from "./transfer.ts";
import { hasAnswered, isNeverPrimary } from "../roles/peer_status.ts";
import { divergedBy, readOnlyBy, withErrant } from "../data/errant.ts";
import { otherVoters } from "../model/quorum.ts";
import type { Reason, ReasonName } from "../model/reason.ts";
import { reasonMessage } from "../model/reason_messages.ts";
import { ineligibleReason } from "../election/eligibility.ts";
import type { Vote, VoteReply } from "../model/message.ts";
import {
  compareSuspicion,
  failsPromotion,
  lagClass,
  type Policy,
  readOnlyPolicy,
} from "../election/priority.ts";
import { heartbeats } from "../roles/leader_heartbeat.ts";
import { resign } from "../roles/resignation.ts";

/**
 * The term marker is acknowledged, so other servers have all of this server's data. It stays
 * read-only.
 */
export function interim(
  config: Config,
  state: Leader,
  at: Millis,
  reason: Reason,
): Step {
  const suspectInterimAt = isLastChoice(reason) ? at : state.suspectInterimAt;
  const next: Leader = { ...state, stage: "interim", suspectInterimAt };
  const again = { name: "elected_again" } as const;
  const [answered, answers] = finishRequest(next, { kind: "campaign", refused: reason });
  const [settled, more] = finishRequest(answered, { kind: "disable", refused: again });
  const [after, effects] = transferFromInterim(config, settled, at);
  const why = reasonMessage(reason);
  const message = `elected for term ${state.durable.term} as an interim leader: ${why}`;
  return [after, [
    ...heartbeats(config, next, at),
    { kind: "log", message },
    ...answers,
    ...more,
    ...effects,
  ]];
}

/**
 * On an interim leader, transfers leadership to the first eligible node or records why none is
 * ready.
 */
export function transferFromInterim(config: Config, state: Leader, at: Millis): Step {
  const reason = readOnlyBy(config, state);
  if (reason === null || state.transfer !== null) return [state, []];
  if (state.stage === "leading") return switchOverFromPrimary(config, state, at);
  const why = state.stage === "interim" ? reasonToReelect(config, state, at) : null;
  if (why !== null) return resign(config, state, { at, why });
  const others = bySuitability(config, state).filter((id) =>
    !isNeverPrimary(state, id) &&
    (!isLastChoice(reason) || isBetter(state.replies[id] ?? {}, reason.name))
  );
  // Report the successors' blockers during the promotion too.
  const ready: Leader = { ...state, stage: "interim" };
  const refusals = others.map((candidate) => successorRefusal(config, ready, { candidate, at }));
  const candidate = others[refusals.indexOf(null)];
  if (candidate !== undefined && state.stage === "promoting") return [state, []];
  if (candidate === undefined) {
    const alone = otherVoters(state.durable.membership, config.id).length === 0;
    const causes = alone
      ? [{ name: "voter_missing" } as const]
      : refusals.filter((refused) => refused !== null);
    return [{ ...state, why: { name: "successor_awaited", cause: reason, causes } }, []];
  }
  const op = state.op + 1;
  const giveUpAt = at + config.transferMs;
  const rest = { repointed: [], giveUpAt, demoteOp: op, takeover: null } as const;
  const message = `switching over to ${candidate}`;
  return [{ ...state, op, why: null, transfer: { candidate, stage: "demoting", ...rest } }, [
    { kind: "log", message },
    { kind: "demote", op },
  ]];
}

/** Why this node may become the primary after all, which takes a new election. */
function reasonToReelect(config: Config, state: Leader, at: Millis): Reason | null {
  if (state.diverged && isLastChoice(state.diverged)) {
    const waitedMs = at - (state.suspectInterimAt ?? at);
    return waitedMs >= config.transferMs ? { name: "suspect_not_replaced" } : null;
  }
  const cleared = state.diverged && divergedBy(config, state.server) === null;
  return cleared ? { name: "divergence_cleared" } : null;
}

/**
 * The agent restarted with a read-only policy during a pause, on a writable primary: do a normal
 * switchover.
 */
function switchOverFromPrimary(config: Config, state: Leader, at: Millis): Step {
  const next = successorsOf(config, state, at).find(({ refused }) => refused === null);
  if (state.paused || next === undefined) return [state, []];
  return beginTransfer(config, state, { candidate: next.id, takeover: null, at });
}

function successorRefusal(
  config: Config,
  state: Leader,
  wanted: { readonly candidate: NodeId; readonly at: Millis },
): Reason | null {
  const { durable: { membership, term }, base, replies } = state;
  const { candidate: node, at } = wanted;
  const reply = replies[node];
  // The node has just voted and has not answered a heartbeat yet.
  const fresh = reply === undefined && hasAnswered(config, state, { id: node, at });
  const refused = fresh ? null : transferRefusal(config, state, wanted);
  if (refused !== null) return refused;
  const position = withErrant(config, reply?.position ?? EMPTY_POSITION, reply?.errantSet);
  const cluster = membership?.cluster ?? "";
  const complete = config.positions.markerTerm(position, cluster) >= term &&
    config.positions.contains(position, base.position);
  return complete ? null : { name: "successor_not_in_step", node };
}

// A suspect server may lack changes although its GTID set is complete. Votes ignore that, so every
// acknowledged transaction still reaches the next primary. Among nodes with equal GTID sets a suspect
// one ranks last (see priority.ts). If it is elected anyway, it is an interim leader, provided that one
// of its voters can take over. Otherwise it becomes the primary: suspicion alone never keeps writes down.
// The same applies to a node that clients would not reach, at the virtual IP or through a load balancer,
// and to one that lacks objects of the last primary.

/** A member with equal objects is worth a backlog of this class, which is up to 2 s. */
const objectsLagClassMax = 2;

function lastChoiceReason({ reachable, suspect, unrouted, objectsDiffer }: Policy): Reason | null {
  if (reachable === false) return { name: "virtual_ip_unreachable" };
  if (suspect) return { name: "data_suspect" };
  if (unrouted) return { name: "load_balancer_missing" };
  return objectsDiffer ? { name: "objects_differ" } : null;
}

function isLastChoice({ name }: Reason): boolean {
  return ["virtual_ip_unreachable", "data_suspect", "load_balancer_missing", "objects_differ"]
    .includes(name);
}

/** Whether `node` should take over from an interim leader with this reason. */
function isBetter(node: Policy, than: ReasonName): boolean {
  if (than === "objects_differ") return lastChoiceReason(node) === null;
  const leader = than === "load_balancer_missing" ? { unrouted: true } : { suspect: true };
  return compareSuspicion(node, leader) < 0;
}

type LastChoice = Pick<Vote, "suspect" | "unrouted" | "objectsDiffer">;

/** The fields of a vote request that ask the voters whether they can take over. */
export function lastChoiceFields(server: Policy): LastChoice {
  if (server.suspect || server.reachable === false) return { suspect: true };
  if (server.unrouted) return { unrouted: true };
  return server.objectsDiffer ? { objectsDiffer: true } : {};
}

/** The field of a granted vote. */
export function takeOverField(
  config: Config,
  voter: Follower,
  candidate: LastChoice,
): Pick<VoteReply, "canTakeOver"> {
  // The clients of other load balancers would have to wait for this backlog.
  if (candidate.unrouted && lagClass(voter.server) > 0) return {};
  const isPreferred = candidate.objectsDiffer
    ? isBetter(voter.server, "objects_differ") && !failsPromotion(voter.server) &&
      lagClass(voter.server) <= objectsLagClassMax
    : compareSuspicion(voter.server, candidate) < 0;
  return isPreferred && ineligibleReason(config, voter) === null ? { canTakeOver: true } : {};
}

/** Why the winner of an election stays read-only; null if an operator chose it or paused failovers. */
export function suspectInterim(config: Config, state: Candidate): Reason | null {
  const { server, votes, pendingRequest, paused, suspectInterimAt } = state;
  const reason = lastChoiceReason(server);
  if (reason === null || pendingRequest?.kind === "campaign" || paused) return null;
  // Such a node is an interim leader anyway, without a time limit.
  if (readOnlyPolicy(config) !== null) return null;
  // It has already tried, and no other node became the primary.
  if (suspectInterimAt !== null) return null;
  return Object.values(votes).some((vote) => vote.canTakeOver) ? reason : null;
}
