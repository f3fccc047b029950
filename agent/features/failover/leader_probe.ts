/**
 * After a missed heartbeat, a follower probes the leader's port. A refused connection proves that
 * the agent is down, so the election can start before the timer expires.
 */
import type { State } from "../../../raft/state.ts";
import type { NodeId } from "../../../raft/types.ts";
import type { Clock, Peers } from "../../base/ports.ts";
import { callPeer } from "../../transport/rpc/call_peer.ts";

/** The probe interval. Only one probe runs at a time. */
const probeEveryMs = 50;
/** The probe timeout. A timeout proves nothing. */
const probeMs = 200;

export interface LeaderProbeOptions {
  readonly clock: Clock;
  readonly peers: Peers;
  readonly heartbeatMs: number;
  readonly state: () => State;
  readonly gone: (peer: NodeId) => void;
}

/** Active from the first heartbeat until `stop`. */
export class LeaderProbe {
  readonly #options: LeaderProbeOptions;
  #cancel: () => void = () => {};
  #probing = false;
  #stopped = false;

  constructor(options: LeaderProbeOptions) {
    this.#options = options;
  }

  /** A heartbeat arrived: sleep until the next one is overdue. */
  heard(): void {
    if (this.#probing) return;
    this.#cancel();
    this.#wait();
  }

  stop(): void {
    this.#stopped = true;
    this.#cancel();
  }

  #wait(): void {
    // Without a leader, sleep until `heard` is called.
    if (this.#stopped || this.#leader() === null) return;
    const waitMs = Math.max(probeEveryMs, this.#untilOverdueMs());
    this.#cancel = this.#options.clock.after(waitMs, () => {
      this.#probing = true;
      this.#probe().finally(() => {
        this.#probing = false;
        this.#wait();
      });
    });
  }

  /** Time until the next heartbeat is overdue. */
  #untilOverdueMs(): number {
    const { clock, heartbeatMs, state } = this.#options;
    const { leaderHeardAt } = state();
    return leaderHeardAt === null ? 0 : leaderHeardAt + 1.5 * heartbeatMs - clock.now();
  }

  #leader(): NodeId | null {
    const state = this.#options.state();
    return state.role === "follower" ? state.leader?.id ?? null : null;
  }

  async #probe(): Promise<void> {
    const { peers, gone } = this.#options;
    const id = this.#leader();
    if (id === null || this.#untilOverdueMs() > 0) return;
    const answer = await callPeer(peers, id, {
      method: "node.ping",
      params: {},
      deadlineMs: probeMs,
    });
    if ("failed" in answer && answer.failed.kind === "refused" && !this.#stopped) gone(id);
  }
}
