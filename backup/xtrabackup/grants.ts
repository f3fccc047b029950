/**
 * What xtrabackup needs to be granted at the server that it copies, and what of it an account lacks.
 * Pure. See "Connection and privileges needed" in the tool's manual.
 */
import { has } from "../../mysql/capabilities.ts";
import type { Version } from "../../mysql/version.ts";

const everywhere = ["RELOAD", "PROCESS", "LOCK TABLES", "REPLICATION CLIENT"] as const;
/** Tables that the tool reads; it ends where one is refused. */
const tables = [
  ["the table log_status", "performance_schema.log_status"],
  ["the table keyring_component_status", "performance_schema.keyring_component_status"],
  // Every server has this one. The tool reads it in its 8.0 and later series, as it does log_status.
  ["the table log_status", "performance_schema.replication_group_members"],
] as const;

/**
 * One sentence for each kind of grant that is missing, with the statement that gives it; none when
 * nothing is. `grants` are the lines of SHOW GRANTS, `account` is what CURRENT_USER() gives.
 */
export function missingGrants(
  { grants, account, version }: {
    readonly grants: readonly string[];
    readonly account: string;
    readonly version: Version;
  },
): readonly string[] {
  const read = grants.map(readGrant).filter((grant) => grant !== null);
  const granted = (privilege: string, places: readonly string[]) =>
    read.some(({ privileges, place }) =>
      places.includes(place) &&
      (privileges.has(privilege) || privileges.has("ALL PRIVILEGES"))
    );
  const lacking = [
    ...has(version, "dynamic privileges") ? ["BACKUP_ADMIN"] : [],
    ...everywhere,
  ].filter((privilege) => !granted(privilege, ["*.*"]));
  const unread = tables.filter(([word, table]) =>
    has(version, word) && !granted("SELECT", ["*.*", "performance_schema.*", table])
  );
  const sentence = (privileges: string, place: string) =>
    `${account} may not do what xtrabackup needs, it lacks ${privileges} on ${place}: run on the ` +
    `leader "GRANT ${privileges} ON ${place} TO ${quotedAccount(account)}"`;
  return [
    ...lacking.length === 0 ? [] : [sentence(lacking.join(", "), "*.*")],
    ...unread.map(([, table]) => sentence("SELECT", table)),
  ];
}

/** The GRANT that an account needs before information_schema lists every table to it; null if it has it. */
export function grantToSeeAllTables(grants: readonly string[], account: string): string | null {
  const selects = grants.map(readGrant).some((grant) =>
    grant?.place === "*.*" &&
    (grant.privileges.has("SELECT") || grant.privileges.has("ALL PRIVILEGES"))
  );
  const revoked = grants.some((line) => /^REVOKE (SELECT|ALL)\b/.test(line));
  return selects && !revoked ? null : `GRANT SELECT ON *.* TO ${quotedAccount(account)}`;
}

interface Grant {
  readonly privileges: ReadonlySet<string>;
  /** Without quotes: "*.*", "performance_schema.log_status". */
  readonly place: string;
}

/** Null for a line that grants a role, or takes something away. */
function readGrant(line: string): Grant | null {
  const [, privileges = "", place = ""] = /^GRANT (.+?) ON (\S+) TO /.exec(line) ?? [];
  if (place === "") return null;
  const words = privileges.split(",").map((one) => one.trim().toUpperCase());
  return { privileges: new Set(words), place: place.replaceAll("`", "") };
}

/** `name@host` as a statement writes it. */
function quotedAccount(account: string): string {
  const at = account.lastIndexOf("@");
  const quoted = (part: string) => `'${part.replaceAll("'", "''")}'`;
  return `${quoted(account.slice(0, at))}@${quoted(account.slice(at + 1))}`;
}
