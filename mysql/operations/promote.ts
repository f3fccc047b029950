/**
 * Promotes a replica: runs `plan_promote.ts` until the result is verified, with as few polls as
 * possible.
 */

import { has } from "../capabilities.ts";
import type { Connection } from "../client/client.ts";
import { DatabaseError } from "../client/client_error.ts";
import { executedAndReceived, type ServerFacts, unapplied } from "../facts/facts.ts";
import { contains, format, fromInterval, isEmpty, parse, subtract, union } from "../gtid.ts";
import { hasStep, type Plan } from "../plans/plan.ts";
import {
  killPartialAppliers,
  killPartialAppliersUntil,
} from "../replication/partial_transaction.ts";
import { killBlockingClients, killLockHolders } from "./blocking_sessions.ts";
import { messageOf } from "../../lib/text.ts";
import {
  afterRun,
  isDecisive,
  planPromote,
  type PromoteGoal,
  rotateBinaryLog,
} from "../plans/plan_promote.ts";
import type { ReplicaAccounts } from "../accounts/replica_accounts.ts";
import {
  accountRows,
  accountsQuery,
  anyHost,
  isOutdated,
  usableRow,
} from "../accounts/replication_account.ts";
import { threadStatement } from "../plans/statements.ts";
import { dumpToClose, markerWaitQuery, unreadReplica } from "../plans/plan_wakeup.ts";
import { acknowledgersOf, acknowledgersQuery } from "../replication/acknowledgers.ts";
import { sendKill } from "../client/kill.ts";
import type { Sessions } from "../client/sessions.ts";
import type { StatementRunner } from "./statement_runner.ts";
import type { ReplicaReadOnly } from "./replica_read_only.ts";
import { endOf, helpUntil } from "../../lib/real_clock.ts";

export interface PromotionParts {
  readonly runner: StatementRunner;
  readonly work: Connection;
  /** Connections for work that runs alongside a blocked statement. */
  readonly spare: Pick<Sessions, "fresh" | "release" | "ids" | "killedAppliers">;
  readonly replicaReadOnly: Pick<ReplicaReadOnly, "waiting" | "blocksWorker">;
  readonly goal: PromoteGoal;
  readonly accounts: Pick<ReplicaAccounts, "isGiven" | "gave" | "damageOf" | "setDamaged">;
  /**
   * The GTID set reported to the voters. It must be executed before the server becomes writable.
   */
  readonly promised: string;
  /** Resolves when the server may become writable. */
  readonly allowed?: Promise<void> | undefined;
  readonly currentCount?: (() => number) | undefined;
  readonly beforeWrites?: (() => void) | undefined;
  readonly beforeMarker?: ((executed: string) => void) | undefined;
  readonly onWritable?: (() => void) | undefined;
  readonly lastFacts: ServerFacts | null;
  readonly poll: () => Promise<ServerFacts>;
  /** Replaces the first call of `poll`. */
  readonly firstPoll?: () => Promise<ServerFacts>;
  readonly progress: (message: string) => void;
  readonly statementMs: number;
}

/** More rounds than this mean that the statements have no effect. */
const roundsMax = 12;
/** After this time a statement is assumed to wait for a client's lock. Shorter than its timeout. */
const blockedMs = 1_000;
/** A replica that has been sent the marker normally acknowledges it within this time. */
const acknowledgementMs = 20;

/** @throws {Error} with the plan's reason or the statement's error. A second call continues. */
export async function runPromotion(parts: PromotionParts): Promise<void> {
  const { runner, progress } = parts;
  runner.prepareMarker();
  let awaitsReadOnly = parts.replicaReadOnly.waiting !== null;
  // The voters are already connecting, so this cannot wait for a poll.
  if (parts.lastFacts !== null) await rotate(parts, parts.lastFacts);
  const [first, present] = await Promise.all([
    (parts.firstPoll ?? parts.poll)(),
    withPresentAccounts(parts),
  ]);
  let facts = first;
  let goal = withGivenPasswords(parts, facts, present);
  let drained = false;
  for (let rounds = 0; rounds < roundsMax;) {
    goal = { ...goal, k: parts.currentCount?.() ?? goal.k, initialCount: parts.goal.k };
    const plan = planPromote(facts, goal);
    if (plan.kind === "refuse") throw new Error(`Cannot promote: ${plan.reason}`);
    if (plan.kind === "done") return requirePromised(parts, facts);
    if (awaitsReadOnly && (!isDraining(plan) || isWaiting(plan) && cannotDrain(parts, facts))) {
      facts = await completeReadOnly(parts, facts);
      awaitsReadOnly = false;
      continue;
    }
    if (!isDraining(plan)) {
      requirePromised(parts, facts);
      if (!drained) await clearServerLocks(parts, facts);
      drained = true;
    }
    if (isDecisive(plan)) {
      await parts.allowed;
      parts.beforeWrites?.();
    }
    if (hasStep(plan, "commitEmpty")) parts.beforeMarker?.(facts.executed);
    if (!isWaiting(plan)) rounds++;
    if (hasStep(plan, "stopReplica") && await startRollback(parts, facts)) {
      goal = { ...goal, applierKilled: true };
      continue;
    }
    for (const { what, connection } of plan.statements) {
      // The runner reports the term marker's progress itself.
      if (connection !== "marker") progress(what);
    }
    if (hasStep(plan, "stopReplica")) await stopApplier(parts, { plan, facts });
    else if (isWaiting(plan)) await runner.run(plan.statements);
    else {
      const ran = runKillingBlockers(parts, { plan, facts });
      if (hasStep(plan, "commitEmpty") && goal.k === 1) void wakeAckReceiver(parts, ran);
      await ran;
    }
    if (hasStep(plan, "makeWritable")) parts.onWritable?.();
    goal = afterRun(goal, plan.statements);
    if (hasStep(plan, "setPassword")) {
      goal = accountsMade(parts, facts, goal);
      // The account statements may have used the connection opened for the marker.
      runner.prepareMarker();
    }
    const before = facts;
    facts = hasStep(plan, "commitEmpty") ? withMarker(facts, goal) : await parts.poll();
    if (isWaiting(plan) && facts.executed === before.executed) await killBlockers(parts, facts);
  }
  throw new Error(`Cannot promote: the server is still read-only after ${roundsMax} rounds`);
}

async function rotate(parts: PromotionParts, facts: ServerFacts): Promise<void> {
  const statements = rotateBinaryLog(facts, parts.goal.k);
  for (const { what } of statements) parts.progress(what);
  await runKillingBlockers(parts, { plan: { kind: "run", statements }, facts });
}

/**
 * All complete transactions are applied, so a busy applier waits for events that will never arrive.
 * It is killed, and true is returned if the promotion can go on meanwhile. That transaction can never
 * commit, so only writes to its rows need to wait for the rollback.
 */
async function startRollback(parts: PromotionParts, facts: ServerFacts): Promise<boolean> {
  const { runner, work, progress } = parts;
  const what = "kill appliers that wait for the rest of a partial transaction";
  const killed = await runner.guarded(work, { what, run: () => killAppliers(parts, work, facts) });
  if (killed === 0 || !has(facts.version, "the applier's current transaction")) return false;
  progress("roll back a partly received transaction in the background");
  return true;
}

/** A complete transaction waits behind a request for super_read_only, which waits for a partial one. */
function cannotDrain({ replicaReadOnly }: PromotionParts, facts: ServerFacts): boolean {
  return replicaReadOnly.blocksWorker && !contains(executedAndReceived(facts), parse(facts.owned));
}

/**
 * A request for super_read_only that waits for a partly received transaction would take effect after
 * the promotion. Stops the applier until it has completed, and returns the facts after that.
 */
async function completeReadOnly(parts: PromotionParts, facts: ServerFacts): Promise<ServerFacts> {
  const { runner, work, replicaReadOnly, progress, statementMs } = parts;
  const request = replicaReadOnly.waiting;
  if (request === null) return await parts.poll();
  const what = "roll back a partly received transaction";
  progress(what);
  await runner.guarded(work, { what, run: () => killAppliers(parts, work, facts) });
  const statements = [threadStatement(facts, "stopReplica", what)];
  await stopApplier(parts, { plan: { kind: "run", statements }, facts });
  await endOf(request, statementMs);
  if (replicaReadOnly.waiting !== null) {
    throw new Error("Cannot promote: SET super_read_only is blocked");
  }
  if (!isEmpty(unapplied(facts))) await runner.run([threadStatement(facts, "startApplier")]);
  return await parts.poll();
}

async function stopApplier(
  parts: PromotionParts,
  { plan, facts }: { readonly plan: Plan & { readonly kind: "run" }; readonly facts: ServerFacts },
): Promise<void> {
  const { runner, spare } = parts;
  const stopped = runner.run(plan.statements);
  await killPartialAppliersUntil(stopped, async () => {
    const connection = await spare.fresh();
    await killAppliers(parts, connection, facts).finally(() => spare.release(connection));
  });
  await stopped;
}

async function killAppliers(
  { spare, statementMs: deadlineMs }: PromotionParts,
  connection: Connection,
  { version }: ServerFacts,
): Promise<number> {
  const killed = await killPartialAppliers(connection, { version, deadlineMs });
  spare.killedAppliers.note(killed);
  return killed;
}

/** Runs statements, and kills clients whose locks block them. */
async function runKillingBlockers(
  parts: PromotionParts,
  { plan, facts }: { readonly plan: Plan & { readonly kind: "run" }; readonly facts: ServerFacts },
): Promise<void> {
  const ran = parts.runner.run(plan.statements);
  await helpUntil(ran, () => killBlockers(parts, facts), blockedMs);
  await ran;
}

/**
 * Closes one replica's connection if that makes MySQL read the marker's acknowledgement; see
 * `plan_wakeup.ts`. The replica reconnects by itself. With a higher wait count, the marker may need
 * that replica too. Never rejects, because MySQL reads the acknowledgement a second later anyway.
 */
async function wakeAckReceiver(parts: PromotionParts, marker: Promise<void>): Promise<void> {
  const { spare, goal, statementMs: deadlineMs, progress } = parts;
  let waits = true;
  const ended = marker.catch(() => {}).then(() => void (waits = false));
  const stillWaits = () => endOf(ended, acknowledgementMs).then(() => waits);
  if (!await stillWaits()) return;
  let connection: Connection | undefined;
  try {
    connection = await spare.fresh();
    let before: number | null = null;
    do {
      const unread = unreadReplica(await connection.query(markerWaitQuery, { deadlineMs }));
      if (unread !== null && unread === before) {
        const rows = await connection.query(acknowledgersQuery, { deadlineMs });
        const users = goal.replicationAccounts.map(({ user }) => user);
        const id = dumpToClose(unread, acknowledgersOf(rows, ""), users);
        if (id === null || !waits) return;
        progress(`close the connection of a slow replica (session ${id}), which delays the marker`);
        return await sendKill(connection, { id, what: "connection", deadlineMs });
      }
      before = unread;
    } while (await stillWaits());
  } catch (error) {
    if (waits) progress(`Cannot check which replica delays the marker: ${messageOf(error)}`);
  } finally {
    if (connection !== undefined) spare.release(connection);
  }
}

/** Called when there is no progress. If the check fails, the promotion keeps waiting. */
async function killBlockers(parts: PromotionParts, { version }: ServerFacts): Promise<void> {
  const { runner, spare, statementMs: deadlineMs, progress: report } = parts;
  try {
    const connection = await spare.fresh();
    const request = { connection, sessions: spare, version, deadlineMs, report };
    const what = "kill client sessions that block the promotion";
    await runner.guarded(connection, { what, run: () => killBlockingClients(request) })
      .finally(() => spare.release(connection));
  } catch (error) {
    report(`Cannot check for sessions that block the promotion: ${messageOf(error)}`);
  }
}

/** A global lock would block STOP REPLICA, or the writes on the new primary. */
async function clearServerLocks(parts: PromotionParts, { version }: ServerFacts): Promise<void> {
  const { runner, work, spare, statementMs: deadlineMs, progress: report } = parts;
  const request = { connection: work, sessions: spare, version, deadlineMs, report };
  const what = "kill client sessions that hold a global lock";
  try {
    await runner.guarded(work, { what, run: () => killLockHolders(request) });
  } catch (error) {
    // An older server may not support the query, or the account may lack the privilege.
    if (!(error instanceof DatabaseError) || error.kind !== "sql") throw error;
    report(`Cannot check for global locks: ${messageOf(error)}`);
  }
}

async function withPresentAccounts(parts: PromotionParts): Promise<PromoteGoal> {
  const { goal, work, statementMs } = parts;
  const users = goal.replicationAccounts.map(({ user }) => user);
  if (users.length === 0) return goal;
  const rows = accountRows(await work.query(accountsQuery(users), { deadlineMs: statementMs }));
  const replicationAccounts = goal.replicationAccounts.map((account) => {
    const damage = parts.accounts.damageOf(account.user);
    const row = damage ? undefined : usableRow(rows, account.user);
    const found = rows.find(({ user, host }) => user === account.user && host === anyHost);
    const { hasPassword = false, native = false } = found ?? {};
    // A dump may have removed it too recently to be reported.
    const isGone = !rows.some(({ user }) => user === account.user) &&
      parts.accounts.isGiven(parts.lastFacts?.serverUuid ?? "", account.user);
    const drops = isGone || damage?.drops === true;
    const exists = found !== undefined && !drops;
    return { ...account, present: row !== undefined, exists, drops, hasPassword, native };
  });
  return { ...goal, replicationAccounts };
}

function withGivenPasswords(
  { accounts }: PromotionParts,
  { serverUuid, version }: ServerFacts,
  goal: PromoteGoal,
): PromoteGoal {
  const replicationAccounts = goal.replicationAccounts.map((account) => {
    // The login that verified the password may predate a server upgrade.
    const given = accounts.isGiven(serverUuid, account.user) && !isOutdated(version, account);
    return { ...account, given };
  });
  return { ...goal, replicationAccounts };
}

/** An account batch creates all missing accounts and sets all passwords, or else fails. */
function accountsMade(
  { accounts }: PromotionParts,
  { serverUuid }: ServerFacts,
  goal: PromoteGoal,
): PromoteGoal {
  accounts.setDamaged([]);
  accounts.gave(serverUuid, goal.replicationAccounts.map(({ user }) => user));
  const replicationAccounts = goal.replicationAccounts.map((account) => {
    return { ...account, present: true, given: true };
  });
  return { ...goal, replicationAccounts };
}

/** The first steps: stop the receiver and apply the relay log. */
function isDraining(plan: Plan & { readonly kind: "run" }): boolean {
  return isWaiting(plan) || plan.statements.every(({ kind }) => kind === "stopReceiver");
}

function isWaiting(plan: Plan & { readonly kind: "run" }): boolean {
  return plan.statements.some(({ deadline }) => deadline === "wait");
}

/** The votes were granted for this GTID set. Promoting with less would lose transactions. */
function requirePromised(parts: PromotionParts, facts: ServerFacts): void {
  const executed = parse(facts.executed);
  const missing = subtract(parse(parts.promised), executed);
  if (contains(executed, parse(parts.promised))) return;
  throw new Error(
    `Cannot promote: the server has not executed the GTID set reported to the voters; it lacks ` +
      `"${format(missing).slice(0, 200)}"`,
  );
}

/** The marker's commit returned, so it is acknowledged and executed. No poll is needed. */
function withMarker(facts: ServerFacts, goal: PromoteGoal): ServerFacts {
  const marker = fromInterval(goal.clusterUuid, { first: goal.term, last: goal.term });
  const executed = format(union(parse(facts.executed), marker));
  return { ...facts, superReadOnly: goal.readOnly === true, executed };
}
