/** What the agent's account must be allowed so that a fence works, read from SHOW GRANTS. */

import { type Capability, has } from "../capabilities.ts";
import type { Version } from "../version.ts";

/** What the account of these sessions lacks. */
export interface PrivilegeFacts {
  /** Quoted as the server does; "" when nothing is lacking, or nobody knows. */
  readonly account: string;
  readonly missing: readonly string[];
  /** True where it may not end the sessions of root and of others with SYSTEM_USER. */
  readonly sparesSystemUsers?: boolean;
}

/** Nothing is known to be lacking. */
export const allPrivileges: PrivilegeFacts = { account: "", missing: [] };

/**
 * A fence sees the sessions of others (PROCESS), ends them, closes the server and asks for prepared XA
 * transactions; before 8.0 SUPER was all of these. What keeps the next start quiet is persisted.
 */
const needed: readonly (readonly [string, Capability | null])[] = [
  ["PROCESS", null],
  ["CONNECTION_ADMIN", "dynamic privileges"],
  ["SYSTEM_VARIABLES_ADMIN", "dynamic privileges"],
  ["XA_RECOVER_ADMIN", "dynamic privileges"],
  ["PERSIST_RO_VARIABLES_ADMIN", "the variable skip_slave_start"],
];

/**
 * Reads the rows of SHOW GRANTS of the present session; privileges of its active roles are among them.
 * What cannot be read is taken for all privileges.
 */
export function missingPrivileges(grants: readonly string[], version: Version): PrivilegeFacts {
  const { account, held } = globalPrivileges(grants);
  if (account === "" || held.has("ALL PRIVILEGES")) return allPrivileges;
  const wanted = has(version, "dynamic privileges")
    ? needed.filter(([, word]) => word === null || has(version, word)).map(([name]) => name)
    : ["PROCESS", "SUPER"];
  // SUPER sets a variable, but persists none that cannot be set.
  const ofSuper = has(version, "the variable skip_slave_start")
    ? ["CONNECTION_ADMIN"]
    : ["CONNECTION_ADMIN", "SYSTEM_VARIABLES_ADMIN"];
  const missing = wanted.filter((name) =>
    !held.has(name) && !(held.has("SUPER") && ofSuper.includes(name))
  );
  const spares = has(version, "the privilege SYSTEM_USER") && !held.has("SYSTEM_USER");
  if (missing.length === 0 && !spares) return allPrivileges;
  return { account, missing, ...spares ? { sparesSystemUsers: true } : {} };
}

/** Whether SHOW PROCESSLIST shows this account the sessions of others, as far as anybody knows. */
export function seesSessions(grants: readonly string[]): boolean {
  const { account, held } = globalPrivileges(grants);
  return account === "" || held.has("ALL PRIVILEGES") || held.has("PROCESS");
}

function globalPrivileges(grants: readonly string[]) {
  const held = new Set<string>();
  let account = "";
  for (const grant of grants) {
    const match = globalGrant.exec(grant);
    if (match === null) continue;
    const [, names = "", whom = ""] = match;
    account = whom;
    for (const name of names.split(",")) held.add(name.trim().toUpperCase());
  }
  return { account, held };
}

const globalGrant = /^GRANT (.+?) ON \*\.\* TO (.+?)(?: (?:WITH|IDENTIFIED|REQUIRE) .*)?$/;

/** What is lacking, and the GRANT; null when nothing is. */
export function privilegesLacking(
  { account, missing }: PrivilegeFacts,
): { readonly because: string; readonly cure: string } | null {
  if (missing.length === 0) return null;
  const names = missing.join(", ");
  return {
    because:
      `the agent's account ${account} lacks ${names}, without which it can neither prepare ` +
      "nor fence its server",
    cure: `GRANT ${names} ON *.* TO ${account}, and restart the agent`,
  };
}

/** What a fence costs where a privilege is lacking that it can do without; null when it is there. */
export function fenceCosts(
  { account, sparesSystemUsers }: PrivilegeFacts,
): { readonly because: string; readonly cure: string } | null {
  if (sparesSystemUsers !== true) return null;
  return {
    because: `the agent's account ${account} lacks SYSTEM_USER, so a fence ends the whole server ` +
      "where somebody like root is logged in",
    cure: `GRANT SYSTEM_USER ON *.* TO ${account}, and restart the agent`,
  };
}
