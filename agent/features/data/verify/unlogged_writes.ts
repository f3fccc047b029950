/**
 * Notices writes that this server accepted as the primary with sql_log_bin = 0. After a hint from
 * performance_schema, it compares the recently written tables with the other members. Only a difference
 * prevents a failover. The hint is stored, so a former primary finishes the comparison as a replica.
 */
import { atMost } from "../../../../lib/clock.ts";
import { messageOf, plural } from "../../../../lib/text.ts";
import type { TableName } from "../../../../mysql/facts/engines.ts";
import type { ServerFacts } from "../../../../mysql/facts/facts.ts";
import { type ProbeCursor, probeTable } from "../../../../mysql/verify/probe_table.ts";
import { tableLabel } from "../../../../mysql/verify/table.ts";
import {
  readActivity,
  readHintThreads,
  readWrittenTables,
} from "../../../../mysql/verify/unlogged_hints.ts";
import type { ServerView } from "../../../../raft/model/server_view.ts";
import type { Finding } from "../../../diagnosis/registry/finding.ts";
import { hasWarning } from "../../../diagnosis/cluster/conditions.ts";
import { statusesOf } from "../../../diagnosis/cluster/gather.ts";
import type { UnloggedCopy } from "../../../schemas/verify.ts";
import type { Context } from "../../context.ts";
import { HintReader } from "./hint_reader.ts";
import { ProbeQueue } from "./probe_queue.ts";
import {
  callMs,
  connect,
  counterparts,
  gather,
  mayDiffer,
  type MemberProbe,
  openProbe,
  type ProbeOptions,
  tablesOnlyHere,
} from "./unlogged_probe.ts";
import { isListed, UnloggedRecheck } from "./unlogged_recheck.ts";
import {
  compared,
  isUncompared,
  namesMax,
  recordUnlogged,
  unloggedFinding,
  unloggedOf,
  updateUnlogged,
} from "./unlogged_record.ts";

export interface UnloggedOptions
  extends
    ProbeOptions,
    Pick<Context, "log" | "store" | "administration" | "node" | "reportFindings" | "pollNow"> {
  /** Called on the primary when a session may have changed something without the binary log. */
  readonly onHint?: () => void;
}

/** The pause between two rounds of one comparison, whose total time the queue limits. */
const nextRoundMs = 2_000;
const recheckMs = 5_000;
/** If a tool sets sql_log_bin all day, only this many hints in a row start a comparison at once. */
const burst = 5;
const hintEveryMs = 15_000;
/** A session may write long after its SET, and be unknown if it has run many statements since. */
const followUpsMs = [2_000, 15_000];
const readMsMax = 1_000;
const comparingMsMax = 10_000;

export class UnloggedWrites {
  readonly #options: UnloggedOptions;
  readonly #reader: HintReader;
  readonly #recheck: UnloggedRecheck;
  #queue: ProbeQueue;
  #facts: ServerFacts | null = null;
  #isPrimary = false;
  /** A former primary has read its last hints. */
  #hasReadAll = false;
  #reading: Promise<void> | null = null;
  #isWorking = false;
  #readUntil: number | null = null;
  /** Earlier hints are in the queue or done. The stored time follows when the queue is empty. */
  #queuedUntil: number | null = null;
  /** The time from which a hint asks for the written tables, until they are in the queue. */
  #hintFrom: number | null = null;
  /** The time up to which `hintEveryMs` has been used. */
  #hintDueAt = -Infinity;
  #followUps: readonly number[] = [];
  /** A switchover waits for the first round after a hint, but not beyond this time. */
  #comparingUntil = -Infinity;
  /** A restart has emptied performance_schema, so the lists of tables are compared instead. */
  #listsTables = false;
  /** There has been a hint since the last difference was recorded. */
  #hasNewHint = false;
  #lastFailure = "";
  #hasQueuedStored = false;
  #roundDueAt = -Infinity;
  #recheckDueAt = -Infinity;
  /** The queue has the tables of a dump, and replication does not allow comparing them. */
  #unconfirmed = false;
  #copiedAt = -Infinity;

  constructor(options: UnloggedOptions) {
    const { clock, administration } = options;
    this.#options = options;
    this.#queue = new ProbeQueue(clock);
    this.#reader = new HintReader(clock, (sql) => administration.diagnose(sql));
    this.#recheck = new UnloggedRecheck(options);
  }

  /** The fields of the Raft core's view. */
  view(): Pick<ServerView, "unlogged" | "comparing"> {
    const record = unloggedOf(this.#options);
    const { store, clock } = this.#options;
    const comparing = store.current.memory.unloggedHint?.fromDump ? "dump" : "hint";
    return {
      ...record && { unlogged: record },
      ...(clock.now() < this.#comparingUntil || this.#isHintDue()) && { comparing },
    };
  }

  /** Evaluates one poll. Null means that MySQL did not respond. */
  observe(facts: ServerFacts | null): void {
    const { node } = this.#options;
    this.#isPrimary = node()?.isPrimary() ?? false;
    if (this.#isPrimary) this.#hasReadAll = false;
    this.#facts = facts;
    if (facts !== null) {
      updateUnlogged(this.#options, facts.serverUuid).catch((error) => this.#failed(error));
      // A former primary may soon be restarted, which empties performance_schema.
      if (this.#reader.isDue || !this.#isPrimary) void this.#read();
      this.#startWork();
    }
    this.report();
  }

  /** For a switchover, which must not overtake a hint. */
  async readNow(): Promise<void> {
    const read = Promise.resolve(this.#reading).then(() => this.#read());
    await atMost(readMsMax, this.#options.clock, read);
  }

  /** This server has what the primary or its donor had; null after a copy without unlogged writes. */
  async copied(serverUuid: string, copy: UnloggedCopy | null, isRebuilt: boolean): Promise<void> {
    const { store, clock, pollNow } = this.#options;
    this.#copiedAt = clock.now();
    if (isRebuilt) this.#forgetHints();
    const unlogged = copy && { ...copy, serverUuid };
    await store.remember({ unlogged, ...isRebuilt && compared });
    pollNow();
  }

  report(): void {
    this.#options.reportFindings("unlogged", this.#findings());
  }

  #findings(): readonly Finding[] {
    const record = this.#ownRecord();
    if (record === null && !this.#unconfirmed) return [];
    const tables = record?.tables ?? this.#queue.tables.map(tableLabel);
    return [unloggedFinding({ tables, confirmed: record !== null }, this.#isPrimary)];
  }

  /** The record, unless the primary is known to have those writes too. */
  #ownRecord(): UnloggedCopy | null {
    const { node, clock, store } = this.#options;
    const { durable: { membership }, memory } = store.current;
    // A new host has them from its donor.
    if (membership === null && memory.unloggedRun === undefined && !isUncompared(memory)) {
      return null;
    }
    const record = unloggedOf(this.#options);
    const state = node()?.state;
    if (record === null || state?.role !== "follower" || state.leader === null) return record;
    // The list may follow with the next heartbeat.
    const isNew = clock.now() - this.#copiedAt < callMs;
    return isNew || isListed(this.#options, record) ? null : record;
  }

  #read(): Promise<void> {
    const { unloggedSince } = this.#options.store.current.memory;
    const watches = this.#isPrimary || typeof unloggedSince === "number" && !this.#hasReadAll;
    if (!watches || this.#facts === null) return Promise.resolve();
    return this.#reading ??= this.#readHint(this.#facts, this.#isPrimary)
      .catch((error) => this.#failed(error))
      .finally(() => this.#reading = null);
  }

  async #readHint({ startedAt = 0 }: ServerFacts, isPrimary: boolean): Promise<void> {
    const { store, date, pollNow } = this.#options;
    const { memory } = store.current;
    const now = date() / 1_000;
    const { unloggedSince = null, unloggedRun } = memory;
    if (unloggedSince === null || unloggedRun !== startedAt) {
      this.#reader.sessions = new Map();
      this.#listsTables = unloggedSince !== null && unloggedRun !== undefined;
      await store.remember({
        // Clients may have written before the poll that showed the promotion.
        unloggedSince: unloggedSince ?? now - 2,
        unloggedRun: startedAt,
        uncompared: isUncompared(memory),
      });
    }
    // The clock may have been set back.
    const since = Math.min(this.#queuedUntil ?? unloggedSince ?? now - 2, now);
    const { hint, wasActive } = await this.#reader.read(Math.min(this.#readUntil ?? since, now));
    if (hint !== undefined) this.#readUntil = now;
    if (hint || wasActive) {
      // The statement with which a dump ends is new, but its writes began at the previous hint.
      const from = !hint || wasActive || hint.fromDump ? since : Math.max(since, hint.firstSeen);
      this.#hintFrom = Math.min(from, this.#hintFrom ?? from);
      if (hint?.fromDump) this.#hintDueAt = -Infinity;
      const stored = this.#storeHint({ fromDump: hint?.fromDump ?? false });
      if (this.#isHintDue()) pollNow();
      await stored;
    }
    this.#hasReadAll = !isPrimary && !this.#isPrimary;
  }

  async #storeHint(more: { readonly fromDump?: boolean; readonly tables?: readonly TableName[] }) {
    const { store } = this.#options;
    const { unloggedHint: before = null } = store.current.memory;
    const unloggedHint = {
      fromDump: Boolean(before?.fromDump || more.fromDump),
      tables: more.tables?.slice(0, namesMax) ?? before?.tables ?? [],
    };
    if (JSON.stringify(unloggedHint) !== JSON.stringify(before)) {
      await store.remember({ unloggedHint });
    }
  }

  #isHintDue(): boolean {
    const isAllowed = !this.#isPrimary || this.#options.clock.now() >= this.#hintDueAt;
    return this.#hintFrom !== null && isAllowed;
  }

  #startWork(): void {
    if (this.#isWorking || this.#facts === null) return;
    this.#isWorking = true;
    this.#work(this.#facts.serverUuid)
      .catch((error) => this.#failed(error))
      .finally(() => this.#isWorking = false);
  }

  async #work(serverUuid: string): Promise<void> {
    const { clock, store } = this.#options;
    const now = clock.now();
    if (!this.#hasQueuedStored) this.#queue.add(store.current.memory.unloggedHint?.tables ?? []);
    this.#hasQueuedStored = true;
    const [followUp] = this.#followUps;
    const followsUp = followUp !== undefined && (now >= followUp || this.#hasReadAll);
    if (this.#isHintDue() || followsUp) await this.#queueTables();
    const isDone = () => this.#queue.tables.length === 0 && !this.#listsTables;
    if (!isDone()) {
      if (now < this.#roundDueAt) return;
      await this.#compare(serverUuid).finally(() => this.#roundDueAt = clock.now() + nextRoundMs);
      if (!isDone()) return;
    }
    this.#comparingUntil = -Infinity;
    if (this.#hintFrom === null) await this.#finishHints();
    const record = this.#ownRecord();
    if (record === null || now < this.#recheckDueAt) return;
    this.#recheckDueAt = now + recheckMs;
    const isUnfinished = await this.#recheck.round(record);
    this.#recheckDueAt = clock.now() + (isUnfinished ? nextRoundMs : recheckMs);
  }

  async #finishHints(): Promise<void> {
    const { store } = this.#options;
    const { unloggedSince = null, unloggedHint = null } = store.current.memory;
    this.#unconfirmed = false;
    if (unloggedSince === null) return;
    if (this.#hasReadAll) {
      this.#forgetHints();
      return await store.remember({ unloggedSince: null, unloggedHint: null });
    }
    if (unloggedHint === null || this.#queuedUntil === null && !this.#isPrimary) return;
    await store.remember({ unloggedSince: this.#queuedUntil ?? unloggedSince, unloggedHint: null });
  }

  #forgetHints(): void {
    this.#queue = new ProbeQueue(this.#options.clock);
    this.#reader.sessions = new Map();
    this.#readUntil = this.#queuedUntil = this.#hintFrom = null;
    this.#followUps = [];
    this.#unconfirmed = this.#listsTables = false;
  }

  async #queueTables(): Promise<void> {
    const { clock, date, onHint } = this.#options;
    const began = clock.now();
    const now = date() / 1_000;
    const hintFrom = this.#hintFrom;
    const from = hintFrom ?? this.#queuedUntil ?? now;
    this.#hintFrom = null;
    this.#followUps = this.#followUps.filter((at) => at > began && this.#isPrimary);
    if (hintFrom !== null) {
      this.#comparingUntil = began + comparingMsMax;
      this.#hasNewHint = true;
      this.#hintDueAt = Math.max(this.#hintDueAt, began - burst * hintEveryMs) + hintEveryMs;
      const isChatty = this.#hintDueAt > began;
      this.#followUps = followUpsMs.slice(Number(isChatty)).map((ms) => began + ms);
    }
    if (this.#isPrimary && hintFrom !== null) onHint?.();
    try {
      await using connection = await connect(this.#options);
      const query = (sql: string) => connection.query(sql, { deadlineMs: callMs });
      const threads = [...await readHintThreads(query), ...this.#reader.sessions.keys()];
      this.#reader.sessions = await readActivity(query, threads);
      this.#queue.add(await readWrittenTables(query, Math.floor(from)));
    } catch (error) {
      this.#hintFrom = Math.min(from, this.#hintFrom ?? from);
      throw error;
    }
    this.#queuedUntil = now;
    this.#roundDueAt = -Infinity;
    if (this.#queue.tables.length > 0) await this.#storeHint({ tables: this.#queue.tables });
  }

  async #compare(serverUuid: string): Promise<void> {
    const { self, log, store } = this.#options;
    const gathered = await gather(this.#options);
    const all = counterparts(self, gathered);
    const trusted = all.filter((member) => !mayDiffer(member));
    await using resources = new AsyncDisposableStack();
    const members = trusted.length > 0 ? trusted : all;
    const probe = await openProbe(this.#options, { gathered, members }, resources);
    const hasStopped = statusesOf(gathered.nodes).some((node) =>
      hasWarning(node, "applier_stopped")
    );
    const fromDump = store.current.memory.unloggedHint?.fromDump ?? false;
    this.#unconfirmed = probe === null && fromDump && (!this.#isPrimary || hasStopped);
    if (probe === null) return;
    if (this.#listsTables) this.#queue.add(await tablesOnlyHere(probe));
    this.#listsTables = false;
    const { unfinished } = await this.#queue.run(
      (table, cursor) =>
        this.#probe({ ...probe, serverUuid }, table, cursor).catch((error) => {
          log.write("debug", `Cannot compare ${tableLabel(table)}: ${messageOf(error)}`, {});
          return null;
        }),
      () => this.#isHintDue(),
    );
    this.#comparingUntil = -Infinity;
    if (unfinished[0] === undefined) return;
    await store.remember({ uncompared: true });
    const count = plural(unfinished.length, "recently written table");
    const message = `A session has set sql_log_bin, and ${count} could not be compared in full, ` +
      `such as ${tableLabel(unfinished[0])}: if it wrote rows, run "xenon cluster verify"`;
    log.write(fromDump ? "warning" : "info", message, {});
  }

  /**
   * Records a difference at once. The replicas that do not differ stay eligible, so the rest of the
   * table is still compared for them.
   */
  async #probe(
    probe: MemberProbe & { readonly serverUuid: string },
    table: TableName,
    cursor: ProbeCursor | null,
  ) {
    // A dump may have replaced the table.
    const allowsAlteredTables = !this.#options.store.current.memory.unloggedHint?.fromDump;
    const result = await probeTable({ ...probe, allowsAlteredTables }, table, cursor);
    if (result !== "differs") return result;
    const equal = [];
    let rest: ProbeCursor | null = null;
    for (const [at, server] of probe.others.length > 1 ? probe.others.entries() : []) {
      const own = await probeTable({ ...probe, others: [server] }, table, cursor);
      if (own !== "differs") equal.push(probe.members[at]!);
      if (typeof own === "object") rest = own;
    }
    // A needless new version would outdate the copy of a rebuild that is running.
    const keepsVersion = !this.#recheck.recording(probe.members, equal) && !this.#hasNewHint;
    this.#hasNewHint = false;
    const found = { tables: [tableLabel(table)], schemas: [table.schema] };
    const stored = recordUnlogged(this.#options, probe.serverUuid, found, keepsVersion);
    this.#options.pollNow();
    await Promise.all([stored, this.#recheck.tellEqual(equal)]);
    return rest ?? result;
  }

  #failed(error: unknown): void {
    const message = `Cannot check for unlogged writes: ${messageOf(error)}`;
    if (message !== this.#lastFailure) this.#options.log.write("info", message, {});
    this.#lastFailure = message;
  }
}
