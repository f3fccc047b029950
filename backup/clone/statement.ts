/** The statements by which a server receives a clone. Manual: "CLONE Statement". */
import type { SourceTransport } from "../../mysql/replication/source_tls.ts";
import { quoteString } from "../../mysql/sql/quote.ts";

export interface CloneRequest {
  readonly account: { readonly user: string; readonly password: string };
  readonly donor: { readonly host: string; readonly port: number };
  /** Folder that receives the copy. */
  readonly target: string;
  readonly transport: SourceTransport;
}

/** What must be set before, and the clone itself, which holds the password. */
export function cloneStatements(
  { account, donor, target, transport }: CloneRequest,
): { readonly settings: readonly string[]; readonly clone: string } {
  const { mode, caFile } = transport;
  const verifies = mode === "VERIFY_CA" || mode === "VERIFY_IDENTITY";
  const clone = [
    `CLONE INSTANCE FROM ${quoteString(account.user)}@${quoteString(donor.host)}:${donor.port}`,
    `IDENTIFIED BY ${quoteString(account.password)}`,
    `DATA DIRECTORY = ${quoteString(target)}`,
    // Without a word about it the server tries TLS first and then goes without.
    ...(mode === "PREFERRED" ? [] : [mode === "DISABLED" ? "REQUIRE NO SSL" : "REQUIRE SSL"]),
  ].join(" ");
  const settings = verifies && caFile !== null
    ? [`SET GLOBAL clone_ssl_ca = ${quoteString(caFile)}`]
    : [];
  return { settings, clone };
}
