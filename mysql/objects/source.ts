/** Describes how objects are read from a system table, and builds the queries for their checksums. */
import { isMemberAccountSql } from "../accounts/replication_account.ts";
import { type Capability, has } from "../capabilities.ts";
import { quoteString } from "../sql/quote.ts";
import type { Version } from "../version.ts";
import type { StoredType } from "./bodies.ts";

/** The fields of a source are SQL. */
export interface Source {
  readonly table: string;
  readonly join?: string;
  readonly where?: string;
  /** Excludes the rows that affect only speed, for `ReadRequest.withoutIndexes`. */
  readonly withoutIndexes?: string;
  /** Identifies the object to which a row belongs. */
  readonly key: readonly string[];
  /** What all releases report alike. */
  readonly values?: readonly string[];
  /** What is compared only between servers of the same release. */
  readonly details?: readonly (string | { readonly sql: string; readonly needs: Capability })[];
  /**
   * The text of a stored object, which is a detail too. A dump changes its comments and spelling, so a
   * list of objects has the checksum of its tokens instead; see `bodies.ts`.
   */
  readonly body?: { readonly column: string; readonly type: StoredType };
  /** Both servers must have it. */
  readonly needs?: Capability;
  /** Exactly one of the servers must have it. */
  readonly onlyOneHas?: Capability;
  /** The whole source is compared only between servers of the same release. */
  readonly sameRelease?: true;
  /** Its rows describe objects that an earlier source lists, such as the columns of tables. */
  readonly isPart?: true;
  /** The key begins with the user and host of an account. */
  readonly ofAccount?: true;
}

/** What two servers must agree on, so that their checksums are comparable. */
export interface Scope {
  readonly versions: readonly [Version, Version];
  /** Each as `user@host`. */
  readonly ignoredAccounts: readonly string[];
}

/** Objects are grouped by a hash of their key, and only the groups that differ are listed. */
export const bucketCount = 1_024;
/** Separates the parts of a key. No name can contain it. */
export const keySeparator = "\0";

/** MySQL, its packages and xenon create these on each server separately. */
const localUsers = "^(mysql[.](sys|session|infoschema)|debian-sys-maint|percona[.]telemetry|" +
  "xenon_(clone|restore|trial_.*|agent_.*))$";

export function isComparable({ needs, onlyOneHas, sameRelease }: Source, scope: Scope): boolean {
  const [one, other] = scope.versions;
  if (onlyOneHas && has(one, onlyOneHas) === has(other, onlyOneHas)) return false;
  return bothHave(scope, needs) && (!sameRelease || isSameRelease(scope));
}

/**
 * Selects an `Entry` for each bucket, or for each object in the given buckets.
 * The server adds up the checksums, so no definition leaves it.
 */
export function checksumQuery(source: Source, scope: Scope, buckets: readonly number[] | null) {
  const { table, join = "", where = "TRUE", values = [], details = [] } = source;
  const key = `CONCAT_WS(0x00, ${source.key.map((part) => `CAST(${part} AS BINARY)`)})`;
  const bucket = `CRC32(${key}) % ${bucketCount}`;
  const available = details.flatMap((detail) => {
    if (typeof detail === "string") return detail;
    return bothHave(scope, detail.needs) ? detail.sql : [];
  });
  const body = buckets === null && source.body ? [source.body.column] : [];
  const fields = [key, ...values, ...isSameRelease(scope) ? [...available, ...body] : []]
    .map((field) => `IFNULL(CRC32(${field}), -1)`);
  const conditions = [
    where,
    ...source.ofAccount ? [isComparedAccount(source, scope)] : [],
    ...buckets === null ? [] : [`${bucket} IN (${buckets})`],
  ];
  return `SELECT ${buckets === null ? bucket : key} AS id, COUNT(*) AS count, ` +
    `SUM(CRC32(CONCAT_WS(',', ${fields}))) % ${2 ** 32} AS checksum, MIN(${bucket}) AS bucket ` +
    `FROM ${table} ${join} WHERE ${conditions.join(" AND ")} GROUP BY 1`;
}

function isComparedAccount({ key: [user = "", host] }: Source, { ignoredAccounts }: Scope): string {
  const ignored = ["root@localhost", ...ignoredAccounts].map(quoteString);
  // Each primary maintains the members' replication accounts, which are named after the shared one.
  const shared = new Set(ignoredAccounts.flatMap((account) => /^(.+)@%$/.exec(account)?.[1] ?? []));
  return [
    `${user} NOT RLIKE '${localUsers}'`,
    `CONCAT(${user}, '@', ${host}) NOT IN (${ignored})`,
    ...[...shared].map((name) => `NOT (${isMemberAccountSql(user, name)})`),
  ].join(" AND ");
}

function bothHave({ versions }: Scope, capability: Capability | undefined): boolean {
  return capability === undefined || versions.every((version) => has(version, capability));
}

export function isSameSeries({ versions: [one, other] }: Scope): boolean {
  return one.major === other.major && one.minor === other.minor;
}

export function isSameRelease(scope: Scope): boolean {
  return isSameSeries(scope) && scope.versions[0].patch === scope.versions[1].patch;
}

/** Splits a list of names at white space. */
export function names(list: string): readonly string[] {
  return list.trim().split(/\s+/);
}
