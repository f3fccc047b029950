/**
 * Reconciles the server after each poll, while no operation is running: points a replica at its
 * source, repairs the primary's settings, and releases commits whose acknowledgement was lost.
 */
import { enoughNoopCommits, purposeUuid } from "../../../../mysql/sql/empty_transaction.ts";
import { applierMayResume, type ServerFacts, unapplied } from "../../../../mysql/facts/facts.ts";
import { refusesWrites } from "../../../../mysql/eligibility.ts";
import { databaseCauseOf } from "../../../../mysql/client/client_error.ts";
import { cannotOpenLibrary } from "../../../../mysql/plans/statements.ts";
import type { Statement } from "../../../../mysql/plans/plan.ts";
import { corrections } from "../../../../mysql/variables/corrections.ts";
import { messageOf } from "../../../../lib/text.ts";
import {
  awaitedCount,
  hasMarker,
  isLeading,
  isManaged,
  type Leader,
} from "../../../../raft/model/state.ts";
import { replicas, waitCount } from "../../../../raft/model/quorum.ts";
import type { HeartbeatReply } from "../../../../raft/model/message.ts";
import { cannotVerify } from "../../../../mysql/replication/receiver_errors.ts";
import { planWorkerTable, workerTable } from "../../../../mysql/replication/worker_table.ts";
import { isHeld, isHeldName, relayLogReplacement } from "../../../../raft/data/held.ts";
import { format } from "../../../../mysql/gtid.ts";
import { gtidPositions, position } from "../../../schemas/positions.ts";
import { mayDiscardRelayLog } from "../../../../raft/data/uncertain.ts";
import type { Position } from "../../../../raft/model/types.ts";
import { CommitCheck } from "./commit_check.ts";
import { CommittedRecord } from "./committed_record.ts";
import type { ApplierSizing } from "./applier_sizing.ts";
import type { Throttle } from "./throttle.ts";
import type { Interpreter } from "./interpreter.ts";
import { SourceMonitor } from "./source_monitor.ts";
import type { ErrantReconciler } from "../../data/errant/reconciler.ts";
import type { Context } from "../../context.ts";
import type { ServerView } from "../../../../raft/model/server_view.ts";

/** The interval between no-op commits, and the timeout of each. */
const noopCommitMs = 2_000;
/** How often one agent process may raise max_connections for locked-out replicas. */
const raisesMax = 8;
/** The retry interval for an applier that stopped on a temporary error. */
const resumeMs = 10_000;
/** The retry interval for a plugin without its library. Each attempt turns super_read_only off. */
const reinstallMs = 30_000;
/** Enough rounds to change a replica's source. A server that refuses writes then gets one per `resumeMs`. */
const quickRoundsMax = 5;

export interface ReconcilerOptions extends
  Pick<
    Context,
    | "store"
    | "takesConnections"
    | "protocol"
    | "clock"
    | "log"
    | "database"
    | "state"
    | "recordEvent"
    | "reportFindings"
  > {
  readonly interpreter: Interpreter;
  readonly errants: Pick<ErrantReconciler, "skip">;
  /** Keeps the agent's own empty transaction from making this replica suspect. */
  readonly beforeSkip?: (gtids: string) => Promise<void>;
  readonly throttle: Pick<Throttle, "adjust">;
  readonly applier: Pick<ApplierSizing, "observe">;
  /** Reports the operator's persisted values that the preparation would replace. */
  readonly safeStart?: { beforePreparation(facts: ServerFacts): Promise<void> };
}

/** Runs one round at a time. */
export class Reconciler {
  readonly #options: ReconcilerOptions;
  readonly #held = new HeldReplica();
  readonly #record: CommittedRecord;
  readonly #commits: CommitCheck;
  readonly #source: SourceMonitor;
  #running = false;
  #prepared = "";
  #noopCommitAt = -Infinity;
  #raiseTriedAt = -Infinity;
  /** Whether max_connections was raised since commits began to wait, and how often in total. */
  #raised = false;
  #raises = 0;
  #resumedAt = -Infinity;
  #passed = { gtid: "", at: -Infinity };
  #libraryMissing: { readonly run: string; readonly at: number } | null = null;
  /** The rounds in which a server that refuses writes has not reached its goal. */
  #unsettled = { goal: "", rounds: 0, at: -Infinity };
  #lastBlocker = "";
  #lastRepair = "";
  #uncorrected = "";

  constructor(options: ReconcilerOptions) {
    this.#options = options;
    this.#source = new SourceMonitor(options);
    this.#record = new CommittedRecord(options);
    this.#commits = new CommitCheck(options);
  }

  /**
   * Saves the commit record. Returns what a held replica has acknowledged, and what a primary has
   * committed without acknowledgements. The Raft core must get that before `observe` runs.
   */
  beforeReport(
    view: ServerView,
    facts: ServerFacts | null,
  ): Pick<ServerView, "acknowledged" | "unacknowledged"> {
    const acknowledges = this.#options.interpreter.following?.acknowledge ?? false;
    this.#record.keep(this.#options.state().durable.committed);
    return { ...this.#held.acknowledged(view, facts, acknowledges), ...this.#commits.check(facts) };
  }

  /** Called after a successful poll. A failure is logged once and retried. */
  observe(view: ServerView, facts: ServerFacts): void {
    this.#reportEvents();
    const managed = isManaged(this.#options.state().durable);
    if (!managed) this.#prepared = "";
    // Outside a cluster, only a throttle that an earlier agent process left behind is removed.
    if (this.#running || !managed && facts.commitDelayMicros === 0) return;
    this.#running = true;
    this.#round(view, facts).then((reason) => {
      // A repair of tables pauses the applier and occupies the queue several times a second.
      if (!facts.operator?.paused) this.#logBlocker(reason ?? "");
    }, (error) => {
      if (databaseCauseOf(error)?.errno === cannotOpenLibrary) {
        this.#libraryMissing = { run: runOf(view), at: this.#options.clock.now() };
      }
      this.#logBlocker(messageOf(error));
    }).finally(() => {
      this.#running = false;
    });
  }

  async #round(view: ServerView, facts: ServerFacts): Promise<string | null> {
    const throttling = this.#options.interpreter.busy ? null : this.#options.throttle.adjust(facts);
    if (throttling !== null) await throttling;
    const state = this.#options.state();
    if (!isManaged(state.durable)) return null;
    const unsafe = corrections(facts, "member");
    if (unsafe.length > 0 && await this.#correct(unsafe)) return null;
    if (await this.#passWorkerTable(facts)) return null;
    if (state.role === "leader") return await this.#reconcilePrimary(state, { view, facts });
    if (this.#options.interpreter.busy || state.role === "fencing" || view.superWritable) {
      return null;
    }
    const { following = null } = this.#options.interpreter;
    if (this.#source.isGone(state, following, facts)) return await this.#stopReceiver(facts);
    if (state.role !== "follower") return null;
    const run = runOf(view);
    const missing = this.#libraryMissing;
    if (missing?.run === run && this.#options.clock.now() - missing.at < reinstallMs) {
      return this.#lastBlocker;
    }
    // A held replica can change its source only once the leader has judged its relay log.
    const goal = [run, following, state.leader?.forHeld !== undefined];
    if (refusesWrites(facts) && !this.#mayRetry(JSON.stringify(goal))) return this.#lastBlocker;
    if (run !== this.#prepared) {
      await this.#options.safeStart?.beforePreparation(facts);
      if (this.#options.interpreter.busy || this.#options.state().role !== "follower") return null;
      await this.#options.database.prepare();
      this.#prepared = run;
    }
    // This comes first, so that a stopped applier starts with the new size. It can take a moment,
    // in which the role may change.
    if (await this.#options.applier.observe(facts)) return null;
    if (this.#options.interpreter.busy || this.#options.state().role !== "follower") return null;
    return await this.#reconcileReplica(view, facts);
  }

  /** Its receiver may still be able to acknowledge, so a new source is tried at once. */
  #mayRetry(goal: string): boolean {
    const now = this.#options.clock.now();
    const rounds = this.#unsettled.goal === goal ? this.#unsettled.rounds : 0;
    if (rounds >= quickRoundsMax && now - this.#unsettled.at < resumeMs) return false;
    this.#unsettled = { goal, rounds: rounds + 1, at: now };
    return true;
  }

  /** In any role, because an applier also commits without a leader. False if it failed. */
  async #correct(statements: readonly Statement[]): Promise<boolean> {
    const { database, log, recordEvent } = this.#options;
    const all = statements.map(({ what }) => what).join(", ");
    try {
      await database.correct(statements);
    } catch (error) {
      if (this.#uncorrected !== all) log.write("error", `Cannot ${all}: ${messageOf(error)}`, {});
      this.#uncorrected = all;
      return false;
    }
    this.#uncorrected = "";
    const message =
      `Corrected an unsafe setting: ${all}; if my.cnf or a persisted variable has it, remove it there`;
    log.write("warning", message, {});
    recordEvent("change_reverted", message);
    return true;
  }

  /** Also without a leader, because no replica with a stopped applier can be elected. */
  async #passWorkerTable(facts: ServerFacts): Promise<boolean> {
    const { database, interpreter, beforeSkip, clock, log } = this.#options;
    const plan = planWorkerTable(facts);
    if (plan === null || interpreter.busy) return false;
    // After a failure, the rest of the reconciliation must still run.
    if (plan.gtid === this.#passed.gtid && clock.now() - this.#passed.at < resumeMs) return false;
    this.#passed = { gtid: plan.gtid, at: clock.now() };
    await beforeSkip?.(plan.gtid);
    if (interpreter.busy) return true;
    await database.passWorkerTable(plan.statements);
    const message = `Skipped ${plan.gtid}, with which a dump replaces the applier's ${workerTable}`;
    log.write("info", message, {});
    return true;
  }

  async #reconcileReplica(view: ServerView, facts: ServerFacts): Promise<string | null> {
    const { database, interpreter } = this.#options;
    const state = this.#options.state();
    const replaceRelayLog = isHeld(state.server)
      ? relayLogReplacement(
        this.#options.protocol,
        state,
        position(format(unapplied(facts))),
        cannotVerify(facts, database.tlsProblem),
      )
      : null;
    // A diverged replica has had no source since its receiver was stopped.
    const { following = replaceRelayLog === "diverged" ? null : undefined } = interpreter;
    if (following === undefined) return null;
    if (following?.skip && !await this.#options.errants.skip(following.skip, facts)) return null;
    const source = following === null
      ? null
      : { host: following.source.host, port: following.source.port };
    const tls = source === null ? undefined : await database.prepareTls(source, facts);
    // A vote may have stopped the receiver meanwhile.
    if (source !== null && (interpreter.busy || interpreter.following !== following)) return null;
    const acknowledge = following?.acknowledge ?? false;
    const replica = following?.replica ?? { id: "", since: 0 };
    const { membership } = state.durable;
    const all = membership === null ? [] : replicas(membership);
    const may = { mayForget: mayDiscardRelayLog(state), mayResume: this.#mayResume(facts) };
    const request = { source, tls, acknowledge, replica, replicas: all, replaceRelayLog, ...may };
    const { settled, reason, corrected } = await database.follow(request, facts);
    this.#reportRepair(corrected);
    if (settled) this.#unsettled.rounds = 0;
    if (settled && source !== null && !acknowledge) this.#held.runsQuietly(view, facts);
    return reason;
  }

  async #stopReceiver(facts: ServerFacts): Promise<string | null> {
    const noSource = {
      source: null,
      acknowledge: false,
      replica: { id: "", since: 0 },
      replicas: [],
    };
    const request = { ...noSource, mayForget: false, mayResume: false };
    return (await this.#options.database.follow(request, facts)).reason;
  }

  /** Restarts the applier periodically, so that it recovers once a full disk has been cleared. */
  #mayResume({ replication }: ServerFacts): boolean {
    if (replication === null || !applierMayResume(replication)) return false;
    const now = this.#options.clock.now();
    if (now - this.#resumedAt < resumeMs) return false;
    this.#resumedAt = now;
    return true;
  }

  async #reconcilePrimary(
    state: Leader,
    poll: { readonly view: ServerView; readonly facts: ServerFacts },
  ): Promise<string | null> {
    const { database, interpreter } = this.#options;
    const { membership, term } = state.durable;
    if (membership === null) return null;
    // This also runs during a promotion, because the term marker's acknowledgement can be lost too.
    await this.#unblock(state, poll);
    if (interpreter.busy || state.transfer !== null) return null;
    const run = runOf(poll.view);
    if (run !== this.#prepared) {
      await this.#options.safeStart?.beforePreparation(poll.facts);
      if (this.#options.state().op !== state.op) return null;
      // The server was writable when this agent started, and the previous agent's statement may
      // still be running.
      await database.prepare(true);
      this.#prepared = run;
    }
    // An operation may have started meanwhile.
    if (!hasMarker(state) || state.change !== null || this.#options.state().op !== state.op) {
      return null;
    }
    const { readOnly, paused } = state;
    const k = this.#options.store.current.memory.semiSyncCheck ? waitCount(state.durable) : null;
    const staysReadOnly = paused && !readOnly && poll.facts.readOnly || !isLeading(state);
    const all = replicas(membership);
    const request = {
      clusterUuid: membership.cluster,
      term,
      k,
      replicas: all,
      staysReadOnly,
      readOnly,
      paused,
      ...dependsOnReconnecting(Object.values(state.replies), waitCount(state.durable)) &&
        { expectsLogin: true },
    };
    const { reason, corrected } = await database.reconcilePrimary(request, poll.facts);
    this.#reportRepair(corrected);
    // The applier is not running now, and will have the right size after a demotion.
    await this.#options.applier.observe(poll.facts);
    return reason;
  }

  /**
   * MySQL never resends a lost acknowledgement; only a later commit releases the waiting sessions.
   */
  async #unblock(
    state: Leader,
    poll: { readonly view: ServerView; readonly facts: ServerFacts },
  ): Promise<void> {
    const { clock, database, log } = this.#options;
    const { membership } = state.durable;
    const blocked = poll.view.health === "blocked";
    if (membership === null || !(blocked || waitsForUnpolledReplica(state, poll.facts))) {
      this.#raised = false;
      return;
    }
    const { clients } = poll.facts.semiSyncSource;
    if (clients < awaitedCount(state)) {
      return await this.#raiseConnectionLimit(replicas(membership).length);
    }
    if (enoughNoopCommits(poll.facts, purposeUuid(poll.facts.serverUuid))) return;
    if (clock.now() - this.#noopCommitAt < noopCommitMs) return;
    this.#noopCommitAt = clock.now();
    const message =
      "Commits are waiting although enough replicas are connected: sending a no-op commit";
    log.write(blocked ? "warning" : "info", message, {});
    await database.commitNoop(noopCommitMs);
  }

  /**
   * Blocked clients may use up all connections, which locks out the replicas that they wait for.
   */
  async #raiseConnectionLimit(more: number): Promise<void> {
    const { clock, database, log } = this.#options;
    if (this.#raised || this.#raises >= raisesMax) return;
    if (clock.now() - this.#raiseTriedAt < noopCommitMs) return;
    this.#raiseTriedAt = clock.now();
    const connectionsMax = await database.raiseConnectionLimit(more);
    if (connectionsMax === null) return;
    this.#raised = true;
    this.#raises++;
    const message =
      "All connections were in use, which locked out the replicas that commits wait for: " +
      `max_connections is ${connectionsMax} until the next restart; raise it in my.cnf`;
    log.write("warning", message, {});
  }

  #reportEvents(): void {
    const { database, reportFindings } = this.#options;
    const state = this.#options.state();
    const message = isLeading(state) && !state.readOnly && database.eventWarning;
    reportFindings(
      "events",
      message ? [{ name: "events_disabled", message }] : [],
    );
  }

  #reportRepair(message = ""): void {
    if (message !== "" && message !== this.#lastRepair) {
      this.#options.log.write("warning", message, {});
      this.#options.recordEvent("change_reverted", message);
    }
    this.#lastRepair = message;
  }

  #logBlocker(reason: string): void {
    if (reason === this.#lastBlocker) return;
    this.#lastBlocker = reason;
    if (reason !== "") {
      this.#options.log.write("warning", `Cannot reconcile MySQL yet: ${reason}`, {});
    }
  }
}

/** Identifies the mysqld process. */
function runOf({ incarnation }: ServerView): string {
  return incarnation?.process ?? "";
}

/**
 * Whether the term marker waits for a replica that the server is not yet polling. MySQL notices a
 * new replica only when an earlier one sends an acknowledgement, or after a second, and the earlier
 * ones have nothing left to send.
 */
function waitsForUnpolledReplica({ stage }: Leader, { semiSyncSource }: ServerFacts): boolean {
  const { waitSessions, waitForCount, clients } = semiSyncSource;
  return stage === "promoting" && waitSessions > 0 && waitForCount > 1 && clients >= waitForCount;
}

/**
 * Whether commits need a replica that may log in again: one that has not caught up since a reboot, or a
 * held one, which restarts its receiver to stop or resume acknowledging. Only a caught-up replica can
 * replace it, because one that has just connected may not have registered with its source yet.
 */
export function dependsOnReconnecting(
  replies: readonly Pick<HeartbeatReply, "ineligibleName" | "acknowledges" | "caughtUp">[],
  k: number,
): boolean {
  const stable = replies.filter(({ ineligibleName: name }) =>
    name !== "transactions_uncertain" && !isHeldName(name)
  );
  return stable.length < replies.length &&
    stable.filter((reply) => reply.acknowledges && reply.caughtUp).length < k;
}

// Reports a replica that does not apply what it receives to the Raft core. See `raft/data/held.ts`.

/** Tracks the GTID set at which a held replica stopped acknowledging. */
class HeldReplica {
  #quiet: { readonly run: string | undefined; readonly position: Position } | null = null;

  /**
   * Empty unless it has stopped. `acknowledges` is the setting that the Raft core now requests, so the
   * core stops relying on `acknowledged` before the receiver acknowledges again.
   */
  acknowledged(
    view: ServerView,
    facts: ServerFacts | null,
    acknowledges: boolean,
  ): Pick<ServerView, "acknowledged"> {
    const quiet = facts !== null && isQuiet(facts) && !acknowledges && isHeld(view);
    if (!quiet || this.#quiet?.run !== view.incarnation?.process) this.#quiet = null;
    if (this.#quiet === null || facts === null) return {};
    return { acknowledged: gtidPositions.union(this.#quiet.position, position(facts.executed)) };
  }

  /** Records that the receiver runs without acknowledging, as requested. */
  runsQuietly(view: ServerView, facts: ServerFacts): void {
    if (isQuiet(facts)) this.#quiet ??= { run: view.incarnation?.process, position: view.position };
  }
}

function isQuiet({ semiSyncReplica }: ServerFacts): boolean {
  return !semiSyncReplica.enabled && !semiSyncReplica.status;
}
