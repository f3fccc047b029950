/** The variables of a MySQL release that can be changed, and the lines that change them. */
import { connectAsRoot, findFreePorts, runStatements } from "../../sandbox/sandbox.ts";
import { run } from "../../lib/process.ts";
import { has } from "../../mysql/capabilities.ts";
import { DatabaseError } from "../../mysql/client/client_error.ts";
import type { Row } from "../../mysql/client/client.ts";
import { versionOf } from "../../mysql/server/server.ts";
import { readOnlyStartOptions } from "../../mysql/server/start_options.ts";
import { canonicalName, entryOf } from "../../mysql/variables/table.ts";
import type { Version } from "../../mysql/version.ts";
import { LabServer } from "../live/support/lab.ts";
import { companions, fixed, notPersisted, values } from "./values.ts";

/** A line of my.cnf, or a SET for a variable that is no option. Some need several lines. */
export type Line = string;

export interface Catalog {
  readonly mysqld: string;
  readonly version: Version;
  /** Such as 8.0.33. */
  readonly release: string;
  /** The global values of a server of the lab. */
  readonly defaults: ReadonlyMap<string, string>;
  /** All names that an option file may have, with underscores. */
  readonly options: ReadonlySet<string>;
  /** The non-default values of each variable or option that xenon must cope with. */
  readonly choices: ReadonlyMap<string, readonly Line[]>;
}

export function variablesOf(rows: readonly Row[]): ReadonlyMap<string, string> {
  return new Map(rows.map((row) => [String(row.Variable_name), String(row.Value)]));
}

export function nameOf(line: Line): string {
  return /^(?:SET \w+ |loose[-_])?([\w-]+)/.exec(line)?.[1]?.replaceAll("-", "_") ?? "";
}

/** Loads the plugins whose variables these lines set. */
export function pluginLines(lines: readonly Line[], socketDirectory: string): readonly string[] {
  const uses = (prefix: string) => lines.some((line) => nameOf(line).startsWith(prefix));
  return [
    ...uses("clone_") ? ["plugin_load_add=mysql_clone.so"] : [],
    ...uses("mysqlx_")
      ? [
        ...["mysqlx=ON", "mysqlx_bind_address=127.0.0.1", `mysqlx_port=${findFreePorts(1)[0]}`],
        `mysqlx_socket=${socketDirectory}/x.sock`,
      ]
      : [],
  ];
}

export async function readCatalog(mysqld: string): Promise<Catalog> {
  const version = await versionOf(mysqld);
  const plugins = has(version, "the plugin clone") ? ["clone_", "mysqlx_"] : [];
  const lines = [
    ...readOnlyStartOptions(version).map((option) => option.slice(2)),
    ...pluginLines(plugins, "").map((line) => line.replace(/(?<=^mysqlx_socket=).*/, "")),
  ];
  await using server = await LabServer.start(1, lines, mysqld);
  const sql = (statement: string) => runStatements(connectAsRoot(server.sandbox), statement);
  const defaults = variablesOf(await sql("SHOW GLOBAL VARIABLES"));
  const defaultsFile = `--defaults-file=${server.sandbox.myCnfPath}`;
  const help = await run([mysqld, defaultsFile, "--verbose", "--help"], { deadlineMs: 60_000 });
  const listed: string[] = help.stdoutTail.match(/(?<=^ {2}(?:-., )?--)[\w-]+/gm) ?? [];
  const options = new Set(listed.map((name) => name.replaceAll("-", "_")));
  const ranges = has(version, "the table variables_info")
    ? await sql("SELECT * FROM performance_schema.variables_info WHERE MAX_VALUE <> '0'")
    : [];
  const choices = new Map<string, readonly Line[]>();
  for (const name of new Set([...defaults.keys(), ...options])) {
    const key = canonicalName(name);
    const entry = entryOf(name);
    if (key !== name && (defaults.has(key) || options.has(key)) || key in fixed) continue;
    const isFree = ["harmless", "session"].includes(entry.class) && defaults.has(name);
    if (!isFree && !(key in values)) continue;
    if (!options.has(name) && !(has(version, "SET PERSIST") && await isDynamic(sql, name))) {
      continue;
    }
    const all = (values[key] ?? derived(
      defaults.get(name) ?? "",
      ranges.find((row) => row.VARIABLE_NAME === name),
    ))
      .filter((value) => String(value) !== defaults.get(name));
    if (all.length === 0 && key in values) continue;
    choices.set(name, all.map((value) => lineOf(name, String(value), options.has(name))));
  }
  const release = [version.major, version.minor, version.patch].join(".");
  return { mysqld, version, release, defaults, options, choices };
}

/** MySQL rejects the value of a dynamic variable, and any assignment to another. */
async function isDynamic(sql: (sql: string) => Promise<unknown>, name: string): Promise<boolean> {
  const readOnlyVariable = 1238;
  return await sql(`SET GLOBAL ${name} = NULL, SESSION sql_mode = 'none'`).then(
    () => true,
    (error) => !(error instanceof DatabaseError && error.errno === readOnlyVariable),
  );
}

/** For a variable without a row in values.ts. `range` is its row of variables_info. */
function derived(value: string, range: Row = {}): readonly (string | number)[] {
  if (value === "ON" || value === "OFF") return ["ON", "OFF"];
  if (!/^-?[\d.]+$/.test(value)) return [];
  const number = Math.floor(Number(value));
  if (number < 0) return [1_000];
  if (number >= 2 ** 31) return [2 ** 30];
  const minimum = Number(range.MIN_VALUE ?? 0);
  const maximum = Number(range.MAX_VALUE ?? Infinity);
  // A negative minimum is shown as a large number.
  const fits = (other: number) => other <= maximum && (other >= minimum || minimum > maximum);
  return (number <= 1 ? [number + 1] : [Math.floor(number / 2), 2 * number]).filter(fits);
}

function lineOf(name: string, value: string, isOption: boolean): Line {
  const scope = notPersisted.includes(name) ? "GLOBAL" : "PERSIST";
  if (!isOption) return `SET ${scope} ${name} = ${/^\d+$/.test(value) ? value : `'${value}'`}`;
  // The agent loads these plugins after the first start.
  const loose = name.startsWith("rpl_semi_sync") ? "loose_" : "";
  const own = value === "true" ? name : `${loose}${name}="${value}"`;
  return [own, ...companions[`${name}=${value}`] ?? companions[name] ?? []].join("\n");
}
