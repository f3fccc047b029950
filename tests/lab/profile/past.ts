/** What a server collects over the years: events, stored objects, old accounts and Percona Toolkit's tables. */
import { has } from "../../../mysql/capabilities.ts";
import type { Version } from "../../../mysql/version.ts";
import type { Account } from "../../../sandbox/workload.ts";

/** It has a partial revoke, and the plugin mysql_native_password if the server does by default. */
export const oldAccount: Account = { user: "legacy", password: "Old-secret-1" };

/** How often each event has run once `pending` is due. The others never run, or run all the time. */
export const expectedRuns = [
  { name: "daily", runs: 1 },
  { name: "dropped", runs: 1 },
  { name: "kept", runs: 1 },
  { name: "pending", runs: 1 },
];
export const runsQuery =
  "SELECT name, CAST(COUNT(*) AS FLOAT) AS runs FROM past.runs GROUP BY name ORDER BY name";

/** What the application sees. It rolls its own change back. */
export const applicationQueries = [
  "BEGIN",
  "INSERT past.orders (id, total) VALUES (99, 100)",
  "SELECT id, total, created, past.label(total) AS label, (SELECT COUNT(*) FROM past.report) AS n " +
  "FROM past.orders ORDER BY id",
];

function event(name: string, schedule: string): string {
  return `CREATE EVENT past.${name} ON SCHEDULE ${schedule} DO BEGIN -- Counted by the tests.
    INSERT past.runs (name) VALUES ('${name}'); END`;
}

/** A copy that is taken within `seconds` has this event enabled, although it runs on the primary. */
export function pendingEvent(seconds: number): string {
  return event("pending", `AT NOW() + INTERVAL ${seconds} SECOND ON COMPLETION PRESERVE`);
}

/** For one session on the primary. All servers need partial_revokes = ON. */
export function pastStatements(version: Version): readonly string[] {
  const isOld = has(version, "mysql_native_password enabled by default");
  const plugin = isOld ? "mysql_native_password" : "caching_sha2_password";
  const trigger = (name: string, total: string) =>
    `CREATE TRIGGER past.${name} BEFORE INSERT ON past.orders FOR EACH ROW ` +
    `BEGIN -- The order matters.\nSET NEW.total = ${total}; END`;
  return [
    "SET time_zone = '+05:30'",
    "CREATE DATABASE past",
    "CREATE TABLE past.orders (id INT PRIMARY KEY, total INT, " +
    "created TIMESTAMP NOT NULL DEFAULT '2015-06-01 12:00:00')",
    "CREATE TABLE past.runs (id SERIAL, name VARCHAR(20))",
    "CREATE TABLE past.ticks (id INT PRIMARY KEY, n BIGINT)",
    "INSERT past.ticks VALUES (1, 0)",
    trigger("shipping", "NEW.total + 10"),
    trigger("doubled", "NEW.total * 2"),
    "INSERT past.orders (id, total) VALUES (1, 5), (2, 7)",
    "CREATE VIEW past.report AS SELECT a.id FROM past.orders a, past.orders b, past.ticks t " +
    "WHERE a.id = b.id",
    `CREATE FUNCTION past.label(total INT /* in cents */) RETURNS TEXT DETERMINISTIC BEGIN
      IF total < 0 THEN RETURN 'it''s # negative'; END IF; # It's the usual case.
      RETURN CONCAT('total -- ', total);
    END`,
    "CREATE PROCEDURE past.tick() BEGIN\r\n-- Counts.\r\nUPDATE past.ticks SET n = n + 1;\r\nEND",
    "CREATE EVENT past.ticker ON SCHEDULE EVERY 1 SECOND DO CALL past.tick()",
    event("daily", "EVERY 1 DAY STARTS NOW() + INTERVAL 1 SECOND"),
    event("dropped", "AT NOW()"),
    event("kept", "AT NOW() ON COMPLETION PRESERVE"),
    event("disabled", "EVERY 1 SECOND DISABLE"),
    event("future", "AT NOW() + INTERVAL 1 YEAR"),
    `CREATE USER ${oldAccount.user} IDENTIFIED WITH ${plugin} BY '${oldAccount.password}'`,
    `GRANT SELECT, INSERT, EXECUTE ON *.* TO ${oldAccount.user}`,
    `REVOKE SELECT, INSERT ON mysql.* FROM ${oldAccount.user}`,
    "CREATE USER departed IDENTIFIED BY 'Old-secret-2' PASSWORD EXPIRE ACCOUNT LOCK",
    ...toolkitSchema,
  ];
}

export const toolkitSchema = [
  "CREATE DATABASE percona",
  "CREATE TABLE percona.heartbeat (ts VARCHAR(26) NOT NULL, server_id INT UNSIGNED PRIMARY KEY)",
  `CREATE TABLE percona.checksums (db CHAR(64) NOT NULL, tbl CHAR(64) NOT NULL, chunk INT NOT NULL,
    chunk_time FLOAT, chunk_index VARCHAR(200), lower_boundary TEXT, upper_boundary TEXT,
    this_crc CHAR(40) NOT NULL, this_cnt INT NOT NULL, master_crc CHAR(40), master_cnt INT,
    ts TIMESTAMP NOT NULL DEFAULT CURRENT_TIMESTAMP ON UPDATE CURRENT_TIMESTAMP,
    PRIMARY KEY (db, tbl, chunk))`,
];

/**
 * Statements like those of pt-heartbeat and pt-table-checksum, which Debian's toolkit cannot run from
 * MySQL 8.4 on. Each server computes the checksum of a table that is its own.
 */
export const toolkitJobs = [
  "REPLACE percona.heartbeat VALUES (NOW(6), @@server_id)",
  "SET sql_log_bin = 1, binlog_format = STATEMENT",
  "REPLACE percona.checksums (db, tbl, chunk, this_crc, this_cnt) " +
  "SELECT 'mysql', 'own', 1, CRC32(CONCAT_WS('#', @@GLOBAL.server_uuid)), 1",
];
