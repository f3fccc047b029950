/** The agents of a cluster as a command or the HTTP API calls them. */
import type { Part } from "../../base/schemas/history.ts";
import type { Peers } from "../../base/ports.ts";
import {
  decodeResult,
  type MethodCall,
  type MethodName,
  requestOf,
  type Result,
} from "../../base/schemas/methods.ts";

export type Answer<T = unknown> =
  | { readonly kind: "answered"; readonly result: T }
  /** The agent responded with an error, or with a result that cannot be read. */
  | {
    readonly kind: "refused";
    readonly because: string;
    /** The individual reasons, if there are several. */
    readonly reasons?: readonly string[];
    /** Authentication failed, in either direction. */
    readonly denied?: boolean;
    /** The same request may succeed later. */
    readonly busy?: boolean;
  }
  /** No agent responded before the deadline. */
  | {
    readonly kind: "silent";
    readonly because: string;
    /** The call timed out: the agent may be frozen, overloaded or partitioned. */
    readonly late?: boolean;
    /** The connection was refused: no agent runs there. */
    readonly gone?: boolean;
  };

/** One request to one agent, as the transport takes it. */
export interface Question {
  readonly method: string;
  readonly params: Readonly<Record<string, unknown>>;
  /** The parameters contain a password and are encrypted in transit. */
  readonly confidential?: boolean;
  readonly deadlineMs: number;
}

export interface Cluster {
  /** The id ("host:port") of the agent that is asked first. */
  readonly local: string;
  /** The untyped transport; use `callAgent`. Never rejects, and settles by the deadline. */
  call(endpoint: string, question: Question): Promise<Answer>;
  /** The member list stored on this host, for when its agent is down; null if there is none. */
  members?(): Promise<KnownMembers | null>;
  /** The failover history stored on this host. */
  history?(): Promise<readonly Part[]>;
}

export interface KnownMembers {
  readonly members: readonly string[];
  readonly voters: readonly string[];
}

export interface AgentCall<M extends MethodName> extends MethodCall<M> {
  readonly deadlineMs: number;
}

/** Never rejects. A result that does not match the method's schema counts as a refusal. */
export async function callAgent<M extends MethodName>(
  cluster: Cluster,
  id: string,
  call: AgentCall<M>,
): Promise<Answer<Result<M>>> {
  const question = { ...requestOf(call), deadlineMs: call.deadlineMs } as Question;
  const answer = await cluster.call(id, question);
  if (answer.kind !== "answered") return answer;
  const decoded = decodeResult(call.method, answer.result);
  return "ok" in decoded
    ? { kind: "answered", result: decoded.ok }
    : { kind: "refused", because: decoded.because };
}

/** `local` is the id of this host's agent. */
export function createCluster(peers: Peers, local: string): Cluster {
  return {
    local,
    async call(endpoint, { deadlineMs, ...question }): Promise<Answer> {
      const result = await peers.call(endpoint, question, { deadlineMs });
      if ("ok" in result) return { kind: "answered", result: result.ok };
      const { kind, because, name, reasons } = result.failed;
      if (kind === "denied") return { kind: "refused", because, denied: true };
      if (reasons !== undefined) return { kind: "refused", because, reasons };
      if (name === "busy") return { kind: "refused", because, busy: true };
      if (kind === "rpc" || kind === "decode") return { kind: "refused", because };
      if (kind === "refused") return { kind: "silent", because, gone: true };
      return { kind: "silent", because, ...(kind === "timeout" ? { late: true } : {}) };
    },
  };
}
