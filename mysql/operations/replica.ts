/**
 * The operations on a replica: prepare it for a failover, keep it replicating, and stop its
 * receiver before a vote.
 */
import { DatabaseError } from "../client/client_error.ts";
import { shortPoll } from "../facts/poll.ts";
import { executedAndReceived, type ServerFacts } from "../facts/facts.ts";
import { partialTransactionQuery } from "../replication/partial_transaction.ts";
import { serverLocksQuery } from "../plans/plan_blocking_sessions.ts";
import { preparePlan } from "../plans/plan_prepare.ts";
import { has } from "../capabilities.ts";
import type { StatementRunner } from "./statement_runner.ts";
import type { Executor } from "./executor.ts";
import type { ReplicaAccounts } from "../accounts/replica_accounts.ts";
import type { DatabaseSettings, Following, Round } from "../database_types.ts";
import { Channel } from "../replication/channel.ts";
import type { ChannelTls } from "../sql/dialect.ts";
import { sqlOf } from "../sql/sysvars.ts";
import { busy, settledRound } from "./work_queue.ts";
import { contains, format, parse } from "../gtid.ts";
import { relayLogEmptied } from "../binary_log/relay_log.ts";
import { refresh } from "../facts/read_facts.ts";
import { pause } from "../../lib/real_clock.ts";
import { stopForVote } from "../plans/plan_apply.ts";

/**
 * Prepares a replica for a fast failover. `plan_prepare.ts` makes the decisions.
 *
 * @throws {Error} with the plan's reason, or the failed statement's.
 */
export async function runPreparation(executor: Executor, runner: StatementRunner): Promise<void> {
  const facts = await executor.readFacts("work");
  const plan = preparePlan(facts, { requestWaits: executor.replicaReadOnly.waiting !== null });
  if (plan.kind === "refuse") throw new Error(`Cannot prepare: ${plan.reason}`);
  if (plan.kind === "run") await runner.run(plan.statements);
  await warmUp(executor, runner, facts);
}

/**
 * The first use of each query opens tables, which takes milliseconds. This does it before a
 * failover.
 */
async function warmUp(
  executor: Executor,
  runner: StatementRunner,
  facts: ServerFacts,
): Promise<void> {
  const work = await executor.sessions.get("work");
  const deadlineMs = executor.settings.statementMs;
  const queries = [shortPoll(facts), serverLocksQuery];
  if (has(facts.version, "the applier's current transaction")) {
    queries.push(partialTransactionQuery());
  }
  const run = () => Promise.all(queries.map((sql) => work.query(sql, { deadlineMs })));
  try {
    await runner.guarded(work, { what: "warm up the failover queries", run });
  } catch (error) {
    // This is only an optimization. The real query handles errors.
    if (!(error instanceof DatabaseError)) throw error;
  }
}

/**
 * Keeps a replica replicating from the primary: its channel, its account and the operator's replica
 * settings.
 */
export class ReplicaReconciler {
  readonly #settings: DatabaseSettings;
  readonly #executor: Executor;
  readonly #accounts: ReplicaAccounts;
  readonly #channel: Channel;
  /** The SQL of the replica settings that are in effect; null if they must be applied again. */
  #appliedSysvars: string | null = null;
  /** The last facts that needed no change. */
  #settled: ServerFacts | null = null;

  constructor(executor: Executor, accounts: ReplicaAccounts) {
    const { settings } = executor;
    this.#settings = settings;
    this.#executor = executor;
    this.#accounts = accounts;
    const { replication, now } = settings;
    this.#channel = new Channel({ replication, accounts, now });
  }

  /** A promotion, a fence or a restart may have changed the operator's replica settings. */
  invalidateSysvars(): void {
    this.#appliedSysvars = null;
  }

  /** Called after `prepare` has reset replica_net_timeout. */
  prepared(): void {
    this.#channel.prepared();
  }

  /** See `Channel`. */
  prepareTls(source: NonNullable<Following["source"]>, facts: ServerFacts): Promise<ChannelTls> {
    return this.#channel.prepareTls(source, facts);
  }

  get tlsProblem(): string | null {
    return this.#channel.tlsProblem;
  }

  /** Reconciles a replica once. Sends no statement if it is already configured correctly. */
  async follow(request: Following, facts: ServerFacts): Promise<Round> {
    const { followerSysvars } = this.#settings;
    const sysvarsDue = request.source !== null && this.#appliedSysvars !== sqlOf(followerSysvars);
    const fresh = this.#executor.isFresh(facts);
    const user = this.#accounts.nameOf(request.replica);
    const isOwn = request.source === null || facts.replication?.user === user;
    const isDone = () => this.#channel.plan(request, facts, user).kind === "done";
    if (!sysvarsDue && fresh && isOwn && isDone()) {
      this.#settled = request.source === null ? null : facts;
      if (request.source !== null) await this.#accounts.tryLogins(request.replicas ?? [], facts);
      return settledRound;
    }
    if (this.#executor.queue.busyWith !== null) return busy(this.#executor.queue.busyWith);
    // If those facts are still fresh, the agent has changed nothing since.
    const before = this.#settled !== null && this.#executor.isFresh(this.#settled)
      ? this.#settled
      : facts;
    const warnings: string[] = [];
    const warn = (message: string) => void warnings.push(message);
    return await this.#executor.change("configure replication", { warn }, async (runner) => {
      const current = fresh ? facts : await this.#executor.readFacts("work");
      const plan = this.#channel.plan(request, current, user);
      if (plan.kind === "refuse") return { settled: false, reason: plan.reason };
      if (sysvarsDue) {
        await runner.run(followerSysvars.statements);
        this.#appliedSysvars = sqlOf(followerSysvars);
      }
      if (plan.kind === "run") {
        await runner.run(plan.statements);
        if (request.source !== null) this.#channel.recordApplied(plan, { ...request.source, user });
      }
      for (const message of warnings) this.#settings.warn?.(message);
      return {
        settled: plan.kind === "done",
        reason: warnings[0] ?? null,
        ...plan.kind === "run" && manualChange(before, facts),
      };
    });
  }
}

/** Describes what was changed between two polls of a replica, if it is something that `follow` reverts. */
function manualChange(before: ServerFacts, now: ServerFacts): Pick<Round, "corrected"> {
  const differs = (read: (facts: ServerFacts) => unknown[]) =>
    read(before).join() !== read(now).join();
  const reverted = (what: string, advice: string) => ({
    corrected: `Reverted an external change to the replica's ${what}; ${advice}`,
  });
  if (
    differs((
      { replication: one },
    ) => [one?.sourceHost, one?.sourcePort, one?.user, one?.autoPosition])
  ) {
    return reverted("source", 'use "xenon cluster switchover", or first "xenon cluster remove"');
  }
  if (differs((facts) => [facts.semiSyncReplica.enabled, facts.semiSyncSource.enabled])) {
    return reverted("semi-sync settings", 'to stop acknowledging, use "xenon raft disable"');
  }
  return {};
}

/** "writable": the server is writable and must be fenced first. */
export type StopResult =
  | { readonly kind: "stopped"; readonly set: string }
  | { readonly kind: "writable"; readonly reason: string };

const receivedPollMs = 3;

/**
 * Waits until `until` is received, at most until `endsAt`. Then stops the receiver and reads the
 * GTID set. `lastPoll` returns the last facts that were reported to the agent.
 *
 * @throws {Error} if the set does not arrive or the receiver does not stop.
 */
export async function stopAndReadPosition(
  executor: Executor,
  runner: StatementRunner,
  request: {
    readonly until: string;
    readonly endsAt: number;
    readonly lastPoll: () => ServerFacts | null;
  },
): Promise<StopResult> {
  const { sessions, log, settings: { statementMs, now } } = executor;
  const work = await sessions.get("work");
  let facts = executor.lastFacts ?? await executor.readFacts("work");
  const reported = request.lastPoll();
  const read = () => refresh({ connection: work, log }, facts, statementMs);
  const run = () => executor.replicaReadOnly.read(read);
  const poll = () => runner.guarded(work, { what: "read the replication status", run });
  facts = await poll();
  const refused = stopForVote({ ...facts, replication: null });
  if (refused.kind === "refuse") return { kind: "writable", reason: refused.reason };
  const until = parse(request.until);
  while (!contains(executedAndReceived(facts), until)) {
    const receiver = facts.replication?.receiver ?? "stopped";
    if (receiver === "stopped" || now() >= request.endsAt) {
      const why = receiver === "stopped" ? "the receiver is stopped" : "timed out";
      throw new Error(`Cannot receive up to "${request.until.slice(0, 200)}": ${why}`);
    }
    await pause(receivedPollMs);
    facts = await poll();
  }
  const plan = stopForVote(facts);
  if (plan.kind === "run") {
    await runner.run(plan.statements);
    facts = await poll();
  }
  if (stopForVote(facts).kind !== "done") {
    throw new Error("Cannot stop the receiver: it is still running");
  }
  // The next poll reports this, and the agent then votes as an uncertain voter.
  if (reported !== null && relayLogEmptied(reported, facts)) {
    throw new Error("Cannot report the GTID set: the relay log was just reset outside xenon");
  }
  return { kind: "stopped", set: format(executedAndReceived(facts)) };
}
