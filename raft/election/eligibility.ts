/**
 * Whether this node can become the leader. Checked before each election, and reported in every
 * heartbeat reply so that the leader does not switch over to an ineligible node.
 */
import { type Common, gtidFault, type State, type Unfollowable } from "../model/state.ts";
import { type Config, type Durable, EMPTY_POSITION } from "../model/types.ts";
import { acknowledgedPart, committedLacking } from "../data/committed.ts";
import { readOnlyPolicy } from "./priority.ts";
import { memberOf } from "../model/quorum.ts";
import type { Reason } from "../model/reason.ts";
import { voterRefusal } from "./vote.ts";
import { divergedBy, withErrant } from "../data/errant.ts";
import { unloggedRefusal } from "../data/unlogged.ts";
import type { ServerView } from "../model/server_view.ts";

/** Exclusions that an operator chose, regardless of the server's data. */
function excludedByOperator({ witness }: Config, { disabled }: Durable): Reason | null {
  if (disabled) return { name: "disabled" };
  return witness ? { name: "witness" } : null;
}

/** Why this node must not campaign, or null. */
export function campaignRefusal(config: Config, state: State): Reason | null {
  const { durable, server } = state;
  const noVote = voterRefusal(config, durable);
  if (noVote !== null) return noVote;
  const excluded = excludedByOperator(config, durable) ?? gtidFault(durable);
  if (excluded !== null) return excluded;
  const { health, ineligible } = server;
  if (memberOf(durable.membership, config.id)?.kind !== "voter") return { name: "member_leaving" };
  if (durable.bootstrap !== null) return { name: "founding_unfinished" };
  if (health !== "alive") return { name: "server_unavailable", health };
  if (ineligible !== null) return serverIneligibility(server);
  // The last poll may be older than `receiverStopped`, which raised `promised`.
  const position = config.positions.union(
    server.position,
    state.receiverStopped?.position ?? EMPTY_POSITION,
  );
  const all = withErrant(config, position, server.errants?.set);
  if (!config.positions.contains(all, durable.promised)) {
    const transactions = config.positions.subtract(durable.promised, position);
    return { name: "transactions_lost", transactions };
  }
  const transactions = committedLacking(config, durable, all);
  if (transactions === EMPTY_POSITION) return unloggedRefusal(durable.membership, server);
  return { name: "committed_missing", self: config.id, transactions };
}

/**
 * Why this node cannot become the primary, or null. A node that is configured to stay read-only may
 * still campaign (see interim.ts), so that reason comes last.
 */
export function ineligibleReason(
  config: Config,
  state: Common & { readonly invalid?: Unfollowable | null },
): Reason | null {
  const { durable, server, invalid } = state;
  const excluded = excludedByOperator(config, durable) ?? gtidFault(durable);
  if (excluded !== null) return excluded;
  if (invalid !== undefined && invalid !== null) {
    if (invalid.kind === "reused") return { name: "gtids_reused", transactions: invalid.set };
    const transactions = acknowledgedPart(config, durable, invalid.set);
    if (invalid.kind === "extra" && transactions !== EMPTY_POSITION) {
      return { name: "acknowledged_only_here", transactions };
    }
    const name = invalid.kind === "extra" ? "transactions_extra" : "transactions_skipped";
    return { name, transactions: invalid.set };
  }
  if (durable.uncertain !== null) {
    return { name: "transactions_uncertain", cause: durable.uncertain };
  }
  return serverIneligibility(server) ?? unloggedRefusal(durable.membership, server) ??
    divergedBy(config, server) ?? readOnlyPolicy(config);
}

/** The agent's reason why this server cannot become the primary, or null. */
function serverIneligibility({ ineligible }: ServerView): Reason | null {
  return typeof ineligible === "string" ? { name: "server_unfit", cause: ineligible } : ineligible;
}
