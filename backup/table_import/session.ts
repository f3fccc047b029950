/** The session settings of an import, and the statements that need special ones. */
import { Buffer } from "node:buffer";
import { pause } from "../../lib/real_clock.ts";
import { DatabaseError } from "../../mysql/client/client_error.ts";
import {
  sessionSettings,
  setSession,
  tableCreationSettings,
} from "../../mysql/client/session_settings.ts";
import { quoteString } from "../../mysql/sql/quote.ts";
import { text } from "../../mysql/sql/rows.ts";
import type { TableReader } from "../../mysql/verify/table_reader.ts";
import type { Variant } from "./indexes.ts";
import { toBytes } from "./sql.ts";

export const writeMs = 600_000;
const lockAttempts = 20;
/** ER_LOCK_WAIT_TIMEOUT and ER_LOCK_DEADLOCK. */
const lockErrors = [1205, 1213];

const lenientMode = tableCreationSettings.find(({ name }) => name === "sql_mode")!;
const wholeLists = { name: "group_concat_max_len", value: "4294967295" };
/**
 * A function such as HEX() has the connection's collation. This selects the server's default one,
 * which the literals of a stored expression and most clients have.
 */
const defaultCollation = { name: "character_set_connection", value: "'utf8mb4'" };

/** Values and definitions travel in UTC, which has no ambiguous hour. */
const transferSettings = setSession([
  lenientMode,
  wholeLists,
  ...sessionSettings.filter(({ name }) => /^(time_zone|character_set_)/.test(name)),
  defaultCollation,
]);

/** These change the result of an expression. */
const computingVariables = [
  "block_encryption_mode",
  "default_week_format",
  "div_precision_increment",
  "lc_time_names",
];
const computingModes = /NO_UNSIGNED_SUBTRACTION|PAD_CHAR_TO_FULL_LENGTH|TIME_TRUNCATE_FRACTIONAL/g;

const commonSettings = [
  defaultCollation,
  lenientMode,
  ...computingVariables.map((name) => ({ name, value: "DEFAULT" })),
  wholeLists,
  { name: "information_schema_stats_expiry", value: "0", since: 80003 },
];

/** The source's result waits for the primary and its replicas. */
export async function prepareSource(source: TableReader): Promise<void> {
  await source.query(
    setSession([...commonSettings, { name: "net_write_timeout", value: "86400" }]),
  );
}

export async function preparePrimary(primary: TableReader): Promise<void> {
  await primary.query(setSession([...commonSettings, ...tableCreationSettings]));
}

/** The statements with which a session computes like the server's clients, but accepts the restored values. */
export async function computingSettings(primary: TableReader) {
  const [row = {}] = await primary.query("SELECT @@GLOBAL.sql_mode AS modes");
  const modes = text(row, "modes").match(computingModes) ?? [];
  const withMode = (mode: string) =>
    `SET SESSION time_zone = DEFAULT, sql_mode = ${quoteString([mode, ...modes].join())}`;
  const lenient = lenientMode.value.slice(1, -1);
  const strict = text(row, "modes").match(/STRICT_\w+/g) ?? [];
  return {
    forCreation: creationMode(text(row, "modes").includes("NO_UNSIGNED_SUBTRACTION")),
    forLiterals: withMode(lenient),
    // Without ALLOW_INVALID_DATES, MySQL takes the values of another table instead of converting them.
    forTable: withMode("NO_AUTO_VALUE_ON_ZERO"),
    // These decide the types of a view's columns, and whether they are nullable.
    forViews: `${withMode([lenient, ...strict].join())}, group_concat_max_len = DEFAULT`,
  };
}

function creationMode(signedSubtraction: boolean): string {
  const added = signedSubtraction ? ",NO_UNSIGNED_SUBTRACTION" : "";
  return `sql_mode = ${quoteString(lenientMode.value.slice(1, -1) + added)}`;
}

/** The assignments with which a session creates this variant of an index. */
export function indexSettings({ collation, signedSubtraction }: Variant): string {
  const mode = creationMode(signedSubtraction);
  if (collation === undefined) return mode;
  // The literals are already in the connection's character set, and must not be converted.
  return `${mode}, character_set_client = binary, collation_connection = ${quoteString(collation)}`;
}

/** Runs `work` after a SET statement, and then returns to the settings for a transfer. */
export async function withSettings<T>(
  server: TableReader,
  settings: string,
  work: () => Promise<T>,
): Promise<T> {
  await server.query(settings);
  try {
    return await work();
  } finally {
    if (server.connection.usable) await server.query(transferSettings);
  }
}

/** The first row, with each value as unconverted bytes. A conversion would replace some with "?". */
export async function readBytes(
  server: TableReader,
  sql: string,
): Promise<Readonly<Record<string, string>>> {
  await server.query("SET SESSION character_set_results = binary");
  try {
    const [row = {}] = await server.query(sql);
    const bytes = (value: unknown) =>
      value instanceof Uint8Array ? Buffer.from(value).toString("latin1") : toBytes(String(value));
    return Object.fromEntries(Object.entries(row).map(([name, value]) => [name, bytes(value)]));
  } finally {
    if (server.connection.usable) await server.query("SET SESSION character_set_results = utf8mb4");
  }
}

export function runDdl(primary: TableReader, sql: string): Promise<void> {
  return runDdlBytes(primary, toBytes(sql));
}

/** Clients queue behind DDL that waits for a metadata lock, so it waits for a second at a time. */
export async function runDdlBytes(primary: TableReader, bytes: string): Promise<void> {
  for (let attempt = 1;; attempt++) {
    try {
      return await primary.connection.sendBytes(bytes, { deadlineMs: writeMs });
    } catch (error) {
      const blocked = error instanceof DatabaseError && lockErrors.includes(error.errno);
      if (!blocked || attempt === lockAttempts) throw error;
      await pause(2_000);
    }
  }
}
