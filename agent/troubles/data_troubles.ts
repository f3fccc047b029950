/**
 * Data that replication never brings to the others: a dump that was loaded with SET GTID_PURGED and without
 * the binary log, or binary logs that were removed too early. Pure.
 */
import type { ServerFacts } from "../../mysql/facts/facts.ts";
import { unreplicableSet } from "../../raft/peer_status.ts";
import { acknowledgedPart } from "../../raft/committed.ts";
import { answering } from "../../raft/describe.ts";
import { gapToOthers } from "../../raft/followable.ts";
import { memberOf } from "../../raft/quorum.ts";
import type { Leader, State } from "../../raft/state.ts";
import { type Config, EMPTY_POSITION, type Position } from "../../raft/types.ts";
import { position } from "../positions.ts";
import type { Trouble } from "./trouble.ts";

/** Some sets fill pages. */
const setCharactersMax = 120;

/** What a leader knows of its followers' data, and a node that cannot follow of its own. */
export function dataTroubles(
  config: Config,
  state: State,
  facts: Pick<ServerFacts, "purged">,
): readonly Trouble[] {
  if (state.role === "leader") return [...lacking(config, state), ...gaps(config, state)];
  if (state.role !== "follower" || state.invalid?.kind !== "extra") return [];
  const { positions } = config;
  const { set } = state.invalid;
  const transactions = acknowledgedPart(config, state.durable, set);
  if (transactions !== EMPTY_POSITION) {
    const sentence = `a rebuild would remove the only copy of ${shownSet(transactions)}: ` +
      "copy these acknowledged transactions to the primary first";
    return [{ name: "only_copy", sentence }];
  }
  const logged = positions.subtract(set, position(facts.purged));
  const only = positions.subtract(set, logged);
  return only === EMPTY_POSITION ? [] : [{
    name: "only_copy",
    sentence:
      `ONLY THIS SERVER has the data of ${shownSet(only)}, which no binary log holds, as after ` +
      "loading a dump with SET GTID_PURGED: dump it with --set-gtid-purged=OFF and load that into the " +
      "leader before this copy is replaced",
  }];
}

function lacking(config: Config, state: Leader): readonly Trouble[] {
  const { membership } = state.durable;
  const bySet = new Map<Position, string[]>();
  for (const id of answering(config, state)) {
    // An earlier version does not tell which errant transactions it leaves out, and the leader may have them.
    const { errant = true, errantSet } = state.replies[id] ?? {};
    if (memberOf(membership, id)?.kind !== "voter" || (errant && errantSet === undefined)) continue;
    const set = unreplicableSet(config, state, id);
    if (set !== EMPTY_POSITION) bySet.set(set, [...bySet.get(set) ?? [], id]);
  }
  return [...bySet].map(([set, ids]) => ({
    name: "transactions_out_of_reach",
    sentence: outOfReachSentence(ids.join(" and "), set, config.id),
  }));
}

/** Replicas that follow this primary, and could not follow the next one. */
function gaps(config: Config, state: Leader): readonly Trouble[] {
  return answering(config, state).flatMap((id) => {
    const gap = gapToOthers(config, state, id);
    if (gap === null || unreplicableSet(config, state, id) !== EMPTY_POSITION) return [];
    const sentence = `${id} could not replicate from ${gap.source} after a failover, as it lacks ` +
      "transactions that the binary log there does not have: let it catch up";
    return [{ name: "transactions_out_of_reach", sentence } as const];
  });
}

/** Said by the leader, and by the follower of itself. */
export function outOfReachSentence(who: string, set: Position, leader: string): string {
  const lacked = shownSet(set);
  return `${who} can never get ${lacked} by replication, as it is in gtid_purged of ${leader} ` +
    "and in no binary log there: on the host that lacks it, run " +
    `"xenon mysql rebuildme --from=${leader}"`;
}

function shownSet(set: Position): string {
  return set.length > setCharactersMax ? `${set.slice(0, setCharactersMax)}...` : set;
}
