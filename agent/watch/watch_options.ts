/** What the watch over a server is built of, and whom it tells what it sees. */
import type { ServerFacts } from "../../mysql/facts/facts.ts";
import type { Reason } from "../../raft/reason.ts";
import type { ServerView } from "../../raft/types.ts";
import type { Clock, Database, Log, Server, TakesConnections } from "../ports.ts";
import type { LeaderEnd } from "./view.ts";

export interface WatchOptions {
  readonly lookEveryMs: number;
  /** Without an answer for this long the server counts as hung, unless it was slow before. */
  readonly hungMs: () => number;
  /** For how long its binary log may stand still, where that is longer. */
  readonly stillMs: () => number;
  readonly clock: Clock;
  readonly database: Database;
  readonly server: Server;
  readonly log: Log;
  readonly monitor: () => boolean;
  /** False outside a cluster: a server that the agent did not start is then neither started nor killed. */
  readonly managed: () => boolean;
  /** A reason of the operator's against leading; null when there is none. */
  readonly unwanted: () => Reason | null;
  /** Why the server is left to a job: it is neither started nor looked at meanwhile. Else null. */
  readonly apart: () => string | null;
  /** Takes in a poll, and returns the errant transactions. */
  readonly errant: (facts: ServerFacts, following: boolean) => string;
  /** Why the dead server does not start yet; null when it may. See rewind.ts. */
  readonly hindrance: (wished: boolean) => Promise<string | null>;
  readonly takesConnections: TakesConnections;
  /** Does this node follow now (neither lead nor close)? */
  readonly following: () => boolean;
  readonly leaderEnd: () => LeaderEnd | null;
  /** A new view; `facts` is null when the server did not answer. */
  readonly report: (view: ServerView, facts: ServerFacts | null) => void;
}
