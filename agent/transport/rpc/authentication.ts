/**
 * Decides whether a request to /rpc comes from a holder of the cluster secret, and reads its body.
 * Whatever the headers alone can show is checked before the body is read.
 */
import type { Secret } from "../../config/secret.ts";
import type { OnLimit } from "../http/limits.ts";
import { BODY_BYTES_MAX, HttpError, type HttpRequest } from "../http/route.ts";
import { sameSignature } from "../../credentials/hashes.ts";
import {
  createReplayGuard,
  type Freshness,
  HEADER_LENGTH_MAC,
  HEADER_MAC,
  type ReplayGuard,
  signLength,
  signRequest,
  type Stamp,
} from "./signing.ts";
import { createSlots } from "./slots.ts";
import { RPC_CALL_BYTES_MAX, RpcError } from "../../schemas/rpc.ts";
import type { CallerHooks } from "./caller_hooks.ts";

/** Large bodies that are read at the same time for callers that have proved nothing yet. */
const largeBodies = { max: 8, perKeyMax: 4 };

export interface AuthenticationOptions extends CallerHooks {
  /** Node id: `server.endpoint`. */
  readonly self: string;
  /** Random for each start of the process; letters, digits and dashes. */
  readonly bootId: string;
  /** Read at each use. */
  readonly secret: Secret;
  /** Whether the caller is a process of this host that needs no signature. By default none is. */
  readonly isOwner?: (request: HttpRequest) => Promise<boolean>;
  /** Also accepted while the secret is being rotated. */
  readonly otherSecrets?: () => readonly Secret[];
  /** True if callers need TLS, and for /rpc a client certificate too. */
  readonly requiresTls?: () => boolean;
  /** Monotonic milliseconds. */
  readonly nowMs: () => number;
  readonly onLimit?: OnLimit;
}

export interface Authenticated {
  readonly body: Uint8Array;
  /** The secret that signed the request; null for an owner's unsigned one. */
  readonly secret: Secret | null;
}

export class Authenticator {
  readonly #options: AuthenticationOptions;
  readonly #guard: ReplayGuard;
  readonly #largeBodies = createSlots(largeBodies);

  constructor(options: AuthenticationOptions) {
    this.#options = options;
    this.#guard = createReplayGuard(options.bootId);
  }

  /** Rejects with an `HttpError`, or with an `RpcError` if the node is busy. */
  async check(request: HttpRequest, stamp: Stamp | null): Promise<Authenticated> {
    const { self, secret, otherSecrets, requiresTls, isOwner } = this.#options;
    if (requiresTls?.() === true && request.peerName === null) {
      const reason = request.encrypted
        ? `Node ${self} requires a valid client certificate from its CA: check tls.cert-file`
        : `Node ${self} requires TLS: set tls.mode and the certificate files on this host`;
      this.#refuse(request, "no valid client certificate", new HttpError(403, reason));
    }
    const passed = request.headers.get(HEADER_MAC) === null && await isOwner?.(request)
      ? await this.#checkOwner(request)
      : await this.#checkSigned(request, stamp, [secret, ...otherSecrets?.() ?? []]);
    request.authenticated("member");
    return passed;
  }

  /** A web page in the owner's browser is not the owner. */
  async #checkOwner(request: HttpRequest): Promise<Authenticated> {
    const { self } = this.#options;
    const { headers } = request;
    if (headers.get("content-type") !== "application/json" || headers.get("origin") !== null) {
      this.#refuse(request, "browser", new HttpError(403, `Node ${self} does not serve browsers`));
    }
    return { body: await this.#readBody(request, false), secret: null };
  }

  async #checkSigned(
    request: HttpRequest,
    stamp: Stamp | null,
    secrets: readonly Secret[],
  ): Promise<Authenticated> {
    const { self, nowMs } = this.#options;
    const mac = request.headers.get(HEADER_MAC) ?? "";
    if (stamp === null || mac === "") {
      const reason = `Node ${self} serves signed calls only: run the command as root or as ` +
        "the agent's user, or set rpc.secret-file to a copy of its secret";
      this.#refuse(request, "no signature", new HttpError(401, reason));
    }
    const freshness = this.#guard.judge(stamp, nowMs());
    // A caller with the wrong secret gives up after the challenge, so its signature is checked now.
    const isChallenge = freshness === "stale" && lengthOf(request) <= BODY_BYTES_MAX;
    if (!isChallenge) this.#requireFresh(request, freshness);
    const body = await this.#readBody(request, hasSignedLength(request, stamp, secrets));
    const signed = { ...stamp, method: request.method, path: request.url.pathname, body };
    for (const secret of secrets) {
      if (!sameSignature(mac, signRequest(secret, signed))) continue;
      this.#requireFresh(request, this.#guard.admit(stamp, nowMs()));
      return { body, secret };
    }
    const reason = `Node ${self} found a wrong signature: rpc.secret-file differs`;
    this.#refuse(request, "wrong signature", new HttpError(403, reason));
  }

  #requireFresh(request: HttpRequest, freshness: Freshness): void {
    const { self } = this.#options;
    if (freshness === "fresh") return;
    if (freshness === "full") throw new RpcError("busy", `Node ${self} receives too many calls`);
    if (freshness === "stale") {
      // The caller repeats the call with the boot id and time in the headers of this answer.
      throw new HttpError(401, `Node ${self} requires a call stamped with its current time`);
    }
    const reason = `Node ${self} has already executed this call`;
    this.#refuse(request, "replayed call", new HttpError(403, reason));
  }

  async #readBody(request: HttpRequest, trusted: boolean): Promise<Uint8Array> {
    if (lengthOf(request) <= BODY_BYTES_MAX) return await request.bytes();
    if (trusted) return await request.bytes(RPC_CALL_BYTES_MAX);
    const release = this.#largeBodies.take(request.remote);
    if (release === null) {
      this.#options.onLimit?.(request.remote, "too many large requests at the same time");
      throw new RpcError("busy", `Node ${this.#options.self} is reading too many large calls`);
    }
    return await request.bytes(RPC_CALL_BYTES_MAX).finally(release);
  }

  #refuse({ remote, peerName }: HttpRequest, reason: string, error: HttpError): never {
    this.#options.onRefusedLogin?.({ remote, peerName, reason });
    throw error;
  }
}

function lengthOf({ headers }: HttpRequest): number {
  return Number(headers.get("content-length") ?? "0");
}

/** Lets a member send a large call while anonymous clients occupy all slots for large bodies. */
function hasSignedLength(
  request: HttpRequest,
  stamp: Stamp,
  secrets: readonly Secret[],
): boolean {
  const mac = request.headers.get(HEADER_LENGTH_MAC);
  return mac !== null &&
    secrets.some((secret) => sameSignature(mac, signLength(secret, stamp, lengthOf(request))));
}
