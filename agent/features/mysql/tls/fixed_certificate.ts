/** The expiry of a certificate that MySQL loads only at its start, as it does before 8.0.16. */
import { resolve } from "node:path";
import { parseAuthority, validityProblem } from "../../../../lib/certificate_chain.ts";
import { readUserText } from "../../../../lib/text_file.ts";
import { pemCertificates } from "../../../../lib/trust_store.ts";
import { text } from "../../../../mysql/sql/rows.ts";
import type { ExpiringCertificate } from "../../../diagnosis/checks/replication_tls.ts";
import type { AgentContext } from "../../context.ts";

type Query = AgentContext["query"];

/** Longer than a hold, in which a replica cannot change its TLS settings. */
export const renewalMarginMs = 30 * 86_400_000;

/**
 * yaSSL offers TLS with an expired certificate, but fails every handshake. It shows no date for one
 * that had expired at the start, so `expiresAt` is then 0.
 */
export async function readExpiry(query: Query): Promise<{ expiresAt: number; endsTls: boolean }> {
  const [expiry] = await query("SHOW GLOBAL STATUS LIKE 'Ssl_server_not_after'");
  // Only builds with OpenSSL have this variable.
  const endsTls = (await query("SHOW GLOBAL STATUS LIKE 'Rsa_public_key'")).length === 0;
  const expiresAt = Date.parse(text(expiry ?? {}, "Value", ""));
  if (!Number.isNaN(expiresAt)) return { expiresAt, endsTls };
  return { expiresAt: expiry !== undefined && endsTls ? 0 : Infinity, endsTls };
}

/** Null unless the loaded certificate is due for renewal. */
export async function readExpiring(
  { query, date }: Pick<AgentContext, "query" | "date">,
): Promise<ExpiringCertificate | null> {
  const [tls = {}] = await query("SHOW GLOBAL VARIABLES LIKE 'have_ssl'");
  if (text(tls, "Value", "") !== "YES") return null;
  const loaded = await readExpiry(query);
  if (loaded.expiresAt > date() + renewalMarginMs) return null;
  const [row = {}] = await query("SELECT @@GLOBAL.datadir AS datadir, @@GLOBAL.ssl_cert AS cert");
  const path = resolve(text(row, "datadir"), text(row, "cert", ""));
  const [next] = pemCertificates(await readUserText(path).catch(() => "")).flatMap(parseAuthority);
  const isRenewed = next !== undefined && validityProblem(next) === null &&
    Date.parse(next.validTo) > loaded.expiresAt;
  return { ...loaded, path, isRenewed };
}
