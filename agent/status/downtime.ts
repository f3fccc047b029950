/**
 * Predicts the write downtime if the primary's host failed now: the election, then the time for the
 * winner to apply its relay log and for other replicas to receive what they lack, at the rates of
 * the last seconds. A node that is never writable counts too: it may be the only one with the last
 * transaction, and passes that on only after applying everything.
 */
import { acknowledges, isNeverPrimary, unreplicableSet } from "../../raft/peer_status.ts";
import { answering } from "../../raft/describe.ts";
import { ackers, quorum, toleratedFailures } from "../../raft/quorum.ts";
import { acceptsWrites, type Leader, type State } from "../../raft/state.ts";
import { type Config, EMPTY_POSITION, type Millis, type NodeId } from "../../raft/types.ts";
import { ApplyRate, longestMs, type RateSample } from "./apply_rate.ts";

export interface PredictedDowntime {
  readonly ms: number;
  readonly sentence: string;
}

/** A reply is as old as the poll before it, so it is compared with what the primary had then. */
const answerAgeMs = 500;
/**
 * From the vote to the first write if nothing is left to apply: the promotion, the term marker and
 * the virtual IP.
 */
export const openingMs = 200;
/** A backlog shorter than this is not mentioned. */
const unreportedMs = 500;

export class DowntimeEstimator {
  readonly #paces = new Map<NodeId, ApplyRate>();
  readonly #own = new ApplyRate();

  /**
   * Records a sample of the local server and, on the leader, of each replica. Returns how long the
   * local server needs to apply its relay log.
   */
  seen(state: State, own: RateSample, at: Millis): Millis {
    this.#own.seen(own, at);
    if (state.role !== "leader") {
      this.#paces.clear();
      return Math.round(this.#own.applyingMs());
    }
    for (const [id, reply] of Object.entries(state.replies)) {
      const rate = this.#paces.get(id as NodeId) ?? new ApplyRate();
      this.#paces.set(id as NodeId, rate);
      rate.seen(reply, at);
    }
    return 0;
  }

  /** Null if there is no writable primary, or no replica could take over. */
  now(config: Config, state: State): PredictedDowntime | null {
    const rest = this.backlog(config, state);
    if (rest === null) return null;
    // The earliest election timer; they are spread over a quarter of the timeout.
    const electionMs = 1.1 * config.electionMs;
    const ms = Math.max(electionMs, rest.ms) + openingMs;
    const because = rest.ms > electionMs + unreportedMs ? `: ${rest.what}` : "";
    return { ms: Math.round(ms), sentence: `${durationOf(ms)}${because}` };
  }

  /** The backlog that a failover would wait for longest. Null in the same cases as `now`. */
  backlog(config: Config, state: State): Backlog | null {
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
    // The winner has everything; k others must have it too before the first write is acknowledged.
    const receiving = able.map((id) => this.#receiving(id)).toSorted(byMs)[k] ?? idle;
    const handing = others.filter((id) => relaysOnly(config, state, id))
      .map((id) => this.#handing(id, state));
    return [receiving, applying, ...handing].toSorted(byMs).at(-1) ?? idle;
  }

  #applying(id: NodeId, state: Leader): Backlog {
    const left = state.replies[id]?.unapplied ?? 0;
    const ms = this.#paces.get(id)?.applyingMs() ?? 0;
    return { ms, left, what: `${id} has ${left} received transactions to apply` };
  }

  #handing(id: NodeId, state: Leader): Backlog {
    const { ms, left, what } = this.#applying(id, state);
    return { ms, left, what: `${what} before it can pass on transactions that only it may have` };
  }

  #receiving(id: NodeId): Backlog {
    const rate = this.#paces.get(id);
    const seenAt = rate?.seenAt ?? 0;
    const left = Math.max(
      0,
      this.#own.heldAt(seenAt - answerAgeMs) - (rate?.heldAt(seenAt) ?? 0),
    );
    return {
      ms: rate?.receivingMs(left) ?? 0,
      left,
      what: `${id} has ${left} transactions to receive`,
    };
  }
}

/** The backlog of one server. */
export interface Backlog {
  readonly ms: number;
  /** The number of transactions. */
  readonly left: number;
  readonly what: string;
}

const idle: Backlog = { ms: 0, left: 0, what: "" };

function byMs(left: Backlog, right: Backlog): number {
  return left.ms - right.ms;
}

function couldLead(config: Config, state: Leader, id: NodeId): boolean {
  return state.replies[id]?.unfit === null && isInReach(config, state, id);
}

/** True if it might be elected only to pass on its transactions. */
function relaysOnly(config: Config, state: Leader, id: NodeId): boolean {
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
