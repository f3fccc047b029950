/** SHA-256 and HMAC-SHA-256 as hexadecimal digits, and the comparison of signatures. */
import { Buffer } from "node:buffer";
import { createHmac, createSecretKey, hash, timingSafeEqual } from "node:crypto";
import { cacheLast } from "../../lib/cache_last.ts";

/** Every heartbeat is signed with the same key. */
const importKey = cacheLast((key: string) => createSecretKey(Buffer.from(key)));

export function sha256(data: Uint8Array | string): string {
  return hash("sha256", data, "hex");
}

export function hmacSha256(key: string, text: string): string {
  return createHmac("sha256", importKey(key)).update(text).digest("hex");
}

/** Compares in constant time. An empty signature matches nothing. */
export function sameSignature(left: string, right: string): boolean {
  const a = Buffer.from(left);
  const b = Buffer.from(right);
  return a.length > 0 && a.length === b.length && timingSafeEqual(a, b);
}
