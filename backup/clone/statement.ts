/** Builds the CLONE INSTANCE statement. Manual: "CLONE Statement". */
import type { SourceTransport } from "../../mysql/replication/source_tls.ts";
import { quoteString } from "../../mysql/sql/quote.ts";

export interface CloneRequest {
  readonly account: { readonly user: string; readonly password: string };
  readonly donor: { readonly host: string; readonly port: number };
  /** The directory that receives the clone. */
  readonly target: string;
  readonly transport: SourceTransport;
}

/** The SET statements to run first, and the CLONE statement, which contains the password. */
export function cloneStatements(
  { account, donor, target, transport }: CloneRequest,
): { readonly settings: readonly string[]; readonly clone: string } {
  const { mode, caFile } = transport;
  const verifies = mode === "VERIFY_CA" || mode === "VERIFY_IDENTITY";
  const clone = [
    `CLONE INSTANCE FROM ${quoteString(account.user)}@${quoteString(donor.host)}:${donor.port}`,
    `IDENTIFIED BY ${quoteString(account.password)}`,
    `DATA DIRECTORY = ${quoteString(target)}`,
    // Without a clause the server tries TLS and falls back to an unencrypted connection.
    ...(mode === "PREFERRED" ? [] : [mode === "DISABLED" ? "REQUIRE NO SSL" : "REQUIRE SSL"]),
  ].join(" ");
  const settings = verifies && caFile !== null
    ? [`SET GLOBAL clone_ssl_ca = ${quoteString(caFile)}`]
    : [];
  return { settings, clone };
}
