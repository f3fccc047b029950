/**
 * The settings of a server that change the result of a replay and that its binary log does not carry. They are stored
 * unencrypted with each backup and segment, so only values that cannot be secrets are read.
 */
import * as v from "valibot";
import { has } from "../../mysql/capabilities.ts";
import { parseVersion, type Version } from "../../mysql/version.ts";
import type { ServerVariables } from "../../mysql/server/server_variables.ts";
import { type Row, text } from "../../mysql/sql/rows.ts";
import { namesWhere } from "../../mysql/variables/table.ts";
import { readSystemTimeZone } from "./time_zone.ts";

/** A name that a MySQL series lacks is ignored. */
const replayVariables = namesWhere(({ replayed }) => replayed).toSorted();

const variableName = v.pipe(v.string(), v.regex(/^[\w.]+$/));
const libraryName = /^[\w-]+\.so$/;

export const serverSettingsSchema = v.object({
  /** Global values by name, as the server shows them. */
  variables: v.record(variableName, v.string()),
  /** From SET PERSIST. The value is null if it is free text, which may be a secret. */
  persisted: v.record(variableName, v.nullable(v.string())),
  /** The libraries of the plugins that a statement can name. */
  plugins: v.array(v.pipe(v.string(), v.regex(libraryName))),
  /** From `readSystemTimeZone`; empty if unknown. */
  systemTimeZone: v.string(),
});

export type ServerSettings = Readonly<v.InferOutput<typeof serverSettingsSchema>>;

/** Times are milliseconds since 1970. */
export interface ObservedSettings {
  readonly settings: ServerSettings;
  readonly startedAt: number;
  /** The last SET GLOBAL of each variable. MySQL 5.7 does not report it. */
  readonly setAt: Readonly<Record<string, number>>;
}

type Query = (sql: string) => Promise<readonly Row[]>;

/** Each query returns names and values. Null if the version has no such table. */
export function settingsQueries(version: Version) {
  const names = replayVariables.map((name) => `'${name}'`).join(", ");
  return {
    variables: `SHOW GLOBAL VARIABLES WHERE Variable_name IN (${names})`,
    persisted: has(version, "SET PERSIST")
      ? "SELECT VARIABLE_NAME, VARIABLE_VALUE FROM performance_schema.persisted_variables"
      : null,
    setAt: has(version, "the table variables_info")
      ? "SELECT VARIABLE_NAME, UNIX_TIMESTAMP(SET_TIME) * 1000 FROM performance_schema.variables_info " +
        `WHERE VARIABLE_SOURCE = 'DYNAMIC' AND VARIABLE_NAME IN (${names})`
      : null,
    plugins: "SELECT PLUGIN_NAME, PLUGIN_LIBRARY FROM information_schema.PLUGINS " +
      "WHERE PLUGIN_STATUS = 'ACTIVE' AND PLUGIN_TYPE IN ('AUTHENTICATION', 'FTPARSER')",
  };
}

/** `earlier` is a result from the same server process, whose start time and system time zone cannot have changed. */
export async function observeSettings(
  query: Query,
  earlier?: ObservedSettings,
): Promise<ObservedSettings> {
  const read = parseVersion(text((await query("SELECT VERSION() AS version"))[0] ?? {}, "version"));
  if (!read.ok) throw new Error(read.reason);
  const queries = settingsQueries(read.version);
  const pairs = async (sql: string | null) =>
    (sql === null ? [] : await query(sql)).map((row) =>
      Object.keys(row).map((column) => text(row, column, "")) as [string, string]
    );
  const variables = Object.fromEntries(await pairs(queries.variables));
  const persisted = await pairs(queries.persisted);
  const setAt = await pairs(queries.setAt);
  const libraries = new Set((await pairs(queries.plugins)).map(([, file]) => file));
  return {
    settings: {
      variables,
      persisted: Object.fromEntries(
        persisted.map(([name, value]) => [name, mayBeSecret(name, value) ? null : value]),
      ),
      plugins: [...libraries].filter((file) => libraryName.test(file)).sort(),
      systemTimeZone: earlier?.settings.systemTimeZone ?? await readSystemTimeZone(query),
    },
    startedAt: earlier?.startedAt ?? await readStartTime(query),
    setAt: Object.fromEntries(setAt.map(([name, at]) => [name, Number(at)])),
  };
}

/** Rounded down, so that it precedes every commit of this process. */
async function readStartTime(query: Query): Promise<number> {
  const [clock = {}] = await query("SELECT UNIX_TIMESTAMP() AS now");
  const [uptime = {}] = await query("SHOW GLOBAL STATUS LIKE 'Uptime'");
  return 1_000 * (Number(text(clock, "now")) - Number(text(uptime, "Value")));
}

function mayBeSecret(name: string, value: string): boolean {
  const keywords =
    /^(sql_mode|(character_set|collation)_server|transaction_isolation|optimizer_switch|binlog_row_\w+)$/;
  if (replayVariables.includes(name) || keywords.test(name)) return false;
  return /(password|pwd|secret|secret_id|token|key|pin)$/.test(name) ||
    !/^(ON|OFF|\d+(\.\d+)?)$/.test(value);
}

/** The times at which the result of `settingsAt` may change. */
export function changeTimes(observed: ObservedSettings | undefined): readonly number[] {
  return observed === undefined ? [] : [observed.startedAt, ...Object.values(observed.setAt)];
}

/** The settings for a transaction that is archived late. `previous` are those of the transaction before it. */
export function settingsAt(
  at: number,
  observed: ObservedSettings | undefined,
  previous: ServerSettings | undefined,
): ServerSettings | undefined {
  if (observed === undefined || previous === undefined) return observed?.settings ?? previous;
  if (at < observed.startedAt) return previous;
  const { settings, setAt } = observed;
  const setLater = Object.entries(previous.variables).filter(([name]) => at < (setAt[name] ?? 0));
  return { ...settings, variables: { ...settings.variables, ...Object.fromEntries(setLater) } };
}

/** For data whose settings were not recorded. `mysqld --help` spells some of them differently from the server. */
export function settingsOfHost(host: ServerVariables): ServerSettings {
  const all = new Map([["time_zone", host.get("default_time_zone") ?? "SYSTEM"], ...host]);
  const variables = [...all].filter(([name]) => replayVariables.includes(name))
    .map(([name, value]) => [name, value.replace(/^TRUE$/, "ON").replace(/^FALSE$/, "OFF")]);
  return {
    variables: Object.fromEntries(variables),
    persisted: {},
    plugins: [],
    systemTimeZone: "",
  };
}

/** As options, these would prevent the start of a server that lacks the engine or the time zone tables. */
export const setAfterStart: readonly string[] = ["default_storage_engine", "time_zone"];

export function startOptions({ variables, plugins }: ServerSettings): readonly string[] {
  const options = replayVariables.filter((name) => !setAfterStart.includes(name)).flatMap(
    (name) => {
      const unset = name === "ft_stopword_file" ? "(built-in)" : "";
      const value = variables[name] ?? unset;
      return value === unset ? [] : [`--loose-${name.replaceAll("_", "-")}=${value}`];
    },
  );
  return [...options, ...plugins.map((library) => `--plugin-load-add=${library}`)];
}
