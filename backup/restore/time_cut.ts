/**
 * Finds where a time divides the binary log. Commit times normally rise. If a clock has jumped,
 * the times that are evidently wrong are ignored, and any other contradiction is reported.
 *
 * The times of empty transactions contradict nothing. A server commits them at the present time,
 * between replicated transactions that keep their older times.
 */
import type { GtidSet } from "../../mysql/gtid.ts";
import { isFuture } from "../repository/clock_jumps.ts";
import { formatTime } from "./target.ts";

export interface TimeCutOptions {
  readonly at: number;
  /** No commit is later than `now`, and none after `at` is earlier than `from`. */
  readonly from: number;
  readonly now: number;
  /** By this host's clock alone, whereas `now` follows a primary whose clock is ahead. */
  readonly hostNow: number;
  /** MySQL 5.7 logs when a statement began, so the time of a slow one is early. */
  readonly hasCommitTimes: boolean;
}

/** The earliest and the latest time of consecutive transactions. */
export interface Span {
  readonly firstAt: number;
  readonly lastAt: number;
  /** Of a single transaction. */
  readonly gtid?: string;
  readonly isEmpty?: boolean;
}

interface Place {
  readonly before: GtidSet;
  readonly nextAt: number;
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
  /** The latest time before the cut. */
  keptUntil = -Infinity;
  readonly #options: TimeCutOptions;
  readonly #toleranceMs: number;
  /** At the first change that is later than the target. */
  #cut: Place | null = null;
  /** At the first of the later empty transactions since the last change. */
  #emptyCut: Place | null = null;
  /** The times after the cut that are later than the target. `lastAt` ignores the future. */
  #later = { firstAt: Infinity, lastAt: -Infinity };
  /** Transactions after the cut that are not later than the target, until the times pass it again. */
  #behind: Span | null = null;
  #jump: string | null = null;
  /** The transaction at which the times last pass the target after a jump. */
  #lastPass: string | undefined;
  #keptFutureAt: number | null = null;

  constructor(options: TimeCutOptions) {
    this.#options = options;
    this.#toleranceMs = options.hasCommitTimes ? skewMs : statementMs;
  }

  /** The transactions before the cut; null while all belong to the target. */
  get gtids(): GtidSet | null {
    return (this.#cut ?? this.#emptyCut)?.before ?? null;
  }

  /** Whether these transactions must be added one by one. */
  divides({ firstAt, lastAt }: Span): boolean {
    return firstAt <= this.#options.at && this.#options.at < lastAt;
  }

  /** Whether they should be added one by one, because it matters if they are empty. */
  dependsOn(span: Span): boolean {
    return span.firstAt > this.#options.at
      ? this.#cut === null || this.#behind !== null
      : this.divides(span) || (this.#behind === null && this.#isBehind(span));
  }

  /** In the order of the log. `before` returns the transactions that precede the span. */
  add(span: Span, before: () => GtidSet): void {
    if (span.firstAt <= this.#options.at) {
      if (!span.isEmpty) this.#addEarlier(span);
      return;
    }
    if (span.isEmpty) {
      if (this.#cut === null) this.#emptyCut ??= { before: before(), nextAt: span.firstAt };
      return;
    }
    this.#cut ??= { before: this.#emptyCut?.before ?? before(), nextAt: span.firstAt };
    if (this.#behind !== null && !this.#resumesAt(span.firstAt, this.#behind)) {
      this.#jump ??= goesBack(this.#later.lastAt, this.#behind.firstAt);
      this.#lastPass = span.gtid;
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
    const last = this.#behind ? "--latest" : this.#lastPass && `--before ${this.#lastPass}`;
    const other = last ? `, and ${last} includes the last one with an earlier time` : "";
    return `${time} is ambiguous because of ${cause}: the commit times ${jump}. ` +
      `Choose a transaction with xenon backup find; ${option}${other}`;
  }

  /** If the last kept transaction seems to be behind: the time that a kept change must exceed to prove it. */
  behindIfAfter({ lastKept }: Edges): number | null {
    if (lastKept === null || !this.#options.hasCommitTimes) return null;
    const nextAt = (this.#cut ?? this.#emptyCut)?.nextAt ?? Infinity;
    const gapMs = Math.min(this.keptUntil - lastKept.at, nextAt - this.keptUntil);
    return gapMs > skewMs ? lastKept.at + skewMs : null;
  }

  #addEarlier({ firstAt, lastAt }: Span): void {
    this.#emptyCut = null;
    if (this.#cut !== null && this.#later.lastAt === -Infinity) {
      this.#keptFutureAt ??= this.#later.firstAt;
      this.#later = { firstAt: Infinity, lastAt: -Infinity };
      this.#cut = null;
    }
    if (this.#cut === null) this.keptUntil = Math.max(this.keptUntil, lastAt);
    else if (this.#isBehind({ firstAt, lastAt })) {
      this.#behind = {
        firstAt: Math.min(firstAt, this.#behind?.firstAt ?? firstAt),
        lastAt: Math.max(lastAt, this.#behind?.lastAt ?? lastAt),
      };
    }
  }

  #isBehind({ lastAt }: Span): boolean {
    const plausibleFrom = this.#options.hasCommitTimes ? this.#options.from : this.keptUntil;
    return lastAt >= plausibleFrom && this.#later.lastAt - lastAt > this.#toleranceMs;
  }

  #resumesAt(at: number, behind: Span): boolean {
    const pauseMs = at - this.#later.lastAt;
    // If such pauses are usual, the clock may have been set back permanently.
    const usualMs = Math.max(pauseMs, this.#later.firstAt - this.keptUntil);
    return behind.lastAt <= this.keptUntil && pauseMs >= -this.#toleranceMs &&
      usualMs < resumeShare * (at - behind.lastAt);
  }

  /** A transaction with a wrong time beside the cut may belong on its other side. */
  #jumpAt(edges: Edges): string | null {
    const { at, now, hostNow } = this.#options;
    const nextAt = (this.#cut ?? this.#emptyCut)?.nextAt;
    // A target in this host's future is meant by the primary's clock.
    const present = isFuture(at, hostNow) ? now : Math.max(at, hostNow);
    if (nextAt !== undefined && nextAt - this.#later.firstAt > this.#toleranceMs) {
      return goesBack(nextAt, this.#later.firstAt);
    }
    if (nextAt !== undefined && isFuture(nextAt, present)) {
      return `go forward to ${formatTime(nextAt)}, which is in the future by this host's clock`;
    }
    return this.behindIfAfter(edges) === null ? null : goesBack(this.keptUntil, edges.lastKept!.at);
  }
}

function goesBack(from: number, to: number): string {
  return `go back from ${formatTime(from)} to ${formatTime(to)}`;
}
