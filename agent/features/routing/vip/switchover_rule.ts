/** Decides when a primary that clients cannot reach switches over. The simulator runs this too. */
import { backoffMs } from "../../../../lib/backoff.ts";
import { hasAnswered } from "../../../../raft/roles/peer_status.ts";
import { failsPromotion } from "../../../../raft/election/priority.ts";
import { otherVoters } from "../../../../raft/model/quorum.ts";
import { isLeading, type Leader, type State } from "../../../../raft/model/state.ts";
import { successorsOf } from "../../../../raft/switchover/transfer.ts";
import type { Config, Millis, NodeId } from "../../../../raft/model/types.ts";
import { Durations } from "../../../diagnosis/checks/durations.ts";

/** The longest interval between two attempts, in election timeouts. */
const intervalMax = 20;

export class SwitchoverRule {
  readonly #better = new Durations<NodeId>();
  /** Kept across terms, so that a fault that follows the primary moves it less and less often. */
  #attempts = 0;
  #nextAt = -Infinity;
  /** The members that were asked during this fault. */
  readonly #asked = new Set<NodeId>();
  #candidates: readonly NodeId[] = [];

  /** The members from which `next` made its last choice. */
  get candidates(): readonly NodeId[] {
    return this.#candidates;
  }

  /**
   * Called for every poll. Returns the member to switch over to now, or null. Clients must have been
   * able to reach that member, and not this one, for a whole election timeout. Links that fail or
   * return at almost the same time therefore move nothing.
   */
  next(config: Config, state: State, at: Millis): NodeId | null {
    if (!isLeading(state) || state.server.reachable !== false) {
      this.#better.update([], at);
      this.#asked.clear();
      return null;
    }
    const since = this.#better.update(reachableVoters(config, state, at), at);
    if (state.paused || at < this.#nextAt) return null;
    const able = successorsOf(config, state, at)
      .filter(({ id, refused }) => refused === null && at - since(id) >= config.electionMs)
      .map(({ id }) => id);
    // A switchover can also fail after its target has accepted, so the members take turns.
    if (able.every((id) => this.#asked.has(id))) able.forEach((id) => this.#asked.delete(id));
    const target = able.find((id) => !this.#asked.has(id));
    if (target === undefined) return null;
    this.#asked.add(target);
    this.#candidates = able;
    const retry = { firstMs: config.electionMs, maxMs: intervalMax * config.electionMs };
    if (at - this.#nextAt > retry.maxMs) this.#attempts = 0;
    this.#nextAt = at + backoffMs(retry, this.#attempts++);
    return target;
  }
}

/** An agent that has just started does not report whether clients would reach it. */
function reachableVoters(config: Config, state: Leader, at: Millis): readonly NodeId[] {
  return otherVoters(state.durable.membership, config.id).filter((id) => {
    const reply = state.replies[id];
    return reply?.reachable && !failsPromotion(reply) && hasAnswered(config, state, { id, at });
  });
}
