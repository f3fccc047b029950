/** Passes polls and the agent's statements to thread_tracking.ts, and stores and logs the result. */
import { DatabaseError } from "../client/client_error.ts";
import { type OperatorHolds, type ServerFacts, unapplied } from "../facts/facts.ts";
import { integer, type Query, type Row, text } from "../sql/rows.ts";
import type { StatementKind } from "../plans/plan.ts";
import { isEmpty } from "../gtid.ts";
import {
  type Counters,
  errorOf,
  isHeld,
  newTracking,
  type Observation,
  type ThreadName,
  threadNames,
  type ThreadRecord,
  type Tracking,
  trackThreads,
} from "./thread_tracking.ts";

/** Where the record is kept, and what else the agent knows. */
export interface ThreadMemory {
  readonly read: () => ThreadRecord | null;
  /** The next `read` returns it at once; it reaches the disk in the background. */
  readonly write: (record: ThreadRecord) => void;
  /** Resolves when the last record is on disk, or the disk is too slow to wait for. Never rejects. */
  readonly written: () => Promise<void>;
  /** The hold of "xenon mysql hold" while it lasts. */
  readonly hold: () => OperatorHolds["hold"];
  readonly isMember: () => boolean;
  readonly log: (level: "info" | "warning", message: string) => void;
}

/** How logs and status name the threads. */
export const threadLabels: Readonly<Record<ThreadName, string>> = {
  receiver: "receiver (IO thread)",
  applier: "applier (SQL thread)",
};

type ThreadsByKind = Readonly<Partial<Record<StatementKind, readonly ThreadName[]>>>;
export const starts: ThreadsByKind = {
  startReceiver: ["receiver"],
  startApplier: ["applier"],
  startReplica: threadNames,
};
export const stops: ThreadsByKind = {
  stopReceiver: ["receiver"],
  stopApplier: ["applier"],
  stopReplica: threadNames,
};
/** A thread that fails at every start is restarted several times a second; every nth is logged. */
const startsPerLine = 240;
/** The end of a pause is not logged, because a repair of tables has several a second. */
const paused = "it was paused";
const countersQuery = "SHOW GLOBAL STATUS WHERE Variable_name IN " +
  "('Com_kill', 'Com_slave_stop', 'Com_replica_stop')";

/** The replication threads of one server. */
export class ReplicationThreads {
  readonly #memory: ThreadMemory;
  #tracking: Tracking;
  readonly #stoppedBy = new Map<ThreadName, string>();
  readonly #failures = new Map<ThreadName, { readonly cause: string; readonly count: number }>();
  /** See `OperatorHolds.paused`. It is not stored, so the next agent process starts the applier. */
  isApplierPaused = false;

  constructor(memory: ThreadMemory) {
    this.#memory = memory;
    this.#tracking = newTracking(memory.read());
  }

  /** Taken before a poll, and given to `observe` with its result. */
  get mark(): number {
    return this.#tracking.mark;
  }

  /**
   * Called before `observe`, so that a receiver that was killed is started again. Returns a promise
   * if it begins to look for the cause of a stop. The receiver counts as held until that resolves.
   */
  detectKill(facts: ServerFacts, query: Query): Promise<void> | null {
    const before = this.#tracking.reading;
    const { reading } = this.#see({ kind: "receiver", facts });
    if (reading === null || reading === before) return null;
    const read = query(countersQuery).then(countersOf).catch(() => null)
      .then((counters) => void this.#see({ kind: "counters", reading, counters }));
    return reading.baseline === undefined ? null : read;
  }

  /** Updates the record from a poll, and adds the stopped threads, hold and delay to its facts. */
  observe(facts: ServerFacts, mark: number): ServerFacts {
    const tracking = this.#see({ kind: "poll", facts, mark, isMember: this.#memory.isMember() });
    const operator: OperatorHolds = {
      receiver: isHeld(tracking, facts, "receiver"),
      applier: isHeld(tracking, facts, "applier"),
      ...this.isApplierPaused && { paused: true },
      hold: this.#memory.hold(),
      delaySeconds: tracking.record?.delaySeconds ?? 0,
    };
    return { ...facts, operator };
  }

  /**
   * Runs a statement of the agent, and tracks it if it starts or stops threads. The record is stored
   * first, because the next agent process would take an unrecorded change for an operator's.
   */
  async track(kind: StatementKind, send: () => Promise<void>): Promise<void> {
    const threads = starts[kind] ?? stops[kind];
    if (threads === undefined) return await send();
    const isStop = kind in stops;
    this.#see({ kind: isStop ? "stop" : "start", threads });
    try {
      await this.#memory.written();
      await send();
    } catch (error) {
      const refused = isStop && error instanceof DatabaseError && error.kind === "sql";
      this.#see({ kind: refused ? "refused" : "unknown", threads });
      throw error;
    }
    this.#see({ kind: isStop ? "stopped" : "started", threads });
  }

  async trackShutdown(stop: () => Promise<void>): Promise<void> {
    this.#see({ kind: "shutdown" });
    try {
      await stop();
    } catch (error) {
      this.#see({ kind: "shutdownFailed" });
      throw error;
    }
  }

  serverExited(): void {
    this.#see({ kind: "exited" });
  }

  /** A promotion ended the applier with KILL. */
  applierKilled(): void {
    this.#see({ kind: "applierKilled" });
  }

  /** The record is read each time, because a release or an adoption changes it. */
  #see(seen: Observation): Tracking {
    const before = this.#memory.read();
    const { record } = this.#tracking = trackThreads({ ...this.#tracking, record: before }, seen);
    if (record === null) return this.#tracking;
    for (const name of threadNames) this.#log(name, seen, [before, record]);
    const keys = Object.keys(record) as (keyof ThreadRecord)[];
    if (keys.some((key) => String(before?.[key]) !== String(record[key]))) {
      this.#memory.write(record);
    }
    return this.#tracking;
  }

  #log(
    name: ThreadName,
    { kind }: Observation,
    [before, now]: [ThreadRecord | null, ThreadRecord],
  ) {
    const from = before?.[name];
    const to = now[name];
    const thread = `the replication ${threadLabels[name]}`;
    if (from === to) return;
    if (kind === "started") return this.#logStart(name);
    this.#stoppedBy.delete(name);
    if (to === "operator") {
      this.#memory.log("warning", `An operator stopped ${thread}: the agent will not start it`);
    } else if (to === "running") {
      if (from === "operator") this.#memory.log("info", `An operator started ${thread} again`);
    } else if (kind === "stop") {
      this.#stoppedBy.set(name, this.isApplierPaused ? paused : "the agent had stopped it");
    } else if (kind === "counters") this.#stoppedBy.set(name, "a KILL statement had ended it");
    else if (kind === "exited" || from === "running" && before?.startedAt !== now.startedAt) {
      this.#stoppedBy.set(name, "the server was restarted");
    }
  }

  #logStart(name: ThreadName): void {
    const { last } = this.#tracking;
    const error = last === null ? 0 : errorOf(last, name);
    const stoppedBy = this.#stoppedBy.get(name);
    this.#stoppedBy.delete(name);
    if (stoppedBy === paused) return;
    const started = `Started the replication ${threadLabels[name]}`;
    if (stoppedBy !== undefined || error === 0) {
      this.#failures.delete(name);
      return this.#memory.log("info", `${started}: ${stoppedBy ?? "it was not running"}`);
    }
    const cause = `it had stopped with error ${error}`;
    const before = this.#failures.get(name);
    const count = before?.cause === cause ? before.count + 1 : 1;
    this.#failures.set(name, { cause, count });
    if (count > 3 && count % startsPerLine !== 0) return;
    this.#memory.log("warning", `${started}: ${cause} (restart ${count} for this error)`);
  }
}

function countersOf(rows: readonly Row[]): Counters {
  const sum = (suffix: string) =>
    rows.filter((row) => text(row, "Variable_name").endsWith(suffix))
      .reduce((total, row) => total + integer(row, "Value"), 0);
  return { kills: sum("_kill"), stops: sum("_stop") };
}

/**
 * Tracks appliers that this agent killed in the middle of a partially received transaction.
 *
 * A killed applier reports an arbitrary error: a failed worker, an unreadable relay log or an
 * interrupted query. Every complete transaction was applied, so these errors are ignored.
 */
export class KilledAppliers {
  readonly #killed: () => void;
  #state: "none" | "ending" | "ended" = "none";

  constructor(killed: () => void = () => {}) {
    this.#killed = killed;
  }

  /** Records that `count` appliers were killed. */
  note(count: number): void {
    if (count === 0) return;
    this.#state = "ending";
    this.#killed();
  }

  /** The facts without that error. Errors count again once the applier has restarted. */
  withoutKillError(facts: ServerFacts): ServerFacts {
    const { replication } = facts;
    if (this.#state === "none" || replication === null) return facts;
    if (replication.applier === "running") {
      if (this.#state === "ended") this.#state = "none";
      return facts;
    }
    this.#state = "ended";
    if (!isEmpty(unapplied(facts))) return facts;
    return { ...facts, replication: { ...replication, applierErrorNumber: 0, applierError: "" } };
  }
}
