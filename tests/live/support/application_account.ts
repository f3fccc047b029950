/** What the account of an application must and must not be able to do. */
import assert from "node:assert/strict";
import { Connection } from "../../../mysql/client/client.ts";
import type { Endpoint } from "../../../mysql/client/client_wire.ts";

const quick = { deadlineMs: 10_000 } as const;

const forbidden = [
  "SELECT User_password FROM mysql.slave_master_info",
  "SELECT authentication_string FROM mysql.user",
  "UPDATE mysql.user SET Super_priv = 'Y' WHERE FALSE",
  "DELETE FROM mysql.db WHERE FALSE",
  "LOCK TABLES mysql.user READ",
  "SELECT SQL_TEXT FROM performance_schema.events_statements_history",
  "SELECT PROCESSLIST_INFO FROM performance_schema.threads",
  "SELECT * FROM sys.sys_config",
  "SELECT trx_query FROM information_schema.INNODB_TRX",
  "SHOW BINLOG EVENTS LIMIT 1",
  "SHOW BINARY LOGS",
  "FLUSH PRIVILEGES",
];

/** Also works on a read-only server. */
export async function assertConfined(account: Endpoint): Promise<void> {
  await using session = await Connection.connect({ ...account, connectMs: 10_000 });
  for (const sql of forbidden) {
    await assert.rejects(session.query(sql, quick), /denied|read-only/, `${account.user}: ${sql}`);
  }
}

/** Uses the database, and tries to reach `mysql` through objects in it. */
export async function assertUsable(account: Endpoint, database: string): Promise<void> {
  await using session = await Connection.connect({ ...account, connectMs: 10_000 });
  const run = (sql: string) => session.query(sql, quick);
  const hashes = "SELECT MAX(authentication_string) FROM mysql.user";
  for (
    const sql of [
      `CREATE DATABASE IF NOT EXISTS ${database}`,
      `USE ${database}`,
      "CREATE TABLE t (id INT PRIMARY KEY)",
      "INSERT INTO t VALUES (1)",
      "SELECT * FROM t",
      `CREATE PROCEDURE p() ${hashes}`,
    ]
  ) await run(sql);
  for (
    const sql of [
      "CALL p()",
      `CREATE VIEW v AS ${hashes}`,
      `CREATE DEFINER = root@localhost PROCEDURE q() ${hashes}`,
      "CREATE DEFINER = root@localhost EVENT e ON SCHEDULE EVERY 1 DAY DO DO 1",
      "CREATE DEFINER = root@localhost TRIGGER g BEFORE INSERT ON t FOR EACH ROW DO 1",
      "RENAME TABLE mysql.slave_master_info TO taken",
      "CREATE TABLE mysql.t (id INT PRIMARY KEY)",
      "CREATE USER other",
      "GRANT SELECT ON mysql.* TO CURRENT_USER",
    ]
  ) await assert.rejects(run(sql), /denied|SUPER/, `${account.user}: ${sql}`);
  await run("DROP PROCEDURE p");
  await run("DROP TABLE t");
}
