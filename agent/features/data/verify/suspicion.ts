/**
 * Whether this server is suspect: it has replicated with a setting that skips changes, an operator
 * has skipped a transaction, a verification found a difference, or its donor was suspect. That lasts until it is verified or rebuilt.
 * A server that joined empty is suspect too, and is not even the last choice as the primary.
 * After an unclean start, its tables outside InnoDB make it suspect until `TableChecks` has compared them.
 * A damaged page lasts until a rebuild or a sound copy, because a verification does not read every page.
 */
import { isDeepStrictEqual } from "node:util";
import { messageOf, truncate } from "../../../../lib/text.ts";
import type { ServerFacts } from "../../../../mysql/facts/facts.ts";
import type { Finding } from "../../../diagnosis/registry/finding.ts";
import { serve } from "../../../transport/rpc/serve.ts";
import type { RpcMethods } from "../../../schemas/rpc.ts";
import {
  lacksRows,
  type MemberResult,
  type Suspicion,
  type TableCheck,
} from "../../../schemas/verify.ts";
import { copyRowsAdvice } from "../../../operations/verify/only_copy.ts";
import type { Context } from "../../context.ts";
import { text } from "../../../../mysql/sql/rows.ts";
import { recordEqual, recordUnlogged, unloggedOf } from "./unlogged_record.ts";
import { commands } from "../../../diagnosis/registry/commands.ts";

export type SuspicionOptions = Pick<
  Context,
  "reportFindings" | "date" | "log" | "store" | "query" | "jobs" | "node" | "self"
>;

/** What the check of the tables outside InnoDB is doing, or why it cannot end. */
export interface TableProgress {
  readonly text: string;
  /** On a primary whose tables differ. `sound` is a replica that has had no unclean start. */
  readonly difference?: { readonly sound: string | null };
}

const skippedByHand = "a skipped transaction";
const skippedLengthMax = 200;

export class SuspicionTracker {
  readonly #options: SuspicionOptions;
  readonly #redo: UncheckedRedo;
  #serverUuid: string | null = null;
  #tableProgress: TableProgress | null = null;

  constructor(options: SuspicionOptions) {
    this.#options = options;
    const { date, log, store } = options;
    const suspect = (serverUuid: string) => {
      const settings = new Set([...this.current?.settings ?? [], "innodb_log_checksums=OFF"]);
      return this.#change(serverUuid, { settings: [...settings] });
    };
    this.#redo = new UncheckedRedo({
      date,
      log,
      store,
      query: (sql) => options.query(sql),
      suspect,
    });
  }

  /** The record of a replaced server is kept, because a failed rebuild brings that server back. */
  get current(): Suspicion | null {
    const { suspicion = null } = this.#options.store.current.memory;
    return this.#serverUuid === null || this.#serverUuid === suspicion?.serverUuid
      ? suspicion
      : null;
  }

  /** Evaluates one poll. Null means that MySQL did not respond. */
  observe(facts: ServerFacts | null): void {
    if (facts !== null) {
      this.#serverUuid = facts.serverUuid;
      Promise.all([
        this.#followRewind(facts),
        this.#recordNewServer(facts),
        this.#recordSettings(facts),
        this.#redo.observe(facts),
      ]).catch((error) =>
        this.#options.log.write("error", `Cannot write the state file: ${messageOf(error)}`, {})
      );
    }
    const hasOnlyCopy = unloggedOf(this.#options) !== null;
    const { current } = this;
    const finding = current?.tables && current.damaged === undefined
      ? tableFinding(current, this.#tableProgress, this.#options)
      : current && findingOf(current, hasOnlyCopy);
    this.#options.reportFindings("suspicion", finding === null ? [] : [finding]);
  }

  methods(): RpcMethods {
    return serve({
      "verify.record": (result) => this.record(result).then(() => ({})),
      "verify.waive": () => this.#waive().then(() => ({})),
    });
  }

  /** Nothing shows yet that this server, which is about to join, has the primary's rows. */
  async expectComparison(serverUuid: string, startedEmpty: boolean): Promise<void> {
    this.#serverUuid = serverUuid;
    if (startedEmpty) await this.#change(serverUuid, { startedEmpty });
    // A verification cannot compare a table outside InnoDB that is in use.
    const tables = !startedEmpty && { uncheckedTables: { joined: true } };
    await this.#options.store.remember({ awaitsComparison: serverUuid, ...tables });
  }

  /** An operator lets it become the primary as it is. It stays suspect. */
  async #waive(): Promise<void> {
    const { current } = this;
    if (current?.tables) await this.#waiveTables(current);
    if (!current?.startedEmpty) return;
    await this.#change(current.serverUuid, { startedEmpty: false });
    const message = "An operator accepted the data of this server, which joined empty";
    this.#options.log.write("warning", `${message}, without verification`, {});
  }

  /** The replicas are then repaired from a primary. */
  async #waiveTables({ serverUuid, tables }: Suspicion): Promise<void> {
    const { node, log } = this.#options;
    if (node()?.isPrimary() && !tables?.skipped) await this.clearTables();
    else await this.#change(serverUuid, { tables: { ...tables, differ: false } });
    log.write("warning", "An operator accepted the tables outside InnoDB of this server", {});
  }

  async recordTables(serverUuid: string, more: TableCheck): Promise<void> {
    const tables = { ...this.current?.tables, ...more };
    if (isDeepStrictEqual(tables, this.current?.tables)) return;
    await this.#change(serverUuid, { tables });
    this.observe(null);
  }

  explainTables(progress: TableProgress): void {
    // A difference stays visible while the comparison is repeated.
    const { difference } = this.#tableProgress ?? {};
    const keeps = difference && !progress.difference && this.#options.node()?.isPrimary();
    if (!keeps) this.#tableProgress = progress;
  }

  async clearTables(): Promise<void> {
    if (this.current === null) return;
    const { tables: _, ...rest } = this.current;
    this.#tableProgress = null;
    await this.#options.store.remember({ suspicion: hasCause(rest) ? rest : null });
    this.observe(null);
  }

  async recordDifference(): Promise<void> {
    if (this.current !== null) await this.#change(this.current.serverUuid, { differs: true });
  }

  async recordPages(damaged: string | null): Promise<void> {
    const { current } = this;
    if (damaged !== null && this.#serverUuid !== null) {
      await this.#change(this.#serverUuid, { damaged });
    } else if (damaged === null && current?.damaged !== undefined) {
      const { damaged: _, ...rest } = current;
      await this.#options.store.remember({ suspicion: hasCause(rest) ? rest : null });
    }
    this.observe(null);
  }

  async record(result: MemberResult): Promise<void> {
    const { serverUuid, suspectSince, verdict, summary, onlyCopies, equalSince } = result;
    const { store, log, node } = this.#options;
    if (summary !== null) await store.remember({ verification: summary });
    if (serverUuid !== (this.#serverUuid ?? serverUuid)) return;
    if (onlyCopies) await recordUnlogged(this.#options, serverUuid, { tables: onlyCopies });
    if (equalSince !== undefined) await recordEqual(this.#options, serverUuid, equalSince);
    if (result.unlogged) await node()?.unlogged.copied(serverUuid, result.unlogged, false);
    if (verdict === "differs") {
      await this.#change(serverUuid, { differs: true, ...result.extraRows && { extraRows: true } });
    }
    const isVerified = verdict === "verified" && this.current?.changedAt === suspectSince;
    const isCompared = isVerified || verdict === "differs";
    if (isCompared && this.current?.tables?.byVerification) await this.clearTables();
    const { current } = this;
    if (isVerified && current !== null) {
      const remains = current.skipping || current.damaged !== undefined || "tables" in current;
      const { startedEmpty: _, ...rest } = current;
      await store.remember({ suspicion: remains ? { ...rest, differs: false } : null });
      if (!remains) log.write("info", "This server is verified and no longer suspect", {});
    }
    if (result.settled && store.current.memory.awaitsComparison) {
      await store.remember({ awaitsComparison: null });
    }
    this.observe(null);
  }

  async recordSkip(serverUuid: string, gtids: string): Promise<void> {
    const settings = [...new Set([...this.current?.settings ?? [], skippedByHand])];
    await this.#change(serverUuid, { settings, skipped: truncate(gtids, skippedLengthMax) });
    this.observe(null);
  }

  /** The server with this UUID has replaced the previous one, and is a copy of a suspect donor. */
  inherit(serverUuid: string, donor: string): Promise<void> {
    this.#serverUuid = serverUuid;
    return this.#change(serverUuid, { donor });
  }

  /** A rewind changes the UUID, but not the rows. */
  async #followRewind({ serverUuid }: ServerFacts): Promise<void> {
    const { store } = this.#options;
    const { rewoundUuid, suspicion, awaitsComparison } = store.current.memory;
    if (!rewoundUuid) return;
    await store.remember({
      rewoundUuid: null,
      ...suspicion?.serverUuid === rewoundUuid && { suspicion: { ...suspicion, serverUuid } },
      ...awaitsComparison === rewoundUuid && { awaitsComparison: serverUuid },
    });
  }

  /** A member whose data directory was initialized again by hand would replicate from the start. */
  async #recordNewServer({ serverUuid, executed }: ServerFacts): Promise<void> {
    const { origin, membership } = this.#options.store.current.durable;
    if (executed !== "" || ["", serverUuid].includes(origin) || this.current !== null) return;
    // `cluster follow --erase` empties all members.
    if ((membership?.members.length ?? 0) < 2 || this.#options.jobs().isRunning) return;
    await this.expectComparison(serverUuid, true);
  }

  async #recordSettings(facts: ServerFacts) {
    const { serverUuid, replication, skipSettings, filters } = facts;
    // A restart may forget the GTIDs of what was not logged, and then apply it again.
    const closed = facts.binlogClosed ? ["a closed binary log"] : [];
    const active = replication?.applier === "running"
      ? [...skipSettings.map(({ name }) => name), ...filters, ...closed]
      : [];
    const known = this.current ?? { settings: [], skipping: false };
    const settings = [...new Set([...known.settings, ...active])];
    const skipping = active.length > 0;
    if (skipping === known.skipping && settings.length === known.settings.length) return;
    await this.#change(serverUuid, { settings, skipping });
  }

  #change(serverUuid: string, change: Partial<Suspicion>): Promise<void> {
    const { store, date } = this.#options;
    const before = this.current ?? { changedAt: 0, settings: [], skipping: false, differs: false };
    const changedAt = Math.max(date(), before.changedAt + 1);
    return store.remember({ suspicion: { ...before, ...change, serverUuid, changedAt } });
  }
}

function hasCause({ differs, settings, donor, startedEmpty, damaged, tables }: Suspicion): boolean {
  return differs || settings.length > 0 ||
    [donor, startedEmpty, damaged, tables].some((cause) => cause !== undefined);
}

function tableFinding(
  suspicion: Suspicion,
  progress: TableProgress | null,
  { self, node }: SuspicionOptions,
): Finding {
  const name = "data_suspect";
  const { text, difference } = progress ?? {};
  if (difference !== undefined) {
    const message = `after an unclean start of this primary, ${text}`;
    if (difference.sound !== null) {
      const command = commands.switchoverTo(difference.sound);
      return { name, message, command, fix: `run "${command.line}"; this server is then repaired` };
    }
    const fix = "the replicas have had one too: make the member with the most recent rows the " +
      'primary, and run "xenon errant accept PRIMARY --force", which overwrites the others';
    return { name, message, fix };
  }
  if (suspicion.tables?.byVerification) {
    const message =
      "this server is suspect and is promoted last, until its tables outside InnoDB " +
      "are verified after an unclean start";
    const command = commands.verify;
    return { name, message, command, fix: `run "${command.line}"` };
  }
  const effect = lacksRows(suspicion) ? "not promoted" : "promoted last";
  const cause = suspicion.tables?.joined ? "its join" : "an unclean start";
  const work = suspicion.tables?.differ ? "repaired" : "compared";
  const message = `this server is suspect and is ${effect}, until its tables outside InnoDB are ` +
    `${work} after ${cause}${text === undefined ? "" : ` (${text})`}`;
  const fix = node()?.isPrimary()
    ? `wait, and start the other servers; only if one is lost, run "xenon errant accept ${self} --force"`
    : "wait; that needs a primary, and an applier without hold or delay";
  return { name, message, fix };
}

function findingOf(suspicion: Suspicion, hasOnlyCopy: boolean): Finding {
  const { skipping, differs, damaged, extraRows } = suspicion;
  if (damaged !== undefined) {
    const message =
      `this server has a damaged InnoDB page in ${damaged}, and crashes if it reads it`;
    const fix = 'check its disk, switch over if it is the primary, and run "xenon mysql rebuildme"';
    return {
      name: "data_suspect",
      message,
      fix,
      command: commands.rebuild(),
    };
  }
  const fix = differs
    ? 'see "xenon cluster verify --last", and save the rows that only this server has; ' +
      "then rebuild it, or repair it and verify again"
    : `${skipping ? "remove the setting, then " : ""}run "xenon cluster verify"`;
  const effect = suspicion.startedEmpty ? "not promoted" : "promoted last";
  const message = `this server is suspect and is ${effect}, because ${causeOf(suspicion)}`;
  // `unlogged_writes` has the remedy.
  if (differs && hasOnlyCopy) return { name: "data_suspect", message };
  if (differs && extraRows) {
    const command = commands.lastVerification;
    const fix = `"${command.line}" lists rows that no other member has; do not rebuild it unless ` +
      `they are unwanted, but ${copyRowsAdvice}, and verify again`;
    return { name: "data_suspect", message, fix, command };
  }
  const command = differs ? commands.rebuild() : commands.verify;
  return { name: "data_suspect", message, fix, command };
}

function causeOf({ differs, settings, donor, skipped, startedEmpty }: Suspicion): string {
  if (differs) return "a verification found differing data";
  if (settings.length === 0 && startedEmpty !== undefined) {
    return "it joined empty, and lacks any rows that are in no binary log";
  }
  if (settings.length === 0 && donor !== undefined) {
    return `it was rebuilt from ${donor}, which was suspect`;
  }
  const others = settings.filter((one) => skipped === undefined || one !== skippedByHand);
  const causes = [
    ...skipped === undefined ? [] : [`skipped ${skipped}`],
    ...others.length === 0 ? [] : [`run with ${others.join(", ")}`],
  ];
  return `it has ${causes.join(" and ")} and may lack changes`;
}

// Redo log blocks that were written with innodb_log_checksums = OFF outlast its correction. Crash
// recovery takes the first one after the checkpoint for the end of the log, and drops all later
// changes, although their GTIDs count as executed. A restart before that checkpoint makes the
// server suspect.

interface UncheckedRedoOptions extends Pick<Context, "date" | "log" | "query" | "store"> {
  readonly suspect: (serverUuid: string) => Promise<void>;
}

const everyMs = 5_000;

class UncheckedRedo {
  readonly #options: UncheckedRedoOptions;
  /** The log sequence number after the correction. A restarted agent takes a later one. */
  #end: number | null = null;
  #askedAt = -Infinity;

  constructor(options: UncheckedRedoOptions) {
    this.#options = options;
  }

  async observe({ variables, startedAt = 0, serverUuid }: ServerFacts): Promise<void> {
    const { store, date, suspect } = this.#options;
    const { uncheckedRedo = null } = store.current.memory;
    const isOff = variables.innodb_log_checksums === "0";
    if (isOff || uncheckedRedo !== startedAt) {
      this.#end = null;
      this.#askedAt = -Infinity;
    }
    if (uncheckedRedo !== null && uncheckedRedo !== startedAt) {
      await Promise.all([suspect(serverUuid), store.remember({ uncheckedRedo: null })]);
    } else if (isOff) {
      if (uncheckedRedo === null) await store.remember({ uncheckedRedo: startedAt });
    } else if (uncheckedRedo !== null && Math.abs(date() - this.#askedAt) >= everyMs) {
      this.#askedAt = date();
      await this.#awaitCheckpoint();
    }
  }

  async #awaitCheckpoint(): Promise<void> {
    const { store, log, query } = this.#options;
    const askedAt = this.#askedAt;
    const [row = {}] = await query("SHOW ENGINE INNODB STATUS").catch((error) => {
      log.write("warning", `Cannot read InnoDB's checkpoint: ${messageOf(error)}`, {});
      return [];
    });
    const number = (label: string) =>
      Number(new RegExp(`^${label} +(\\d+)`, "m").exec(text(row, "Status", ""))?.[1] ?? NaN);
    const now = number("Log sequence number");
    const checkpoint = number("Last checkpoint at");
    if (askedAt !== this.#askedAt || Number.isNaN(now)) return;
    if (this.#end === null) {
      const message = "A crash before InnoDB's next checkpoint can lose changes on this server, " +
        "because innodb_log_checksums was OFF; innodb_max_dirty_pages_pct = 0 hastens it";
      log.write("warning", message, {});
    }
    this.#end ??= now;
    // Before 8.0 the checkpoint of an idle server stays one record behind.
    if (!(checkpoint >= this.#end - 9)) return;
    await store.remember({ uncheckedRedo: null });
    log.write("info", "Crash recovery no longer needs redo log blocks without checksums", {});
  }
}
