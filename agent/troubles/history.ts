/**
 * A follower whose binary logs were reset (RESET BINARY LOGS AND GTIDS, on some versions also "mysqladmin
 * refresh") has all rows and no longer knows which transactions they came with: it can never lead. Pure.
 */
import type { ServerFacts } from "../../mysql/facts/facts.ts";
import { EMPTY_POSITION, type Millis, type Position } from "../../raft/types.ts";
import { gtidPositions, position } from "../positions.ts";
import type { Trouble } from "./trouble.ts";

export interface HistoryMemory {
  /** What was received and is not known as executed, though nothing is left to apply. */
  readonly forgotten: Position;
  readonly since: Millis;
}

export const wholeHistory: HistoryMemory = { forgotten: EMPTY_POSITION, since: 0 };

/** An applier says that it has read everything a moment before the last transaction is committed. */
const certainMs = 10_000;

/** One more look at the server. */
export function watchHistory(
  memory: HistoryMemory,
  facts: Pick<ServerFacts, "executed" | "received" | "replication">,
  at: Millis,
): { readonly memory: HistoryMemory; readonly troubles: readonly Trouble[] } {
  const { replication } = facts;
  // A delayed replica can report no lag while it waits.
  const idle = replication?.applier === "running" && replication.secondsBehind === 0 &&
    replication.delaySeconds === 0;
  const forgotten = idle
    ? gtidPositions.subtract(position(facts.received), position(facts.executed))
    : EMPTY_POSITION;
  if (forgotten === EMPTY_POSITION) return { memory: wholeHistory, troubles: [] };
  if (forgotten !== memory.forgotten) return { memory: { forgotten, since: at }, troubles: [] };
  const troubles = at - memory.since < certainMs ? [] : [
    {
      name: "history_forgotten",
      sentence:
        `this server has applied ${forgotten} and no longer knows it, as its binary logs were reset: ` +
        'it could not lead, so copy it anew with "xenon mysql rebuildme"',
    } as const,
  ];
  return { memory, troubles };
}
