/**
 * Checks an account for the privileges that xtrabackup needs on the donor. See "Connection and
 * privileges needed" in its manual.
 */
import { has } from "../../mysql/capabilities.ts";
import type { Version } from "../../mysql/version.ts";

const globalPrivileges = ["RELOAD", "PROCESS", "LOCK TABLES", "REPLICATION CLIENT"] as const;
/** Tables that xtrabackup must be able to read. */
const tables = [
  ["the table log_status", "performance_schema.log_status"],
  ["the table keyring_component_status", "performance_schema.keyring_component_status"],
  // Every server has this one. The tool reads it in its 8.0 and later series, as it does log_status.
  ["the table log_status", "performance_schema.replication_group_members"],
] as const;

/**
 * One message per missing grant, with the GRANT statement. `grants` are the lines of SHOW GRANTS,
 * and `account` is CURRENT_USER().
 */
export function missingGrants(
  { grants, account, version }: {
    readonly grants: readonly string[];
    readonly account: string;
    readonly version: Version;
  },
): readonly string[] {
  const read = grants.map(readGrant).filter((grant) => grant !== null);
  const granted = (privilege: string, scopes: readonly string[]) =>
    read.some(({ privileges, scope }) =>
      scopes.includes(scope) &&
      (privileges.has(privilege) || privileges.has("ALL PRIVILEGES"))
    );
  const lacking = [
    ...has(version, "dynamic privileges") ? ["BACKUP_ADMIN"] : [],
    ...globalPrivileges,
  ].filter((privilege) => !granted(privilege, ["*.*"]));
  const unread = tables.filter(([feature, table]) =>
    has(version, feature) && !granted("SELECT", ["*.*", "performance_schema.*", table])
  );
  const message = (privileges: string, scope: string) =>
    `${account} lacks ${privileges} on ${scope}, which xtrabackup needs: on the ` +
    `primary, run "GRANT ${privileges} ON ${scope} TO ${quotedAccount(account)}"`;
  return [
    ...lacking.length === 0 ? [] : [message(lacking.join(", "), "*.*")],
    ...unread.map(([, table]) => message("SELECT", table)),
  ];
}

/** The GRANT that an account needs before information_schema lists every table to it; null if it has it. */
export function grantToSeeAllTables(grants: readonly string[], account: string): string | null {
  const selects = grants.map(readGrant).some((grant) =>
    grant?.scope === "*.*" &&
    (grant.privileges.has("SELECT") || grant.privileges.has("ALL PRIVILEGES"))
  );
  const revoked = grants.some((line) => /^REVOKE (SELECT|ALL)\b/.test(line));
  return selects && !revoked ? null : `GRANT SELECT ON *.* TO ${quotedAccount(account)}`;
}

interface Grant {
  readonly privileges: ReadonlySet<string>;
  /** Without quotes: "*.*", "performance_schema.log_status". */
  readonly scope: string;
}

/** Null for a role grant or a REVOKE line. */
function readGrant(line: string): Grant | null {
  const [, privileges = "", scope = ""] = /^GRANT (.+?) ON (\S+) TO /.exec(line) ?? [];
  if (scope === "") return null;
  const names = privileges.split(",").map((privilege) => privilege.trim().toUpperCase());
  return { privileges: new Set(names), scope: scope.replaceAll("`", "") };
}

/** Quotes `name@host` for SQL. */
function quotedAccount(account: string): string {
  const at = account.lastIndexOf("@");
  const quoted = (part: string) => `'${part.replaceAll("'", "''")}'`;
  return `${quoted(account.slice(0, at))}@${quoted(account.slice(at + 1))}`;
}
