/** Inputs of the Raft core. Every event carries the monotonic time at which it happened. */
import type { Envelope, PauseNotice } from "./message.ts";
import type { Access, Incarnation, Millis, NodeId, Position } from "./types.ts";
import type { ServerView } from "./server_view.ts";

export type Event =
  | { readonly kind: "tick"; readonly at: Millis }
  /** The result of a MySQL poll. */
  | { readonly kind: "server"; readonly at: Millis; readonly view: ServerView }
  /** An incoming message. `request` identifies it if the sender waits for a reply. */
  | {
    readonly kind: "received";
    readonly at: Millis;
    readonly envelope: Envelope;
    readonly request: number | null;
  }
  /**
   * The stopped server was rewound: it lost its server_uuid and the end of its binary log, which a
   * later leader lacks. `before` and `position` are its GTID sets before and after.
   */
  | {
    readonly kind: "rewound";
    readonly at: Millis;
    readonly before: Position;
    readonly position: Position;
  }
  /** A rebuild has stopped the server, which acknowledged nothing beyond `bound`. */
  | { readonly kind: "rebuilding"; readonly at: Millis; readonly bound: Position }
  /** The agent has transactions of another member, and wants to apply them; see `fetch.ts`. */
  | { readonly kind: "fetched"; readonly at: Millis }
  /** The peer's host refuses connections, so the host is up and its agent is not. */
  | { readonly kind: "peerGone"; readonly at: Millis; readonly peer: NodeId }
  /** The peer is about to stop its server; see `shortage.ts`. */
  | { readonly kind: "stopPlanned"; readonly at: Millis; readonly peer: NodeId }
  | OperationDone
  | OperatorRequest;

/** The result or progress of an operation. `op` is the number of the effect that started it. */
export type OperationDone =
  /** The receiver is stopped and the server is read-only, with this GTID set. */
  | {
    readonly kind: "receiverStopped";
    readonly at: Millis;
    readonly op: number;
    readonly position: Position;
    readonly incarnation: Incarnation | null;
  }
  /** The term marker is acknowledged, and the server is verified to be writable. */
  | {
    readonly kind: "promoted";
    readonly at: Millis;
    readonly op: number;
    /** The executed set just before the marker. */
    readonly unmarked?: Position;
  }
  /** No commit can start and none is waiting, or mysqld is not running. */
  | { readonly kind: "fenced"; readonly at: Millis; readonly op: number }
  /** During a fence: the virtual IP has been removed from this host. */
  | { readonly kind: "vipReleased"; readonly at: Millis; readonly op: number }
  /**
   * Demoted for a switchover: no commit can start or is waiting, and all commits were acknowledged.
   */
  | {
    readonly kind: "demoted";
    readonly at: Millis;
    readonly op: number;
    readonly position: Position;
    readonly incarnation: Incarnation | null;
    /** False if the virtual IP could not be removed, and remains until its lease expires. */
    readonly vipReleased: boolean;
  }
  /** The semi-sync settings are applied. After `setWaitCount`, a commit under them was acknowledged. */
  | { readonly kind: "waitCountSet"; readonly at: Millis; readonly op: number }
  | { readonly kind: "readOnlySet"; readonly at: Millis; readonly op: number }
  | {
    readonly kind: "opFailed";
    readonly at: Millis;
    readonly op: number;
    readonly error: string;
  };

/** A request from an operator or a stop signal. Each `request` is answered exactly once. */
export type OperatorRequest =
  | { readonly kind: "campaign"; readonly at: Millis; readonly request: number }
  | { readonly kind: "disable"; readonly at: Millis; readonly request: number }
  | { readonly kind: "enable"; readonly at: Millis; readonly request: number }
  /** The agent is about to stop. A leader switches over first. */
  | {
    readonly kind: "leave";
    readonly at: Millis;
    readonly request: number;
    /** MySQL keeps running, so it can stay writable until the agent is back. */
    readonly serverStays: boolean;
    /** The service manager starts the agent again at once. */
    readonly restarts: boolean;
  }
  | {
    readonly kind: "pause";
    readonly at: Millis;
    readonly request: number;
    readonly notice: PauseNotice;
  }
  | {
    readonly kind: "setAccess";
    readonly at: Millis;
    readonly request: number;
    readonly access: Omit<Access, "version">;
    /** The request is refused unless this is the current version; "" stands for none. */
    readonly expected?: string | undefined;
  }
  /** See `raft/membership/suspension.ts`. */
  | { readonly kind: "suspendWrites"; readonly at: Millis; readonly request: number }
  | {
    readonly kind: "changeMember";
    readonly at: Millis;
    readonly request: number;
    readonly change: MemberChange;
  };

export type MemberChange =
  /**
   * Adds a learner or an idle node. An idle member that is added without `idle` becomes a learner.
   */
  | { readonly kind: "add"; readonly id: NodeId; readonly member: string; readonly idle: boolean }
  /** With `onlyIdle`, only an idle member may be removed. `replaced` leaves a `vacancy`. */
  | {
    readonly kind: "remove";
    readonly id: NodeId;
    readonly onlyIdle: boolean;
    readonly replaced?: boolean;
  };
