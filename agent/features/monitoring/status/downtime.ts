/**
 * Predicts the write downtime if the primary failed now: the election, the time for the winner to
 * apply its relay log, and for other replicas to receive what they lack, at the rates of the last
 * seconds. While clients write, any replica that keeps up in receiving may be the only one with the
 * last transaction. It must then win, whatever its backlog or priority, so the slowest one counts.
 */
import {
  acknowledges,
  isNeverPrimary,
  unreplicableSet,
} from "../../../../raft/roles/peer_status.ts";
import { answering } from "../../../../raft/describe.ts";
import { ackers, quorum, reducedCount, toleratedFailures } from "../../../../raft/model/quorum.ts";
import { isLeading, type Leader, type State } from "../../../../raft/model/state.ts";
import { staggerMs } from "../../../../raft/model/timing.ts";
import {
  type Config,
  EMPTY_POSITION,
  type Millis,
  type NodeId,
} from "../../../../raft/model/types.ts";
import { countIn } from "../../../../mysql/gtid.ts";
import { formatElapsed } from "../../../../lib/units.ts";

export interface PredictedDowntime {
  /** After the loss of the primary's host. */
  readonly ms: number;
  /** After an exit of its mysqld, which needs no election timeout. */
  readonly crashMs: number;
  readonly message: string;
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
/** The time assumed for a transaction until a replica's rate is known. */
const transactionMs = 0.5;
/** An applier that has been on one transaction for this long is blocked, or has a large one. */
const stalledMs = 1_000;

export class DowntimeEstimator {
  readonly #paces = new Map<NodeId, ApplyRate>();
  readonly #own = new ApplyRate();

  /**
   * Records a sample of the local server and, on the leader, of each replica. Returns how long the
   * local server needs to apply its relay log.
   */
  observe(state: State, own: RateSample, at: Millis): Millis {
    this.#own.observe(own, at);
    if (state.role !== "leader") this.#paces.clear();
    for (const [id, reply] of Object.entries(state.role === "leader" ? state.replies : {})) {
      const rate = this.#paces.get(id as NodeId) ?? new ApplyRate();
      this.#paces.set(id as NodeId, rate);
      rate.observe(reply, at);
    }
    return Math.round(this.#own.applyingMs());
  }

  /** Null if there is no writable primary, or no replica could take over. */
  now(config: Config, state: State): PredictedDowntime | null {
    const backlogs = this.#backlogs(config, state);
    if (backlogs === null) return null;
    const { best, possible, receiving, loweringMs } = backlogs;
    const worst = longest([best, ...possible]);
    // The earliest election timer; they are spread over a quarter of the stagger.
    const electionMs = config.electionMs + 0.1 * staggerMs(config) + loweringMs;
    // Appliers keep working during the election, but receivers need the new primary.
    const receivedMs = electionMs + receiving.ms;
    const totalMs = ({ ms }: Backlog) => Math.round(Math.max(receivedMs, ms) + openingMs);
    const ms = totalMs(worst);
    const range = ms > totalMs(best) + unreportedMs ? `${durationOf(totalMs(best))} to ` : "";
    const cause = worst.ms > receivedMs ? worst : receiving;
    const detail = ms > electionMs + openingMs + unreportedMs ? `: ${cause.what}` : "";
    const approximately = range === "" && ms >= longestMs ? "" : "about ";
    return {
      ms,
      crashMs: Math.round(longest([worst, receiving]).ms + openingMs),
      message: `${approximately}${range}${durationOf(ms)}${detail}`,
    };
  }

  /**
   * The backlog that the downtime budget limits. Null in the same cases as `now`. A stalled applier
   * counts only if no replica is better, because slower commits would not end the stall.
   */
  backlog(config: Config, state: State): Backlog | null {
    const backlogs = this.#backlogs(config, state);
    if (backlogs === null) return null;
    const { best, possible, receiving } = backlogs;
    return longest([receiving, best, ...possible.filter(({ stalled }) => !stalled)]);
  }

  #backlogs(config: Config, state: State): Backlogs | null {
    const { membership } = state.durable;
    if (!isLeading(state) || membership === null || membership.reduced) return null;
    const reachable = answering(config, state);
    if (toleratedFailures(membership, reachable.length + 1) < 1) return null;
    const replicas = ackers(membership)
      .filter(({ id }) => reachable.includes(id) && mayBeElected(config, state, id))
      .map(({ id }) => ({
        writable: !isNeverPrimary(state, id),
        applying: this.#applying(id, state),
        receiving: this.#receiving(config, id, state),
      }))
      .toSorted((one, other) =>
        byMs(one.receiving, other.receiving) || byMs(one.applying, other.applying)
      );
    const best = replicas.find(({ writable }) => writable);
    if (best === undefined) return null;
    // Once the writes have ended, replicas that lack nothing are equal, and the best one wins.
    const possible = replicas.filter(({ receiving }) =>
      receiving.ms < best.receiving.ms || receiving.left === 0 && this.#own.isGrowing
    );
    const { k } = quorum(membership);
    const lowers = replicas.length === k &&
      reducedCount(state.durable, config.minAcknowledgements) !== null;
    return {
      best: best.applying,
      possible: possible.map(({ applying }) => applying),
      // The winner has everything; k others must have it too before a write is acknowledged.
      receiving: replicas[k - Number(lowers)]?.receiving ?? idle,
      loweringMs: lowers ? 2 * config.heartbeatMs : 0,
    };
  }

  #applying(id: NodeId, state: Leader): ApplyBacklog {
    const { unapplied: left = 0, unappliedMs, applyingMs = 0 } = state.replies[id] ?? {};
    // The replica's own estimate is not reset by a change of leader.
    const ms = unappliedMs || this.#paces.get(id)?.applyingMs() || left * transactionMs;
    const purpose = isNeverPrimary(state, id)
      ? " before it can pass on transactions that only it may have"
      : "";
    const what = `${id} has ${left} received transactions to apply${purpose}`;
    return { ms, left, what, stalled: applyingMs > stalledMs || ms >= longestMs };
  }

  #receiving({ heartbeatMs }: Config, id: NodeId, state: Leader): Backlog {
    const rate = this.#paces.get(id);
    if (rate === undefined || state.replies[id]?.caughtUp === true) return idle;
    const seenAt = rate.seenAt ?? 0;
    const polledAt = seenAt - Math.max(answerAgeMs, 2 * heartbeatMs);
    const left = Math.max(0, this.#own.positionAt(polledAt) - rate.positionAt(seenAt));
    const ms = rate.receivingMs(left) || left * transactionMs;
    return { ms, left, what: `${id} has ${left} transactions to receive` };
  }
}

/** The backlog of one server. */
export interface Backlog {
  readonly ms: number;
  /** The number of transactions. */
  readonly left: number;
  readonly what: string;
}

interface ApplyBacklog extends Backlog {
  readonly stalled: boolean;
}

interface Backlogs {
  /** What the best candidate has to apply. */
  readonly best: ApplyBacklog;
  /** The same for each replica that may have a transaction that the best one lacks. */
  readonly possible: readonly ApplyBacklog[];
  /** What the term marker's last acknowledgement waits for. */
  readonly receiving: Backlog;
  /** How long the winner waits for the lost primary before it lowers its wait count. */
  readonly loweringMs: number;
}

const idle: Backlog = { ms: 0, left: 0, what: "" };

function byMs(left: Backlog, right: Backlog): number {
  return left.ms - right.ms;
}

function longest(backlogs: readonly Backlog[]): Backlog {
  return backlogs.toSorted(byMs).at(-1) ?? idle;
}

/** A node that is never writable may be elected to pass on its transactions. */
function mayBeElected(config: Config, state: Leader, id: NodeId): boolean {
  return (state.replies[id]?.ineligible === null || isNeverPrimary(state, id)) &&
    acknowledges(config, state, id) && unreplicableSet(config, state, id) === EMPTY_POSITION;
}

function durationOf(ms: number): string {
  return ms >= longestMs ? "an hour or more" : formatElapsed(ms);
}

// How fast a server receives and applies transactions, from the polls of the last seconds.

/** The executed plus retrieved GTID set, and how many of its transactions are not applied. */
interface RateSample {
  readonly position: string;
  readonly unapplied: number;
}

/** How many transactions a server had at one moment. */
interface Sample {
  readonly at: Millis;
  readonly position: number;
  readonly applied: number;
}

const windowMs = 5_000;
/** A shorter period gives no reliable rate. */
const knownMsMin = 1_000;
/** The upper bound of an estimate, used for a server that makes no progress. */
const longestMs = 3_600_000;

class ApplyRate {
  #samples: readonly Sample[] = [];
  /** GTID sets are long, and rarely change on an idle server. */
  #counted = { text: "", count: 0 };

  observe({ position: text, unapplied }: RateSample, at: Millis): void {
    if (text !== this.#counted.text) this.#counted = { text, count: countIn(text) };
    const position = this.#counted.count;
    // A server that has not been polled yet reports nothing, and a rewind or rebuild removes
    // transactions. Neither change is a rate.
    const kept = this.#samples.filter((sample) =>
      sample.at > at - windowMs && sample.position > 0 && sample.position <= position
    );
    this.#samples = [...kept, { at, position, applied: position - unapplied }];
  }

  /** The time of the last sample. */
  get seenAt(): Millis | null {
    return this.#samples.at(-1)?.at ?? null;
  }

  /** Whether the server got a transaction in the last seconds. */
  get isGrowing(): boolean {
    return this.#samples[0]?.position !== this.#samples.at(-1)?.position;
  }

  /** The number of transactions in the last sample up to that time. */
  positionAt(at: Millis): number {
    return this.#samples.findLast((sample) => sample.at <= at)?.position ?? 0;
  }

  /** How long it takes to receive `left` transactions. */
  receivingMs(left: number): Millis {
    const first = this.#samples[0];
    const last = this.#samples.at(-1);
    if (first === undefined || last === undefined) return 0;
    return timeFor(left, { done: last.position - first.position, ms: last.at - first.at });
  }

  /** How long it takes to apply the backlog. Only periods with a backlog show the apply rate. */
  applyingMs(): Millis {
    const last = this.#samples.at(-1);
    if (last === undefined || last.position === last.applied) return 0;
    let done = 0;
    let ms = 0;
    for (const [index, next] of this.#samples.entries()) {
      const before = this.#samples[index - 1];
      if (before === undefined || before.position === before.applied) continue;
      done += next.applied - before.applied;
      ms += next.at - before.at;
    }
    return timeFor(last.position - last.applied, { done, ms });
  }
}

/** Zero until the rate is known. */
function timeFor(left: number, by: { readonly done: number; readonly ms: Millis }): Millis {
  if (left === 0 || by.ms < knownMsMin) return 0;
  return by.done <= 0 ? longestMs : Math.min(longestMs, left * by.ms / by.done);
}
