/**
 * Encrypts params that must not be readable on the network, such as a new password.
 *
 * Without TLS, calls are only signed. These params are sealed with AES-256-GCM under a key derived from
 * the cluster secret. The method name is authenticated too, so sealed params cannot be passed to another
 * method. The signature of the call prevents replay.
 */
import { Buffer } from "node:buffer";
import { createCipheriv, createDecipheriv, hkdfSync } from "node:crypto";
import type { Secret } from "../../config/secret.ts";

/** A nonce must never be reused with the same secret. */
export const SEAL_NONCE_BYTES = 12;

const algorithm = "aes-256-gcm";
const keyBytes = 32;
const tagBytes = 16;

export interface Sealing {
  readonly secret: Secret;
  /** The method that may open it. */
  readonly method: string;
}

export function seal(text: string, { secret, method }: Sealing, nonce: Uint8Array): string {
  const cipher = createCipheriv(algorithm, keyOf(secret), nonce, { authTagLength: tagBytes });
  cipher.setAAD(Buffer.from(method));
  const parts = [nonce, cipher.update(text, "utf8"), cipher.final(), cipher.getAuthTag()];
  return Buffer.concat(parts).toString("base64");
}

/** Null if the text was sealed with another secret or for another method, or was modified. */
export function unseal(sealed: string, { secret, method }: Sealing): string | null {
  const bytes = Buffer.from(sealed, "base64");
  if (bytes.length < SEAL_NONCE_BYTES + tagBytes) return null;
  const nonce = bytes.subarray(0, SEAL_NONCE_BYTES);
  const decipher = createDecipheriv(algorithm, keyOf(secret), nonce, { authTagLength: tagBytes });
  decipher.setAAD(Buffer.from(method));
  decipher.setAuthTag(bytes.subarray(-tagBytes));
  try {
    const text = decipher.update(bytes.subarray(SEAL_NONCE_BYTES, -tagBytes));
    return Buffer.concat([text, decipher.final()]).toString("utf8");
  } catch {
    // The authentication tag does not match.
    return null;
  }
}

/** Encryption must not use the signing key. */
function keyOf(secret: Secret): Uint8Array {
  const key = hkdfSync("sha256", secret.reveal(), "", "xenon sealed params 1", keyBytes);
  return new Uint8Array(key);
}
