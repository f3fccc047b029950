/** Reads and sets the variables that change results, which a new primary takes over. */
import { messageOf } from "../../lib/text.ts";
import { isReplicationAccount } from "../accounts/replication_account.ts";
import { has } from "../capabilities.ts";
import { DatabaseError } from "../client/client_error.ts";
import { killSessions } from "../client/kill.ts";
import type { Sessions } from "../client/sessions.ts";
import { clientSessions, fenceSql, sessionOf } from "../plans/plan_fence.ts";
import { assignment } from "../sql/cluster_variables.ts";
import { quoteString } from "../sql/quote.ts";
import { integer, type Query, rowsOf, text } from "../sql/rows.ts";
import { readVersion } from "../version.ts";
import { namesWhere } from "./table.ts";

/** In the order in which they are set. */
export const inheritedVariables = namesWhere(({ compared, inherited }) =>
  compared === "results" || inherited
);

export interface ResultValues {
  readonly values: Readonly<Record<string, string>>;
  readonly zone: Zone;
}

/** What time_zone means on a server. */
interface Zone {
  /** See `zoneQuery`. */
  readonly offsets: string;
  /** The current offset, as a value of time_zone. */
  readonly now: string;
  /** The host's name for its zone, which mysqld need not be using. */
  readonly host?: string;
}

export interface Outcome {
  readonly name: string;
  readonly from: string;
  /** Equal to `from` if nothing was changed. */
  readonly to: string;
  /** Why the server does not have the wanted value, or an equivalent one. */
  readonly failure: string | null;
}

/** MySQL 8.0 has removed these. The combinations among them are listed with their parts. */
const removedModes =
  /^(DB2|MAXDB|MSSQL|MYSQL(323|40)|ORACLE|POSTGRESQL|NO_AUTO_CREATE_USER|NO_(FIELD|KEY|TABLE)_OPTIONS)$/;
const jobsQuery = "SELECT PROCESSLIST_ID AS id " +
  "FROM performance_schema.session_connect_attrs WHERE ATTR_NAME = 'program_name' " +
  "AND ATTR_VALUE IN ('xenon-job', 'xenon-verify', 'xtrabackup', 'mysqldump')";
const deadlineMs = 5_000;

/** The UTC offsets in January and July, because the name in system_time_zone depends on the season. */
export function zoneQuery(zone: string): string {
  const offset = (day: string) =>
    `TIME_FORMAT(TIMEDIFF(CONVERT_TZ(${day}, '+00:00', ${quoteString(zone)}), ${day}), '%H:%i')`;
  const days = ["01", "07"].map((month) => `CONCAT(YEAR(UTC_DATE()), '-${month}-15 00:00')`);
  return `SELECT ${offset("UTC_TIMESTAMP()")} AS now, CONCAT_WS('/', ${days.map(offset)}) AS zone`;
}

export class ResultVariables {
  readonly #sessions: Sessions;
  readonly #replicationUser: string;
  readonly #query: Query = (sql) => this.#sessions.diagnose(sql);
  /** The variables that one mysqld process has. */
  #known = { run: "", names: [] as readonly string[] };

  constructor(parts: { readonly sessions: Sessions; readonly replicationUser: string }) {
    this.#sessions = parts.sessions;
    this.#replicationUser = parts.replicationUser;
  }

  /** `run` identifies the mysqld process. */
  async read(run: string): Promise<ResultValues> {
    if (this.#known.run !== run) {
      const rows = await this.#query(
        `SHOW GLOBAL VARIABLES WHERE Variable_name IN (${inheritedVariables.map(quoteString)})`,
      );
      const present = new Set(rows.map((row) => text(row, "Variable_name")));
      if (present.size === 0) throw new Error("MySQL lists no variables");
      this.#known = { run, names: inheritedVariables.filter((name) => present.has(name)) };
    }
    const values = await readValues(this.#query, this.#known.names);
    return { values, zone: await readZone(this.#query, values.time_zone ?? "SYSTEM") };
  }

  /** The variables that were set since the start of the server, as far as it tells. */
  async setAtRuntime(): Promise<readonly string[]> {
    if (!has(await readVersion(this.#query), "the table variables_info")) return [];
    const rows = await this.#query(
      "SELECT VARIABLE_NAME AS name FROM performance_schema.variables_info " +
        "WHERE VARIABLE_SOURCE = 'DYNAMIC'",
    );
    return rows.map((row) => text(row, "name").replace("character_set_server", "collation_server"))
      .filter((name) => inheritedVariables.includes(name));
  }

  /**
   * Sets these variables until the server restarts. If that changes any, it then kills the sessions of
   * clients, which would keep the old values.
   */
  takeOver(wanted: ResultValues, names: readonly string[]) {
    return this.#sessions.withFresh(async (connection) => {
      const query: Query = async (sql) => rowsOf(await connection.query(sql, { deadlineMs }));
      const before = await readValues(query, names);
      const failures = new Map<string, string | null>();
      for (const name of names) failures.set(name, await setVariable(query, name, wanted));
      const after = await readValues(query, names);
      const outcomes = names.map((name): Outcome => ({
        name,
        from: before[name] ?? "",
        to: after[name] ?? "",
        failure: failures.get(name) ?? null,
      }));
      const ids = outcomes.some(({ from, to }) => from !== to) ? await this.#clients(query) : [];
      await killSessions(connection, ids, { deadlineMs });
      return { outcomes, killed: ids.length };
    });
  }

  /** Without replicas that are logging in, backups and clones, none of which depends on the values. */
  async #clients(query: Query): Promise<readonly number[]> {
    const sessions = (await query(fenceSql.sessions)).map(sessionOf);
    const own = new Set((await query(jobsQuery)).map((row) => integer(row, "id")));
    return clientSessions({ sessions, agentConnectionIds: own.union(this.#sessions.ids) })
      .filter(({ user, command }) =>
        user !== "unauthenticated user" && command !== "clone" &&
        !isReplicationAccount(this.#replicationUser, user)
      ).map(({ id }) => id);
  }
}

/** Omits a variable that is NULL. */
async function readValues(query: Query, names: readonly string[]): Promise<ResultValues["values"]> {
  const [row = {}] = await query(`SELECT ${names.map((name) => `@@GLOBAL.${name} AS ${name}`)}`);
  return Object.fromEntries(
    names.filter((name) => row[name] !== null).map((name) => [name, text(row, name)]),
  );
}

/** The offsets of an unknown zone are empty. */
async function readZone(query: Query, zone: string): Promise<Zone> {
  const [row = {}] = await query(zoneQuery(zone));
  return { offsets: text(row, "zone"), now: text(row, "now", "00:00").replace(/^\d/, "+$&") };
}

/** Returns why the server does not have the value. */
async function setVariable(query: Query, name: string, wanted: ResultValues) {
  const set = (value: string) => query(`SET GLOBAL ${assignment(name, value)}`).then(() => null);
  const { values: { [name]: value = "" }, zone: { offsets, now, host } } = wanted;
  try {
    if (name === "sql_mode") {
      const known = value.split(",").filter((mode) => !removedModes.test(mode));
      return await set(value).catch(() => set(known.join()));
    }
    if (name !== "time_zone") return await set(value);
    // SYSTEM means another zone on another host, and a name needs the time zone tables.
    for (const zone of [value, "SYSTEM", ...host ? [host] : []]) {
      if ((await readZone(query, zone)).offsets === offsets) return await set(zone);
    }
    await set(now);
    return new Set(offsets.split("/")).size === 1 ? null : "this server does not know that zone, " +
      "so it does not follow daylight saving time";
  } catch (error) {
    if (!(error instanceof DatabaseError) || error.kind !== "sql") throw error;
    return messageOf(error);
  }
}
