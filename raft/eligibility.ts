/**
 * What keeps this node from leading. It is asked before the node stands for election, and told with each answer,
 * so that no leader hands over to it.
 */
import type { Common, State, Unfollowable } from "./state.ts";
import type { Config, Durable, ServerView } from "./types.ts";
import { EMPTY_POSITION } from "./types.ts";
import { acknowledgedPart, committedLacking } from "./committed.ts";
import { readOnlyPolicy } from "./priority.ts";
import { memberOf } from "./quorum.ts";
import type { Reason } from "./reason.ts";
import { voterRefusal } from "./vote.ts";
import { divergedBy, withErrant } from "./errant.ts";

/** What people decided, whatever the server holds: a rule that some node never stands belongs here. */
function barred({ witness }: Config, { disabled }: Durable): Reason | null {
  if (disabled) return { name: "disabled" };
  return witness ? { name: "witness" } : null;
}

/** Why this node may not stand; null when it may. */
export function campaignRefusal(config: Config, state: State): Reason | null {
  const { durable, server } = state;
  const noVote = voterRefusal(config, durable);
  if (noVote !== null) return noVote;
  const never = barred(config, durable);
  if (never !== null) return never;
  const { health, unfit } = server;
  if (memberOf(durable.membership, config.id)?.kind !== "voter") return { name: "member_leaving" };
  if (durable.founding !== null) return { name: "founding_unfinished" };
  if (health !== "alive") return { name: "server_unavailable", health };
  if (unfit !== null) return serverUnfit(server);
  // The view may be older than the freeze that raised the promise.
  const held = config.positions.union(server.held, state.frozen?.held ?? EMPTY_POSITION);
  const all = withErrant(config, held, server.errants?.set);
  if (!config.positions.contains(all, durable.promised)) {
    const transactions = config.positions.subtract(durable.promised, held);
    return { name: "transactions_lost", transactions };
  }
  const transactions = committedLacking(config, durable, all);
  if (transactions === EMPTY_POSITION) return null;
  return { name: "committed_missing", self: config.id, transactions };
}

/**
 * Why this node could not lead for good; null when it could. One that only never takes writes may still stand, see
 * interim.ts, so that comes last.
 */
export function ineligibleReason(
  config: Config,
  state: Common & { readonly invalid?: Unfollowable | null },
): Reason | null {
  const { durable, server, invalid } = state;
  const never = barred(config, durable);
  if (never !== null) return never;
  if (invalid !== undefined && invalid !== null) {
    const transactions = acknowledgedPart(config, durable, invalid.set);
    if (invalid.kind === "extra" && transactions !== EMPTY_POSITION) {
      return { name: "acknowledged_only_here", transactions };
    }
    const name = invalid.kind === "extra" ? "transactions_extra" : "transactions_skipped";
    return { name, transactions: invalid.set };
  }
  if (durable.uncertain !== null) {
    return { name: "transactions_uncertain", because: durable.uncertain };
  }
  return serverUnfit(server) ?? divergedBy(config, server) ?? readOnlyPolicy(config);
}

/** Why this server could not lead, as the agent saw it; null when it could. */
function serverUnfit({ unfit }: ServerView): Reason | null {
  return typeof unfit === "string" ? { name: "server_unfit", because: unfit } : unfit;
}
