/** Finds DDL that conflicts with the backup lock, which XtraBackup 8 may hold during the whole copy. */
import { integer, type Query, type Row, text } from "../../../mysql/sql/rows.ts";
import { withoutComments } from "../../../mysql/sql/tokens.ts";

/** A condition on the process list. The request for the lock has the same state. */
const waitsForBackupLock = "STATE = 'Waiting for backup lock' AND " +
  "COALESCE(INFO, '') NOT LIKE 'LOCK % FOR BACKUP'";

/**
 * The tool postpones its global read lock for an ALTER. Other waiting DDL would get a deadlock error
 * from that lock, after which only the applier repeats it.
 */
export const preventsGlobalLock = `${waitsForBackupLock} AND (USER <> 'system user' OR ` +
  "INFO REGEXP '(^|[*]/|\n)[[:space:]]*ALTER')";

const backupLocks = "performance_schema.metadata_locks JOIN performance_schema.threads " +
  "ON THREAD_ID = OWNER_THREAD_ID WHERE OBJECT_TYPE = 'BACKUP LOCK' AND LOCK_STATUS = 'GRANTED'";

const conditions = {
  waiting: waitsForBackupLock,
  deadlocking: preventsGlobalLock,
  /** The lock cannot be granted meanwhile. */
  running: `ID IN (SELECT PROCESSLIST_ID FROM ${backupLocks} AND LOCK_TYPE <> 'SHARED')`,
};

const identifier = "(?:`[^`]+`|[\\p{L}\\d_$]+)";
const onTable = "(?:\\w+ TABLE|TRUNCATE)(?: IF(?: NOT)? EXISTS)?";
const statementHead = new RegExp(
  `^(?:${onTable} ${identifier}(?:\\.${identifier})?|[a-z]+ [a-z]+\\b)`,
  "iu",
);

/** Names the oldest such statement by its kind and table, because the rest may contain a secret. */
export async function readDdl(
  query: Query,
  state: keyof typeof conditions,
): Promise<string | null> {
  const condition = conditions[state];
  const [row] = await query(
    "SELECT ID AS id, USER AS user, HOST AS host, LEFT(INFO, 1000) AS statement " +
      `FROM information_schema.PROCESSLIST WHERE ${condition} ORDER BY TIME DESC, ID LIMIT 1`,
  );
  if (row === undefined) return null;
  const words = withoutComments(text(row, "statement", "")).replace(/\p{Cc}/gu, " ");
  const head = statementHead.exec(words)?.[0] ?? "a statement";
  return `${head} in ${describeSession(row)}`;
}

/** Without its statement, which may contain a secret. */
export function describeSession(row: Row): string {
  const user = text(row, "user");
  const account = [user, text(row, "host", "")].filter((part) => part !== "").join("@");
  return `session ${integer(row, "id")} (${user === "system user" ? "the applier" : account})`;
}
