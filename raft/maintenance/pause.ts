/**
 * Pausing automatic failover for maintenance. A pause only suppresses the transitions that end a
 * leadership early or start a new one. The rules for votes, acknowledgements and promotions are
 * unchanged, so safety depends neither on the pause nor on any clock.
 */
import type { Event } from "../model/event.ts";
import type { PauseNotice, PreVote } from "../model/message.ts";
import { type Common, isReadOnly, type State } from "../model/state.ts";
import type { Config, Durable, Millis } from "../model/types.ts";
import { persisting, type Step } from "../roles/common.ts";
import type { Reason } from "../model/reason.ts";
import { formatDuration } from "../model/reason_messages.ts";
import { electionTimer } from "../model/timing.ts";

/** Called before every event, so that a pause expires on every node without a message. */
export function expirePause(config: Config, state: State, at: Millis): Step {
  const { pause } = state.durable;
  const over = state.paused && pause !== null && at + state.wallClockOffset >= pause.until;
  return over ? pauseOver(config, state, at) : [state, []];
}

/**
 * Adopts a pause notice from an operator or another node; the highest number wins. The leader's
 * remaining time is authoritative, because this host's clock may have been wrong when its agent
 * started.
 */
export function onPauseNotice(
  config: Config,
  state: State,
  heard: {
    readonly notice: PauseNotice | undefined;
    readonly at: Millis;
    readonly fromLeader?: boolean;
  },
): Step {
  const { notice, at, fromLeader = false } = heard;
  const known = state.durable.pause?.number ?? 0;
  if (notice === undefined || notice.number < known) return [state, []];
  if (notice.number === known && !(fromLeader && differs(state, notice, at))) return [state, []];
  const { number, reason, leftMs } = notice;
  const durable: Durable = {
    ...state.durable,
    pause: { number, reason, until: at + state.wallClockOffset + leftMs },
  };
  const written = persisting(durable);
  if (leftMs > 0) {
    const explanation = reason === "" ? "" : `: ${reason}`;
    const message = `failovers are paused for ${formatDuration(leftMs)}${explanation}`;
    return [{ ...state, durable, paused: true }, [written, { kind: "log", message }]];
  }
  if (!state.paused) return [{ ...state, durable }, [written]];
  const [next, effects] = pauseOver(config, { ...state, durable }, at);
  return [next, [written, ...effects]];
}

/** Tolerance for clock differences and message delays. */
const toleranceMs = 2_000;

function differs(state: State, { leftMs }: PauseNotice, at: Millis): boolean {
  const { pause } = state.durable;
  if (leftMs === 0 || pause === null) return state.paused;
  return Math.abs(at + state.wallClockOffset + leftMs - pause.until) > toleranceMs;
}

function pauseOver(config: Config, state: State, at: Millis): Step {
  const logged = [{
    kind: "log",
    message: "the pause has ended: automatic failover is enabled",
  }] as const;
  const next = { ...state, paused: false };
  if (next.role !== "follower") return [next, logged];
  // Restart the timer, so that a leader whose lease has expired can fence its server first.
  const [seed, electionAt] = electionTimer(config, next, at);
  return [{ ...next, seed, electionAt }, logged];
}

/** An operator starts, changes or ends a pause. */
export function onPauseRequest(
  config: Config,
  state: State,
  { notice, at, request }: Event & { readonly kind: "pause" },
): Step {
  const [next, effects] = onPauseNotice(config, state, { notice, at });
  return [next, [...effects, { kind: "answer", request, refused: null }]];
}

/** The pause notice attached to heartbeats, pre-votes and their replies. */
export function pauseField(state: Common, at: Millis): { readonly pause?: PauseNotice } {
  const { pause } = state.durable;
  if (pause === null) return {};
  const { number, reason, until } = pause;
  return { pause: { number, reason, leftMs: Math.max(0, until - state.wallClockOffset - at) } };
}

/**
 * Why this node does not campaign during a pause, or null. The last leader may campaign, and so may
 * a node that knows no last leader, for example after a failed switchover.
 */
export function pauseRefusal(config: Config, { paused, durable }: Common): Reason | null {
  const { lastLeader, votedFor, resigned, term } = durable;
  // The voters of a seeded leader cannot follow it until they are rebuilt, and must not undo the seed.
  const awaitsElected = isReadOnly(durable) && resigned < term - 1;
  const node = lastLeader?.id ?? (awaitsElected ? votedFor : null);
  return !paused || node === null || node === config.id ? null : { name: "paused", node };
}

/** A candidate that missed the start of the pause must learn of it before it gets a vote. */
export function pauseUnknown({ paused, durable }: Common, ask: PreVote): Reason | null {
  const known = ask.pause?.number ?? 0;
  return paused && known < (durable.pause?.number ?? 0) ? { name: "pause_unknown" } : null;
}

/**
 * Time since the end of a pause in which the former leader may have last been heard; its virtual IP
 * lease is longer during a pause. 0 while the pause lasts. Null if there was no pause or the leader
 * was heard after it.
 */
export function sincePause(config: Config, state: Common, at: Millis): Millis | null {
  const { lastLeader, pause, promotingTerm } = state.durable;
  // The last primary has already waited for the leases of all other hosts.
  const wasPrimary = lastLeader?.id === config.id && lastLeader.term !== promotingTerm;
  if (pause === null || wasPrimary) return null;
  const endedAt = pause.until - state.wallClockOffset;
  // The last long renewal may have come just before the end of the pause, and a heartbeat just
  // after. A leader in its promotion does not count: it may still have been waiting for that lease.
  if (state.primaryHeardAt >= endedAt + config.leaseMs) return null;
  return Math.max(0, at - endedAt);
}
