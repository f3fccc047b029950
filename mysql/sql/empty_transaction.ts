/**
 * Empty transactions with a chosen GTID: term markers, membership markers, and the no-op commit
 * that releases commits whose acknowledgement was lost.
 */

import { count, fromInterval, lastOf, ofSource, parse, union } from "../gtid.ts";
import type { ServerFacts } from "../facts/facts.ts";
import { done, type Plan, refuse, run, type Statement, statement } from "../plans/plan.ts";
import { quoteString } from "./quote.ts";

/**
 * The statements that commit an empty transaction with this GTID. Their connection is closed
 * afterwards, so `gtid_next` need not be reset. With semi-sync on, the commit waits for
 * acknowledgements. MySQL allows it under super_read_only.
 *
 * @throws {SyntaxError} if the source is not a UUID (with or without a tag) or the number is below
 * 1.
 */
export function emptyTransaction(
  source: string,
  number: bigint,
  what: string,
): readonly Statement[] {
  fromInterval(source, { first: number, last: number });
  const gtid = quoteString(`${source.toLowerCase()}:${number}`);
  const on = { connection: "marker" } as const;
  return [
    statement(`SET SESSION gtid_next = ${gtid}`, `choose the GTID: ${what}`, on),
    statement("BEGIN", `begin: ${what}`, on),
    statement("COMMIT", what, { ...on, kind: "commitEmpty", deadline: "acknowledged" }),
  ];
}

/** Each waiting no-op commit occupies a session until it is acknowledged. */
const noopCommitsMax = 2;

/** Whether the maximum number of no-op commits is already waiting. */
export function enoughNoopCommits({ owned }: Pick<ServerFacts, "owned">, source: string): boolean {
  return count(ofSource(parse(owned), source)) >= BigInt(noopCommitsMax);
}

/**
 * Commits an empty transaction under `source`, a UUID reserved for this (never the cluster's, whose
 * numbers are terms). A lost acknowledgement is not resent, but acknowledging a later transaction
 * covers all earlier ones, so this releases waiting commits that the replicas already have.
 *
 * Call it only on the primary, when k voters report having the waiting transactions. It does
 * nothing while two no-op commits are waiting, since more would only use up connections.
 * `readOnly` means that the cluster is read-only.
 */
export function noopCommit(facts: ServerFacts, source: string, readOnly = false): Plan {
  if (facts.superReadOnly && !readOnly) {
    return refuse("super_read_only is ON, so the server is not the primary");
  }
  if (enoughNoopCommits(facts, source)) return done;
  const taken = union(parse(facts.executed), parse(facts.owned));
  const next = lastOf(taken, source) + 1n;
  return run(...emptyTransaction(source, next, "release commits whose acknowledgement was lost"));
}

/** The index of a UUID's version digit. */
const versionAt = 14;

/**
 * The UUID for a server's empty transactions other than term markers: its server_uuid with the high
 * bit of the version digit flipped. Using server_uuid itself would race with the server's own
 * numbering.
 */
export function purposeUuid(serverUuid: string): string {
  const digit = Number.parseInt(serverUuid.charAt(versionAt), 16) ^ 8;
  return serverUuid.slice(0, versionAt) + digit.toString(16) + serverUuid.slice(versionAt + 1);
}
