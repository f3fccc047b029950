/** Recognizes a source that belongs to a xenon cluster, from what the standby's account can read. */
import { DatabaseError } from "../../../../mysql/client/client_error.ts";
import { programName } from "../../../../mysql/client/sessions.ts";
import { anyMemberAccountPattern } from "../../../../mysql/accounts/replication_account.ts";
import { quoteString } from "../../../../mysql/sql/quote.ts";
import type { Query } from "../../../../mysql/sql/rows.ts";

/** An agent outside a cluster creates no accounts, and a copy of a member has no agent. */
const evidence = [
  `SELECT 1 FROM mysql.user WHERE User REGEXP ${quoteString(anyMemberAccountPattern)} LIMIT 1`,
  "SELECT 1 FROM performance_schema.session_connect_attrs " +
  `WHERE ATTR_NAME = 'program_name' AND ATTR_VALUE = ${quoteString(programName)} LIMIT 1`,
];

/** A member sends transactions before they are committed, and a failover may rewind them. */
export async function refuseManagedSource(source: Query, address: string): Promise<void> {
  for (const sql of evidence) {
    // A managed service may hide these tables, and runs no agent.
    if ((await source(sql).catch(noRowsIfDenied)).length === 0) return;
  }
  throw new Error(
    `${address} belongs to a xenon cluster, and this cluster would keep the transactions that a ` +
      'failover rewinds there: run "xenon token create NAME --role site" on that cluster, and ' +
      "repeat this command with an agent's address and --token-file",
  );
}

/** ER_DBACCESS_DENIED_ERROR, ER_TABLEACCESS_DENIED_ERROR and ER_NO_SUCH_TABLE. */
function noRowsIfDenied(error: unknown): readonly never[] {
  if (error instanceof DatabaseError && [1044, 1142, 1146].includes(error.errno)) return [];
  throw error;
}
