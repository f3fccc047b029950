/** Checks SHOW GRANTS for the privileges that the agent's account needs to fence its server. */

import { type Capability, has } from "../capabilities.ts";
import { DatabaseError } from "../client/client_error.ts";
import type { Version } from "../version.ts";
import { grantAdvice } from "./advice.ts";

/** The privileges that the agent's account lacks. */
export interface PrivilegeFacts {
  /** Quoted as in SHOW GRANTS; "" if nothing is missing or the grants are unknown. */
  readonly account: string;
  readonly missing: readonly string[];
  /** It cannot kill the sessions of root and other accounts with SYSTEM_USER. */
  readonly sparesSystemUsers?: boolean;
  readonly skipsGrantTables?: boolean;
}

/** Takes the place of the grants if the server rejects SHOW GRANTS for this option. */
export const skipGrantTables = "--skip-grant-tables";

/** ER_OPTION_PREVENTS_STATEMENT, which names the option in every language. */
export function isSkipGrantTables(error: unknown): boolean {
  return error instanceof DatabaseError && error.errno === 1290 &&
    error.message.includes(skipGrantTables);
}

/** No privilege is known to be missing. */
export const allPrivileges: PrivilegeFacts = { account: "", missing: [] };

/**
 * A fence lists other sessions (PROCESS), kills them, sets super_read_only and runs XA RECOVER;
 * before 8.0 SUPER covered the last three. The agent also persists skip_replica_start.
 */
const needed: readonly (readonly [string, Capability | null])[] = [
  ["PROCESS", null],
  ["CONNECTION_ADMIN", "dynamic privileges"],
  ["SYSTEM_VARIABLES_ADMIN", "dynamic privileges"],
  ["XA_RECOVER_ADMIN", "dynamic privileges"],
  ["PERSIST_RO_VARIABLES_ADMIN", "the variable skip_slave_start"],
];

/**
 * Parses the session's SHOW GRANTS, which includes active roles. Unparsable grants count as all
 * privileges.
 */
export function missingPrivileges(grants: readonly string[], version: Version): PrivilegeFacts {
  if (grants.includes(skipGrantTables)) return { ...allPrivileges, skipsGrantTables: true };
  const { account, granted } = globalPrivileges(grants);
  if (account === "" || granted.has("ALL PRIVILEGES")) return allPrivileges;
  const missing = requiredBesides(granted, version);
  const spares = has(version, "the privilege SYSTEM_USER") && !granted.has("SYSTEM_USER");
  if (missing.length === 0 && !spares) return allPrivileges;
  return { account, missing, ...spares ? { sparesSystemUsers: true } : {} };
}

/** The privileges that the account needs in addition to these. */
export function requiredBesides(granted: ReadonlySet<string>, version: Version): readonly string[] {
  const wanted = has(version, "dynamic privileges")
    ? needed.filter(([, capability]) => capability === null || has(version, capability)).map((
      [name],
    ) => name)
    : ["PROCESS", "SUPER"];
  // SUPER can set variables, but cannot persist read-only ones.
  const ofSuper = has(version, "the variable skip_slave_start")
    ? ["CONNECTION_ADMIN"]
    : ["CONNECTION_ADMIN", "SYSTEM_VARIABLES_ADMIN"];
  return wanted.filter((name) =>
    !granted.has(name) && !(granted.has("SUPER") && ofSuper.includes(name))
  );
}

/** Whether SHOW PROCESSLIST shows other accounts' sessions. True if unknown. */
export function seesSessions(grants: readonly string[]): boolean {
  const { account, granted } = globalPrivileges(grants);
  return account === "" || granted.has("ALL PRIVILEGES") || granted.has("PROCESS");
}

/** The account and its privileges on `*.*`, from the lines of SHOW GRANTS. */
export function globalPrivileges(grants: readonly string[]) {
  const granted = new Set<string>();
  let account = "";
  for (const grant of grants) {
    const match = globalGrant.exec(grant);
    if (match === null) continue;
    const [, names = "", grantee = ""] = match;
    account = grantee;
    for (const name of names.split(",")) granted.add(name.trim().toUpperCase());
  }
  return { account, granted };
}

/**
 * `GRANT RELOAD, PROCESS ON *.* TO a@b WITH GRANT OPTION`. The groups are the privileges and the
 * account.
 */
const globalGrant = /^GRANT (.+?) ON \*\.\* TO (.+?)(?: (?:WITH|IDENTIFIED|REQUIRE) .*)?$/;

/** The missing privileges and the GRANT for them; null if none are missing. */
export function privilegesLacking(
  { account, missing }: PrivilegeFacts,
): { readonly reason: string; readonly remedy: string } | null {
  if (missing.length === 0) return null;
  const names = missing.join(", ");
  return {
    reason: `the agent's account ${account} lacks ${names}, so it cannot prepare ` +
      "or fence its server",
    remedy: grantAdvice(names, account),
  };
}

/** A warning if the optional SYSTEM_USER privilege is missing; otherwise null. */
export function fenceCosts(
  { account, sparesSystemUsers }: PrivilegeFacts,
): { readonly reason: string; readonly remedy: string } | null {
  if (sparesSystemUsers !== true) return null;
  return {
    reason: `the agent's account ${account} lacks SYSTEM_USER, so a fence has to kill mysqld ` +
      "if an account such as root is logged in",
    remedy: grantAdvice("SYSTEM_USER", account),
  };
}
