/** Signs posts with the headers of "Standard Webhooks" (standardwebhooks.com), version 1. */
import { Buffer } from "node:buffer";
import { createHmac } from "node:crypto";
import type { Secret } from "../../../config/secret.ts";

export interface Signable {
  readonly id: string;
  /** Unix time in seconds, which prevents replay attacks. */
  readonly timestamp: number;
  readonly body: string;
}

const encoded = "whsec_";

/** The HMAC key: base64 bytes after a "whsec_" prefix, otherwise the secret's text. */
export function keyOf(secret: Secret): Uint8Array {
  const text = secret.reveal();
  if (!text.startsWith(encoded)) return new TextEncoder().encode(text);
  const key = text.slice(encoded.length);
  if (key.length % 4 === 0 && /^[A-Za-z0-9+/]+={0,2}$/.test(key)) {
    return Buffer.from(key, "base64");
  }
  throw new Error(
    `Cannot use the webhook secret: the text after "${encoded}" is not base64; create one with ` +
      `echo "${encoded}$(openssl rand -base64 32)"`,
  );
}

/** Without a secret there is no signature. */
export function signedHeaders(
  secret: Secret | null,
  { id, timestamp, body }: Signable,
): Readonly<Record<string, string>> {
  const stamp = { "webhook-id": id, "webhook-timestamp": String(timestamp) };
  if (secret === null) return stamp;
  const mac = createHmac("sha256", keyOf(secret)).update(`${id}.${timestamp}.${body}`);
  return { ...stamp, "webhook-signature": `v1,${mac.digest("base64")}` };
}
