/**
 * Actions that the Raft core requests from the agent. Effects run in order, so a `persist` is on
 * disk before a following `send`. Operations (the effects with an `op`) only start in
 * order; each ends with an event that carries its number.
 */
import type { Message } from "./message.ts";
import type { Reason } from "./reason.ts";
import type { Durable, Incarnation, Millis, NodeId, Position, Replica, Source } from "./types.ts";

export type Effect =
  /** With `background`, later effects and events do not wait for the write. */
  | { readonly kind: "persist"; readonly durable: Durable; readonly background?: true }
  | { readonly kind: "send"; readonly to: NodeId; readonly message: Message }
  | { readonly kind: "reply"; readonly request: number; readonly message: Message }
  /**
   * Answers an operator request; a null `refused` means success. After a `temporary` refusal,
   * the same request may succeed later.
   */
  | {
    readonly kind: "answer";
    readonly request: number;
    readonly refused: Reason | null;
    readonly temporary?: boolean;
  }
  /**
   * Wait a bounded time for `until` to be received, stop the receiver, ensure that the server is
   * read-only, and read its GTID set.
   */
  | { readonly kind: "stopReceiver"; readonly op: number; readonly until: Position }
  /** Promote the server. The promotion is aborted if the leadership ends. */
  | { readonly kind: "promote"; readonly op: number; readonly promotion: Promotion }
  /** Resume managing a server that was already this term's primary when the agent started. */
  | { readonly kind: "resumeLeading"; readonly term: number }
  /** Stop all commits, if necessary by killing mysqld. Aborts all operations of the leadership. */
  | { readonly kind: "fence"; readonly op: number; readonly reason: Reason }
  /** Demote gracefully for a switchover: waiting commits get their acknowledgements. */
  | { readonly kind: "demote"; readonly op: number }
  /**
   * On the leader: set the semi-sync wait count to k, revoke the access of `revoke`, and verify
   * both with a commit.
   */
  | {
    readonly kind: "setWaitCount";
    readonly op: number;
    readonly k: number;
    readonly revoke: Replica | null;
    readonly term: number;
  }
  /**
   * On the leader: lower the wait count to k at once, even while a promotion or `setWaitCount` waits
   * for its commit. A promotion continues with that count.
   */
  | { readonly kind: "lowerWaitCount"; readonly op: number; readonly k: number }
  /** On the leader: stop client writes and wait for the last commit, or allow writes again. */
  | { readonly kind: "setReadOnly"; readonly op: number; readonly readOnly: boolean }
  /** The replication source to maintain from now on; null stops replication. */
  | { readonly kind: "follow"; readonly following: Following | null }
  | { readonly kind: "log"; readonly message: string };

export interface Promotion {
  readonly term: number;
  readonly cluster: string;
  readonly k: number;
  /** The GTID set reported to the voters. The server must apply all of it. */
  readonly position: Position;
  /** The mysqld process whose receiver was stopped. A restarted server must not be promoted. */
  readonly incarnation: Incarnation | null;
  /** The shortest time since any voter heard the old leader; null if a voter does not know. */
  readonly oldLeaderUnreachableMs: Millis | null;
  /** The old leader confirmed that its host has released the virtual IP. */
  readonly vipReleased: boolean;
  /**
   * Skip the last step: the server stays read-only and the virtual IP is not taken. See interim.ts.
   */
  readonly staysReadOnly?: true;
  /** The cluster is read-only, so super_read_only stays on throughout. */
  readonly readOnly?: true;
  /**
   * Time since the end of a pause in which the old leader may have last been heard, or null. See
   * pause.ts.
   */
  readonly sincePauseMs: Millis | null;
}

export interface Following {
  readonly source: Source;
  readonly term: number;
  /**
   * Whether to send semi-sync acknowledgements. False for idle nodes, learners and leaving members.
   */
  readonly acknowledge: boolean;
  /** This node's membership, which determines the name of its replication account. */
  readonly replica: Replica;
  /** GTIDs to commit as empty transactions before the receiver starts; see errant.ts. */
  readonly skip?: Position;
}
