/**
 * Finds where a time divides the binary log. Commit times normally rise. If a clock has jumped,
 * the times that are evidently wrong are ignored, and any other contradiction is reported.
 */
import type { GtidSet } from "../../mysql/gtid.ts";
import { isFuture } from "../repository/clock_jumps.ts";
import { formatTime } from "./target.ts";

export interface TimeCutOptions {
  readonly at: number;
  /** No commit is later than `now`, and none after `at` is earlier than `from`. */
  readonly from: number;
  readonly now: number;
  /** MySQL 5.7 logs when a statement began, so the time of a slow one is early. */
  readonly hasCommitTimes: boolean;
}

/** The earliest and the latest time of consecutive transactions. */
interface Span {
  readonly firstAt: number;
  readonly lastAt: number;
}

/** The transactions on both sides of the cut; null if unknown. */
export type Edges = Readonly<
  Record<"lastKept" | "firstLeftOut", { readonly gtid: string; readonly at: number } | null>
>;

/** Members' clocks may differ by this much without the warning `clocks_differ`. */
const skewMs = 2_000;
/** Longer than the default innodb_lock_wait_timeout. */
const statementMs = 60_000;
/** A clock was only briefly behind if the times resume within this share of the jump. */
const resumeShare = 0.1;

export class TimeCut {
  /** The transactions before the cut; null while all belong to the target. */
  gtids: GtidSet | null = null;
  /** The latest time before the cut. */
  keptUntil = -Infinity;
  readonly #options: TimeCutOptions;
  readonly #toleranceMs: number;
  /** The times after the cut that are later than the target. `lastAt` ignores the future. */
  #later = { firstAt: Infinity, lastAt: -Infinity };
  /** Transactions after the cut that are not later than the target, until the times pass it again. */
  #behind: Span | null = null;
  #jump: string | null = null;
  #keptFutureAt: number | null = null;

  constructor(options: TimeCutOptions) {
    this.#options = options;
    this.#toleranceMs = options.hasCommitTimes ? skewMs : statementMs;
  }

  /** Whether these transactions must be added one by one. */
  divides({ firstAt, lastAt }: Span): boolean {
    return firstAt <= this.#options.at && this.#options.at < lastAt;
  }

  /** In the order of the log. `before` returns the transactions that precede the span. */
  add(span: Span, before: () => GtidSet): void {
    if (span.firstAt <= this.#options.at) return this.#addEarlier(span);
    this.gtids ??= before();
    if (this.#behind !== null && !this.#resumesAt(span.firstAt, this.#behind)) {
      this.#jump ??= goesBack(this.#later.lastAt, this.#behind.firstAt);
    }
    this.#behind = null;
    const past = [span.firstAt, span.lastAt].filter((at) => !isFuture(at, this.#options.now));
    this.#later = {
      firstAt: Math.min(this.#later.firstAt, span.firstAt),
      lastAt: Math.max(this.#later.lastAt, ...past),
    };
  }

  get warnings(): readonly string[] {
    return this.#keptFutureAt === null ? [] : [
      `the primary's clock jumped to ${formatTime(this.#keptFutureAt)} and back before the ` +
      "target, so transactions with such times are included",
    ];
  }

  /** Why the cut may be wrong, with the remedy; otherwise null. */
  problem(edges: Edges): string | null {
    const jump = this.#jump ??
      (this.#behind && goesBack(this.#later.lastAt, this.#behind.firstAt)) ?? this.#jumpAt(edges);
    if (jump === null) return null;
    const time = formatTime(this.#options.at);
    const cause = this.#options.hasCommitTimes ? "a clock jump" : "a clock jump or slow statement";
    const option = edges.firstLeftOut === null
      ? "--latest restores the newest point"
      : `--before ${edges.firstLeftOut.gtid} stops at the first one with a later time`;
    return `${time} is ambiguous because of ${cause}: the commit times ${jump}. ` +
      `Choose a transaction with xenon backup find; ${option}`;
  }

  #addEarlier({ firstAt, lastAt }: Span): void {
    if (this.gtids !== null && this.#later.lastAt === -Infinity) {
      this.#keptFutureAt ??= this.#later.firstAt;
      this.#later = { firstAt: Infinity, lastAt: -Infinity };
      this.gtids = null;
    }
    if (this.gtids === null) {
      this.keptUntil = Math.max(this.keptUntil, lastAt);
      return;
    }
    const plausibleFrom = this.#options.hasCommitTimes ? this.#options.from : this.keptUntil;
    if (lastAt >= plausibleFrom && this.#later.lastAt - lastAt > this.#toleranceMs) {
      this.#behind = {
        firstAt: Math.min(firstAt, this.#behind?.firstAt ?? firstAt),
        lastAt: Math.max(lastAt, this.#behind?.lastAt ?? lastAt),
      };
    }
  }

  #resumesAt(at: number, behind: Span): boolean {
    const pauseMs = at - this.#later.lastAt;
    // If such pauses are usual, the clock may have been set back for good.
    const usualMs = Math.max(pauseMs, this.#later.firstAt - this.keptUntil);
    return behind.lastAt <= this.keptUntil && pauseMs >= -this.#toleranceMs &&
      usualMs < resumeShare * (at - behind.lastAt);
  }

  /** A transaction with a wrong time beside the cut may belong on its other side. */
  #jumpAt({ lastKept, firstLeftOut }: Edges): string | null {
    const { now, hasCommitTimes } = this.#options;
    const nextAt = this.gtids === null ? undefined : firstLeftOut?.at;
    if (nextAt !== undefined && nextAt - this.#later.firstAt > this.#toleranceMs) {
      return goesBack(nextAt, this.#later.firstAt);
    }
    if (nextAt !== undefined && isFuture(nextAt, now)) {
      return `go forward to ${formatTime(nextAt)}, which is in the future`;
    }
    if (lastKept === null || !hasCommitTimes) return null;
    const gapsMs = [this.keptUntil - lastKept.at, (nextAt ?? Infinity) - this.keptUntil];
    return Math.min(...gapsMs) > skewMs ? goesBack(this.keptUntil, lastKept.at) : null;
  }
}

function goesBack(from: number, to: number): string {
  return `go back from ${formatTime(from)} to ${formatTime(to)}`;
}
