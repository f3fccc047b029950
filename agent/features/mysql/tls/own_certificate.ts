/** Reads the certificate of the local server, with the issuers that other servers need to verify it. */
import { resolve } from "node:path";
import { readUserText } from "../../../../lib/text_file.ts";
import {
  completeChain,
  type ServerCertificate,
} from "../../../../mysql/client/server_certificate.ts";
import { text } from "../../../../mysql/sql/rows.ts";
import type { AgentContext } from "../../context.ts";

/** A server with intermediate certificates does not send its root, which is then only in ssl_ca. */
export async function readOwnCertificate(
  { database, query }: Pick<AgentContext, "database" | "query">,
): Promise<ServerCertificate> {
  const certificate = await database.certificate();
  if (certificate.kind !== "chain") return certificate;
  const [row = {}] = await query("SELECT @@GLOBAL.datadir AS datadir, @@GLOBAL.ssl_ca AS ca");
  const path = resolve(text(row, "datadir"), text(row, "ca", ""));
  const authorities = await readUserText(path).catch(() => "");
  return { kind: "chain", chain: await completeChain(certificate.chain, authorities) };
}
