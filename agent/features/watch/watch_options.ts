/** The ports, settings and callbacks of the server monitor. */
import type { ServerFacts } from "../../../mysql/facts/facts.ts";
import type { Reason } from "../../../raft/reason.ts";
import type { ServerView } from "../../../raft/types.ts";
import type { Clock, Database, Log, Server, TakesConnections } from "../../base/ports.ts";
import type { LeaderEnd } from "./view.ts";

export interface WatchOptions {
  readonly pollEveryMs: number;
  /** The server counts as hung after this long without a response; longer if it was slow before. */
  readonly hungMs: () => number;
  /** The same for a process that a signal has stopped. */
  readonly stoppedMs: () => number;
  /** How long the binary log may stall, if that is longer. */
  readonly stillMs: () => number;
  readonly clock: Clock;
  readonly database: Database;
  readonly server: Server;
  readonly log: Log;
  readonly monitor: () => boolean;
  /** False outside a cluster: a server that the agent did not start is then neither started nor killed. */
  readonly managed: () => boolean;
  /** An operator's reason why the node is ineligible, or null. */
  readonly unwanted: () => Reason | null;
  /** Why a job controls the server, or null. The server is neither started nor polled meanwhile. */
  readonly apart: () => string | null;
  /** Processes a poll and returns the errant transactions. */
  readonly errant: (facts: ServerFacts, following: boolean) => string;
  /** Why the stopped server must not start yet, or null. See rewind.ts. */
  readonly startBlocker: (requested: boolean) => Promise<string | null>;
  readonly takesConnections: TakesConnections;
  /** Whether this node is a follower with no operation in progress. */
  readonly following: () => boolean;
  readonly leaderEnd: () => LeaderEnd | null;
  /** Receives each new view. `facts` is null if the server did not respond. */
  readonly report: (view: ServerView, facts: ServerFacts | null) => void;
}
