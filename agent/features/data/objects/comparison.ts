/**
 * Schedules a replica's comparison of its objects with the primary's, and keeps the result for
 * status, elections and switchovers.
 */
import { atMost } from "../../../../lib/clock.ts";
import { reminders, type Waiter } from "../../../../lib/long_work.ts";
import { messageOf } from "../../../../lib/text.ts";
import {
  compareKind,
  compareTables,
  type KindResult,
  type Pair,
} from "../../../../mysql/objects/compare.ts";
import { isReplicated, type Kind, kinds } from "../../../../mysql/objects/kinds.ts";
import { PasswordComparison } from "../../../../mysql/objects/passwords.ts";
import { BehindError } from "../../../../mysql/objects/read.ts";
import type { Params } from "../../../schemas/methods.ts";
import type { ObjectReport, Start } from "../../../schemas/objects.ts";
import {
  describeObjects,
  differenceGroups,
  notCompared,
  objectWarnings,
  obstacleGroups,
} from "../../../diagnosis/checks/objects.ts";
import type { Context } from "../../context.ts";
import { remedyOf } from "../../../diagnosis/registry/finding.ts";

export interface Replica {
  readonly primary: string;
  /** Changes with the term and the mysqld process. */
  readonly epoch: string;
}

export interface ComparisonOptions extends Pick<Context, "self" | "clock" | "reportFindings"> {
  /** Null unless this node is a running replica. */
  readonly replica: () => Replica | null;
  readonly openPair: (primary: string) => Promise<Pair & { readonly sameSeries: boolean }>;
}

type Result = KindResult & { readonly failure: string | null };

/** The pause after a kind is at least `ms`, and at least `factor` times as long as it took. */
const pauses = {
  equal: { ms: 600_000, factor: 500 },
  /** No SET sql_log_bin announces a change of these kinds. */
  notReplicated: { ms: 45_000, factor: 100 },
  /** After a difference or a failure. */
  unsettled: { ms: 30_000, factor: 100 },
  requested: { ms: 0, factor: 10 },
};
const pauseMsMax = 3_600_000;
const quickMs = 1_000;
const successorMs = 3_000;
const checkMs = 1_000;
const reminderMs = 10_000;
/** Keeps the report within the size of a response. */
const reportCharactersMax = 600_000;

export class ObjectComparison {
  readonly #options: ComparisonOptions;
  readonly #results = new Map<Kind, Result>();
  readonly #lastRuns = new Map<Kind, { readonly endedAt: number; readonly tookMs: number }>();
  /** How long a kind usually takes. One run under load, or with differences, adds only 1 s. */
  readonly #usualMs = new Map<Kind, number>();
  /** A kind has no entry while it is being compared, so that a request made meanwhile is kept. */
  readonly #dueAt = new Map<Kind, number>();
  /** The missing objects that a copy has failed to create, by their keys in JSON. */
  readonly #refused = new Map<Kind, ReadonlySet<string>>();
  /** The kinds with which clients would be affected. They outlast the primary, for the election. */
  readonly #obstacles = new Set<Kind>();
  /** The kinds that a switchover has asked for, or that a session may have changed on the primary. */
  readonly #awaited = new Set<Kind>();
  #replica: Replica | null = null;
  #earlier: NonNullable<ObjectReport["earlier"]> = [];
  #passwords = new PasswordComparison();
  #sameSeries = true;
  #running: Promise<void> | null = null;
  #lastKind: Kind | null = null;

  constructor(options: ComparisonOptions) {
    this.#options = options;
  }

  /** Whether applications would get other results with this server as the primary. */
  get differs(): boolean {
    return this.#obstacles.size > 0;
  }

  /** This server is the primary, so the others are compared with it. */
  becamePrimary(): void {
    this.#obstacles.clear();
  }

  /** Compares the kinds that are due. A new primary makes all of them due. Never rejects. */
  runDue(): Promise<void> {
    return this.#running ??= this.#run().finally(() => this.#running = null);
  }

  /** Called for every poll, so that the comparison with a new primary starts soon. */
  observe(): void {
    if (this.#options.replica()?.epoch !== this.#replica?.epoch) void this.runDue();
  }

  /**
   * Returns the result so far if the comparison takes longer than `waitMs`. What is still missing of
   * the kinds in `notCopied` could not be copied.
   */
  async request(
    start: Start,
    waitMs: number,
    notCopied: readonly string[] = [],
  ): Promise<ObjectReport> {
    for (const kind of kinds) {
      if (notCopied.includes(kind)) {
        this.#refused.set(kind, missingKeys(this.#results.get(kind)));
        this.#publish(this.#replica);
      }
      const isQuick = (this.#lastRuns.get(kind)?.tookMs ?? 0) < quickMs;
      const isDue = start === "successor"
        ? !this.#isSlow(kind) || this.#obstacles.has(kind) || this.#awaited.has(kind)
        : start === "all" || start === "quick" && isQuick;
      if (isDue) this.#dueAt.set(kind, -Infinity);
      if (start === "soon") this.#schedule(kind, "requested");
      if (start === "soon" || start === "successor" && isDue) this.#awaited.add(kind);
    }
    await atMost(waitMs, this.#options.clock, this.runDue());
    return this.#report();
  }

  /** The same for a caller who may leave. A switchover waits only for the kinds that it needs. */
  async follow(
    { start, waitMs, refused }: Params<"objects.compare">,
    { signal, report }: Waiter,
  ): Promise<ObjectReport> {
    const { clock, self } = this.#options;
    using _reminders = reminders(
      clock,
      reminderMs,
      (seconds) =>
        report(
          `${self} has been comparing objects for ${seconds} s, now of the kind ${this.#lastKind}`,
        ),
    );
    let result = await this.request(start, Math.min(waitMs, checkMs), refused);
    for (let ms = checkMs; ms < waitMs && !signal.aborted; ms += checkMs) {
      if (!(start === "successor" ? result.awaited : result.running)) break;
      result = await this.request(result.running ? "none" : start, checkMs);
    }
    return result;
  }

  async #run(): Promise<void> {
    for (let replica = this.#refresh(); replica !== null; replica = this.#refresh()) {
      const now = this.#options.clock.now();
      const due = kinds.filter((kind) => (this.#dueAt.get(kind) ?? now) <= now);
      if (due.length === 0) return;
      const slow = due.filter((kind) => this.#isSlow(kind));
      await this.#compare(replica, [...due.filter((kind) => !slow.includes(kind)), ...slow]);
    }
  }

  #isSlow(kind: Kind): boolean {
    return (this.#usualMs.get(kind) ?? 0) >= successorMs;
  }

  /** Sets aside results that refer to another primary or server. */
  #refresh(): Replica | null {
    const replica = this.#options.replica();
    if (replica?.epoch !== this.#replica?.epoch) {
      const primary = this.#replica?.primary ?? "";
      const found = differenceGroups(this.#report()).filter(({ isNote }) => !isNote)
        .map((group) => ({
          primary,
          kind: group.kind,
          state: group.state,
          objects: describeObjects(group),
        }));
      this.#earlier = [...this.#earlier, ...found];
      this.#passwords = new PasswordComparison();
      this.#results.clear();
      for (const kind of kinds) this.#schedule(kind, "requested");
      this.#publish(replica);
    }
    return this.#replica = replica;
  }

  async #compare(replica: Replica, due: readonly Kind[]): Promise<void> {
    const { clock, openPair } = this.#options;
    const isCurrent = () => this.#options.replica()?.epoch === replica.epoch;
    let opening: ReturnType<typeof openPair> | undefined;
    for (const kind of due) {
      this.#dueAt.delete(kind);
      this.#lastKind = kind;
      let startedAt = clock.now();
      const before = this.#results.get(kind) ?? { differences: [], partial: false };
      let result: Result;
      try {
        const pair = await (opening ??= openPair(replica.primary));
        this.#sameSeries = pair.sameSeries;
        result = { ...await this.#compareKind(pair, kind, before), failure: null };
      } catch (error) {
        // Waiting puts no load on the servers.
        if (error instanceof BehindError) startedAt += error.waitedMs;
        result = { ...before, failure: messageOf(error) };
      }
      if (!isCurrent()) return;
      this.#results.set(kind, result);
      if (result.failure === null) this.#noteObstacles(kind, result);
      const refused = this.#refused.get(kind);
      if (refused && result.failure === null) {
        this.#refused.set(kind, refused.intersection(missingKeys(result)));
      }
      const tookMs = clock.now() - startedAt;
      this.#lastRuns.set(kind, { endedAt: clock.now(), tookMs });
      this.#usualMs.set(kind, Math.min(tookMs, (this.#usualMs.get(kind) ?? Infinity) + quickMs));
      if (!this.#dueAt.has(kind)) this.#awaited.delete(kind);
      this.#schedule(kind, pauseAfter(kind, result));
      if (result.failure === null) this.#earlier = this.#earlier.filter((one) => one.kind !== kind);
      if (result.differences.length > before.differences.length) this.#publish(replica);
    }
    this.#publish(replica);
  }

  #compareKind(pair: Pair, kind: Kind, { differences }: KindResult): Promise<KindResult> {
    if (kind === "password") return this.#passwords.compare(pair, differences);
    return kind === "table"
      ? compareTables(pair, differences)
      : compareKind(pair, kind, differences);
  }

  #noteObstacles(kind: Kind, result: Result): void {
    const groups = obstacleGroups({ results: [{ ...result, kind }], sameSeries: this.#sameSeries });
    if (groups.length > 0) this.#obstacles.add(kind);
    else this.#obstacles.delete(kind);
  }

  #publish(compared: Replica | null): void {
    const { self, replica, reportFindings } = this.#options;
    const warnings = [...objectWarnings(self, this.#report())];
    const [unconfirmed] = this.#earlier;
    if (compared !== null && unconfirmed !== undefined) {
      const finding = notCompared(`${unconfirmed.objects} differed in an earlier comparison`);
      warnings.push({ ...finding, ...remedyOf(finding.name) });
    }
    const isCurrent = () => replica()?.epoch === compared?.epoch;
    reportFindings("objects", () => warnings.length > 0 && isCurrent() ? warnings : []);
  }

  /** Never postpones a kind. */
  #schedule(kind: Kind, pause: keyof typeof pauses): void {
    const { ms, factor } = pauses[pause];
    const { endedAt = -Infinity, tookMs = 0 } = this.#lastRuns.get(kind) ?? {};
    const at = endedAt + Math.min(Math.max(ms, factor * tookMs), pauseMsMax);
    this.#dueAt.set(kind, Math.min(at, this.#dueAt.get(kind) ?? Infinity));
  }

  #report(): ObjectReport {
    let room = reportCharactersMax;
    const inOrder = [...this.#results].sort(([one], [other]) =>
      kinds.indexOf(one) - kinds.indexOf(other)
    );
    const results = inOrder.map(([kind, result]) => {
      // Each kind leaves half of the room to the later ones.
      let size = 0;
      const refused = this.#refused.get(kind);
      const differences = result.differences
        .map((one) => refused?.has(JSON.stringify(one.key)) ? { ...one, refused: true } : one)
        .filter((difference) => (size += JSON.stringify(difference).length) <= room / 2);
      room -= JSON.stringify(differences).length;
      const partial = result.partial || differences.length < result.differences.length;
      return { ...result, kind, differences, partial };
    });
    const primary = this.#replica?.primary ?? null;
    const running = this.#running !== null;
    const awaited = primary !== null && this.#awaited.size > 0 && { awaited: [...this.#awaited] };
    const earlier = this.#earlier;
    return { primary, running, ...awaited, sameSeries: this.#sameSeries, results, earlier };
  }
}

function missingKeys(result: Result | undefined): ReadonlySet<string> {
  const missing = result?.differences.filter(({ state }) => state === "missing");
  return new Set(missing?.map(({ key }) => JSON.stringify(key)));
}

function pauseAfter(kind: Kind, { failure, differences }: Result): keyof typeof pauses {
  const differs = differences.some(({ setOnPrimary }) => kind !== "password" || setOnPrimary);
  if (failure !== null || differs) return "unsettled";
  return isReplicated(kind) ? "equal" : "notReplicated";
}
