/**
 * The join token, and the request that redeems it. The token is never sent: the new host signs its
 * ECDH public key with it, and the reply is encrypted with the token and the agreed key. So even
 * without TLS, neither a replayed request nor a token that leaks later reveals the reply.
 */
import { Buffer } from "node:buffer";
import { createECDH, type ECDH, randomBytes } from "node:crypto";
import * as v from "valibot";
import { parseJson } from "../../../lib/json.ts";
import { parseEndpoint } from "../../config/endpoint.ts";
import { Secret } from "../../config/secret.ts";
import { hmacSha256, sha256 } from "../../credentials/hashes.ts";
import { type Grant, grantSchema } from "../../schemas/join.ts";
import { readBody } from "../../transport/http/body.ts";
import { createHttpTransport } from "../../transport/http/transport.ts";
import { seal, SEAL_NONCE_BYTES, type Sealing, unseal } from "../../transport/rpc/sealing.ts";

export interface JoinToken {
  readonly issuer: string;
  /** The `server.endpoint` of the invited host. */
  readonly node: string;
  readonly secret: string;
  /** The SHA-256 of the issuer's CA file; null without TLS. */
  readonly caHash: string | null;
}

export const joinPaths = { ca: "/ca.pem", redeem: "/join" };

const curve = "prime256v1";
const requestMs = 30_000;
const replyBytesMax = 4 * 1024 * 1024;
/** "plain" is spelled out, so that a truncated token cannot turn TLS off. */
const tokenPattern = /^xenon-join-([\w-]+)\.([0-9a-f]{32})\.([0-9a-f]{64}|plain)$/;

const publicKey = v.pipe(v.string(), v.regex(/^04[0-9a-f]{128}$/));
export const requestSchema = v.object({ node: v.string(), publicKey, signature: v.string() });
export type RedeemRequest = v.InferOutput<typeof requestSchema>;
const replySchema = v.object({ publicKey, sealed: v.string() });
const refusalSchema = v.object({ because: v.string() });

export function newTokenSecret(): string {
  return randomBytes(16).toString("hex");
}

export function formatToken({ issuer, node, secret, caHash }: JoinToken): string {
  const addresses = Buffer.from(`${issuer} ${node}`).toString("base64url");
  return `xenon-join-${addresses}.${secret}.${caHash ?? "plain"}`;
}

/** Also accepts the whole line that `xenon invite` prints. Null if the text is not a token. */
export function parseToken(text: string): JoinToken | null {
  const word = text.trim().split(/\s+/).at(-1) ?? "";
  const [, addresses = "", secret = "", hash = ""] = tokenPattern.exec(word) ?? [];
  const [issuer = "", node = ""] = Buffer.from(addresses, "base64url").toString().split(" ");
  if (parseEndpoint(issuer) === null || parseEndpoint(node) === null) return null;
  return { issuer, node, secret, caHash: hash === "plain" ? null : hash };
}

/** The first key that redeems a token is the only one that can do so again. */
export function newPrivateKey(): string {
  const keys = createECDH(curve);
  keys.generateKeys();
  return keys.getPrivateKey("hex").padStart(64, "0");
}

export function signJoinRequest(secret: string, publicKey: string): string {
  return hmacSha256(secret, `join request ${publicKey}`);
}

export function sealGrant(grant: Grant, secret: string, { publicKey }: RedeemRequest) {
  const keys = createECDH(curve);
  keys.generateKeys();
  const sealing = agree(secret, keys, publicKey);
  const sealed = seal(JSON.stringify(grant), sealing, randomBytes(SEAL_NONCE_BYTES));
  return { publicKey: keys.getPublicKey("hex"), sealed };
}

/** The issuer has responded, and repeating the request cannot help. */
export class TokenRefused extends Error {}

/** Rejects with the issuer's reason, or with why the issuer is not trusted. */
export async function redeemToken(token: JoinToken, privateKey: string): Promise<Grant> {
  const { issuer, node, secret, caHash } = token;
  const ca = caHash === null ? null : await send(`http://${issuer}${joinPaths.ca}`, null);
  if (ca !== null && sha256(ca) !== caHash) {
    throw new TokenRefused("its CA is not the one in the token");
  }
  const keys = createECDH(curve);
  keys.setPrivateKey(Buffer.from(privateKey, "hex"));
  const publicKey = keys.getPublicKey("hex");
  const request = { node, publicKey, signature: signJoinRequest(secret, publicKey) };
  const reply = parseJson(await send(`http://${issuer}${joinPaths.redeem}`, ca, request));
  if (v.is(refusalSchema, reply)) throw new TokenRefused(reply.because);
  const text = v.is(replySchema, reply) &&
    unseal(reply.sealed, agree(secret, keys, reply.publicKey));
  const grant = parseJson(text || "");
  if (!v.is(grantSchema, grant)) throw new Error("its reply was not made for this token");
  return grant;
}

function agree(secret: string, own: ECDH, publicKey: string): Sealing {
  const shared = own.computeSecret(Buffer.from(publicKey, "hex")).toString("hex");
  return { secret: new Secret(`${secret} ${shared}`), method: joinPaths.redeem };
}

/** With a CA, the connection uses TLS and is verified before anything is sent. */
async function send(url: string, ca: string | null, request?: RedeemRequest): Promise<string> {
  const transport = createHttpTransport({ tls: () => ca === null ? null : { ca, required: true } });
  const signal = AbortSignal.timeout(requestMs);
  try {
    const answer = await transport.send(new URL(url), {
      method: request === undefined ? "GET" : "POST",
      headers: { "content-type": "application/json" },
      body: Buffer.from(request === undefined ? "" : JSON.stringify(request)),
      signal,
    });
    const body = await readBody(answer, { bytesMax: replyBytesMax, signal });
    if (body.kind !== "read") throw new Error("its reply is incomplete");
    return new TextDecoder().decode(body.bytes);
  } finally {
    transport.close();
  }
}
