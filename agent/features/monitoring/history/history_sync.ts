/**
 * Fetches the other members' history after each change of the leader, the read-only state or the
 * redundancy, so that any member can report it.
 */
import type { State } from "../../../../raft/model/state.ts";
import type { Membership } from "../../../../raft/model/types.ts";
import type { Clock } from "../../../ports.ts";
import type { Peers } from "../../../transport/rpc/calls.ts";
import type { HistoryEvent, LeadershipRecord } from "../../../schemas/history.ts";
import { callOrNull } from "../../peer_calls.ts";

/**
 * The first round comes before the new primary can count as hung, so that its cooldown is known. By
 * the second, the former leader's record is complete. Later rounds reach members that were down.
 */
const afterChangeMs = [500, 2_500, 10_000, 30_000] as const;
const laterMs = 600_000;
const answerMs = 2_000;

export interface HistorySyncOptions {
  readonly self: string;
  readonly clock: Pick<Clock, "after">;
  readonly peers: Peers;
  readonly add: (parts: readonly LeadershipRecord[]) => void;
  readonly addEvents: (events: readonly HistoryEvent[]) => void;
}

/** Idle until the first writable leader is known. */
export class HistorySync {
  readonly #options: HistorySyncOptions;
  #membership: Membership | null = null;
  #lastChange = "";
  #rounds = 0;
  #cancel = () => {};
  #stopped = false;

  constructor(options: HistorySyncOptions) {
    this.#options = options;
  }

  /** Called after every Raft event. */
  changed(state: State): void {
    this.#membership = state.durable.membership;
    const leader = writableLeader(state, this.#options.self);
    const { access, reduced } = this.#membership ?? {};
    const change = `${leader} ${access?.version} ${reduced?.since}`;
    if (leader === null || change === this.#lastChange) return;
    this.#lastChange = change;
    this.#rounds = 0;
    this.#next();
  }

  stop(): void {
    this.#stopped = true;
    this.#cancel();
  }

  #next(): void {
    if (this.#stopped) return;
    this.#cancel();
    this.#cancel = this.#options.clock.after(afterChangeMs[this.#rounds] ?? laterMs, () => {
      this.#rounds++;
      void this.#ask().then(() => this.#next());
    });
  }

  /** Ignores members that do not respond. */
  async #ask(): Promise<void> {
    const { peers, add, addEvents, self } = this.#options;
    const others = this.#membership?.members.filter(({ id }) => id !== self) ?? [];

    const call = { method: "node.history", params: {}, deadlineMs: answerMs } as const;
    await Promise.all(others.map(async ({ id }) => {
      const history = await callOrNull(peers, id, call);
      if (history === null) return;
      add(history.parts);
      addEvents(history.events);
    }));
  }
}

/** The writable leader and its term as one string, or null. */
export function writableLeader(state: State, self: string): string | null {
  if (state.role === "leader") {
    return state.stage === "leading" ? `${self} ${state.durable.term}` : null;
  }
  if (state.role !== "follower" || state.leader?.writable !== true) return null;
  return `${state.leader.id} ${state.leader.term}`;
}
