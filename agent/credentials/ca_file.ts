/** The CA file of `mysql.ssl-ca`, which is read again when it changes. */
import type { Transport } from "../../mysql/client/transport.ts";
import { pemCertificates } from "../../lib/trust_store.ts";
import { readIfPossible } from "../../lib/files.ts";

/** Returns the transport for the next connection. A missing or half-written file leaves the last one in use. */
export function followCaFile(first: Transport, path: string | null): () => Transport {
  let current = first;
  return () => {
    const ca = path === null ? "" : readOrNothing(path);
    // The driver caches by the identity of this object, so it is replaced only after a change.
    if (ca !== current.ca && pemCertificates(ca).length > 0) current = { ...current, ca };
    return current;
  };
}

/**
 * The latest expiry in the file, which also holds the old CA during a rotation. Null without a
 * certificate.
 */
export async function caExpiry(path: string): Promise<number | null> {
  const { X509Certificate } = await import("node:crypto");
  const times = pemCertificates(readOrNothing(path))
    .map((pem) => Date.parse(new X509Certificate(pem).validTo));
  return times.length === 0 ? null : Math.max(...times);
}

function readOrNothing(path: string): string {
  // Agent startup and `xenon config check` report an unreadable file.
  return readIfPossible(path) ?? "";
}
