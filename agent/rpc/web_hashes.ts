/** The hashes of a command: nothing has to be loaded for them. */
import type { Hashes } from "./signing.ts";

const encoder = new TextEncoder();
const algorithm = { name: "HMAC", hash: "SHA-256" } as const;

/** A command has one secret. */
let last: { readonly secret: string; readonly key: Promise<CryptoKey> } | null = null;

export const webHashes: Hashes = {
  digest: async (body) => hex(await crypto.subtle.digest("SHA-256", new Uint8Array(body))),
  async mac(secret, text) {
    last = last?.secret === secret ? last : { secret, key: keyOf(secret) };
    return hex(await crypto.subtle.sign(algorithm, await last.key, encoder.encode(text)));
  },
};

function keyOf(secret: string): Promise<CryptoKey> {
  return crypto.subtle.importKey("raw", encoder.encode(secret), algorithm, false, ["sign"]);
}

function hex(bytes: ArrayBuffer): string {
  return new Uint8Array(bytes).toHex();
}
