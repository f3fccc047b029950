/** Objects of every kind, with statements that change them. */
import { type Capability, has } from "../../../mysql/capabilities.ts";
import type { Kind } from "../../../mysql/objects/kinds.ts";
import type { Version } from "../../../mysql/version.ts";

interface Sample {
  readonly kind: Kind;
  readonly create: string;
  readonly needs?: Capability;
  /** For an object that can be copied. */
  readonly drop?: string;
  readonly changes?: readonly string[];
}

const needs = "the data dictionary";
const component = "COMPONENT 'file://component_log_sink_json'";
export const account = "'o''b REQUIRE x'@'%'";
const zoneTables = ["", "_name", "_transition", "_transition_type"];

function privilege(what: string, rest: Partial<Sample> = {}): Sample {
  const drop = `REVOKE ${what} FROM ${account}`;
  return { kind: "privilege", create: `GRANT ${what} TO ${account}`, drop, ...rest };
}

const samples: readonly Sample[] = [
  { kind: "component", create: `INSTALL ${component}`, drop: `UNINSTALL ${component}`, needs },
  {
    kind: "plugin",
    create: "INSTALL PLUGIN mysql_no_login SONAME 'mysql_no_login.so'",
    drop: "UNINSTALL PLUGIN mysql_no_login",
  },
  {
    kind: "loadable_function",
    create: "CREATE FUNCTION service_release_locks RETURNS INT SONAME 'locking_service.so'",
    drop: "DROP FUNCTION service_release_locks",
  },
  {
    kind: "resource_group",
    create: "CREATE RESOURCE GROUP batch TYPE = USER",
    drop: "DROP RESOURCE GROUP batch",
    needs,
  },
  {
    kind: "federated_server",
    create: "CREATE SERVER s FOREIGN DATA WRAPPER mysql OPTIONS (USER 'u')",
    changes: ["ALTER SERVER s OPTIONS (USER 'v')"],
  },
  {
    kind: "time_zone",
    create: "INSERT mysql.time_zone VALUES (7, 'N'); " +
      "INSERT mysql.time_zone_name VALUES ('Lab/East', 7); " +
      "INSERT mysql.time_zone_transition VALUES (7, 0, 0); " +
      "INSERT mysql.time_zone_transition_type VALUES (7, 0, 3600, 0, 'LE')",
    drop: zoneTables.map((suffix) => `DELETE FROM mysql.time_zone${suffix}`).join("; "),
    changes: ["UPDATE mysql.time_zone_transition SET Transition_time = 1"],
  },
  { kind: "leap_second", create: "INSERT mysql.time_zone_leap_second VALUES (78796800, 1)" },
  {
    kind: "optimizer_cost",
    create: "UPDATE mysql.server_cost SET cost_value = 2 WHERE cost_name = 'key_compare_cost'",
  },
  {
    kind: "spatial_reference_system",
    create:
      'CREATE SPATIAL REFERENCE SYSTEM 90000 NAME \'lab\' DEFINITION \'GEOGCS["g",DATUM["d",' +
      'SPHEROID["s",6378137,298]],PRIMEM["p",0],UNIT["u",0.0174],AXIS["a",NORTH],AXIS["b",EAST]]\'',
    needs,
  },
  {
    kind: "account",
    create: `CREATE USER ${account} IDENTIFIED BY 'Secret-1' WITH MAX_USER_CONNECTIONS 9`,
    drop: `DROP USER ${account}`,
    changes: [`ALTER USER ${account} REQUIRE SSL`],
  },
  { kind: "account", create: "CREATE ROLE reader", drop: "DROP ROLE reader", needs },
  { kind: "schema", create: "CREATE DATABASE app", drop: "DROP DATABASE app" },
  {
    kind: "table",
    create: "CREATE TABLE app.t (id INT UNSIGNED KEY, n TINYINT, y YEAR, e ENUM('a', 'é'), " +
      "d DECIMAL(6, 2), s VARCHAR(20) CHARSET utf8, j JSON, g GEOMETRYCOLLECTION, v INT AS (n + 1))",
    changes: ["ADD c INT", "MODIFY c BIGINT", "ALTER c SET DEFAULT 1", "ADD INDEX (s(5))"]
      .map((change) => `ALTER TABLE app.t ${change}`),
  },
  {
    kind: "table",
    create: "CREATE TABLE app.child (id INT UNSIGNED KEY)",
    changes: [
      "PARTITION BY HASH (id) PARTITIONS 2",
      "REMOVE PARTITIONING",
      "ADD FOREIGN KEY (id) REFERENCES app.t (id)",
    ].map((change) => `ALTER TABLE app.child ${change}`),
    needs,
  },
  { kind: "check_constraint", create: "ALTER TABLE app.t ADD CHECK (s <> 'x')", needs },
  {
    kind: "function",
    create: "CREATE FUNCTION app.f(a INT) RETURNS INT DETERMINISTIC RETURN a + LENGTH('é?')",
    drop: "DROP FUNCTION app.f",
  },
  {
    kind: "procedure",
    create: "SET sql_mode = ANSI_QUOTES; CREATE PROCEDURE app.\"P`1\"() SELECT 'it''s'",
    drop: "DROP PROCEDURE app.`P``1`",
  },
  {
    kind: "view",
    create: "CREATE VIEW app.v AS SELECT id, app.f(n) AS f, 'é' AS c FROM app.t",
    drop: "DROP VIEW app.v",
    changes: ["ALTER VIEW app.v AS SELECT id + 1 AS id FROM app.t"],
  },
  {
    kind: "trigger",
    create: "CREATE TRIGGER app.g BEFORE INSERT ON app.t FOR EACH ROW SET NEW.n = 1",
    drop: "DROP TRIGGER app.g",
  },
  {
    kind: "event",
    create: "CREATE EVENT app.e ON SCHEDULE EVERY 1 DAY DO DO 1",
    changes: ["ALTER EVENT app.e DO DO 2"],
  },
  // A dump changes the text of these.
  {
    kind: "procedure",
    create:
      "CREATE PROCEDURE app.noted(/* key */ a INT) -- why\n SELECT a /* what */ + 1 # it's\n, '#'",
    drop: "DROP PROCEDURE app.noted",
  },
  {
    kind: "trigger",
    create: "CREATE TRIGGER app.h AFTER DELETE ON app.t FOR EACH ROW SET -- old\n @n = OLD.n",
    drop: "DROP TRIGGER app.h",
  },
  { kind: "event", create: "CREATE EVENT app.noted ON SCHEDULE EVERY 1 DAY DO DO -- idle\n 1" },
  {
    kind: "view",
    create: "CREATE VIEW app.pairs AS SELECT a.id FROM app.t a, app.t b, app.t c WHERE a.id = c.n",
    drop: "DROP VIEW app.pairs",
  },
  {
    kind: "table",
    create: "SET time_zone = '+05:30'; " +
      "CREATE TABLE app.since (id INT KEY, t TIMESTAMP NOT NULL DEFAULT '2001-02-03 04:05:06')",
  },
  privilege("REPLICATION CLIENT ON *.*"),
  privilege("BACKUP_ADMIN ON *.*", { needs }),
  privilege("CREATE TEMPORARY TABLES ON `é\\_%`.*"),
  privilege("SHOW VIEW ON app.v"),
  privilege("GRANT OPTION ON app.t"),
  privilege("UPDATE (n) ON app.t"),
  privilege("EXECUTE ON PROCEDURE app.`P``1`"),
  privilege("PROXY ON root@localhost"),
  privilege("reader", { needs }),
  {
    kind: "default_role",
    create: `SET DEFAULT ROLE reader TO ${account}`,
    drop: `SET DEFAULT ROLE NONE TO ${account}`,
    needs,
  },
];

/** In the order of creation. Statements are separated by "; ". */
export function samplesFor(version: Version): readonly Sample[] {
  return samples.filter(({ needs }) => needs === undefined || has(version, needs));
}
