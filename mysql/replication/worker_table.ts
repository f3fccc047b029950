/**
 * A dump of the mysql schema drops mysql.slave_worker_info and creates it again. No parallel applier
 * can do that, because it records its position in that table within the same transaction. Each server
 * has its own rows there, so a replica loses nothing by leaving out both statements.
 */
import { applierHasFailed, type ReplicationFacts, type ServerFacts } from "../facts/facts.ts";
import { workerQuery } from "../facts/poll.ts";
import { contains, parse } from "../gtid.ts";
import type { Statement } from "../plans/plan.ts";
import { threadStatement } from "../plans/statements.ts";
import { emptyTransaction } from "../sql/empty_transaction.ts";
import { integer, type Query, text } from "../sql/rows.ts";
import { isApplierHeld } from "./operator_holds.ts";

export const workerTable = "mysql.slave_worker_info";

/** ER_NO_SUCH_TABLE for the DROP, and then ER_TABLE_EXISTS_ERROR for the CREATE. */
const errors = [1146, 1050];
const statements =
  "(?:DROP TABLE IF EXISTS `slave_worker_info` /\\*|CREATE TABLE `slave_worker_info` \\()";
const failure = new RegExp(
  "^Worker \\d+ failed executing transaction '([\\w:-]+):(\\d+)' at \\w+ log [^;]*; " +
    "Error '(?:(?! on query).)*' on query\\. Default database: 'mysql'\\. Query: '" +
    statements,
);

interface Transaction {
  readonly source: string;
  readonly number: bigint;
}

function transactionOf(errno: number, workerError: string): Transaction | null {
  const [, source, number] = failure.exec(workerError) ?? [];
  return source && number && errors.includes(errno) ? { source, number: BigInt(number) } : null;
}

/** The transaction on which the applier has stopped, if it is one of those two. */
export function workerTableTransaction(
  channel: ReplicationFacts | null | undefined,
): Transaction | null {
  if (!channel || !applierHasFailed(channel)) return null;
  return transactionOf(channel.applierErrorNumber, channel.workerError);
}

/** For a server that is not polled: whether its applier has stopped on `gtid` as one of those two. */
export async function stoppedOnWorkerTable(query: Query, gtid: string): Promise<boolean> {
  return (await query(workerQuery)).some((row) => {
    const failed = transactionOf(integer(row, "number"), text(row, "message", ""));
    return failed !== null && `${failed.source}:${failed.number}` === gtid;
  });
}

/** Commits that transaction as an empty one. Null if there is nothing to do. */
export function planWorkerTable(
  facts: ServerFacts,
): { readonly gtid: string; readonly statements: readonly Statement[] } | null {
  const failed = workerTableTransaction(facts.upstream ?? facts.replication);
  if (failed === null || isApplierHeld(facts)) return null;
  const gtid = `${failed.source}:${failed.number}`;
  const what = `leave out the replacement of ${workerTable}`;
  const isSkipped = contains(parse(facts.executed), parse(gtid));
  const steps = [
    ...isSkipped ? [] : emptyTransaction(failed.source, failed.number, what),
    // A standby retries its applier itself, with its limit.
    ...facts.upstream ? [] : [threadStatement(facts, "startApplier")],
  ];
  return steps.length === 0 ? null : { gtid, statements: steps };
}
