/** Tells, without a change, whether a server's agent could prepare it for a clone. */
import * as v from "valibot";
import { grantAdvice } from "../../mysql/accounts/advice.ts";
import { globalPrivileges } from "../../mysql/accounts/privileges.ts";
import { clonePrivileges } from "../../mysql/accounts/clone_privileges.ts";
import { quoteString } from "../../mysql/sql/quote.ts";
import { integer, type Query, text } from "../../mysql/sql/rows.ts";
import { offerQueries, readOffer } from "../physical/clone/offer.ts";

export const cloneSetupSchema = v.object({
  packetBytes: v.number(),
  pluginDirectory: v.string(),
  /** Of the active plugins, which a recipient needs too. */
  libraries: v.array(v.string()),
  /** Why this server could not load it as a donor. */
  plugin: v.nullable(v.string()),
  /** Why it could not create the clone account as the primary. */
  account: v.nullable(v.string()),
});

export type CloneSetup = v.InferOutput<typeof cloneSetupSchema>;

const library = "mysql_clone.so";

/** `user` is the clone account. */
export async function readCloneSetup(
  query: Query,
  libraryProblem: (pluginDirectory: string) => Promise<string | null>,
  user: string,
): Promise<CloneSetup> {
  const { packetBytes, libraries } = readOffer({
    settings: await query(offerQueries.settings),
    libraries: await query(offerQueries.libraries),
  });
  const [row = {}] = await query("SELECT @@plugin_dir AS plugins");
  const pluginDirectory = text(row, "plugins");
  const missing = await libraryProblem(pluginDirectory);
  const grants = (await query("SHOW GRANTS")).flatMap((row) => Object.values(row).map(String));
  const forAccount = accountProblem(grants);
  return {
    packetBytes,
    pluginDirectory,
    libraries: [...libraries],
    plugin: libraries.includes(library) ? null : missing ?? installProblem(grants),
    account: forAccount === null || await mayClone(query, user) ? null : forAccount,
  };
}

function installProblem(grants: readonly string[]): string | null {
  const { account } = globalPrivileges(grants);
  const inserts = /^GRANT (.*, )?(INSERT|ALL PRIVILEGES)(, .*)? ON (\*\.\*|mysql\.(\*|plugin)) TO /;
  if (account === "" || grants.some((line) => inserts.test(line.replace(/[`"]/g, "")))) return null;
  return `${account} lacks INSERT, so it cannot load the plugin: ${grantAdvice("INSERT", account)}`;
}

function accountProblem(grants: readonly string[]): string | null {
  const { account, granted } = globalPrivileges(grants);
  const grantable = globalPrivileges(grants.filter((line) => / WITH GRANT OPTION$/.test(line)));
  const holds = (held: ReadonlySet<string>, name: string) =>
    held.has(name) || held.has("ALL PRIVILEGES");
  const mayCreate = holds(granted, "CREATE USER") &&
    clonePrivileges.every((name) => holds(grantable.granted, name));
  if (account === "" || mayCreate) return null;
  return `${account} cannot create the clone account: on the primary, run ` +
    `"GRANT CREATE USER, ${clonePrivileges.join(", ")} ON *.* TO ${account} WITH GRANT OPTION"`;
}

/** The account of an earlier release has only BACKUP_ADMIN. */
async function mayClone(query: Query, user: string): Promise<boolean> {
  const [row = {}] = await query(
    "SELECT COUNT(*) AS granted FROM information_schema.USER_PRIVILEGES " +
      `WHERE PRIVILEGE_TYPE = 'REPLICATION CLIENT' AND GRANTEE = ${quoteString(`'${user}'@'%'`)}`,
  );
  return integer(row, "granted") > 0;
}
