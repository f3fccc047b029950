/**
 * Encrypts the params and the answer of a call, so that no row, log or password is readable on the
 * network even without TLS.
 *
 * Both are sealed with AES-256-GCM under a key derived from the cluster secret. The method name is
 * authenticated too, so sealed params cannot be passed to another method. The signatures prevent replay.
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

/** An answer has its own key, derived with the nonce of its request, which is served only once. */
export interface AnswerSealing {
  readonly secret: Secret;
  readonly nonce: string;
}

export function seal(text: string, { secret, method }: Sealing, nonce: Uint8Array): string {
  return encrypt(text, { key: keyOf(secret, "params", ""), label: method }, nonce);
}

/** Null if the text was sealed with another secret or for another method, or was modified. */
export function unseal(sealed: string, { secret, method }: Sealing): string | null {
  return decrypt(sealed, { key: keyOf(secret, "params", ""), label: method });
}

export function sealAnswer(text: string, { secret, nonce }: AnswerSealing): string {
  const cipher = { key: keyOf(secret, "answer", nonce), label: "" };
  return encrypt(text, cipher, new Uint8Array(SEAL_NONCE_BYTES));
}

export function unsealAnswer(sealed: string, { secret, nonce }: AnswerSealing): string | null {
  return decrypt(sealed, { key: keyOf(secret, "answer", nonce), label: "" });
}

/** The length of a sealed text of this many bytes. */
export function sealedLength(bytes: number): number {
  return 4 * Math.ceil((SEAL_NONCE_BYTES + bytes + tagBytes) / 3);
}

interface Cipher {
  readonly key: Uint8Array;
  /** Authenticated, but not sent. */
  readonly label: string;
}

function encrypt(text: string, { key, label }: Cipher, nonce: Uint8Array): string {
  const cipher = createCipheriv(algorithm, key, nonce, { authTagLength: tagBytes });
  cipher.setAAD(Buffer.from(label));
  const parts = [nonce, cipher.update(text, "utf8"), cipher.final(), cipher.getAuthTag()];
  return Buffer.concat(parts).toString("base64");
}

function decrypt(sealed: string, { key, label }: Cipher): string | null {
  const bytes = Buffer.from(sealed, "base64");
  if (bytes.length < SEAL_NONCE_BYTES + tagBytes) return null;
  const nonce = bytes.subarray(0, SEAL_NONCE_BYTES);
  const decipher = createDecipheriv(algorithm, key, nonce, { authTagLength: tagBytes });
  decipher.setAAD(Buffer.from(label));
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
function keyOf(secret: Secret, purpose: "params" | "answer", salt: string): Uint8Array {
  const key = hkdfSync("sha256", secret.reveal(), salt, `xenon sealed ${purpose} 1`, keyBytes);
  return new Uint8Array(key);
}
