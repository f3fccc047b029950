/**
 * How long nobody could write if the leader's host died now: an election, and before its winner opens it applies
 * what it has received, while another one still receives what it lacks. Both are counted, and their pace is the
 * one of the last seconds. A node that never takes writes may alone hold the last one, and hands it on only when it has
 * applied all: every one of them counts.
 */
import { acknowledges, isNeverPrimary, unreplicableSet } from "../../raft/peer_status.ts";
import { answering } from "../../raft/describe.ts";
import { ackers, quorum, toleratedFailures } from "../../raft/quorum.ts";
import { acceptsWrites } from "../../raft/stage.ts";
import type { Leader, State } from "../../raft/state.ts";
import { type Config, EMPTY_POSITION, type Millis, type NodeId } from "../../raft/types.ts";
import { ApplyRate, longestMs, type RateSample } from "./apply_rate.ts";

export interface PredictedDowntime {
  readonly ms: number;
  readonly sentence: string;
}

/** An answer is as old as the look before it, so it is compared with what the leader had then. */
const answerAgeMs = 500;
/** From the vote to the first write where nothing is left to apply: statements, a marker, an address. */
const openingMs = 200;
/** What is left to do may take so long before anybody is told of it. */
const untoldMs = 500;

export class DowntimeEstimator {
  readonly #paces = new Map<NodeId, ApplyRate>();
  readonly #own = new ApplyRate();

  /**
   * Takes in what the own server has, and what a leader's followers had when theirs were looked at last. Gives how
   * long the own server will need for what it has received.
   */
  seen(state: State, own: RateSample, at: Millis): Millis {
    this.#own.seen(own, at);
    if (state.role !== "leader") {
      this.#paces.clear();
      return Math.round(this.#own.applyingMs());
    }
    for (const [id, reply] of Object.entries(state.replies)) {
      const pace = this.#paces.get(id as NodeId) ?? new ApplyRate();
      this.#paces.set(id as NodeId, pace);
      pace.seen(reply, at);
    }
    return 0;
  }

  /** Null while nobody could take over, or nobody leads. */
  now(config: Config, state: State): PredictedDowntime | null {
    const { membership } = state.durable;
    if (!acceptsWrites(state) || membership === null) return null;
    const { k } = quorum(membership);
    const others = ackers(membership).map(({ id }) => id).filter((id) => id !== config.id);
    const able = others.filter((id) => couldLead(config, state, id));
    if (
      able.length === 0 || toleratedFailures(membership, answering(config, state).length + 1) < 1
    ) {
      return null;
    }
    const applying = able.map((id) => this.#applying(id, state)).toSorted(byMs)[0] ?? idle;
    // The winner has everything; so many others must have it too before the first write is confirmed.
    const receiving = able.map((id) => this.#receiving(id)).toSorted(byMs)[k] ?? idle;
    const handing = others.filter((id) => handsOn(config, state, id))
      .map((id) => this.#handing(id, state));
    const rest = [receiving, applying, ...handing].toSorted(byMs).at(-1) ?? idle;
    // The first of the timers, which are spread over a quarter of it.
    const electionMs = 1.1 * config.electionMs;
    const ms = Math.max(electionMs, rest.ms) + openingMs;
    const because = rest.ms > electionMs + untoldMs ? `: ${rest.what}` : "";
    return { ms: Math.round(ms), sentence: `${durationOf(ms)}${because}` };
  }

  #applying(id: NodeId, state: Leader): Rest {
    const left = state.replies[id]?.unapplied ?? 0;
    const ms = this.#paces.get(id)?.applyingMs() ?? 0;
    return { ms, what: `${id} has ${left} received transactions to apply` };
  }

  #handing(id: NodeId, state: Leader): Rest {
    const { ms, what } = this.#applying(id, state);
    return { ms, what: `${what} before it can hand on what only it may hold` };
  }

  #receiving(id: NodeId): Rest {
    const pace = this.#paces.get(id);
    const seenAt = pace?.seenAt ?? 0;
    const left = Math.max(
      0,
      this.#own.heldAt(seenAt - answerAgeMs) - (pace?.heldAt(seenAt) ?? 0),
    );
    return {
      ms: pace?.receivingMs(left) ?? 0,
      what: `${id} has ${left} transactions to receive`,
    };
  }
}

/** What one server still has to do. */
interface Rest {
  readonly ms: number;
  readonly what: string;
}

const idle: Rest = { ms: 0, what: "" };

function byMs(left: Rest, right: Rest): number {
  return left.ms - right.ms;
}

function couldLead(config: Config, state: Leader, id: NodeId): boolean {
  return state.replies[id]?.unfit === null && isInReach(config, state, id);
}

/** Might it be elected to hand over only? */
function handsOn(config: Config, state: Leader, id: NodeId): boolean {
  return isNeverPrimary(state, id) && isInReach(config, state, id);
}

function isInReach(config: Config, state: Leader, id: NodeId): boolean {
  return acknowledges(config, state, id) && unreplicableSet(config, state, id) === EMPTY_POSITION;
}

function durationOf(ms: number): string {
  if (ms >= longestMs) return "an hour or more";
  const seconds = ms / 1_000;
  return `about ${seconds < 10 ? seconds.toFixed(1) : Math.round(seconds)} s`;
}
