/**
 * A model of one MySQL server, following the behavior measured on real ones. Commits that wait for
 * an acknowledgement are in the binary log, where replicas can get them, but are not yet executed.
 * Setting super_read_only blocks behind them, and each way of ending the wait has different
 * consequences.
 */
import type { ServerView } from "../../raft/model/server_view.ts";
import type { Position } from "../../raft/model/types.ts";
import { RelayLog } from "./relay_log.ts";
import { ErrantRecord } from "./errant.ts";
import { compactPositions, MARKER, type Transaction, TransactionSet } from "./transactions.ts";
import type { Flaws } from "./flaws.ts";
import type { Connection } from "./replication.ts";
import { ServerFaults } from "./server_faults.ts";

/** A client connection with at most one write. */
export interface Session {
  /** When the server accepted it. This also serves as its ID. */
  readonly born: number;
  /** When the client sent its write. */
  readonly began: number;
  phase: "executing" | "blocked" | "waiting" | "over";
  /** The write, once it has a GTID. */
  transaction: Transaction | null;
  /** The result that the client sees. refused: certainly not committed. */
  readonly done: (outcome: "acknowledged" | "refused" | "unknown") => void;
}

export interface RelaySettings {
  /** relay_log_recovery: a restart discards received but unapplied transactions. */
  readonly relayLogRecovery: boolean;
  /** sync_relay_log=1: received transactions survive a power loss. */
  readonly syncRelayLog: boolean;
}

/** A server's replication source and account. */
export interface Receiver {
  readonly source: number | null;
  readonly account: string;
  readonly running: boolean;
}

/** The maximum number of commits lost without syncing. */
const unsyncedMax = 3;

const nobody: Receiver = { source: null, account: "", running: false };

export class FakeServer extends ServerFaults {
  readonly index: number;
  readonly settings: RelaySettings;
  /** The server_uuid. A rebuilt server has a new one. */
  origin: string;
  alive = true;
  /** The process exists but does not run. */
  hung = false;
  /** It is hung because it has received SIGTERM. */
  shuttingDown = false;
  /** The process exists, but accepts no connection yet. */
  starting = false;
  thawedAt = -Infinity;
  /** When a fence last read that client commits were waiting. */
  reportedWaitingAt = -Infinity;
  /** "open" once it may accept writes, and "closing" once it has told a fence that it does not. */
  exposure: "none" | "open" | "closing" = "none";
  /** Running statements that turn a read-only flag off. */
  opening = 0;
  process = 1;
  #repeatedPids = 0;
  readonly #origins = new Set<string>();
  boot = 1;
  /** The current sync_relay_log. A restart restores the option file's value. */
  syncsRelayLog: boolean;
  /**
   * Since the last boot, something was received without syncing and may be only in the page cache.
   */
  unsynced = false;

  binlog: Transaction[] = [];
  /** How much of the binary log is executed; the rest waits for acknowledgements. */
  committed = 0;
  executed = new TransactionSet();
  /** Executed and received together. */
  position = new TransactionSet();
  /** The start of the binary log that can no longer be sent. */
  purged = new TransactionSet();
  /** Locked replication accounts. */
  readonly locked = new Set<string>();

  readOnly = true;
  superReadOnly = true;
  /** super_read_only was requested and is blocked behind waiting commits. */
  superPending = false;
  /** An operator stopped the applier, or set a delay longer than the run. */
  hold: "stopped" | "delayed" | null = null;
  /** The agent's dump sessions that never acknowledge. */
  guardSessions = 0;
  semiSync = { on: false, k: 0 };
  /** What outsiders add to the wait count. */
  #surplus = 0;
  /** Only reported; `count_profiles.ts` has the acknowledgements of such a replica. */
  unmanagedAcknowledger = false;
  /** Until the process ends, commits get no GTID, or do not wait for acknowledgements. */
  commitFault: "unlogged" | "unacknowledged" | null = null;
  unloggedWrites = 0;
  /** What its agent has recorded of rows that were written with sql_log_bin = 0. */
  unlogged: NonNullable<ServerView["unlogged"]> | null = null;
  /** The binary log position that each replica has acknowledged. */
  readonly #acknowledged = new Map<number, number>();
  readonly #waiting: { readonly index: number; readonly session: Session | null }[] = [];
  readonly sessions = new Set<Session>();
  /** An agent's running statements. They complete even if the agent dies. */
  inFlight = 0;

  relay: Transaction[] = [];
  readonly relayLog = new RelayLog();
  /** What the server had without its present relay log. The rest is its retrieved GTID set. */
  notReceived = "" as Position;
  applied = 0;
  applierRunning = false;
  receiver: Receiver = nobody;
  /** rpl_semi_sync_replica_enabled; a running receiver keeps what it started with. */
  acknowledges = false;
  /** A firewall has ended or refused the receiver's last connection. */
  firewalled = false;
  /** This server's connection to its source. */
  upstream: Connection | null = null;
  /** Connections of replicas. */
  readonly downstream = new Set<Connection>();

  /** Its agent's record of errant transactions. */
  readonly errant = new ErrantRecord();
  /** For the checkers only: the term for which this process was promoted. */
  openedFor: number | null = null;
  /** For the checkers only: it has lost transactions of its own. */
  wentBack = false;
  onAppended: () => void = () => {};
  /** Called when a new local transaction gets its GTID. */
  onNumbered: (transaction: Transaction) => void = () => {};
  onExecuted: (transaction: Transaction) => void = () => {};
  onAcknowledged: (session: Session) => void = () => {};
  readonly #flaws: Flaws;

  constructor(index: number, origin: string, given: { settings: RelaySettings; flaws: Flaws }) {
    super();
    this.index = index;
    this.origin = origin;
    this.settings = given.settings;
    this.syncsRelayLog = given.settings.syncRelayLog;
    this.#flaws = given.flaws;
  }

  get commitsWait(): boolean {
    return this.committed < this.binlog.length;
  }

  /** Whether client commits are waiting, and not only the term marker. */
  get clientsWait(): boolean {
    return this.binlog.slice(this.committed).some(({ origin }) => origin !== MARKER);
  }

  get semiSyncClients(): number {
    let count = 0;
    for (const { acknowledges } of this.downstream) if (acknowledges) count++;
    return count;
  }

  /** Clients can begin a write now. */
  get writable(): boolean {
    return this.alive && !this.readOnly && !this.superReadOnly && !this.superPending;
  }

  /** A client sends COMMIT. */
  commit(session: Session): void {
    if (this.readOnly || this.superReadOnly) {
      this.#finish(session, "refused");
    } else if (this.superPending) {
      session.phase = "blocked";
    } else if (this.commitFault === "unlogged") {
      this.unloggedWrites++;
      this.#finish(session, "acknowledged");
    } else {
      session.phase = "waiting";
      session.transaction = this.#numbered();
      this.#append(session.transaction, session);
    }
  }

  /** Commits the term marker, and returns its binary log position. */
  commitMarker(term: number): number {
    this.#append({ origin: MARKER, number: term }, null);
    return this.binlog.length;
  }

  /** Commits the agent's no-op transaction. */
  commitEmpty(): number {
    this.#append(this.#numbered(), null);
    return this.binlog.length;
  }

  /** FLUSH TABLES on a replica, or a write by an operator who made it writable for a moment. */
  commitLocally(changesData: boolean): void {
    if (!this.alive || this.hung || this.semiSync.on || this.commitsWait) return;
    this.#append(this.errant.create(this, changesData), null);
  }

  /** ALTER USER ... ACCOUNT LOCK, which takes effect on each server that executes it. */
  commitLock(account: string): number {
    this.#append({ ...this.#numbered(), locks: account }, null);
    return this.binlog.length;
  }

  /** The applier commits a received transaction; log_replica_updates is on. */
  apply(transaction: Transaction): void {
    if (!this.executed.has(transaction) && !this.#isWaiting(transaction)) {
      this.#append(transaction, null);
    }
  }

  receive(transaction: Transaction): void {
    this.relay.push(transaction);
    this.relayLog.received++;
    this.position.add(transaction);
  }

  setSemiSync(on: boolean, k: number): void {
    if (on && !this.semiSync.on) this.#acknowledged.clear();
    // wait_for_replica_count = 0 silently becomes 1.
    this.semiSync = { on, k: Math.max(1, k) };
    this.#release();
  }

  setSurplus(surplus: number): void {
    this.#surplus = surplus;
    this.#release();
  }

  /** A replica acknowledges the binary log up to `place`. */
  acknowledge(replica: number, place: number): void {
    const before = this.#acknowledged.get(replica) ?? 0;
    if (place > before) this.#acknowledged.set(replica, place);
    this.#release();
  }

  requestSuperReadOnly(): void {
    this.superPending = !this.superReadOnly;
    this.#settleSuperReadOnly();
  }

  /** Kills the pending super_read_only request, which unblocks the statements behind it. */
  cancelSuperReadOnly(): void {
    this.superPending = false;
    for (const session of this.sessions) if (session.phase === "blocked") this.commit(session);
  }

  /** RESET BINARY LOGS AND GTIDS, while no commit waits. */
  resetGtids(): void {
    this.#acknowledged.clear();
    this.binlog = [];
    this.committed = 0;
    this.relay = [];
    this.applied = 0;
    this.executed = new TransactionSet();
    this.position = new TransactionSet();
  }

  /** PURGE BINARY LOGS, which spares what a connected replica is reading. */
  purge(): void {
    const end = Math.min(this.committed, ...[...this.downstream].map(({ cursor }) => cursor));
    for (const transaction of this.binlog.slice(0, end)) this.purged.add(transaction);
  }

  /** Error 1236: the replica has transactions of this server's UUID that its binary log lacks. */
  isBehind(replica: FakeServer): boolean {
    return replica.position.count(this.origin) > this.#lastNumber();
  }

  /** Whether the binary log has everything that the replica lacks. */
  canServe(replica: FakeServer): boolean {
    return compactPositions.contains(replica.position.text(), this.purged.text());
  }

  /** SIGTERM. The server stops responding, and confirms waiting commits if it has too few dump sessions. */
  beginShutdown(): void {
    if (!this.alive) return;
    this.hung = this.shuttingDown = true;
    if (this.semiSyncClients + this.guardSessions < this.semiSync.k) this.setSemiSync(false, 0);
  }

  /** Copies the server's files. The result puts them back while the server is down. */
  snapshot(): () => void {
    const { applied, origin, receiver, acknowledges, unsynced } = this;
    const binlog = [...this.binlog];
    const relay = [...this.relay];
    const executed = this.executed.clone();
    const purged = this.purged.clone();
    const restoreRelayLog = this.relayLog.snapshot();
    return () => {
      const isKept = (one: Transaction) => one.origin !== origin || binlog.includes(one);
      this.wentBack ||= this.origin !== origin || !this.binlog.every(isKept);
      Object.assign(this, { binlog, relay, applied, origin, receiver, acknowledges });
      Object.assign(this, { executed, purged, unsynced, committed: binlog.length });
      restoreRelayLog();
      for (const transaction of binlog) executed.add(transaction);
      this.locked.clear();
      this.forgetReceived(this.relay.length);
    };
  }

  /** Whether it runs, and no commit or statement is in progress. */
  get isIdle(): boolean {
    return this.alive && !this.hung && !this.commitsWait && !this.superPending &&
      this.inFlight === 0;
  }

  /** For an idle server. The result continues this process, after that of `snapshot`. */
  snapshotMemory(): () => void {
    const { boot, semiSync, readOnly, superReadOnly, exposure, openedFor, pid } = this;
    const { receiver, applied, applierRunning, syncsRelayLog, notReceived } = this;
    const relay = [...this.relay];
    const restoreRelayLog = this.relayLog.snapshot();
    return () => {
      this.start(0);
      this.#repeatedPids = this.process - pid;
      Object.assign(this, { boot, semiSync, readOnly, superReadOnly, exposure, openedFor });
      Object.assign(this, { receiver, relay, applied, applierRunning, syncsRelayLog, notReceived });
      restoreRelayLog();
      this.forgetReceived(relay.length);
    };
  }

  /** The process as an agent sees it. A snapshot of the memory brings an earlier one back. */
  get pid(): number {
    return this.process - this.#repeatedPids;
  }

  /** Replaces the data directory of the stopped server with an empty one. */
  erase(): void {
    const { settings } = this;
    this.rebuildFrom(new FakeServer(this.index, "", { settings, flaws: {} }), "e");
    this.committed = 0;
    this.forgetReceived(0);
  }

  /** A server_uuid is random, so a server that returned to a snapshot never gets the same one again. */
  newOrigin(suffix: string): string {
    let origin = this.origin + suffix;
    while (this.#origins.has(origin)) origin += suffix;
    this.#origins.add(origin);
    return origin;
  }

  get applierFailed(): boolean {
    return this.applierFails && this.applied < this.relay.length;
  }

  /** super_read_only off; read_only stays, so only the agent can write. */
  openForMarker(): void {
    this.exposure = "open";
    this.superReadOnly = false;
    this.superPending = false;
  }

  openForClients(): void {
    this.exposure = "open";
    this.superReadOnly = false;
    this.readOnly = false;
  }

  killSessions(ids: readonly number[]): void {
    for (const session of [...this.sessions]) {
      if (!ids.includes(session.born)) continue;
      this.#finish(session, session.phase === "waiting" ? "unknown" : "refused");
    }
  }

  /**
   * Ends the process. A clean shutdown reports waiting commits as successful, which is why a
   * primary is always fenced first.
   */
  die(how: "killed" | "stopped" | "host"): void {
    if (!this.alive) return;
    if (how === "stopped") this.setSemiSync(false, 0);
    for (const session of [...this.sessions]) this.#finish(session, "unknown");
    if (how === "host" && this.#flaws.binlogUnsynced) this.#loseTail();
    this.alive = false;
    this.hung = this.shuttingDown = false;
    this.exposure = "none";
    this.openedFor = this.commitFault = null;
    this.guardSessions = this.#surplus = 0;
    this.upstream = null;
    this.downstream.clear();
  }

  /**
   * Truncates the binary log before the start. Prepared transactions disappear, while those that
   * the engine had committed stay executed. New transactions get a new origin.
   */
  rewind(kept: number, origin: string): void {
    this.binlog = this.binlog.slice(0, kept);
    this.origin = origin;
  }

  /**
   * Crash recovery commits the flushed end of the binary log. `relayKept` is how much of the relay
   * log survived.
   */
  start(relayKept: number): void {
    this.alive = true;
    this.#resetSettings();
    this.process++;
    this.committed = this.binlog.length;
    for (const transaction of this.binlog) this.#execute(transaction);
    this.#waiting.length = 0;
    this.inFlight = this.opening = 0;
    this.#acknowledged.clear();
    const kept = this.relayLog.open(this.receiver.source !== null) ? relayKept : 0;
    this.relay = this.relay.slice(this.applied, Math.max(this.applied, kept));
    this.relayLog.received = this.relay.length;
    this.applied = 0;
    this.notReceived = this.executed.text();
    this.position = this.executed.clone();
    for (const transaction of this.relay) this.position.add(transaction);
    this.semiSync = { on: false, k: 0 };
    this.superPending = false;
    this.superReadOnly = true;
    this.readOnly = true;
    if (this.#flaws.bootsOpen) this.openForClients();
    this.applierRunning = this.#flaws.bootsReplicating ?? false;
    const running = this.applierRunning && this.receiver.source !== null;
    this.receiver = { ...this.receiver, running };
  }

  /** CHANGE REPLICATION SOURCE. With a stopped applier it discards received transactions. */
  changeSource(source: number | null, account = ""): void {
    this.receiver = { source, account, running: false };
    if (!this.applierRunning) this.emptyRelayLog();
  }

  /** RESET REPLICA discards unapplied transactions and starts a new relay log. */
  emptyRelayLog(): void {
    this.forgetReceived(this.applied);
    this.notReceived = this.executed.text();
    this.relayLog.empty();
  }

  /** Truncates the relay log after `kept` entries. */
  forgetReceived(kept: number): void {
    this.relay = this.relay.slice(0, kept);
    this.position = this.executed.clone();
    for (const transaction of this.relay) this.position.add(transaction);
  }

  /** Rebuilds the server from the donor's executed transactions. */
  rebuildFrom(donor: FakeServer, suffix = "r"): void {
    this.origin = this.newOrigin(suffix);
    this.errant.reset();
    this.hold = this.commitFault = null;
    this.unloggedWrites = 0;
    // A server that lacks them is no donor.
    this.unlogged ??= donor.unlogged;
    this.purged = new TransactionSet();
    this.unsynced = false;
    this.#resetSettings();
    this.binlog = donor.errant.copied(donor.binlog.slice(0, donor.committed));
    this.relay = [];
    this.applied = 0;
    this.executed = donor.executed.clone();
    this.locked.clear();
    for (const account of donor.locked) this.locked.add(account);
    this.receiver = nobody;
    this.relayLog.empty();
    this.acknowledges = false;
  }

  /** The host boots without the unsynced part of the relay log. */
  reboot(): void {
    this.boot++;
    this.unsynced = false;
    this.#resetSettings();
  }

  #resetSettings(): void {
    this.syncsRelayLog = this.settings.syncRelayLog;
  }

  /** As gtid_owned: this server's own commits that are waiting. */
  get owned(): Position {
    const first = this.executed.count(this.origin) + 1;
    const last = this.#lastNumber();
    return (last < first ? "" : `${this.origin}${first}-${last}`) as Position;
  }

  #lastNumber(): number {
    let number = this.executed.count(this.origin);
    for (let index = this.committed; index < this.binlog.length; index++) {
      if (this.binlog[index]?.origin === this.origin) number++;
    }
    return number;
  }

  #numbered(): Transaction {
    const transaction = { origin: this.origin, number: this.#lastNumber() + 1 };
    this.onNumbered(transaction);
    return transaction;
  }

  /** Loses the server's own unsynced commits. Replicated ones would be fetched again. */
  #loseTail(): void {
    for (let lost = 0; lost < unsyncedMax && this.binlog.at(-1)?.origin === this.origin; lost++) {
      this.binlog.pop();
      this.wentBack = true;
    }
    this.executed = TransactionSet.of(this.binlog);
  }

  #isWaiting(transaction: Transaction): boolean {
    return this.binlog.slice(this.committed).some((entry) =>
      entry.origin === transaction.origin && entry.number === transaction.number
    );
  }

  #append(transaction: Transaction, session: Session | null): void {
    this.binlog.push(transaction);
    this.#waiting.push({ index: this.binlog.length, session });
    this.#release();
    this.onAppended();
  }

  /** Commits the part of the tail that is acknowledged, or all of it without semi-sync. */
  #release(): void {
    const waits = this.semiSync.on && this.commitFault !== "unacknowledged";
    const place = waits ? this.#acknowledgedPlace() : this.binlog.length;
    if (place <= this.committed) return;
    for (let index = this.committed; index < place; index++) {
      const transaction = this.binlog[index] as Transaction;
      this.#execute(transaction);
      this.position.add(transaction);
    }
    this.committed = place;
    for (let first = this.#waiting[0]; first && first.index <= place; first = this.#waiting[0]) {
      this.#waiting.shift();
      if (first.session?.phase === "waiting") this.#finish(first.session, "acknowledged");
    }
    this.#settleSuperReadOnly();
  }

  #execute(transaction: Transaction): void {
    this.onExecuted(transaction);
    this.executed.add(transaction);
    if (transaction.locks !== undefined) this.locked.add(transaction.locks);
  }

  #acknowledgedPlace(): number {
    const places = [...this.#acknowledged.values()].sort((left, right) => right - left);
    return Math.min(places[this.semiSync.k + this.#surplus - 1] ?? 0, this.binlog.length);
  }

  #settleSuperReadOnly(): void {
    if (!this.superPending || this.commitsWait || this.rollsBack && !this.readOnly) return;
    if (this.applierLocks) return;
    this.superPending = false;
    this.superReadOnly = true;
    this.readOnly = true;
    for (const session of [...this.sessions]) {
      if (session.phase === "blocked") this.#finish(session, "refused");
    }
  }

  #finish(session: Session, outcome: "acknowledged" | "refused" | "unknown"): void {
    if (session.phase === "over") return;
    session.phase = "over";
    this.sessions.delete(session);
    if (outcome === "acknowledged") this.onAcknowledged(session);
    session.done(outcome);
  }
}
