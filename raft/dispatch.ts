/** Checks that an incoming message belongs to this cluster and routes it to the current role. */
import type { Effect } from "./model/effect.ts";
import type { Event } from "./model/event.ts";
import type {
  Envelope,
  Heartbeat,
  Inventory,
  Message,
  OverrideRequest,
  PreVote,
  Vote,
} from "./model/message.ts";
import type { Candidate, State } from "./model/state.ts";
import type { Config } from "./model/types.ts";
import {
  hasPreVoteQuorum,
  onRivalRefused,
  onVoterWithoutState,
  preVoteAnswered,
  voteAnswered,
  yieldToRival,
} from "./roles/candidate.ts";
import { committedField } from "./data/committed.ts";
import { evidenceForCandidate } from "./data/evidence.ts";
import { heardField } from "./data/heard.ts";
import { resignedField, withResignation } from "./data/resigned.ts";
import { onRevertNotice } from "./data/reverted.ts";
import { finishRequest, refuseVote, type Step, verdict } from "./roles/common.ts";
import { onLeaderResigned, onTransferGrant } from "./roles/follower.ts";
import { isBootstrapped, onBootstrapMessage } from "./membership/bootstrap.ts";
import { onInvitation } from "./membership/readmission.ts";
import { beginTransfer } from "./switchover/transfer.ts";
import { followerHeartbeat, heartbeatReply } from "./roles/heartbeat.ts";
import { heartbeatAnswered } from "./roles/leader.ts";
import { onSuccessorReady } from "./maintenance/operator.ts";
import { inventory, onForcedQuorum } from "./membership/forced_quorum.ts";
import { onPauseNotice, pauseField } from "./maintenance/pause.ts";
import { comparePreference, policyField } from "./election/priority.ts";
import { isNewer, memberOf } from "./model/quorum.ts";
import type { Reason } from "./model/reason.ts";
import { reportedRefusal } from "./model/reason_messages.ts";
import { asVoter, isDiverged } from "./data/diverged.ts";
import { resignAnswered } from "./switchover/succession.ts";
import { leaseEnd } from "./model/timing.ts";
import {
  answerPreVote,
  campaignSoonIfAhead,
  closeEarlierTerms,
  followerVote,
} from "./roles/voting.ts";
import { fenceServer } from "./roles/resignation.ts";
import { dataRefusal } from "./election/term_marker.ts";

type Received = Event & { readonly kind: "received" };
type Answer = Exclude<Message, Heartbeat | PreVote | Vote | Inventory | OverrideRequest | Request>;
type Request = Message & {
  readonly kind: "resign" | "transferGrant" | "takeover" | `bootstrap${string}`;
};

/** Handles a message, and replies if the sender waits for a reply. */
export function onMessage(config: Config, state: State, event: Received): Step {
  const invited = onInvitation(config, state, event.envelope);
  if (invited !== null) {
    return [invited[0], [...invited[1], ...reply(event, verdict(invited[0], null))]];
  }
  const rejection = senderRefusal(config, state, event.envelope);
  if (rejection !== null) {
    const why = {
      name: "stranger_refused",
      node: event.envelope.from,
      cause: rejection,
    } as const;
    return [{ ...state, why }, reply(event, verdict(state, rejection))];
  }
  const { message } = event.envelope;
  const notice = "pause" in message ? message.pause : undefined;
  const fromLeader = message.kind === "heartbeat" && message.term >= state.durable.term;
  const [known, pauseEffects] = onPauseNotice(config, state, { notice, at: event.at, fromLeader });
  const [next, effects] = route(config, withResignation(known, event.envelope), event);
  return [next, [...pauseEffects, ...effects]];
}

function route(config: Config, state: State, event: Received): Step {
  const { message } = event.envelope;
  switch (message.kind) {
    case "heartbeat":
      return heartbeat(config, state, event, message);
    case "preVote":
      return preVote(config, state, { event, message });
    case "vote":
      return vote(config, state, event, message);
    case "resign":
    case "transferGrant":
    case "takeover":
    case "bootstrapReserve":
    case "bootstrapCancel":
    case "bootstrapStore":
    case "bootstrapStart":
      return request(config, state, { event, message });
    case "inventory":
      return [state, reply(event, inventory(config, state, event.at))];
    case "override":
      return override(config, state, event, message);
    default:
      return onReply(config, state, event, message);
  }
}

/**
 * Rejects messages from another cluster. A node without a cluster accepts only bootstrap messages,
 * a heartbeat that lists it, and a request for its inventory. It answers that request because it
 * may be a member that has lost its state file, and still has the last writes.
 */
function senderRefusal(config: Config, state: State, envelope: Envelope): Reason | null {
  const { message } = envelope;
  const mine = state.durable.membership;
  if (message.kind.startsWith("bootstrap") || message.kind === "verdict") return null;
  if (mine !== null) {
    if (envelope.cluster === mine.cluster) return null;
    return { name: "other_cluster", cluster: mine.cluster, theirs: envelope.cluster };
  }
  const invited = message.kind === "heartbeat" &&
    memberOf(message.membership, config.id) !== undefined;
  return invited || message.kind === "inventory" ? null : { name: "no_cluster" };
}

function heartbeat(
  config: Config,
  state: State,
  event: Received,
  message: Heartbeat,
): Step {
  const { request, at } = event;
  const from = event.envelope.from;
  const beat = { heartbeat: message, from, request, at };
  const refuse = (refused: Reason): readonly Effect[] =>
    request === null ? [] : [heartbeatReply(config, state, { ...beat, request, refused })];
  if (message.term < state.durable.term) {
    return [state, refuse({ name: "term_passed", term: state.durable.term })];
  }
  // The heartbeat is late, or its sender went back in time and may be reusing GTIDs.
  if (resignedField(state, beat).resigned) {
    return [state, refuse({ name: "not_following", node: from, term: message.term })];
  }
  switch (state.role) {
    case "follower": {
      return afterHeartbeat(config, followerHeartbeat(config, state, beat), message);
    }
    case "candidate": {
      const why = { name: "later_leader", node: from, term: message.term } as const;
      const [follower, answers] = yieldToRival(config, state, { at, why });
      const [next, effects] = followerHeartbeat(config, follower, beat);
      return [next, [...answers, ...effects]];
    }
    case "leader": {
      if (message.term === state.durable.term && from === config.id) {
        return [state, refuse({ name: "leading", term: message.term })];
      }
      const why = { name: "later_leader", node: from, term: message.term } as const;
      const [next, effects] = fenceServer(state, why);
      return [next, [...effects, ...refuse({ name: "server_closing" })]];
    }
    case "fencing":
      return [state, refuse({ name: "server_closing" })];
  }
}

/**
 * If another node is the writable primary, completes requests that were waiting for a successor.
 */
function afterHeartbeat(
  config: Config,
  heard: Step,
  message: Heartbeat,
): Step {
  const [state, effects] = heard;
  if (!message.writable || state.durable.resigned === message.term) return heard;
  const [next, answers] = onSuccessorReady(config, state);
  return [next, [...effects, ...answers]];
}

/**
 * Handles a pre-vote. Simultaneous candidates are ordered here, before either has persisted
 * anything: by newer member list, then more data, then preference (`priority.ts`), then lower id. A
 * follower that has more data than the candidate starts its own election.
 */
function preVote(
  config: Config,
  state: State,
  heard: { readonly event: Received; readonly message: PreVote },
): Step {
  const { event, message } = heard;
  const { at, envelope: { from } } = event;
  const giveWay = (candidate: Candidate) =>
    yieldToRival(config, candidate, { at, why: { name: "rival_asking", node: from } });
  const [asked, answers] = shouldYield(config, state, heard)
    ? giveWay(state as Candidate)
    : [state, []];
  const refused = preVoteRefusal(config, asked, heard);
  const { term } = message;
  const { term: termOfVoter, membership: mine } = state.durable;
  const membership = mine !== null && isNewer(mine, message.membership) ? mine : null;
  const replied = reply(event, {
    kind: "preVoteReply",
    term,
    ...reportedRefusal(refused),
    termOfVoter,
    membership,
    ...committedField(state),
    ...heardField(config, state.durable),
    ...evidenceForCandidate(config, state, message),
    ...pauseField(state, event.at),
  });
  if (refused === null) {
    // A candidate of an earlier term must not win it any more.
    const [voter, yielded] = asked.role === "candidate" ? giveWay(asked) : [asked, []];
    const [next, written] = closeEarlierTerms(voter, from, message);
    return [next, [...answers, ...yielded, ...written, ...replied]];
  }
  if (state.role === "candidate") {
    const [next, requests] = onRivalRefused(config, state, from, at);
    return [next, [...replied, ...requests]];
  }
  return [campaignSoonIfAhead(config, state, message.position, at), replied];
}

function shouldYield(
  config: Config,
  state: State,
  heard: { readonly event: Received; readonly message: PreVote },
): boolean {
  const { event: { envelope }, message } = heard;
  if (state.role !== "candidate" || state.phase !== "preVoting" || message.term < state.term) {
    return false;
  }
  // A candidate with an older member list cannot win, whatever data it has.
  const list = state.durable.membership;
  if (isNewer(message.membership, list)) return true;
  if (list !== null && isNewer(list, message.membership)) return false;
  const cluster = envelope.cluster ?? "";
  const mine = state.server.position;
  const own = asVoter(config, state.durable, mine);
  if (isDiverged(config, cluster, { replica: message, reference: own })) return false;
  if (isDiverged(config, cluster, { replica: own, reference: message })) return true;
  if (dataRefusal(config, cluster, { candidate: mine, promised: message.position }) !== null) {
    return true;
  }
  const behind =
    dataRefusal(config, cluster, { candidate: message.position, promised: mine }) !== null;
  // A rival that deliberately waited, such as an uncertain voter, must not overtake this node now.
  if (behind || hasPreVoteQuorum(config, state)) return false;
  const ownPreference = { ...policyField(config, state.server), unapplied: state.unapplied };
  return (comparePreference(message, ownPreference) || (envelope.from < config.id ? -1 : 1)) < 0;
}

function preVoteRefusal(
  config: Config,
  state: State,
  heard: { readonly event: Received; readonly message: PreVote },
): Reason | null {
  const { event: { envelope, at }, message: ask } = heard;
  if (state.role === "leader") return { name: "leading", term: state.durable.term };
  if (state.role === "fencing") return { name: "server_closing" };
  if (state.role === "candidate" && ask.term <= state.term) {
    return { name: "standing", term: state.term };
  }
  return answerPreVote(config, state, { envelope, ask, at });
}

function vote(
  config: Config,
  state: State,
  event: Received,
  message: Vote,
): Step {
  const { request, at, envelope } = event;
  if (request === null) return [state, []];
  const refuse = (refused: Reason) => refuseVote(state, { request, term: message.term, refused });
  switch (state.role) {
    case "follower":
      return followerVote(config, state, { envelope, vote: message, request, at });
    case "candidate": {
      if (message.term <= state.durable.term) {
        return [state, [refuse({ name: "standing", term: state.durable.term })]];
      }
      const why = { name: "rival_standing", node: envelope.from, term: message.term } as const;
      const [follower, answers] = yieldToRival(config, state, { at, why });
      const [next, effects] = followerVote(config, follower, {
        envelope,
        vote: message,
        request,
        at,
      });
      return [next, [...answers, ...effects]];
    }
    case "leader": {
      const refusal = refuse({ name: "leading", term: state.durable.term });
      if (message.term <= state.durable.term || at < leaseEnd(config, state)) {
        return [state, [refusal]];
      }
      const why = { name: "later_term", node: envelope.from, term: message.term } as const;
      const [next, effects] = fenceServer(state, why);
      return [next, [...effects, refusal]];
    }
    case "fencing":
      return [state, [refuse({ name: "server_closing" })]];
  }
}

/**
 * Handles a forced failover. Without a majority the node is often a candidate, so it yields first.
 */
function override(
  config: Config,
  state: State,
  event: Received,
  message: OverrideRequest,
): Step {
  const { at, request, envelope: { from } } = event;
  if (state.role === "leader" && from !== config.id || state.role === "fencing") {
    return [state, reply(event, verdict(state, { name: "busy", role: state.role }))];
  }
  const why = { name: "majority_given_up" } as const;
  const [follower, answers] = state.role === "candidate"
    ? yieldToRival(config, state, { at, why })
    : [state, []];
  const [next, effects] = onForcedQuorum(config, follower, { message, from, request, at });
  return [next, [...answers, ...effects]];
}

/** Handles requests that are answered with a verdict or a resign reply. */
function request(
  config: Config,
  state: State,
  { event, message }: { readonly event: Received; readonly message: Request },
): Step {
  const { envelope: { from }, request, at } = event;
  const refuse = (reason: Reason): Step => [state, reply(event, verdict(state, reason))];
  if (message.kind === "takeover") {
    if (state.role !== "leader") return refuse({ name: "not_leading", role: state.role });
    return beginTransfer(config, state, { candidate: from, takeover: request, at });
  }
  if (state.role !== "follower") {
    const done = isBootstrapped(state.durable, message);
    return done
      ? [state, reply(event, verdict(state, null))]
      : refuse({ name: "busy", role: state.role });
  }
  switch (message.kind) {
    case "resign": {
      const follows = state.leader?.id === from && state.leader.term === message.term;
      const [known, written] = message.reverted
        ? onRevertNotice(config, state, { from, at })
        : [state, []];
      const [next, effects] = follows && request !== null
        ? onLeaderResigned(config, known, { term: message.term, request, at })
        : [known, reply(event, verdict(known, { name: "not_following", node: from }))];
      return [next, [...written, ...effects]];
    }
    case "transferGrant":
      return onTransferGrant(config, state, { grant: message, from, request, at });
    case "bootstrapReserve":
    case "bootstrapCancel":
    case "bootstrapStore":
    case "bootstrapStart":
      return onBootstrapMessage(config, state, { message, from, request, at });
  }
}

/** Handles replies to this node's requests. Replies to an earlier role or term are ignored. */
function onReply(
  config: Config,
  state: State,
  event: Received,
  message: Answer,
): Step {
  const { envelope: { from, member }, at } = event;
  switch (message.kind) {
    case "heartbeatReply":
      if (state.role !== "leader") return [state, []];
      return heartbeatAnswered(config, state, { from, member, reply: message, at });
    case "preVoteReply":
      if (state.role !== "candidate") return [state, []];
      return preVoteAnswered(config, state, { from, reply: message, at });
    case "voteReply":
      if (state.role !== "candidate") return [state, []];
      return voteAnswered(config, state, { from, member, reply: message, at });
    case "inventoryReply":
      return [state, []];
    case "resignReply":
      return resignAnswered(config, state, { from, reply: message, at });
    case "verdict":
      if (state.role === "candidate" && message.refusedName === "no_cluster") {
        return onVoterWithoutState(config, state, from, at);
      }
      // Only a refused takeover is answered here; an accepted one ends when this node is the
      // leader.
      return message.refused === null || state.role !== "follower"
        ? [state, []]
        : finishRequest(state, {
          kind: "campaign",
          refused: {
            name: "takeover_refused",
            cause: message.refused,
            reason: message.refusedName ?? null,
          },
        });
  }
}

function reply(event: Received, message: Message): readonly Effect[] {
  return event.request === null ? [] : [{ kind: "reply", request: event.request, message }];
}
