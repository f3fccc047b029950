/** The conditions that injected faults put a simulated server in. */
import type { ServerView } from "../../raft/model/server_view.ts";

export class ServerFaults {
  /** The applier is busy with one transaction, or with the rollback of a partly received one. */
  applierBusy = false;
  /** The applier's statement delays super_read_only, which an operator has turned off. */
  applierLocks = false;
  /** A client's large transaction delays super_read_only, also after its KILL. */
  rollsBack = false;
  /** It works, but has not answered a poll for busy-timeout. */
  overloaded = false;
  /** The agent's poll has no answer yet, and has not reached its deadline. */
  pollIsLate = false;
  /** Replaces parts of each poll, for conditions that the model lacks, such as a refused login. */
  polledAs: Partial<ServerView> | null = null;
  /** Until then, any operation may take minutes. */
  slowUntil = 0;
  /** Changing the source does not complete. */
  slowRepoint = false;
  /** The maximum duration of an agent's statement; 0 for a fast server. */
  statementMs = 0;
  /** The applier stops with an error at the next transaction, whenever it is started. */
  applierFails = false;
  /** A broken server never starts again, and a crashing one is known to keep exiting. */
  damage: "broken" | "crashing" | null = null;
  reach: Pick<ServerView, "reachable" | "vipDownSince" | "unrouted" | "objectsDiffer"> = {};
  tableLocked = false;
}
