/**
 * After a missed heartbeat, a follower probes the leader's port. A refused connection proves that
 * the agent is down, so the election can start before the timer expires.
 */
import type { NodeId } from "../../../../raft/model/types.ts";
import { callPeer } from "../../../transport/rpc/calls.ts";
import type { Context } from "../../context.ts";

/** The probe interval. Only one probe runs at a time. */
const probeEveryMs = 50;
/** The probe timeout. A timeout proves nothing. */
const probeMs = 200;

export type LeaderProbeOptions = Pick<Context, "config" | "post" | "clock" | "peers" | "state">;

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
    const { clock, config, state } = this.#options;
    const { leaderHeardAt } = state();
    return leaderHeardAt === null ? 0 : leaderHeardAt + 1.5 * config.raft.heartbeatMs - clock.now();
  }

  #leader(): NodeId | null {
    const state = this.#options.state();
    return state.role === "follower" ? state.leader?.id ?? null : null;
  }

  async #probe(): Promise<void> {
    const { clock, peers, post } = this.#options;
    const id = this.#leader();
    if (id === null || this.#untilOverdueMs() > 0) return;
    const answer = await callPeer(peers, id, {
      method: "node.ping",
      params: {},
      deadlineMs: probeMs,
    });
    if ("failed" in answer && answer.failed.kind === "refused" && !this.#stopped) {
      post({ kind: "peerGone", at: clock.now(), peer: id });
    }
  }
}
