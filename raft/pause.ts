/**
 * A pause of failovers, while operators work on agents and hosts: no node takes over by itself.
 * It only leaves out what ends a leadership early or begins another one. No vote, no acknowledgement and no
 * promotion is judged in another way, so nothing that keeps writes safe depends on it, nor on any clock.
 */
import type { Event } from "./event.ts";
import type { PauseNotice, PreVote } from "./message.ts";
import type { Common, State } from "./state.ts";
import type { Config, Durable, Millis } from "./types.ts";
import { persisting, type Step } from "./common.ts";
import type { Reason } from "./reason.ts";
import { formatDuration } from "./reason_messages.ts";
import { electionTimer } from "./timing.ts";

/** Called before every event: a pause ends by itself, whoever is awake. */
export function pauseWatched(config: Config, state: State, at: Millis): Step {
  const { pause } = state.durable;
  const over = state.paused && pause !== null && at + state.dateAhead >= pause.until;
  return over ? pauseOver(config, state, at) : [state, []];
}

/**
 * Takes an operator's word over, from himself or from another node; the last one counts. How much of a pause is left
 * is the leader's to say: the clock of this host may have been wrong when its agent started.
 */
export function onPauseNotice(
  config: Config,
  state: State,
  heard: {
    readonly word: PauseNotice | undefined;
    readonly at: Millis;
    readonly fromLeader?: boolean;
  },
): Step {
  const { word, at, fromLeader = false } = heard;
  const known = state.durable.pause?.number ?? 0;
  if (word === undefined || word.number < known) return [state, []];
  if (word.number === known && !(fromLeader && differs(state, word, at))) return [state, []];
  const { number, reason, leftMs } = word;
  const durable: Durable = {
    ...state.durable,
    pause: { number, reason, until: at + state.dateAhead + leftMs },
  };
  const written = persisting(durable);
  if (leftMs > 0) {
    const because = reason === "" ? "" : `: ${reason}`;
    const sentence = `failovers are paused for ${formatDuration(leftMs)}${because}`;
    return [{ ...state, durable, paused: true }, [written, { kind: "log", sentence }]];
  }
  if (!state.paused) return [{ ...state, durable }, [written]];
  const [next, effects] = pauseOver(config, { ...state, durable }, at);
  return [next, [written, ...effects]];
}

/** Clocks and messages that are a little late are no difference. */
const agreedMs = 2_000;

function differs(state: State, { leftMs }: PauseNotice, at: Millis): boolean {
  const { pause } = state.durable;
  if (leftMs === 0 || pause === null) return state.paused;
  return Math.abs(at + state.dateAhead + leftMs - pause.until) > agreedMs;
}

function pauseOver(config: Config, state: State, at: Millis): Step {
  const said = [{
    kind: "log",
    sentence: "the pause has ended: automatic failover is enabled",
  }] as const;
  const next = { ...state, paused: false };
  if (next.role !== "follower") return [next, said];
  // A leader that was not heard for long, and only now looks at its lease, closes its server first.
  const [seed, electionAt] = electionTimer(config, next, at);
  return [{ ...next, seed, electionAt }, said];
}

/** An operator begins, changes or ends a pause. */
export function onPauseRequest(
  config: Config,
  state: State,
  { word, at, request }: Event & { readonly kind: "pause" },
): Step {
  const [next, effects] = onPauseNotice(config, state, { word, at });
  return [next, [...effects, { kind: "answer", request, refused: null }]];
}

/** What the other nodes are told with each message that may matter for it. */
export function pauseField(state: Common, at: Millis): { readonly pause?: PauseNotice } {
  const { pause } = state.durable;
  if (pause === null) return {};
  const { number, reason, until } = pause;
  return { pause: { number, reason, leftMs: Math.max(0, until - state.dateAhead - at) } };
}

/**
 * Why this node does not stand by itself in a pause; null when it may. The last leader may: nobody else waits
 * for its place. So may everybody who does not know of one, as after a hand-over that came to nothing.
 */
export function pauseRefusal(config: Config, { paused, durable }: Common): Reason | null {
  const { lastLeader } = durable;
  if (!paused || lastLeader === null || lastLeader.id === config.id) return null;
  return { name: "paused", node: lastLeader.id };
}

/** Whoever was away when the pause began hears of it before anybody votes for him. */
export function pauseUnknown({ paused, durable }: Common, ask: PreVote): Reason | null {
  const known = ask.pause?.number ?? 0;
  return paused && known < (durable.pause?.number ?? 0) ? { name: "pause_unknown" } : null;
}

/**
 * How long ago the pause ended in which the former leader may have been heard last, as its host keeps the virtual
 * address longer then; 0 while it lasts, null where it was heard later, or there was none.
 */
export function sincePause(config: Config, state: Common, at: Millis): Millis | null {
  const { lastLeader, pause } = state.durable;
  // What this host had of an earlier term is gone: a fence and each start of an agent remove it.
  if (pause === null || lastLeader?.id === config.id) return null;
  const endedAt = pause.until - state.dateAhead;
  // Its last renewal for the pause may have come just before the end, and its word just after it.
  if (state.leaderHeardAt !== null && state.leaderHeardAt >= endedAt + config.leaseMs) return null;
  return Math.max(0, at - endedAt);
}
