/** What the RPC handler reports about its callers, for the audit log. */
import type { RpcCall } from "../../schemas/rpc.ts";

export interface Caller {
  /** IP address, without a port. */
  readonly remote: string;
  /** Common name of the verified client certificate. */
  readonly peerName: string | null;
}

export interface RefusedLogin extends Caller {
  /** A short fixed text, such as "wrong signature". */
  readonly reason: string;
}

export interface FinishedCall extends Caller {
  /** The params may contain passwords. `sealed` is true if they arrived encrypted. */
  readonly call: RpcCall;
  /** The error message that the caller received; null on success. */
  readonly error: string | null;
}

export interface CallerHooks {
  /** Anonymous clients can trigger this thousands of times a second. */
  readonly onRefusedLogin?: (login: RefusedLogin) => void;
  /** Called after every authenticated call except `raft.message`. */
  readonly onCall?: (call: FinishedCall) => void;
}
