/** Reads the certificate of the local server, with the issuers that other servers need to verify it. */
import { resolve } from "node:path";
import { readUserText } from "../../../../lib/text_file.ts";
import { pemCertificates } from "../../../../lib/trust_store.ts";
import {
  completeChain,
  type ServerCertificate,
} from "../../../../mysql/client/server_certificate.ts";
import { integer, text } from "../../../../mysql/sql/rows.ts";
import type { AgentContext } from "../../context.ts";
import { readExpiry } from "./fixed_certificate.ts";

/** A server with intermediate certificates does not send its root, which is then only in ssl_ca. */
export async function readOwnCertificate(
  { database, query }: Pick<AgentContext, "database" | "query">,
): Promise<ServerCertificate> {
  const certificate = await database.certificate();
  if (certificate.kind === "none") return certificate;
  const [row = {}] = await query(
    "SELECT @@GLOBAL.datadir AS datadir, @@GLOBAL.ssl_ca AS ca, @@GLOBAL.ssl_cert AS cert",
  );
  const pathOf = (column: string) => resolve(text(row, "datadir"), text(row, column, ""));
  const authorities = await readUserText(pathOf("ca")).catch(() => "");
  if (certificate.kind === "chain") {
    return { kind: "chain", chain: await completeChain(certificate.chain, authorities) };
  }
  const { expiresAt, endsTls } = await readExpiry(query);
  const [uptime = {}] = await query("SHOW GLOBAL STATUS LIKE 'Uptime'");
  const loaded = await readIfUnchanged(pathOf("cert"), integer(uptime, "Value")).catch(() => "");
  return {
    kind: "unreadable",
    ...loaded !== "" && { chain: await completeChain(loaded, authorities) },
    ...endsTls && expiresAt < Infinity && { tlsEndsAt: expiresAt },
  };
}

/** A file that was written after the server's start may differ from what it presents. */
async function readIfUnchanged(path: string, seconds: number): Promise<string> {
  const { ctime } = await Deno.stat(path);
  if (ctime === null || ctime.getTime() > Date.now() - 1_000 * seconds) return "";
  // The file may contain the key too.
  return pemCertificates(await readUserText(path)).map((pem) => `${pem}\n`).join("");
}
