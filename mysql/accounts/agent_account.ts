/**
 * The agents' own account on a standby. The upstream usually has an account with the configured name
 * too, and its changes to that one are replicated. It never has this one.
 */
import { createOwnAccounts } from "./own_accounts.ts";
import type { Statement } from "../plans/plan.ts";
import { quoteString } from "../sql/quote.ts";
import { type Query, text } from "../sql/rows.ts";

export function agentAccount(cluster: string): string {
  return `xenon_agent_${cluster.replaceAll("-", "").slice(0, 12)}`;
}

export function isAgentAccount(user: string): boolean {
  return /^xenon_agent_[0-9a-f]{12}$/.test(user);
}

const ownRow = "SELECT User AS user, Host AS host, plugin, ssl_type, " +
  "HEX(authentication_string) AS hash FROM mysql.user WHERE CONCAT(User, '@', Host) = CURRENT_USER()";

/** The statements that give `user` the host, password and privileges of the session's account. */
export async function copyOwnAccount(query: Query, user: string): Promise<readonly Statement[]> {
  const [row] = await query(ownRow);
  if (row === undefined) throw new Error("The agent's MySQL account no longer exists");
  const plugin = text(row, "plugin");
  const hash = text(row, "hash", "");
  // auth_socket compares the system user with this string, or else with the account's name.
  const unset = quoteString(plugin === "auth_socket" ? text(row, "user") : "");
  const credentials = { plugin, stored: hash === "" ? unset : hashLiteral(hash) };
  const tls = text(row, "ssl_type", "") === "" ? "NONE" : "SSL";
  const grants = (await query("SHOW GRANTS")).flatMap((line) => {
    const grant = String(Object.values(line)[0]);
    const [, privileges, option] =
      /^GRANT ((?!PROXY).+ ON .+) TO .+?( WITH GRANT OPTION)?$/.exec(grant) ?? [];
    return privileges === undefined ? [] : [{ privileges, grantOption: option !== undefined }];
  });
  const what = `the account ${user}`;
  return createOwnAccounts(
    { users: [user], host: text(row, "host"), credentials, grants, tls, what },
    { deadline: "acknowledged", connection: "marker" },
  );
}

/** MySQL 5.7 accepts no hexadecimal literal here, but its usual hashes are printable. */
function hashLiteral(hex: string): string {
  const hash = String.fromCharCode(...Uint8Array.fromHex(hex));
  return /^[ -~]+$/.test(hash) ? quoteString(hash) : `0x${hex}`;
}
