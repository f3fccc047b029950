/**
 * A follower that misses a heartbeat knocks at the leader's door. "Connection refused" is the word of
 * the leader's host that its agent is gone: then nobody has to wait for the election timer.
 */
import type { State } from "../../raft/state.ts";
import type { NodeId } from "../../raft/types.ts";
import type { Clock, Peers } from "../ports.ts";
import { callPeer } from "../rpc/call_peer.ts";

/** How often a silent leader is knocked at; one call at a time. */
const knockEveryMs = 50;
/** A host that does not answer within this is not gone for certain. */
const knockMs = 200;

export interface LeaderProbeOptions {
  readonly clock: Clock;
  readonly peers: Peers;
  readonly heartbeatMs: number;
  readonly state: () => State;
  readonly gone: (peer: NodeId) => void;
}

/** Knocks from the first word of a leader until `stop`. */
export class LeaderProbe {
  readonly #options: LeaderProbeOptions;
  #cancel: () => void = () => {};
  #knocking = false;
  #stopped = false;

  constructor(options: LeaderProbeOptions) {
    this.#options = options;
  }

  /** The leader spoke: nobody has to wake before it could be late again. */
  heard(): void {
    if (this.#knocking) return;
    this.#cancel();
    this.#wait();
  }

  stop(): void {
    this.#stopped = true;
    this.#cancel();
  }

  #wait(): void {
    // Without a leader it sleeps until one is heard.
    if (this.#stopped || this.#leader() === null) return;
    // Nothing to do before the leader could be late.
    const waitMs = Math.max(knockEveryMs, this.#quietMs());
    this.#cancel = this.#options.clock.after(waitMs, () => {
      this.#knocking = true;
      this.#knock().finally(() => {
        this.#knocking = false;
        this.#wait();
      });
    });
  }

  /** How long the silence of the leader is still ordinary. */
  #quietMs(): number {
    const { clock, heartbeatMs, state } = this.#options;
    const { leaderHeardAt } = state();
    return leaderHeardAt === null ? 0 : leaderHeardAt + 1.5 * heartbeatMs - clock.now();
  }

  #leader(): NodeId | null {
    const state = this.#options.state();
    return state.role === "follower" ? state.leader?.id ?? null : null;
  }

  async #knock(): Promise<void> {
    const { peers, gone } = this.#options;
    const id = this.#leader();
    if (id === null || this.#quietMs() > 0) return;
    const answer = await callPeer(peers, id, {
      method: "node.ping",
      params: {},
      deadlineMs: knockMs,
    });
    if ("failed" in answer && answer.failed.kind === "refused" && !this.#stopped) gone(id);
  }
}
