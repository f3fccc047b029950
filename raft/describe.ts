/** One-line descriptions of states, events and effects, used by logs, status and scenario tests. */
import type { Effect } from "./model/effect.ts";
import type { Event } from "./model/event.ts";
import type { Message } from "./model/message.ts";
import {
  awaitedCount,
  gtidFault,
  isManaged,
  type Leader,
  type State,
  type Unfollowable,
} from "./model/state.ts";
import type { Config, Millis, NodeId, Replica } from "./model/types.ts";
import { replicates, unreplicableSet } from "./roles/peer_status.ts";
import { ineligibleReason } from "./election/eligibility.ts";
import { voterRefusal } from "./election/vote.ts";
import { readOnlyBy } from "./data/errant.ts";
import type { Reason } from "./model/reason.ts";
import { reasonMessage } from "./model/reason_messages.ts";
import { leaseEnd } from "./model/timing.ts";
import { counted, isLowered, memberOf, otherVoters, quorum, voters } from "./model/quorum.ts";

/** The node's status message: its role, its activity and anything that blocks it. */
export function describe(config: Config, state: State): string {
  const reason = state.why === null ? "" : `: ${reasonMessage(state.why)}`;
  const { term, membership } = state.durable;
  if (membership === null) {
    return `Not in a cluster yet: the agent only monitors MySQL, and there is no failover until "xenon cluster add" is run`;
  }
  if (!isManaged(state.durable)) {
    return `The cluster is not yet protected: "xenon cluster add" has not finished; repeat it if it failed`;
  }
  switch (state.role) {
    case "leader":
      return describeLeader(config, state) + reason;
    case "candidate":
      return `Candidate in term ${state.term}, ${phaseLabels[state.phase]}${reason}`;
    case "fencing":
      if (state.pollDeadline !== null) return `No leader in term ${term}${reason}`;
      return `Fencing MySQL: ${reasonMessage(state.reason)}`;
    case "follower": {
      const uncertain = state.durable.uncertain;
      if (state.durable.disabled) {
        return "Disabled by an operator: this node does not vote or acknowledge writes";
      }
      if (state.invalid !== null) {
        const ineligible = ineligibleReason(config, state);
        const fault = gtidFault(state.durable);
        const hasOnlyCopy = ["acknowledged_only_here", "gtids_reused"].includes(
          ineligible?.name ?? "",
        );
        if (ineligible && (hasOnlyCopy || fault !== null)) {
          return `Not following ${state.leader?.id ?? "a leader"}: ${reasonMessage(ineligible)}`;
        }
        // A rebuild alone would not make it a member again.
        const advice = voterRefusal(config, state.durable)?.name === "state_file_new"
          ? "it has lost its state file too: run xenon why"
          : "rebuild this replica: xenon mysql rebuildme --force";
        return `Not following ${state.leader?.id ?? "a leader"}: ${unfollowable(state.invalid)}; ` +
          advice;
      }
      if (state.why?.name === "left_out") return `Not a member: ${reasonMessage(state.why)}`;
      if (state.leader === null) return `No leader in term ${term}${reason}`;
      if (uncertain !== null) return `Following ${state.leader.id}, uncertain: ${uncertain}`;
      return `Following ${state.leader.id} in term ${state.leader.term}${reason}`;
    }
  }
}

const phaseLabels = {
  preVoting: "requesting pre-votes",
  stoppingReceiver: "stopping the replication receiver",
  voting: "requesting votes",
} as const;

/** The reason behind the status message, or null if nothing blocks the node. */
export function reasonOf(config: Config, state: State): Reason | null {
  const { membership, disabled, uncertain } = state.durable;
  if (membership === null) return { name: "no_cluster" };
  if (state.role === "fencing") return state.reason;
  if (
    state.role === "leader" && !state.paused &&
    leaseEnd(config, state) <= lastHeartbeatAt(config, state)
  ) {
    return { name: "quorum_silent", ms: config.leaseMs };
  }
  const follows = state.role === "follower" && state.leader !== null;
  const excluded = state.role === "follower" && (disabled || state.invalid !== null);
  return excluded || (follows && uncertain !== null) ? ineligibleReason(config, state) : state.why;
}

function unfollowable({ kind, set }: Unfollowable): string {
  return kind === "extra"
    ? `only this server has ${set}`
    : `this server lacks ${set}, which replication skips because they carry its own server_id`;
}

/**
 * Reports the reachable voters and, if commits are blocked, why each voter does not acknowledge.
 */
function describeLeader(config: Config, state: Leader): string {
  const { term, membership } = state.durable;
  if (membership === null) return `Leading term ${term}`;
  const { n } = quorum(membership);
  const closed = state.stage !== "leading" && readOnlyBy(config, state) !== null;
  const stage = state.stage === "leading" ? "Leading" : "Promoting MySQL for";
  const activity = closed ? "Read-only, leading" : stage;
  const reachable = answering(config, state);
  const summary = `${activity} term ${term}, ${reachable.length + 1} of ${n} voters reachable`;
  const k = awaitedCount(state);
  if (closed || state.server.health !== "blocked" || state.change?.stage === "lowering") {
    return summary;
  }
  const others = otherVoters(membership, config.id);
  const unable = others.flatMap((id) => {
    const reason = reachable.includes(id)
      ? acknowledgementBlocker(config, state, id)
      : "unreachable";
    return reason === null ? [] : [`${id}: ${reason}`];
  });
  return [`${summary}, writes wait for ${counted(k, "acknowledgement")}`, ...unable].join("; ");
}

/** Why a reachable voter does not acknowledge. Null if it appears to, or if it is a witness. */
function acknowledgementBlocker(config: Config, state: Leader, id: NodeId): string | null {
  if (memberOf(state.durable.membership, id)?.kind === "witness") return null;
  const reply = state.replies[id];
  if (reply === undefined || reply.ineligible !== null) return reply?.ineligible ?? null;
  if (unreplicableSet(config, state, id) !== "") {
    return "lacks transactions that the primary's binary log does not have";
  }
  return replicates(config, state, id) ? null : "not replicating from the primary";
}

/** The other voters that answered a recent heartbeat. */
export function answering(config: Config, state: Leader): readonly NodeId[] {
  const { membership } = state.durable;
  if (membership === null) return [];
  const lastSentAt = lastHeartbeatAt(config, state);
  return voters(membership).map((voter) => voter.id).filter((id) =>
    id !== config.id && lastSentAt - (state.acks[id] ?? -Infinity) < config.leaseMs
  );
}

function lastHeartbeatAt(config: Config, state: Leader): Millis {
  return state.heartbeatAt - config.heartbeatMs;
}

/** Formats a state for scenario files. */
export function describeState(config: Config, state: State): string {
  const { term, votedFor } = state.durable;
  const role = describeRole(state);
  return `${role} term=${term} voted=${votedFor ?? "-"} (${describe(config, state)})`;
}

function describeRole(state: State): string {
  if (state.role === "leader") return `leader ${state.stage}`;
  if (state.role === "candidate") return `candidate ${state.phase}`;
  return state.role;
}

/** Formats an event as one line. */
export function describeEvent(event: Event): string {
  switch (event.kind) {
    case "received":
      return `received ${describeMessage(event.envelope.message)} from=${event.envelope.from}`;
    case "server":
      return `server ${event.view.health} position=${event.view.position} superWritable=${event.view.superWritable}`;
    default:
      return Object.entries(event).filter(([key]) => key !== "kind")
        .reduce((line, [key, value]) => `${line} ${key}=${text(value)}`, event.kind as string);
  }
}

/** Formats an effect as one line. */
export function describeEffect(effect: Effect): string {
  switch (effect.kind) {
    case "persist": {
      const { term, votedFor, promised, membership, lastLeader } = effect.durable;
      const { disabled, resigned, uncertain, bound, rebuilding, forgets, pause } = effect.durable;
      const last = lastLeader === null ? "-" : `${lastLeader.id}/${lastLeader.term}`;
      return `persist term=${term} votedFor=${votedFor ?? "-"} promised=${promised || "-"} ` +
        `epoch=${membership?.epoch ?? 0}${membership?.unsettled ? "?" : ""} lastLeader=${last}` +
        (membership?.reduced ? ` reduced=${membership.reduced.leader}` : "") +
        (isLowered(effect.durable) ? " lowered" : "") +
        (resigned > 0 ? ` resigned=${resigned}` : "") + (disabled ? " disabled" : "") +
        (pause === null ? "" : ` pause=${pause.number}/${pause.until}`) +
        (uncertain === null ? "" : " uncertain") +
        (effect.durable.reverted?.wasWritable ? " wasWritable" : "") +
        (bound === undefined ? "" : ` bound=${bound}`) + (rebuilding ? " rebuilding" : "") +
        (forgets.process === null && forgets.host === null ? "" : " loose") +
        (effect.background ? " background" : "");
    }
    case "send":
      return `send ${effect.to} ${describeMessage(effect.message)}`;
    case "reply":
      return `reply ${effect.request} ${describeMessage(effect.message)}`;
    case "follow": {
      const { following } = effect;
      if (following === null) return "stop following";
      const mode = following.acknowledge ? "acknowledging" : "silently";
      const { source, term, replica } = following;
      return `follow ${source.id} term=${term} ${mode}${sinceOf(replica)}`;
    }
    case "setWaitCount": {
      const { op, k, revoke, term } = effect;
      const revoked = revoke === null ? "-" : `${revoke.id}${sinceOf(revoke)}`;
      return `setWaitCount op=${op} k=${k} revoke=${revoked} term=${term}`;
    }
    case "log":
      return `log ${effect.message}`;
    case "fence":
      return `fence op=${effect.op} reason=${reasonMessage(effect.reason)}`;
    case "answer": {
      const { request, refused, temporary } = effect;
      const summary = refused === null ? "-" : reasonMessage(refused);
      return `answer request=${request} refused=${summary}${temporary ? " temporary=true" : ""}`;
    }
    default:
      return Object.entries(effect).filter(([key]) => key !== "kind")
        .reduce((line, [key, value]) => `${line} ${key}=${text(value)}`, effect.kind as string);
  }
}

function sinceOf({ since }: Replica): string {
  return since === 0 ? "" : ` since=${since}`;
}

/** Formats a message as one line, omitting nested objects and default values. */
function describeMessage(message: Message): string {
  const shown = Object.entries(message).filter(([key, value]) =>
    !["kind", "refusedName", "ineligibleName", "minAcknowledgements", "origin", "inPair"].includes(
      key,
    ) &&
    (typeof value !== "object" || value === null) &&
    (!["errant", "transferGranted"].includes(key) || value === true) &&
    (!["unapplied", "applyingMs"].includes(key) || value !== 0) &&
    (key !== "healthWarning" || value !== null) &&
    (!["loaded", "purged"].includes(key) || value !== "")
  );
  const fields = shown.map(([key, value]) => `${key}=${text(value)}`);
  const spare = message.kind === "heartbeat" && message.forHeld?.spare === true;
  return [message.kind, ...fields, ...spare ? ["spare"] : []].join(" ");
}

function text(value: unknown): string {
  if (value === null || value === "") return "-";
  return typeof value === "object" ? JSON.stringify(value) : String(value);
}
