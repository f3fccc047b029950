/**
 * Signatures with which callers and agents prove that they know the cluster secret. No wall clock is used.
 *
 * A request carries a new nonce, the receiver's boot id, and the receiver's monotonic time as learned
 * from its last answer. An HMAC-SHA-256 covers them with the method, path and body. The receiver accepts
 * each nonce once, and only close to its own time, so it can soon forget nonces. A caller that does not
 * know the receiver's time gets it in a challenge and repeats the call. The signature of an answer
 * covers the nonce, so an answer cannot be forged or reused.
 */
import type { Secret } from "../../config/secret.ts";
import { hmacSha256, sha256 } from "../../credentials/hashes.ts";

/** A request may be this old when it arrives, on the receiver's clock. */
export const REPLAY_WINDOW_MS = 30_000;

/** A time learned from an answer is behind by the network delay, so it is rarely ahead. */
const AHEAD_MS_MAX = 5_000;

/** Only requests with a valid signature are remembered, so anonymous clients cannot reach this limit. */
const NONCES_MAX = 65_536;

/** The replay protection of a request. */
export interface Stamp {
  /** 32 hexadecimal random digits. */
  readonly nonce: string;
  /** Boot id of the receiver, or "" when the caller does not know it yet. */
  readonly boot: string;
  /** The receiver's monotonic milliseconds, or 0 when unknown. */
  readonly timeMs: number;
}

export interface SignedRequest extends Stamp {
  readonly method: string;
  readonly path: string;
  readonly body: Uint8Array;
}

export interface SignedAnswer {
  /** The nonce of the request. */
  readonly nonce: string;
  readonly status: number;
  /** Boot id and time of the node that answers. */
  readonly boot: string;
  readonly timeMs: number;
  readonly body: Uint8Array;
}

export const HEADER_NONCE = "xenon-nonce";
export const HEADER_BOOT = "xenon-boot";
export const HEADER_TIME = "xenon-time";
export const HEADER_MAC = "xenon-mac";
export const HEADER_LENGTH_MAC = "xenon-length-mac";

export function signRequest(secret: Secret, request: SignedRequest): string {
  const { method, path, nonce, boot, timeMs, body } = request;
  return mac(secret, ["xenon request 1", method, path, nonce, boot, timeMs, sha256(body)]);
}

/** Proves the secret before a large body is read. */
export function signLength(secret: Secret, { nonce, boot, timeMs }: Stamp, bytes: number): string {
  return mac(secret, ["xenon length 1", nonce, boot, timeMs, bytes]);
}

/** The prefix differs from a request's, so an answer is never valid as a request. */
export function signAnswer(secret: Secret, answer: SignedAnswer): string {
  const { nonce, status, boot, timeMs, body } = answer;
  return mac(secret, ["xenon answer 1", nonce, status, boot, timeMs, sha256(body)]);
}

/** Null if the headers have no stamp, or a malformed one. */
export function readStamp(headers: Pick<Headers, "get">): Stamp | null {
  const nonce = headers.get(HEADER_NONCE) ?? "";
  const boot = headers.get(HEADER_BOOT) ?? "";
  const timeMs = Number(headers.get(HEADER_TIME) ?? "0");
  const wellFormed = /^[0-9a-f]{32}$/.test(nonce) && /^[0-9a-z-]{0,64}$/i.test(boot) &&
    Number.isSafeInteger(timeMs) && timeMs >= 0;
  return wellFormed ? { nonce, boot, timeMs } : null;
}

/** A stale request gets a challenge; "replayed" and "full" are refused. */
export type Freshness = "fresh" | "stale" | "replayed" | "full";

export interface ReplayGuard {
  /** Checks a stamp before the signature is verified, and records nothing. */
  judge(stamp: Stamp, nowMs: number): Freshness;
  /** Checks the stamp of a correctly signed request, and records its nonce as used. */
  admit(stamp: Stamp, nowMs: number): Freshness;
}

/** Remembers each nonce for as long as its request could be replayed. */
export function createReplayGuard(bootId: string, noncesMax: number = NONCES_MAX): ReplayGuard {
  // Two generations: the older one is dropped once all its nonces have expired.
  const generationMs = REPLAY_WINDOW_MS + AHEAD_MS_MAX;
  let young = new Set<string>();
  let old = new Set<string>();
  let turnAtMs = Number.NEGATIVE_INFINITY;

  function judge(stamp: Stamp, nowMs: number): Freshness {
    if (stamp.boot !== bootId) return "stale";
    if (stamp.timeMs < nowMs - REPLAY_WINDOW_MS || stamp.timeMs > nowMs + AHEAD_MS_MAX) {
      return "stale";
    }
    return young.has(stamp.nonce) || old.has(stamp.nonce) ? "replayed" : "fresh";
  }

  function admit(stamp: Stamp, nowMs: number): Freshness {
    const freshness = judge(stamp, nowMs);
    if (freshness !== "fresh") return freshness;
    if (nowMs >= turnAtMs) {
      old = nowMs >= turnAtMs + generationMs ? new Set() : young;
      young = new Set();
      turnAtMs = nowMs + generationMs;
    }
    if (young.size >= noncesMax) return "full";
    young.add(stamp.nonce);
    return "fresh";
  }

  return { judge, admit };
}

export interface PeerClocks {
  /** The boot id and the estimated current time of `endpoint`. */
  stampFor(endpoint: string, nowMs: number): { readonly boot: string; readonly timeMs: number };
  /** Records the time in a signed answer that arrived at `nowMs`. */
  learn(
    endpoint: string,
    answer: { readonly boot: string; readonly timeMs: number },
    nowMs: number,
  ): void;
}

/** More than any cluster has. Above this, the oldest entry is dropped. */
const PEERS_MAX = 256;

/** Tracks the offset between the local monotonic clock and each receiver's. */
export function createPeerClocks(): PeerClocks {
  const known = new Map<string, { readonly boot: string; readonly aheadMs: number }>();
  return {
    stampFor(endpoint, nowMs) {
      const clock = known.get(endpoint);
      if (clock === undefined) return { boot: "", timeMs: 0 };
      return { boot: clock.boot, timeMs: Math.max(0, Math.round(nowMs + clock.aheadMs)) };
    },
    learn(endpoint, { boot, timeMs }, nowMs) {
      const first = known.keys().next().value;
      if (known.size >= PEERS_MAX && !known.has(endpoint) && first !== undefined) {
        known.delete(first);
      }
      known.set(endpoint, { boot, aheadMs: timeMs - nowMs });
    },
  };
}

/** No part can contain a newline, so different lists never give the same text. */
function mac(secret: Secret, parts: readonly (string | number)[]): string {
  return hmacSha256(secret.reveal(), parts.join("\n"));
}
