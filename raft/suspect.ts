/**
 * A suspect server may lack changes although its GTID set is complete. Votes ignore that, so every
 * acknowledged transaction still reaches the next primary. Among nodes with equal GTID sets a suspect
 * one ranks last (see priority.ts). If it is elected anyway, it is an interim leader, provided that one
 * of its voters can take over. Otherwise it becomes the primary: suspicion alone never keeps writes down.
 */
import { ineligibleReason } from "./eligibility.ts";
import type { VoteReply } from "./message.ts";
import { readOnlyPolicy } from "./priority.ts";
import type { Reason } from "./reason.ts";
import type { Candidate, Follower } from "./state.ts";
import type { Config } from "./types.ts";

/** The field of a granted vote. Only a suspect candidate asks for it. */
export function takeOverField(
  config: Config,
  voter: Follower,
  { suspect }: { readonly suspect?: boolean },
): Pick<VoteReply, "canTakeOver"> {
  const able = !voter.server.suspect && ineligibleReason(config, voter) === null;
  return suspect && able ? { canTakeOver: true } : {};
}

/** Why the winner of an election stays read-only; null if an operator chose it or paused failovers. */
export function suspectInterim(config: Config, state: Candidate): Reason | null {
  const { server, votes, pendingRequest, paused, suspectInterimAt } = state;
  if (!server.suspect || pendingRequest?.kind === "campaign" || paused) return null;
  // Such a node is an interim leader anyway, without a time limit.
  if (readOnlyPolicy(config) !== null) return null;
  // It has already tried, and no other node became the primary.
  if (suspectInterimAt !== null) return null;
  return Object.values(votes).some((vote) => vote.canTakeOver) ? { name: "data_suspect" } : null;
}
