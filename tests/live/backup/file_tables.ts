/** Tables outside InnoDB of every kind, and clients that keep changing them. */
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";

/** `big` needs several key ranges. */
export const createFileTables = [
  "CREATE DATABASE old",
  "USE old",
  "CREATE TABLE digits (d INT PRIMARY KEY)",
  "INSERT INTO digits VALUES (0), (1), (2), (3), (4), (5), (6), (7), (8), (9)",
  "CREATE TABLE big (id INT PRIMARY KEY, code INT UNIQUE, body TEXT, f FLOAT, raw VARBINARY(9), " +
  "twice BIGINT AS (code * 2) STORED, FULLTEXT (body)) ENGINE=MyISAM",
  "INSERT INTO big (id, code, body, f, raw) SELECT n, n, CONCAT('word', n, ' é'), n / 7, X'00FF27' " +
  "FROM (SELECT a.d + 10 * b.d + 100 * c.d + 1000 * e.d AS n " +
  "FROM digits a, digits b, digits c, digits e) AS numbers",
  "CREATE TABLE `no key` (n INT, at TIMESTAMP(3) NULL) ENGINE=MyISAM",
  "CREATE TABLE merged (n INT, at TIMESTAMP(3) NULL) ENGINE=MERGE UNION=(`no key`) INSERT_METHOD=LAST",
  "CREATE TABLE counted (id INT AUTO_INCREMENT PRIMARY KEY, n INT) ENGINE=MyISAM",
  "INSERT INTO counted (n) SELECT d FROM digits",
  "DELETE FROM counted WHERE id > 5",
  "CREATE TABLE archived (id INT AUTO_INCREMENT PRIMARY KEY, note TEXT) ENGINE=ARCHIVE",
  "CREATE TABLE lines_csv (n INT NOT NULL, note VARCHAR(20) NOT NULL) ENGINE=CSV",
  "CREATE TABLE cache (k VARCHAR(20) PRIMARY KEY) ENGINE=MyISAM",
  "CREATE TABLE audit (id INT AUTO_INCREMENT PRIMARY KEY, n INT) ENGINE=MyISAM",
  "CREATE TRIGGER logged AFTER INSERT ON lines_csv FOR EACH ROW INSERT INTO audit (n) VALUES (NEW.n)",
  "CREATE TRIGGER noted BEFORE INSERT ON archived FOR EACH ROW SET NEW.note = CONCAT(NEW.note, '!')",
  "INSERT INTO archived (note) VALUES ('first')",
  "CREATE TABLE scaled (f FLOAT) ENGINE=MyISAM",
  "INSERT INTO scaled VALUES (1.23456)",
  "ALTER TABLE scaled MODIFY f FLOAT(7, 2)",
  "INSERT INTO lines_csv VALUES (0, 'a,\"b\"')",
];

const changes = [
  (n: number) =>
    `UPDATE big SET body = 'text${n}', code = ${10_000 + n} WHERE id = ${n * 37 % 1e4}`,
  (n: number) => `UPDATE big SET id = ${-n} WHERE id = ${n * 91 % 1e4}`,
  (n: number) => `DELETE FROM big WHERE id = ${n * 53 % 1e4}`,
  (n: number) => `INSERT INTO big (id, body) VALUES (${20_000 + n}, 'new')`,
  (n: number) => `INSERT INTO merged VALUES (${n % 5}, NOW(3))`,
  (n: number) => `DELETE FROM \`no key\` WHERE n = ${n % 7} LIMIT 1`,
  (n: number) => `INSERT INTO archived (note) VALUES ('${n}')`,
  (n: number) => `INSERT INTO lines_csv VALUES (${n}, 'x')`,
  (n: number) => n % 50 === 0 ? "TRUNCATE cache" : `INSERT INTO cache VALUES ('${n}')`,
];

/** Writes until it is disposed of, and fails then if a statement has. */
export async function writeFileTables(primary: ClusterNode, first = 1) {
  const connection = await primary.root();
  const limits = { deadlineMs: 60_000 };
  await connection.query("USE old", limits);
  // An ARCHIVE table refuses a key below its highest, so inserts that a replica reorders stop it.
  const [lock] = await connection.query("SELECT GET_LOCK('archived', 0) AS granted", limits);
  const archives = Number(lock?.granted) === 1;
  let stopped = false;
  const running = (async () => {
    for (let n = first; !stopped; n++) {
      const change = changes[n % changes.length]!(n);
      if (archives || !change.includes("archived")) await connection.query(change, limits);
      await connection.query("DO SLEEP(0.01)", limits);
    }
  })().finally(() => connection.close());
  running.catch(() => {});
  return {
    async [Symbol.asyncDispose]() {
      stopped = true;
      await running;
    },
  };
}
