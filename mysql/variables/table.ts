/**
 * The table that classifies every variable and option of MySQL 5.7 to 9.7 and of Percona Server.
 * Its rows are in one file for each class, and entry.ts explains the columns.
 */
import {
  behavior,
  checked,
  clonePlugin,
  type Columns,
  type Entry,
  path,
  perHost,
  type Row,
  secret,
  security,
  type VariableClass,
} from "./entry.ts";
import { harmless } from "./harmless.ts";
import { overridden } from "./overridden.ts";
import { enforced, refused } from "./required.ts";
import { warned } from "./warned.ts";

const rows: Readonly<Record<VariableClass, readonly Row[]>> = {
  enforced,
  refused,
  warned,
  session: overridden,
  harmless,
};

/** In the order of the rows. */
export const entries: readonly (readonly [name: string, entry: Entry])[] = Object.entries(rows)
  .flatMap(([kind, all]) =>
    all.flatMap(([names, columns]) => {
      const entry = { ...columns, class: kind as VariableClass };
      return names.split(/\s+/).map((name) => [name, entry] as const);
    })
  );

const byName = new Map(entries);

/** Plugins that xenon does not load. Their variables are classified together. */
const families: readonly (readonly [RegExp, Entry])[] = [
  [/^group_replication_/, {
    class: "refused",
    reason: "Group Replication would compete with xenon",
    check: "server_unfit",
    ...checked,
    ...perHost,
  }],
  [/^(rocksdb|tokudb|ndb)/, {
    class: "warned",
    reason: "tables outside InnoDB can differ between servers after a crash or a failover",
    check: "unsafe_engines",
  }],
  [/^keyring_/, { class: "harmless", ...secret }],
  [/^(audit|authentication)_/, { class: "harmless", ...security }],
  [/^(performance_schema_consumer|keyring_migration)_/, { class: "harmless", option: true }],
];

/** What a name suggests about a variable without a row of its own. Later patterns take precedence. */
const guesses: readonly (readonly [RegExp, Columns])[] = [
  [/^(sql|character_set|collation|transaction|default)_/, behavior],
  [/(^|_)(port|socket|address)$|(passwd|auth|_key|_key_id)$/, perHost],
  [/(^|_)(ssl|tls)_|encrypt(ion)?$/, security],
  [/dir$|[_.](file|filename|path|directory|directories)$|^init_|debug/, path],
  [/(password|pwd|secret|token)$|ssl_(ca|capath|cert|crl|crlpath|key)$/, secret],
  [/_(now|abort)$/, { unshared: "starts an action and is no setting" }],
  [/^(rpl_semi_sync|gtid)_|(^|\.)((super_)?read_only|offline_mode)$/, {
    reserved: true,
    ...checked,
    ...perHost,
  }],
  [/^clone_/, clonePlugin],
];

/** The name in the table: with underscores, and the newer of two spellings. */
export function canonicalName(name: string): string {
  return name.toLowerCase().replaceAll("-", "_").replaceAll("slave", "replica")
    .replaceAll(/master(?!_key)/g, "source").replace(/^tx_/, "transaction_");
}

export function isClassified(name: string): boolean {
  const key = canonicalName(name);
  return byName.has(key) || families.some(([pattern]) => pattern.test(key));
}

/** A variable of an unknown plugin or a later release counts as harmless. */
export function entryOf(name: string): Entry {
  const key = canonicalName(name);
  const matching = <T>(all: readonly (readonly [RegExp, T])[]) =>
    all.filter(([pattern]) => pattern.test(key)).map(([, columns]) => columns);
  return byName.get(key) ??
    Object.assign({ class: "harmless" }, ...matching(families), ...matching(guesses));
}

export function namesWhere(test: (entry: Entry) => unknown): readonly string[] {
  return entries.filter(([, entry]) => test(entry)).map(([name]) => name);
}

/** A variable with its value, as a server or an operator spells them. */
export interface Assessed {
  readonly name: string;
  readonly entry: Entry;
  /** The value and what it causes; null if it is safe. */
  readonly problem: string | null;
}

/** The variables whose value the table judges, in its order. An old spelling yields to the new one. */
export function assess(variables: ReadonlyMap<string, string>): readonly Assessed[] {
  const spellings = new Map([...variables.keys()].map((name) => [canonicalName(name), name]));
  const spelled = (key: string) => variables.has(key) ? key : spellings.get(key);
  const other = (key: string) => variables.get(spelled(key) ?? "") ?? "";
  return entries.flatMap(([key, entry]) => {
    const name = spelled(key);
    if (name === undefined || (entry.safe ?? entry.value) === undefined) return [];
    return [{ name, entry, problem: problemWith(name, other(key), other) }];
  });
}

/** What this value causes; null if it is safe. Statements are not quoted, because they may hold secrets. */
export function problemWith(
  name: string,
  value: string,
  other: (name: string) => string = () => "",
): string | null {
  const { safe, value: wanted, reason } = entryOf(name);
  const given = wanted === "ON" || wanted === "OFF" ? asSwitch(value) : value;
  const isSafe = safe?.(given.toUpperCase(), (key) => other(key).toUpperCase()) ??
    (wanted === undefined || asSwitch(given) === asSwitch(wanted));
  if (isSafe) return null;
  return `${name} is ${/^init_/.test(name) ? "set" : given || "empty"}, so ${reason}`;
}

const switches: Readonly<Record<string, string>> = { TRUE: "ON", 1: "ON", FALSE: "OFF", 0: "OFF" };

/** In upper case, with ON and OFF for every spelling of a Boolean. */
export function asSwitch(value: string): string {
  return switches[value.toUpperCase()] ?? value.toUpperCase();
}
