/** One line for a state, an event, an effect. Logs, status and scenarios share these words. */
import type { Effect } from "./effect.ts";
import type { Event } from "./event.ts";
import type { Message } from "./message.ts";
import type { Leader, State, Unfollowable } from "./state.ts";
import type { Config, NodeId, Replica } from "./types.ts";
import { replicates, unreplicableSet } from "./peer_status.ts";
import { isManaged } from "./managed.ts";
import { ineligibleReason } from "./eligibility.ts";
import { readOnlyBy } from "./errant.ts";
import type { Reason } from "./reason.ts";
import { reasonMessage } from "./reason_messages.ts";
import { counted, memberOf, otherVoters, quorum, voters } from "./quorum.ts";

/** The cycle's sentence: who I am, what I do, why not more. */
export function describe(config: Config, state: State): string {
  const because = state.why === null ? "" : `: ${reasonMessage(state.why)}`;
  const { term, membership } = state.durable;
  if (membership === null) {
    return `In no cluster yet: the agent only observes, and the server is not protected before "xenon cluster add"`;
  }
  if (!isManaged(state.durable)) {
    return `The cluster is not yet protected: "xenon cluster add" has not finished; repeat it if it failed`;
  }
  switch (state.role) {
    case "leader":
      return describeLeader(config, state) + because;
    case "candidate":
      return `Standing for term ${state.term}, ${state.phase}${because}`;
    case "fencing":
      if (state.lookBy !== null) return `No leader in term ${term}${because}`;
      return `Closing my server: ${reasonMessage(state.because)}`;
    case "follower": {
      const uncertain = state.durable.uncertain;
      if (state.durable.disabled) return "Disabled by an operator: I neither vote nor acknowledge";
      if (state.invalid !== null) {
        const unfit = ineligibleReason(config, state);
        if (unfit?.name === "acknowledged_only_here") {
          return `Not following ${state.leader?.id ?? "anybody"}: ${reasonMessage(unfit)}`;
        }
        return `Not following ${state.leader?.id ?? "anybody"}: ${unfollowable(state.invalid)}; ` +
          "this copy must be replaced: xenon mysql rebuildme";
      }
      if (state.why?.name === "left_out") return `Left out: ${reasonMessage(state.why)}`;
      if (state.leader === null) return `No leader in term ${term}${because}`;
      if (uncertain !== null) return `Following ${state.leader.id}, uncertain: ${uncertain}`;
      return `Following ${state.leader.id} in term ${state.leader.term}${because}`;
    }
  }
}

/** What stands behind that sentence; null where nothing keeps the node from doing its part. */
export function reasonOf(config: Config, state: State): Reason | null {
  const { membership, disabled, uncertain } = state.durable;
  if (membership === null) return { name: "no_cluster" };
  if (state.role === "fencing") return state.because;
  const follows = state.role === "follower" && state.leader !== null;
  const apart = state.role === "follower" && (disabled || state.invalid !== null);
  return apart || (follows && uncertain !== null) ? ineligibleReason(config, state) : state.why;
}

function unfollowable({ kind, set }: Unfollowable): string {
  return kind === "extra"
    ? `only here are ${set}`
    : `my server lacks ${set}, written under its own server_id, which replication never brings back`;
}

/** A leader names who is with it, and, while it cannot open, who keeps it waiting and why. */
function describeLeader(config: Config, state: Leader): string {
  const { term, membership } = state.durable;
  if (membership === null) return `Leading term ${term}`;
  const { n, k } = quorum(membership);
  const closed = state.stage !== "leading" && readOnlyBy(config, state) !== null;
  const doing = closed
    ? "Closed for writes, leading"
    : state.stage === "leading"
    ? "Leading"
    : "Opening the server for";
  const present = answering(config, state);
  const said = `${doing} term ${term}, ${present.length + 1} of ${n} voters with me`;
  if (closed || state.server.health !== "blocked") return said;
  const others = otherVoters(membership, config.id);
  const unable = others.flatMap((id) => {
    const because = present.includes(id) ? hindrance(config, state, id) : "it does not answer";
    return because === null ? [] : [`${id}: ${because}`];
  });
  return [`${said}, writes wait for ${counted(k, "acknowledgement")}`, ...unable].join("; ");
}

/** Why a voter that answers does not acknowledge; null for one that seems to, and for a witness. */
function hindrance(config: Config, state: Leader, id: NodeId): string | null {
  if (memberOf(state.durable.membership, id)?.kind === "witness") return null;
  const reply = state.replies[id];
  if (reply === undefined || reply.unfit !== null) return reply?.unfit ?? null;
  if (unreplicableSet(config, state, id) !== "") {
    return "it lacks transactions that the binary log here does not have";
  }
  return replicates(config, state, id) ? null : "it does not replicate from me";
}

/** The other voters that answered a recent heartbeat. */
export function answering(config: Config, state: Leader): readonly NodeId[] {
  const { membership } = state.durable;
  if (membership === null) return [];
  const lastSentAt = state.heartbeatAt - config.heartbeatMs;
  return voters(membership).map((voter) => voter.id).filter((id) =>
    id !== config.id && lastSentAt - (state.acks[id] ?? -Infinity) < config.leaseMs
  );
}

/** A state as scenarios print it. */
export function describeState(config: Config, state: State): string {
  const { term, votedFor } = state.durable;
  const where = state.role === "leader"
    ? ` ${state.stage}`
    : state.role === "candidate"
    ? ` ${state.phase}`
    : "";
  return `${state.role}${where} term=${term} voted=${votedFor ?? "-"} (${describe(config, state)})`;
}

/** An event in one line. */
export function describeEvent(event: Event): string {
  switch (event.kind) {
    case "received":
      return `received ${describeMessage(event.envelope.message)} from=${event.envelope.from}`;
    case "server":
      return `server ${event.view.health} held=${event.view.held} open=${event.view.open}`;
    default:
      return Object.entries(event).filter(([key]) => key !== "kind")
        .reduce((line, [key, value]) => `${line} ${key}=${text(value)}`, event.kind as string);
  }
}

/** An effect in one line. */
export function describeEffect(effect: Effect): string {
  switch (effect.kind) {
    case "persist": {
      const { term, votedFor, promised, membership, lastLeader } = effect.durable;
      const { disabled, resigned, uncertain, forgets, pause } = effect.durable;
      const last = lastLeader === null ? "-" : `${lastLeader.id}/${lastLeader.term}`;
      return `persist term=${term} votedFor=${votedFor ?? "-"} promised=${promised || "-"} ` +
        `epoch=${membership?.epoch ?? 0}${membership?.unsettled ? "?" : ""} lastLeader=${last}` +
        (resigned > 0 ? ` resigned=${resigned}` : "") + (disabled ? " disabled" : "") +
        (pause === null ? "" : ` pause=${pause.number}/${pause.until}`) +
        (uncertain === null ? "" : " uncertain") +
        (forgets.process === null && forgets.host === null ? "" : " loose");
    }
    case "send":
      return `send ${effect.to} ${describeMessage(effect.message)}`;
    case "reply":
      return `reply ${effect.request} ${describeMessage(effect.message)}`;
    case "follow": {
      const { following } = effect;
      if (following === null) return "follow nobody";
      const half = following.acknowledge ? "acknowledging" : "silently";
      const { source, term, replica } = following;
      return `follow ${source.id} term=${term} ${half}${sinceOf(replica)}`;
    }
    case "arrange": {
      const { op, k, cutOff, term } = effect;
      const whom = cutOff === null ? "-" : `${cutOff.id}${sinceOf(cutOff)}`;
      return `arrange op=${op} k=${k} cutOff=${whom} term=${term}`;
    }
    case "log":
      return `log ${effect.sentence}`;
    case "fence":
      return `fence op=${effect.op} why=${reasonMessage(effect.why)}`;
    case "answer": {
      const { request, refused, passing } = effect;
      const said = refused === null ? "-" : reasonMessage(refused);
      return `answer request=${request} refused=${said}${passing ? " passing=true" : ""}`;
    }
    default:
      return Object.entries(effect).filter(([key]) => key !== "kind")
        .reduce((line, [key, value]) => `${line} ${key}=${text(value)}`, effect.kind as string);
  }
}

function sinceOf({ since }: Replica): string {
  return since === 0 ? "" : ` since=${since}`;
}

/** A message in one line: kind, term and what decides. */
function describeMessage(message: Message): string {
  const shown = Object.entries(message).filter(([key, value]) =>
    !["kind", "refusedName", "unfitName"].includes(key) &&
    (typeof value !== "object" || value === null) &&
    (!["errant", "consented"].includes(key) || value === true) &&
    (!["unapplied", "applyingMs"].includes(key) || value !== 0) &&
    (key !== "trouble" || value !== null) && (!["loaded", "purged"].includes(key) || value !== "")
  );
  const words = shown.map(([key, value]) => `${key}=${text(value)}`);
  const spare = message.kind === "heartbeat" && message.forHeld?.spare === true;
  return [message.kind, ...words, ...spare ? ["spare"] : []].join(" ");
}

function text(value: unknown): string {
  if (value === null || value === "") return "-";
  return typeof value === "object" ? JSON.stringify(value) : String(value);
}
