/** Mistakes that an undo reverses. Each text is a list of statements, separated by semicolons. */

export interface UndoCase {
  readonly setup: string;
  readonly mistake: string;
  readonly later?: string;
  /** Leads from `setup` to the expected rows. The default is `later`. */
  readonly expected?: string;
  /** In alphabetical order. */
  readonly conflicts?: readonly string[];
  /** Only the write finds the conflicts. */
  readonly isUnpredicted?: boolean;
  readonly needsLoggedCascades?: boolean;
}

const plain = `CREATE TABLE t (id INT PRIMARY KEY, a VARCHAR(9), b INT, u INT UNIQUE);
  INSERT INTO t VALUES (1, 'a', 1, 1), (2, 'b', 2, 2), (3, 'c', 3, 3), (4, NULL, 4, NULL)`;

const family = (actions = "") =>
  `CREATE TABLE p (id INT PRIMARY KEY, a INT);
  CREATE TABLE c (id INT PRIMARY KEY, p INT, FOREIGN KEY (p) REFERENCES p (id) ${actions});
  INSERT INTO p VALUES (1, 1), (2, 2), (3, 3); INSERT INTO c VALUES (1, 1), (2, 1), (3, 2)`;

const typed = `SET sql_mode = 'NO_AUTO_VALUE_ON_ZERO,ALLOW_INVALID_DATES', time_zone = '+00:00';
  CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, f FLOAT, m FLOAT(7,2), d DOUBLE, n DECIMAL(30,9),
    e ENUM('2','1','😀','😁'), s SET('1','0'), bits BIT(64), odd BIT(3), y YEAR, day DATE, at DATETIME(3),
    ts TIMESTAMP(6) NULL, tm TIME(2), l CHAR(5) CHARSET latin1, w VARCHAR(9) CHARSET utf16, bin BINARY(3),
    j JSON, g GEOMETRY, big BIGINT UNSIGNED, z INT(5) ZEROFILL);
  INSERT INTO t VALUES (0, 1.2345678, 1.1, 1e-300, -0.000000001, 'none', 2, ~0, 5, 0, '0000-00-00',
    '2020-02-31 01:02:03.4', '0000-00-00', '-838:59:59', X'81E9', '😀 ', X'00',
    JSON_OBJECT('n', 1.50, 'd', DATE'2020-01-01'), POINT(1, 2), ~0, 7),
    (1, -0e0, 0, 0.1, 1, '1', 1, 0, 0, 2155, '2020-00-01', NULL, '2020-09-13 22:30:00.5', 0, '', '', '',
    'null', NULL, 0, 0);
  INSERT INTO t (id, e, ts, j) VALUES (2, '😁', '2020-09-13 21:30:00', CAST(1.5 AS JSON));
  SET sql_mode = DEFAULT, time_zone = DEFAULT`;

/** No foreign key connects these tables. */
const wiki = `CREATE TABLE page (id INT PRIMARY KEY, title VARCHAR(9) UNIQUE);
  CREATE TABLE revision (id INT PRIMARY KEY, page INT); CREATE TABLE archive LIKE revision;
  CREATE TABLE hidden LIKE revision; CREATE TABLE stats (id INT PRIMARY KEY, pages INT);
  INSERT INTO page VALUES (1, 'a'), (2, 'b'); INSERT INTO stats VALUES (1, 2);
  INSERT INTO revision VALUES (1, 1), (2, 1), (3, 2)`;

const deletePage = (id: number) =>
  `INSERT INTO archive SELECT * FROM revision WHERE page = ${id};
  DELETE FROM revision WHERE page = ${id}; DELETE FROM page WHERE id = ${id}`;

const countedDelete = (id: number) => `${deletePage(id)}; UPDATE stats SET pages = pages - 1`;
const createAgain = "INSERT INTO page VALUES (7, 'a')";
const hide =
  "INSERT INTO hidden SELECT * FROM archive WHERE id = 1; DELETE FROM archive WHERE id = 1";

/** The conflicts of a transaction of which this many other rows are held back. */
const heldBack = (reason: string, others: number) => [reason, ...Array(others).fill("transaction")];

const inZone = (zone: string, sql: string) =>
  `SET time_zone = '${zone}'; ${sql}; SET time_zone = DEFAULT`;

const insertDated = "INSERT INTO t (id, a, at) VALUES";
const dated = [
  `CREATE TABLE t (id INT PRIMARY KEY, a INT, at TIMESTAMP NULL, day DATE AS (at) STORED,
    v INT AS (HOUR(at)), minute INT AS (60 * v + MINUTE(at)) STORED, UNIQUE (a, day))`,
  inZone("-11:00", `${insertDated} (1, 1, '2021-01-01 23:30'), (2, 1, '2021-01-02 00:30')`),
  inZone("+05:45", `${insertDated} (3, 3, '2021-01-01 00:30')`),
  `${insertDated} (4, 4, '2021-01-01 00:30')`,
].join(";");

const manyColumns = Array.from({ length: 300 }, (_, n) => `c${n} INT`);

export const undoCases: Readonly<Record<string, UndoCase>> = {
  other_column: { setup: plain, mistake: "UPDATE t SET a = 'x'", later: "UPDATE t SET b = 9" },
  compared_by_bytes: {
    setup: plain,
    mistake: "UPDATE t SET a = 'x'",
    later: `UPDATE t SET a = 'X' WHERE id = 1; UPDATE t SET a = 'x ' WHERE id = 2;
      DELETE FROM t WHERE id = 3`,
    conflicts: ["changed", "changed", "missing"],
  },
  columns_by_row: {
    setup: plain,
    mistake: "UPDATE t SET a = 'a', b = 2",
    later: "UPDATE t SET a = 'later' WHERE id = 1; UPDATE t SET b = 9 WHERE id = 2",
  },
  repaired_by_hand: {
    setup: plain,
    mistake: `UPDATE t SET a = 'x' WHERE id = 1; DELETE FROM t WHERE id = 2;
      UPDATE t SET id = 8 WHERE id = 3; INSERT INTO t (id) VALUES (9)`,
    later: `UPDATE t SET a = 'a' WHERE id = 1; INSERT INTO t VALUES (2, 'b', 2, 2);
      UPDATE t SET id = 3 WHERE id = 8; DELETE FROM t WHERE id = 9`,
    expected: "DO 0",
    conflicts: ["changed", "missing"],
  },
  stranger_with_the_key: {
    setup: plain,
    mistake: "UPDATE t SET b = 0; INSERT INTO t (id) VALUES (9)",
    later: "DELETE FROM t WHERE id IN (1, 9); INSERT INTO t (id, b) VALUES (1, 0), (9, NULL)",
    conflicts: ["missing"],
  },
  stranger_after_cascade: {
    setup: `${family("ON DELETE CASCADE")}; ALTER TABLE c ADD admin INT DEFAULT 1`,
    mistake: "UPDATE c SET admin = 0",
    later: "DELETE FROM p WHERE id = 2; INSERT INTO c VALUES (3, 3, 0)",
    conflicts: ["missing"],
  },
  old_value_by_chance: {
    setup: plain,
    mistake: "UPDATE t SET b = b + 1",
    later: "UPDATE t SET b = b - 1 WHERE id < 3; UPDATE t SET b = b + 1 WHERE id = 2",
    expected: "UPDATE t SET b = 3 WHERE id = 2",
    conflicts: ["changed", "changed"],
  },
  later_partial_images: {
    setup:
      `${plain}; ALTER TABLE t ADD j JSON AFTER id; UPDATE t SET j = JSON_ARRAY(1, REPEAT('x', 99))`,
    mistake: "UPDATE t SET b = 0",
    later: `SET binlog_row_value_options = PARTIAL_JSON; UPDATE t SET j = JSON_SET(j, '$[0]', 2);
      SET binlog_row_image = MINIMAL; UPDATE t SET a = 'later', j = JSON_SET(j, '$[0]', 3);
      UPDATE t SET b = 7 WHERE id = 1; UPDATE t SET b = 0 WHERE id = 1;
      DELETE FROM t WHERE id = 2; INSERT INTO t (id, b) VALUES (2, 0)`,
    conflicts: ["changed", "missing"],
  },
  json_unchanged_by_a_later_partial_image: {
    setup: `${plain}; ALTER TABLE t ADD j JSON; UPDATE t SET j = JSON_ARRAY(1, REPEAT('x', 99))`,
    mistake: "UPDATE t SET j = JSON_ARRAY(2, REPEAT('y', 99))",
    later: "SET binlog_row_value_options = PARTIAL_JSON; UPDATE t SET b = 7",
  },
  deleted_types: { setup: typed, mistake: "DELETE FROM t" },
  updated_types: {
    setup: typed,
    mistake: `UPDATE t SET f = 0, m = 2, d = 2, n = 2, e = '2', s = '', bits = 1, odd = 1, y = 2000,
      day = NULL, at = NOW(), ts = NOW(), tm = 1, l = 'x', w = 'x', bin = 'x', j = '1.5',
      g = POINT(0, 0), big = 1, z = 1, id = id + 10`,
  },
  vector: {
    setup: `CREATE TABLE t (id INT PRIMARY KEY, v /*!90000 VECTOR(1), other */ BLOB);
      INSERT INTO t (id, v) VALUES (1, X'0000803F'), (2, X'00000040')`,
    mistake: "DELETE FROM t WHERE id = 1; UPDATE t SET v = NULL",
  },
  timestamp_key: {
    setup: `SET time_zone = '+00:00';
      CREATE TABLE t (id TIMESTAMP PRIMARY KEY, a INT); CREATE TABLE d LIKE t;
      INSERT INTO t VALUES ('2020-09-13 21:30:00', 1), ('2020-09-13 22:30:00', 2);
      INSERT INTO d SELECT * FROM t; SET time_zone = DEFAULT`,
    mistake: "UPDATE t SET a = 0; DELETE FROM d",
  },
  repeated_hour: {
    setup: `CREATE TABLE t (id INT PRIMARY KEY, at TIMESTAMP NULL, y INT AS (YEAR(at)) STORED);
      SET time_zone = '+00:00';
      INSERT INTO t (id, at) VALUES (1, '2020-09-13 21:30:00'), (2, '2020-09-13 22:30:00')`,
    mistake: "UPDATE t SET at = NULL",
    expected: "UPDATE t SET at = NULL WHERE id = 2",
    conflicts: ["rejected"],
  },
  unusual_keys: {
    setup: `SET sql_mode = '';
      CREATE TABLE t (e ENUM('2','1') NOT NULL, f FLOAT NOT NULL, b BIT(9) NOT NULL, d DATE NOT NULL,
        x TEXT NOT NULL, a INT, UNIQUE KEY \`ä k\` (d DESC, e, f, b, x(2)));
      INSERT INTO t VALUES ('1', 0.1, 300, 0, 'abc', 1), ('2', 0.1, 300, 0, 'abc', 2)`,
    mistake: "UPDATE t SET a = 0",
  },
  key_spelling: {
    setup: `CREATE TABLE t (id VARCHAR(9) COLLATE utf8mb4_general_ci PRIMARY KEY, a INT);
      INSERT INTO t VALUES ('a', 1), ('b', 2), ('c', 3), ('d', 4)`,
    mistake: `UPDATE t SET id = 'A ' WHERE id = 'a'; DELETE FROM t WHERE id IN ('b', 'c');
      INSERT INTO t VALUES ('B', 2); UPDATE t SET a = 0 WHERE id = 'd'`,
    later: "REPLACE INTO t VALUES ('C ', 3); UPDATE t SET id = 'D' WHERE id = 'd'",
    expected: "REPLACE INTO t VALUES ('C ', 3), ('D', 0)",
    conflicts: ["duplicate", "missing"],
  },
  automatic_timestamp: {
    setup:
      `CREATE TABLE t (id INT PRIMARY KEY, a INT, b INT, at DATETIME ON UPDATE CURRENT_TIMESTAMP);
      INSERT INTO t VALUES (1, 1, 1, '2001-01-01'), (2, 2, 2, '2001-01-01')`,
    mistake: "UPDATE t SET a = 0",
    later: "SET timestamp = 1700000000; UPDATE t SET b = 9 WHERE id = 1",
  },
  changed_twice: {
    setup: plain,
    mistake: `UPDATE t SET a = 'x'; UPDATE t SET id = id + 10, b = 0; DELETE FROM t WHERE id = 11;
      INSERT INTO t (id) VALUES (1), (7), (8); UPDATE t SET a = 'y'; DELETE FROM t WHERE id = 7;
      SAVEPOINT s; DELETE FROM t; ROLLBACK TO s`,
  },
  changed_back: {
    setup: plain,
    mistake: "UPDATE t SET b = -b; UPDATE t SET b = -b",
    later: "UPDATE t SET b = 0",
  },
  replaced: { setup: plain, mistake: "REPLACE INTO t VALUES (1, 'x', 0, 2), (9, 'y', 0, 3)" },
  shifted_keys: { setup: plain, mistake: "UPDATE t SET id = id + 1, u = u + 1 ORDER BY id DESC" },
  shifted_and_deleted: {
    setup: plain,
    mistake: "UPDATE t SET id = id + 1 ORDER BY id DESC",
    later: "DELETE FROM t WHERE b = 1",
    conflicts: ["missing"],
  },
  shifted_and_last_deleted: {
    setup: plain,
    mistake: "UPDATE t SET id = id + 1 ORDER BY id DESC",
    later: "DELETE FROM t WHERE b = 4",
    conflicts: ["missing"],
  },
  swapped_values: {
    setup: plain,
    mistake: `UPDATE t SET u = 0 WHERE id = 1; UPDATE t SET u = 1 WHERE id = 2;
      UPDATE t SET u = 2 WHERE id = 1; UPDATE t SET id = 0 WHERE id = 3;
      UPDATE t SET id = 3 WHERE id = 4; UPDATE t SET id = 4 WHERE id = 0`,
    later: "UPDATE t SET b = b * 10",
  },
  binary_enum: {
    setup: `CREATE TABLE t (id INT PRIMARY KEY, u INT UNIQUE,
        e ENUM(X'FF', X'00', '?', '2') CHARSET binary, s SET('4', '1', '2'));
      INSERT INTO t VALUES (1, 1, 2, 2), (2, 2, 4, 4), (3, 3, 2, 2), (4, 4, 2, 2), (5, 5, 4, 4)`,
    mistake: `UPDATE t SET u = -u WHERE id < 3; UPDATE t SET u = 3 + u WHERE id < 3;
      DELETE FROM t WHERE id = 3; UPDATE t SET e = 3, s = 1 WHERE id > 3`,
  },
  reused_keys: {
    setup: plain,
    mistake: "DELETE FROM t",
    later: "REPLACE INTO t VALUES (1, 'later', 0, 7), (8, 'later', 0, 2)",
    conflicts: ["duplicate", "duplicate"],
  },
  functional_key: {
    setup: `CREATE TABLE t (id INT PRIMARY KEY, a INT, j JSON, UNIQUE ((ABS(a))),
        KEY ((CAST(j AS UNSIGNED ARRAY))));
      INSERT INTO t VALUES (1, 1, '[1]'), (2, 2, '[2]'), (3, 3, '[3]')`,
    mistake: "DELETE FROM t WHERE id < 3; UPDATE t SET a = -2, j = '[]'",
    later: "REPLACE INTO t VALUES (9, -1, '[]')",
    conflicts: ["duplicate"],
    isUnpredicted: true,
  },
  check_constraint: {
    setup: `CREATE TABLE t (id INT PRIMARY KEY, a INT, b INT, CHECK (a <= b));
      INSERT INTO t VALUES (1, 5, 5), (2, 5, 5)`,
    mistake: "UPDATE t SET a = 0",
    later: "UPDATE t SET a = 0, b = 1 WHERE id = 1",
    conflicts: ["rejected"],
    isUnpredicted: true,
  },
  generated_and_invisible: {
    setup: `SET sql_generate_invisible_primary_key = ON;
      CREATE TABLE t (a INT, v TEXT AS (REPEAT('v', a)), at TIMESTAMP NULL, h INT AS (HOUR(at)) STORED,
        i INT INVISIBLE, s INT AS (a + i) STORED UNIQUE, KEY (v(3)));
      INSERT INTO t (a, at, i) VALUES (1, '2021-01-01 03:00', 1), (2, '2021-01-01 04:00', 2)`,
    mistake:
      "DELETE FROM t WHERE a = 1; UPDATE t SET i = 0, at = NULL; INSERT INTO t (a) VALUES (7)",
  },
  partitioned: {
    setup:
      `CREATE TABLE \`t?'é\` (id INT PRIMARY KEY, \`a\`\`?é\` INT) PARTITION BY HASH (id) PARTITIONS 2;
      INSERT INTO \`t?'é\` VALUES (1, 1), (2, 2)`,
    mistake: "UPDATE `t?'é` SET id = 4, `a``?é` = 0 WHERE id = 1; DELETE FROM `t?'é` WHERE id = 2",
  },
  wide: {
    setup: `CREATE TABLE t (id INT PRIMARY KEY, ${manyColumns});
      INSERT INTO t (id, c299) VALUES (1, 1), (2, 2)`,
    mistake: "DELETE FROM t WHERE id = 1; UPDATE t SET c299 = 0",
  },
  other_trigger: {
    setup: `${plain}; CREATE TABLE log (id INT PRIMARY KEY);
      CREATE TRIGGER deleted AFTER DELETE ON t FOR EACH ROW INSERT INTO log VALUES (OLD.id)`,
    mistake: "DELETE FROM t",
  },
  harmless_ddl: {
    setup: plain,
    mistake: "UPDATE t SET b = 0",
    later: `CREATE TABLE saved LIKE t; ALTER TABLE t ADD INDEX (b); ALTER TABLE saved ADD t INT;
      ALTER TABLE t COMMENT 'rename', ALTER b SET DEFAULT 7, DROP INDEX u, ADD UNIQUE (a), ENGINE = InnoDB;
      ALTER TABLE t MODIFY a VARCHAR(9) COMMENT 'a', CHANGE b b INT DEFAULT 8`,
  },
  commented_columns: {
    setup: typed,
    mistake: "DELETE FROM t",
    later: `SET sql_mode = ''; ALTER TABLE t MODIFY w VARCHAR(9) CHARSET utf16 COMMENT 'w',
      MODIFY bin BINARY(3) COMMENT 'b', MODIFY big BIGINT UNSIGNED COMMENT 'u', MODIFY tm TIME(2) COMMENT 't'`,
  },
  added_columns: {
    setup: plain,
    mistake:
      `UPDATE t SET u = -u WHERE id < 3; UPDATE t SET u = 3 + u WHERE id < 3; UPDATE t SET b = 0;
      DELETE FROM t WHERE id = 3; INSERT INTO t (id) VALUES (9)`,
    later:
      `ALTER TABLE t ADD x INT NOT NULL DEFAULT 7 AFTER a; UPDATE t SET x = id WHERE id IN (1, 4);
      ALTER TABLE t ADD y TEXT FIRST, ADD (at DATETIME ON UPDATE NOW(), f FLOAT DEFAULT 0.1);
      UPDATE t SET y = 'later', at = at WHERE id = 2`,
  },
  added_partition: {
    setup:
      `CREATE TABLE t (id INT PRIMARY KEY) PARTITION BY RANGE (id) (PARTITION p0 VALUES LESS THAN (9));
      INSERT INTO t VALUES (1)`,
    mistake: "DELETE FROM t",
    later: "ALTER TABLE t ADD PARTITION (PARTITION p1 VALUES LESS THAN (99))",
  },
  parents_and_children: {
    setup: family(),
    mistake:
      `INSERT INTO p VALUES (7, 7); INSERT INTO c VALUES (7, 7); UPDATE c SET p = 7 WHERE p = 2;
      DELETE FROM c WHERE p = 1; DELETE FROM p WHERE id < 3`,
  },
  own_parents: {
    setup: `CREATE TABLE t (id INT PRIMARY KEY, p INT, FOREIGN KEY (p) REFERENCES t (id));
      INSERT INTO t VALUES (1, 1), (2, NULL), (3, 2); UPDATE t SET p = 3 WHERE id = 2`,
    mistake: "UPDATE t SET p = NULL; DELETE FROM t; INSERT INTO t VALUES (7, 7), (8, 7)",
  },
  later_child: {
    setup: family("ON DELETE CASCADE"),
    mistake: "INSERT INTO p VALUES (7, 7), (8, 8); COMMIT; INSERT INTO c VALUES (8, 8)",
    later: "INSERT IGNORE INTO p VALUES (7, 7); INSERT INTO c VALUES (7, 7)",
    conflicts: ["children"],
  },
  missing_parent: {
    setup: family("ON DELETE CASCADE"),
    mistake: "DELETE FROM c",
    later: "DELETE FROM p WHERE id = 2",
    conflicts: ["parent"],
  },
  reused_parent: {
    setup: family(),
    mistake: "DELETE FROM c; COMMIT; DELETE FROM p",
    later: "DELETE FROM c WHERE p = 2; REPLACE INTO p VALUES (2, 9)",
    conflicts: ["duplicate", "parent"],
  },
  several_tables: { setup: wiki, mistake: `${countedDelete(1)}; BEGIN; ${countedDelete(2)}` },
  several_tables_with_a_conflict: {
    setup: wiki,
    mistake: `${deletePage(1)}; BEGIN; ${deletePage(2)}`,
    later: createAgain,
    expected: `${deletePage(1)}; ${createAgain}`,
    conflicts: heldBack("duplicate", 4),
  },
  transactions_that_share_a_row: {
    setup: wiki,
    mistake: `${countedDelete(1)}; BEGIN; ${countedDelete(2)}`,
    later: createAgain,
    expected: `${countedDelete(1)}; ${countedDelete(2)}; ${createAgain}`,
    conflicts: heldBack("duplicate", 8),
  },
  moved_to_a_third_table: {
    setup: wiki,
    mistake: deletePage(1),
    later: `BEGIN; ${hide}; COMMIT`,
    expected: `${deletePage(1)}; ${hide}`,
    conflicts: heldBack("missing", 4),
  },
  purged_from_the_second_table: {
    setup: wiki,
    mistake: deletePage(1),
    later: "DELETE FROM archive",
  },
  several_tables_with_a_rejected_row: {
    setup: wiki,
    mistake: deletePage(2),
    later: "ALTER TABLE revision ADD CHECK (page < 2)",
    expected: deletePage(2),
    conflicts: ["rejected", "rejected", "rejected"],
    isUnpredicted: true,
  },
  child_of_a_row_that_is_held_back: {
    setup: `${family()}; CREATE TABLE t (id INT PRIMARY KEY, a INT); INSERT INTO t VALUES (1, 1)`,
    mistake: "DELETE FROM c WHERE p = 2; BEGIN; DELETE FROM p WHERE id = 2; UPDATE t SET a = 2",
    later: "UPDATE t SET a = 3",
    expected: "DELETE FROM c WHERE p = 2; DELETE FROM p WHERE id = 2; UPDATE t SET a = 3",
    conflicts: ["changed", "parent", "transaction"],
  },
  deleted_in_other_time_zones: { setup: dated, mistake: "DELETE FROM t" },
  time_updated_in_other_time_zones: { setup: dated, mistake: "UPDATE t SET at = NULL" },
  other_column_updated_in_another_time_zone: {
    setup: dated,
    mistake: inZone("-11:00", "UPDATE t SET a = 9 WHERE id < 3"),
  },
  generated_changed_by_the_time_zone_of_the_mistake: {
    setup: dated,
    mistake: "UPDATE t SET a = id + 10",
  },
  generated_with_other_settings: {
    setup: `CREATE TABLE t (id INT PRIMARY KEY, exact TIME(1), whole TIME AS (exact) STORED);
      INSERT INTO t (id, exact) VALUES (1, 0.9); SET sql_mode = TIME_TRUNCATE_FRACTIONAL;
      INSERT INTO t (id, exact) VALUES (2, 0.9); SET sql_mode = DEFAULT`,
    mistake: "DELETE FROM t",
    expected: "DELETE FROM t WHERE id = 2",
    conflicts: ["rejected"],
    isUnpredicted: true,
  },
  binary_strings: {
    setup: `CREATE TABLE t (id INT PRIMARY KEY, title VARBINARY(9), hash BINARY(2), body BLOB);
      INSERT INTO t VALUES (1, 'Straße', X'00FF', REPEAT('é', 99))`,
    mistake: "DELETE FROM t",
  },
  logged_cascades: {
    setup: family("ON DELETE CASCADE ON UPDATE CASCADE"),
    mistake: "DELETE FROM p WHERE id = 2; UPDATE p SET id = id + 10",
    needsLoggedCascades: true,
  },
  logged_set_null: {
    setup: family("ON DELETE SET NULL"),
    mistake: "DELETE FROM p",
    needsLoggedCascades: true,
  },
};
