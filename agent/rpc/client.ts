/** Calls of agents for programs beside xenon: a failure is thrown, and `node.status` comes decoded. */
import { Secret } from "../config/secret.ts";
import { decodeNodeStatus, type NodeStatus } from "../status/wire_status.ts";
import { type CallFailure, createPeers } from "./peers.ts";

const usualMs = 1_500;

/** What all calls of a client have in common. */
export interface ClientOptions {
  /**
   * The text of the agents' `rpc.secret-file`, of which the first line counts. Null where they have none:
   * then they serve callers on their own host only.
   */
  readonly secret: string | null;
  /** How long a call may take unless it says otherwise; 1500 if absent. */
  readonly deadlineMs?: number;
}

/** The limits of one call. */
export interface CallLimits {
  readonly deadlineMs?: number;
  readonly signal?: AbortSignal;
}

/** What one call may have of its own. */
export interface CallOptions extends CallLimits {
  readonly params?: Readonly<Record<string, unknown>>;
  /** The params hold a password: they travel encrypted with the secret. */
  readonly confidential?: boolean;
}

/** Agents are named by their `server.endpoint`, `host:port`. Disposing of it closes idle connections. */
export interface Client extends Disposable {
  /** How a node is: its role, its server, and who else belongs to the cluster. */
  status(agent: string, limits?: CallLimits): Promise<NodeStatus>;
  /**
   * Any method that agents serve, with its result as it came. Rejects with a `CallError` by the deadline at
   * the latest. A call that ran out of time may have been carried out.
   */
  call(agent: string, method: string, options?: CallOptions): Promise<unknown>;
}

/** Why a call has no result; the message is a sentence for people. */
export class CallError extends Error {
  override readonly name = "CallError";
  /** `kind` says whether nobody was there, nobody answered in time, or an agent said no. */
  readonly failure: CallFailure;

  constructor(failure: CallFailure) {
    super(failure.because);
    this.failure = failure;
  }
}

/**
 * A client for all agents of one cluster. It connects when it is first asked something.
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
export function createClient({ secret, deadlineMs = usualMs }: ClientOptions): Client {
  const line = secret?.split(/\r\n?|\n/)[0];
  const peers = createPeers({ self: null, secret: line === undefined ? null : new Secret(line) });
  const call: Client["call"] = async (agent, method, options = {}) => {
    const { params = {}, confidential = false, ...limits } = options;
    const question = { method, params, confidential };
    const result = await peers.call(agent, question, { deadlineMs, ...limits });
    if ("failed" in result) throw new CallError(result.failed);
    return result.ok;
  };
  return {
    call,
    async status(agent, limits) {
      const decoded = decodeNodeStatus(await call(agent, "node.status", limits));
      if (decoded.kind === "decoded") return decoded.status;
      throw new CallError({ kind: "decode", because: decoded.because });
    },
    [Symbol.dispose]: () => peers.close(),
  };
}
