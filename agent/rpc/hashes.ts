/** SHA-256 and HMAC-SHA-256, as hexadecimal digits. */
import { createHash, createHmac } from "node:crypto";

export function sha256(data: Uint8Array | string): string {
  return createHash("sha256").update(data).digest("hex");
}

export function hmacSha256(key: string, text: string): string {
  return createHmac("sha256", key).update(text).digest("hex");
}
