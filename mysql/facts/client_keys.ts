/** The public keys of a server that clients can pin. By default, each server generates its own. */
import { createHash } from "node:crypto";
import { resolve } from "node:path";
import type { ServerVariables } from "../server/server_variables.ts";
import { type Query, text } from "../sql/rows.ts";
import { readUserBytes } from "../../lib/text_file.ts";

/** Checksums; null if the server has no such key, or it cannot be read. */
export interface ClientKeys {
  readonly ca: string | null;
  /** The key with which a client without TLS encrypts its password. */
  readonly rsa: string | null;
}

/** 5.7 has only the second, which belongs to sha256_password. */
const rsaQuery = "SHOW STATUS WHERE Variable_name IN " +
  "('Caching_sha2_password_rsa_public_key', 'Rsa_public_key')";

export async function readClientKeys(
  query: Query,
  variables: ServerVariables,
): Promise<ClientKeys> {
  const [rsa = {}] = await query(rsaQuery);
  const caFile = variables.get("ssl_ca");
  const ca = caFile
    ? await readUserBytes(resolve(variables.get("datadir") ?? "/", caFile)).then(String, () => "")
    : "";
  return { ca: checksumOf(ca), rsa: checksumOf(text(rsa, "Value", "")) };
}

function checksumOf(pem: string): string | null {
  const content = pem.replace(/\s/g, "");
  return content === "" ? null : createHash("sha256").update(content).digest("hex");
}
