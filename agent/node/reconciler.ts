/**
 * What is put right at every look while nothing else runs on the server: a follower replicates from
 * whom the protocol named, a leader tidies up, and commits whose acknowledgement was lost move on.
 */
import { enoughNoopCommits } from "../../mysql/sql/empty_transaction.ts";
import { applierMayResume, type ServerFacts } from "../../mysql/facts/facts.ts";
import { messageOf } from "../../lib/message_of.ts";
import { throttleCommits } from "../../mysql/plans/plan_throttle.ts";
import { purposeUuid } from "../../mysql/sql/purpose_uuid.ts";
import { isManaged } from "../../raft/managed.ts";
import { quorum, replicas } from "../../raft/quorum.ts";
import { mayForget } from "../../raft/receipt.ts";
import { acceptsWrites, hasMarker } from "../../raft/stage.ts";
import type { Leader, State } from "../../raft/state.ts";
import type { Config, ServerView } from "../../raft/types.ts";
import {
  acknowledgementsAwaited,
  CommittedRecord,
  type CommittedRecordOptions,
} from "./committed_record.ts";
import { HeldReplica, relayLogReplacement } from "./held_replica.ts";
import type { Interpreter } from "./interpreter.ts";
import type { Clock, Database, Log } from "../ports.ts";
import { SourceMonitor, type SourceMonitorOptions } from "./source_monitor.ts";
import type { ErrantReconciler } from "../errant/reconciler.ts";

/** Between two nudges, and the most that one may take. */
const nudgeMs = 2_000;
/** So often, in the life of an agent, may room be made for replicas that are kept out. */
const roomsMax = 8;
/** Between two attempts of an applier that stopped for want of something. */
const resumeMs = 10_000;
/** So many transactions a successor applies in a moment: nobody is slowed down for them. */
const unbrakedMax = 16;

export interface ReconcilerOptions extends CommittedRecordOptions, SourceMonitorOptions {
  readonly config: Config;
  readonly clock: Clock;
  readonly database: Database;
  readonly log: Log;
  readonly interpreter: Interpreter;
  readonly errants: Pick<ErrantReconciler, "skip">;
  readonly state: () => State;
  /** Are the acknowledgement settings of an open leader repaired? */
  readonly repair: () => boolean;
}

/** Keeps the server as the protocol wants it, one round at a time. */
export class Reconciler {
  readonly #options: ReconcilerOptions;
  readonly #held = new HeldReplica();
  readonly #record: CommittedRecord;
  readonly #source: SourceMonitor;
  #running = false;
  #prepared = "";
  #nudgedAt = -Infinity;
  #roomAskedAt = -Infinity;
  /** Room was made since commits began to wait, and how often in all. */
  #roomMade = false;
  #rooms = 0;
  #resumedAt = -Infinity;
  #because = "";
  #mended = "";

  constructor(options: ReconcilerOptions) {
    this.#options = options;
    this.#source = new SourceMonitor(options);
    this.#record = new CommittedRecord(options);
  }

  /** The view with what operators hold, and what commits wait for. The protocol must get it before `seen` does. */
  annotate(view: ServerView, facts: ServerFacts | null): ServerView {
    const acknowledges = this.#options.interpreter.following?.acknowledge ?? false;
    const waitsFor = facts === null ? 0 : acknowledgementsAwaited(facts);
    this.#record.keep(this.#options.state().durable.committed);
    return { ...this.#held.annotate(view, facts, acknowledges), waitsFor };
  }

  /** After a look that was answered. Never rejects; what fails is said once and tried again. */
  seen(view: ServerView, facts: ServerFacts): void {
    const managed = isManaged(this.#options.state().durable);
    if (!managed) this.#prepared = "";
    if (this.#running || !managed) return;
    this.#running = true;
    this.#round(view, facts).then((because) => this.#say(because ?? ""), (error) => {
      this.#say(messageOf(error));
    }).finally(() => {
      this.#running = false;
    });
  }

  async #round(view: ServerView, facts: ServerFacts): Promise<string | null> {
    const braking = this.#brakeDue(facts);
    if (braking !== null) await this.#brake(braking, facts);
    const state = this.#options.state();
    if (state.role === "leader") return await this.#leads(state, { view, facts });
    if (this.#options.interpreter.busy || state.role === "fencing" || view.open) return null;
    if (this.#source.isGone(state, facts)) return await this.#stopReceiver(facts);
    if (state.role !== "follower") return null;
    const run = view.incarnation?.process ?? "";
    if (run !== this.#prepared) {
      await this.#options.database.prepare();
      this.#prepared = run;
    }
    return await this.#follows(view, facts);
  }

  /** On, off, or null where it stays. Once on it stays for the hand-over, or the backlog would come back. */
  #brakeDue(facts: ServerFacts): boolean | null {
    if (this.#options.interpreter.busy) return null;
    const state = this.#options.state();
    const wanted = state.role === "leader" && state.handover !== null;
    if (throttleCommits(facts, wanted).length === 0) return null;
    return wanted && !isSuccessorBehind(state) ? null : wanted;
  }

  async #brake(wanted: boolean, facts: ServerFacts): Promise<void> {
    const { database, log } = this.#options;
    await database.brake(wanted, facts);
    const sentence = wanted
      ? "Slowing commits down for this hand-over, so that the successor catches up"
      : "Commits go at full speed again";
    log.write("info", sentence, {});
  }

  async #follows(view: ServerView, facts: ServerFacts): Promise<string | null> {
    const { database, interpreter } = this.#options;
    const state = this.#options.state();
    const replaceRelayLog = relayLogReplacement(state, facts);
    // A replica that has diverged was told to follow no source since its receiver was stopped.
    const { following = replaceRelayLog === "diverged" ? null : undefined } = interpreter;
    if (following === undefined) return null;
    if (following?.skip && !await this.#options.errants.skip(following.skip, facts)) return null;
    const source = following === null
      ? null
      : { host: following.source.host, port: following.source.port };
    const acknowledge = following?.acknowledge ?? false;
    const replica = following?.replica ?? { id: "", since: 0 };
    const { membership } = state.durable;
    const all = membership === null ? [] : replicas(membership);
    const may = { mayForget: mayForget(state), mayResume: this.#mayResume(facts) };
    const mayShareAccount = membership?.ownAccounts !== true;
    const wish = {
      source,
      acknowledge,
      replica,
      replicas: all,
      replaceRelayLog,
      mayShareAccount,
      ...may,
    };
    const { settled, because } = await database.follow(wish, facts);
    if (settled && source !== null && !acknowledge) this.#held.runsQuietly(view, facts);
    return because;
  }

  async #stopReceiver(facts: ServerFacts): Promise<string | null> {
    const nobody = {
      source: null,
      acknowledge: false,
      replica: { id: "", since: 0 },
      replicas: [],
    };
    const wish = { ...nobody, mayShareAccount: false, mayForget: false, mayResume: false };
    return (await this.#options.database.follow(wish, facts)).because;
  }

  /** A full disk that was cleared needs no hands to get the applier going again. */
  #mayResume({ replication }: ServerFacts): boolean {
    if (replication === null || !applierMayResume(replication)) return false;
    const now = this.#options.clock.now();
    if (now - this.#resumedAt < resumeMs) return false;
    this.#resumedAt = now;
    return true;
  }

  async #leads(
    state: Leader,
    seen: { readonly view: ServerView; readonly facts: ServerFacts },
  ): Promise<string | null> {
    const { database, interpreter, log } = this.#options;
    const { membership, term } = state.durable;
    if (membership === null) return null;
    // Also while a promotion waits for its marker: that acknowledgement may be the lost one.
    await this.#unblock(state, seen);
    if (interpreter.busy || state.handover !== null) return null;
    const run = seen.view.incarnation?.process ?? "";
    if (run !== this.#prepared) {
      // It was open when this agent was started, and a statement of the last one may be on its way.
      await database.prepare(true);
      this.#prepared = run;
    }
    if (!hasMarker(state) || state.change !== null) return null;
    const k = this.#options.repair() ? quorum(membership).k : null;
    const staysClosed = !acceptsWrites(state);
    const all = replicas(membership);
    const wish = { clusterUuid: membership.cluster, term, k, replicas: all, staysClosed };
    const { because, mended = "" } = await database.settle(wish, seen.facts);
    if (mended !== "" && mended !== this.#mended) log.write("warning", mended, {});
    this.#mended = mended;
    return because;
  }

  /** A lost acknowledgement is never sent again; only another commit releases who waits for it. */
  async #unblock(
    state: Leader,
    seen: { readonly view: ServerView; readonly facts: ServerFacts },
  ): Promise<void> {
    const { clock, database, log } = this.#options;
    const { membership } = state.durable;
    const blocked = seen.view.health === "blocked";
    if (membership === null || !(blocked || isUnheard(state, seen.facts))) {
      this.#roomMade = false;
      return;
    }
    const { clients } = seen.facts.semiSyncSource;
    if (clients < quorum(membership).k) return await this.#makeRoom(replicas(membership).length);
    if (enoughNoopCommits(seen.facts, purposeUuid(seen.facts.serverUuid))) return;
    if (clock.now() - this.#nudgedAt < nudgeMs) return;
    this.#nudgedAt = clock.now();
    const sentence = "Commits wait although enough voters are connected: committing again";
    log.write(blocked ? "warning" : "info", sentence, {});
    await database.nudge(nudgeMs);
  }

  /** Clients that wait may hold all connections, and replicas log in like everybody else. */
  async #makeRoom(more: number): Promise<void> {
    const { clock, database, log } = this.#options;
    if (this.#roomMade || this.#rooms >= roomsMax) return;
    if (clock.now() - this.#roomAskedAt < nudgeMs) return;
    this.#roomAskedAt = clock.now();
    const connectionsMax = await database.makeRoom(more);
    if (connectionsMax === null) return;
    this.#roomMade = true;
    this.#rooms++;
    const sentence =
      "All connections were taken, which keeps out the replicas that commits wait for: " +
      `max_connections is ${connectionsMax} until the next start, set it higher in my.cnf`;
    log.write("warning", sentence, {});
  }

  #say(because: string): void {
    if (because === this.#because) return;
    this.#because = because;
    if (because !== "") this.#options.log.write("warning", `The server waits: ${because}`, {});
  }
}

function isSuccessorBehind({ handover, replies }: Leader): boolean {
  return handover !== null && (replies[handover.candidate]?.unapplied ?? 0) > unbrakedMax;
}

/**
 * Does the marker wait for a replica that the server does not listen to yet? It takes up a new one only when an
 * earlier one speaks, or after a second; and the earlier ones have acknowledged all there is.
 */
function isUnheard({ stage }: Leader, { semiSyncSource }: ServerFacts): boolean {
  const { waitSessions, waitForCount, clients } = semiSyncSource;
  return stage === "promoting" && waitSessions > 0 && waitForCount > 1 && clients >= waitForCount;
}
