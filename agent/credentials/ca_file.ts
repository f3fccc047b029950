/** The CA file of `mysql.ssl-ca`, which is read again when it changes. */
import type { Transport } from "../../mysql/client/transport.ts";
import { pemCertificates } from "../../lib/trust_store.ts";
import { unlessInaccessible } from "../../lib/files.ts";
import { readUserTextSync, TextFileError } from "../../lib/text_file.ts";
import type { Log } from "../ports.ts";

/** Returns the transport for the next connection. A missing or invalid file leaves the last one in use. */
export function followCaFile(first: Transport, path: string | null, log: Log): () => Transport {
  let current = first;
  let reported = "";
  const warn = ({ message }: TextFileError) => {
    if (message !== reported) log.write("warning", `${message}. The previous CA stays in use`, {});
    reported = message;
  };
  return () => {
    const ca = path === null ? "" : readOrNothing(path, warn);
    if (ca !== "") reported = "";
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

function readOrNothing(path: string, warn?: (error: TextFileError) => void): string {
  try {
    // Agent startup and `xenon config check` report an unreadable file.
    return unlessInaccessible(() => readUserTextSync(path)) ?? "";
  } catch (error) {
    if (!(error instanceof TextFileError)) throw error;
    warn?.(error);
    return "";
  }
}
