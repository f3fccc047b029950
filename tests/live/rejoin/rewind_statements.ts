/**
 * One statement of each kind. The last statement of a case is the unacknowledged one, and the others
 * prepare it. Each case has its own default schema, whose name replaces `$`. Statements on undo
 * tablespaces are not in the binary log.
 */
export type Case = readonly string[];

const columns = "(a INT PRIMARY KEY, b INT, c VARCHAR(20))";
const rows = "INSERT t VALUES (1, 1, 'one'), (12, 2, 'two'), (23, 3, 'three')";
const tableWith = (options: string) => [`CREATE TABLE t ${columns} ${options}`, rows];
const table = tableWith("");
const myisam = tableWith("ENGINE = MyISAM");
const partitioned = tableWith(
  "PARTITION BY RANGE (a) (PARTITION p0 VALUES LESS THAN (10), PARTITION p1 VALUES LESS THAN (30))",
);
const tablespace = "CREATE TABLESPACE $ ADD DATAFILE '$.ibd'";
const view = "CREATE VIEW v AS SELECT 1 AS a";
const procedure = "CREATE PROCEDURE p() SELECT 1";
const storedFunction = "CREATE FUNCTION f() RETURNS INT DETERMINISTIC RETURN 1";
const trigger = "CREATE TRIGGER g BEFORE INSERT ON t FOR EACH ROW SET NEW.b = 0";
const event = "CREATE EVENT e ON SCHEDULE EVERY 1 DAY DISABLE DO SELECT 1";
const user = "CREATE USER $ IDENTIFIED BY 'first'";
const grant = "GRANT SELECT ON $.* TO $";

/** These can wait at the same time. */
export const concurrent: readonly Case[] = [
  ["CREATE DATABASE $_new"],
  ["/* a comment */ create /*!32312 schema IF NOT EXISTS */ `$ new-名`"],
  ["CREATE DATABASE $_café"],
  ["CREATE DATABASE aux"],
  ["ALTER DATABASE $ CHARACTER SET latin1"],
  [...table, "ALTER DATABASE $ READ ONLY = 1"],
  ["DROP DATABASE $"],
  [...table, view, procedure, trigger, event, "DROP DATABASE $"],
  [...table, "UPDATE t SET b = b + 1"],
  [`CREATE TABLE t ${columns}`],
  [...table, "CREATE TABLE u LIKE t"],
  ["CREATE TABLE t (a INT PRIMARY KEY, c TEXT, FULLTEXT (c))"],
  [...table, "CREATE TABLE u (a INT PRIMARY KEY, FOREIGN KEY (a) REFERENCES t (a))"],
  [...table, "DROP TABLE t"],
  [...table, "TRUNCATE TABLE t"],
  [...table, "CREATE TABLE u LIKE t", "RENAME TABLE t TO x, u TO t, x TO u"],
  [...table, "CREATE DATABASE $_other", "ALTER TABLE t RENAME $_other.t"],
  [...table, "ALTER TABLE t ADD d INT DEFAULT 4, DROP b, ALGORITHM = INSTANT"],
  [...table, "ALTER TABLE t ADD d INT DEFAULT 4, ALGORITHM = INPLACE"],
  [...table, "ALTER TABLE t MODIFY b BIGINT, ALGORITHM = COPY"],
  [...table, "CREATE UNIQUE INDEX i ON t (b)"],
  [...table, "CREATE FULLTEXT INDEX i ON t (c)"],
  [...table, "CREATE INDEX i ON t (b)", "DROP INDEX i ON t"],
  [...table, "CREATE FULLTEXT INDEX i ON t (c)", "DROP INDEX i ON t"],
  [...table, "ALTER TABLE t PARTITION BY HASH (a) PARTITIONS 2"],
  [...partitioned, "ALTER TABLE t ADD PARTITION (PARTITION p2 VALUES LESS THAN (40))"],
  [...partitioned, "ALTER TABLE t DROP PARTITION p0"],
  [...partitioned, "ALTER TABLE t TRUNCATE PARTITION p1"],
  [
    ...partitioned,
    "ALTER TABLE t REORGANIZE PARTITION p0, p1 INTO (PARTITION p VALUES LESS THAN (30))",
  ],
  [...partitioned, `CREATE TABLE u ${columns}`, "ALTER TABLE t EXCHANGE PARTITION p0 WITH TABLE u"],
  [tablespace],
  [tablespace, "DROP TABLESPACE $"],
  [tablespace, "ALTER TABLESPACE $ RENAME TO $_new"],
  [tablespace, "ALTER TABLESPACE $ AUTOEXTEND_SIZE = 4M"],
  [tablespace, ...table, "ALTER TABLE t TABLESPACE $"],
  [view],
  [view, "ALTER VIEW v AS SELECT 2 AS a"],
  [view, "DROP VIEW v"],
  [procedure],
  [procedure, "ALTER PROCEDURE p COMMENT 'new'"],
  [storedFunction],
  [...table, trigger],
  [...myisam, trigger],
  [...table, trigger, "DROP TRIGGER g"],
  [event],
  [event, "ALTER EVENT e RENAME TO f"],
  [event, "DROP EVENT e"],
];

/** Each of these holds a lock on all accounts while it waits. */
export const exclusive: readonly Case[] = [
  [user],
  [user, "ALTER USER $ IDENTIFIED BY 'second'"],
  [user, "RENAME USER $ TO $_new"],
  [user, grant, "DROP USER $"],
  [user, grant],
  [user, grant, "REVOKE SELECT ON $.* FROM $"],
  [user, "CREATE ROLE $_role", "GRANT $_role TO $"],
  [procedure, "DROP PROCEDURE p"],
  [storedFunction, "DROP FUNCTION f"],
];

/** Crash recovery would not undo these, or their events do not show that it would. */
export const refused: readonly Case[] = [
  [...table, `CREATE TABLE u ${columns} SELECT * FROM t`],
  [...table, "ALTER TABLE t DISCARD TABLESPACE"],
  [...partitioned, "alter table t discard partition p0 tablespace"],
  ["CREATE DATABASE IF NOT EXISTS $"],
  [...table, "ANALYZE TABLE t"],
  [...table, "OPTIMIZE TABLE t"],
  [`CREATE TABLE t ${columns} ENGINE = MyISAM`],
  [...myisam, "ALTER TABLE t ADD d INT"],
  [...myisam, "RENAME TABLE t TO u"],
  [...myisam, "DROP TABLE t"],
  [...myisam, "DROP DATABASE $"],
  [...myisam, "ALTER TABLE t ENGINE = InnoDB"],
  [...myisam, `CREATE TABLE u ${columns}`, "DROP TABLE u, t"],
  [...myisam, `CREATE TABLE u ${columns}`, "RENAME TABLE u TO v, t TO w"],
  [...table, "ALTER TABLE t ENGINE = MyISAM"],
];
