/** The RPC client for other programs. It throws on failure, and decodes `node.status`. */
import { Secret } from "../../config/secret.ts";
import { otherSecretsIn } from "../../credentials/secret_ring.ts";
import { decodeNodeStatus, type ReleasedStatus } from "../../schemas/status.ts";
import type { CallFailure as Failure } from "./calls.ts";
import { createPeers } from "./peers.ts";
import { encodeKeys } from "../../schemas/released_keys.ts";

const usualMs = 1_500;

/** The credentials and the default timeout for {@linkcode createClient}. */
export interface ClientOptions {
  /** The contents of `rpc.secret-file`. If that key is unset, root and the agent's user may pass null on its host. */
  readonly secret: string | null;
  /** PEM texts, for agents with `tls.mode = "require"`. */
  readonly tls?: { readonly ca: string; readonly cert: string; readonly key: string };
  /** Default timeout of a call; 1500 if absent. */
  readonly deadlineMs?: number;
}

/** When to stop waiting for one call. */
export interface CallLimits {
  /** The timeout in milliseconds from now; the client's `deadlineMs` if absent. */
  readonly deadlineMs?: number;
  /**
   * Aborting it rejects the call with the kind "canceled". The agent may still execute the call.
   */
  readonly signal?: AbortSignal;
}

/** The parameters and limits of {@linkcode Client.call}. */
export interface CallOptions extends CallLimits {
  /** The method's parameters, which are sent as a JSON object; empty if absent. */
  readonly params?: Readonly<Record<string, unknown>>;
  /** Marks params that contain a password. All params are encrypted if there is a secret. */
  readonly confidential?: boolean;
}

/** Agents are named by their `server.endpoint`, `host:port`. Disposing of it closes idle connections. */
export interface Client extends Disposable {
  /** A node's role, the state of its MySQL server, and the member list. */
  status(agent: string, limits?: CallLimits): Promise<ReleasedStatus>;
  /**
   * Calls any method and returns its raw result. Rejects with a `CallError` by the deadline at the
   * latest. A call that timed out may still have been executed.
   */
  call(agent: string, method: string, options?: CallOptions): Promise<unknown>;
}

/** @internal */
type WithReleasedKey<T> = T extends unknown ? Omit<T, "message"> & { readonly because: string }
  : never;

/**
 * Why a call failed. `because` is the message, and `kind` is one of these:
 *
 * - "refused": the host refused the connection, so the agent is not running.
 * - "unreachable": there is no route, or the connection broke.
 * - "timeout": the agent did not respond in time, but may have executed the call.
 * - "canceled": the caller's signal was aborted.
 * - "denied": the secret, the certificate or the caller's address was not accepted.
 * - "rpc": the agent returned an error, which `name` identifies, such as "refused" or "busy".
 * - "decode": the response could not be read.
 */
export type CallFailure = WithReleasedKey<Failure>;

/** A failed call. */
export class CallError extends Error {
  /** Identifies the error in logs and stack traces. */
  override readonly name = "CallError";
  /** `kind` distinguishes an unreachable agent, a timeout and a refusal. */
  readonly failure: CallFailure;

  /** Uses `failure.because` as the message. */
  constructor(failure: CallFailure) {
    super(failure.because);
    this.failure = failure;
  }
}

/**
 * A client for all agents of one cluster. It connects on first use.
 *
 * ```ts
 * import { CallError, createClient } from "xenon";
 *
 * const agent = Deno.env.get("XENON_AGENT") ?? "127.0.0.1:8801";
 * using client = createClient({ secret: Deno.env.get("XENON_SECRET") ?? null });
 * try {
 *   await client.call(agent, "raft.tryToLeader", { deadlineMs: 30_000 });
 * } catch (error) {
 *   if (!(error instanceof CallError)) throw error;
 *   console.log(`${agent} does not take over (${error.failure.kind}): ${error.message}`);
 * }
 * ```
 */
export function createClient({ secret, tls, deadlineMs = usualMs }: ClientOptions): Client {
  const line = secret?.split(/\r\n?|\n/)[0];
  const credentials = tls === undefined ? null : { ...tls, required: true };
  const peers = createPeers({
    self: null,
    secret: line === undefined ? null : new Secret(line),
    otherSecrets: () => otherSecretsIn(secret ?? ""),
    tls: () => credentials,
  });
  const call: Client["call"] = async (agent, method, options = {}) => {
    const { params = {}, confidential = false, ...limits } = options;
    const question = { method, params, confidential };
    const result = await peers.call(agent, question, { deadlineMs, ...limits });
    if ("ok" in result) return result.ok;
    const fields = Object.entries(result.failed).map((
      [key, value],
    ) => [key === "message" ? "because" : key, value]);
    throw new CallError(Object.fromEntries(fields));
  };
  return {
    call,
    async status(agent, limits) {
      const decoded = decodeNodeStatus(await call(agent, "node.status", limits));
      if (decoded.kind === "decoded") return encodeKeys(decoded.status);
      throw new CallError({ kind: "decode", because: decoded.reason });
    },
    [Symbol.dispose]: () => peers.close(),
  };
}
