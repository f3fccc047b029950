/** The failure tolerance: how many more voters can fail with a lossless failover still possible. */
import type { ServerFacts } from "../../../mysql/facts/facts.ts";
import { acknowledges, isNeverPrimary, unreplicableSet } from "../../../raft/peer_status.ts";
import { answering } from "../../../raft/describe.ts";
import { gapToOthers } from "../../../raft/followable.ts";
import { ackers, quorum, toleratedFailures, voters, votesNeeded } from "../../../raft/quorum.ts";
import type { Leader, State } from "../../../raft/state.ts";
import { type Config, EMPTY_POSITION, type Member, type NodeId } from "../../../raft/types.ts";
import { type Finding, lastChoices } from "../../base/schemas/checks.ts";
import { looseSemiSync } from "./notes.ts";
import type { NodeStatus } from "../../base/schemas/status.ts";
import { plural } from "../../../lib/text.ts";

type Tolerance = NodeStatus["margin"];

/** With these health warnings, the primary itself counts as failed. */
const failingPrimary = ["binlog_missing", "server_crashing"];

export interface ToleranceContext {
  readonly config: Config;
  readonly state: State;
  readonly facts: ServerFacts | null;
  /** This node's health warnings. */
  readonly warnings?: readonly Pick<Finding, "name">[];
}

/** Only the leader knows which voters respond. */
export function failureTolerance({ config, state, facts, warnings }: ToleranceContext): Tolerance {
  const { membership } = state.durable;
  if (membership === null) return none("no cluster yet");
  const { n, k } = quorum(membership);
  if (n === 1) return none("ASYNC: one voter; its failure is an outage", "one_voter");
  const asynchronous = k === 0 ? "ASYNC: two voters replicate asynchronously; " : "";
  if (state.role !== "leader") {
    return none(`${asynchronous}only the leader knows the failure tolerance`);
  }
  const loose = looseSemiSync(state, facts);
  if (loose !== null) return none(loose, "semi_sync_loose");
  if (warnings?.some(({ name }) => name === "outsider_acknowledges")) {
    const message = "An unmanaged replica acknowledges commits; a failover could lose them";
    return none(message, "outsider_acknowledges");
  }
  const present = answering(config, state).filter((id) => !hasExited(state, id));
  const others = voters(membership).filter(({ id }) => id !== config.id);
  const unable = voters(membership).flatMap((voter) => {
    const name = voter.id === config.id
      ? warnings?.find(({ name }) => failingPrimary.includes(name))?.name ?? null
      : blocker(config, state, { voter, answers: present.includes(voter.id) });
    return name === null ? [] : [{ name, node: voter.id }];
  });
  // A suspect voter still votes and acknowledges, but may lack rows as the primary.
  const suspect = others
    .filter(({ id }) => state.replies[id]?.suspect && !unable.some(({ node }) => node === id))
    .map(({ id }) => ({ name: "data_suspect", node: id }));
  const fails = unable.some(({ node }) => node === config.id);
  const suspects = suspect.length + Number(!fails && state.server.suspect === true);
  const health = `${n - unable.length - suspects}/${n} voters healthy` +
    (suspects > 0 ? `, ${suspects} suspect` : "");
  const reported =
    ackers(membership).filter(({ id }) =>
      id !== config.id && present.includes(id) && acknowledges(config, state, id)
    ).length;
  // The server notices a lost replica before its agent's last reply expires.
  const acknowledging = Math.min(reported, facts?.semiSyncSource.clients ?? reported);
  const extra = extraVotes(state, present);
  const unsettled = extra > 0 ? [{ name: "list_unsettled", node: null }] : [];
  if (acknowledging < k) {
    const description = `${health}; commits need ${plural(k, "acknowledgement")}, ` +
      `and ${plural(acknowledging, "replica")} can acknowledge now`;
    return { losses: 0, sentence: description, reasons: [...unsettled, ...unable] };
  }
  const left = toleratedFailures(membership, n - unable.length) - extra;
  const neverPrimary = others.filter(({ id }) => isNeverPrimary(state, id))
    .map(({ id }) => ({ name: state.replies[id]?.ineligibleName ?? "", node: id }));
  const passedOver = [...neverPrimary, ...suspect];
  const out = [...unable, ...passedOver].map(({ node }) => node);
  const writers = others.filter(({ id, kind }) => kind === "voter" && !out.includes(id)).length;
  const limited = passedOver.length > 0 && writers < left;
  const servers =
    ackers(membership).filter(({ id }) => !unable.some(({ node }) => node === id)).length;
  const tolerates = limited && writers === 0
    ? `no other node ${suspect.length > 0 ? "is known to have all data" : "may become writable"}`
    : describeTolerance(limited ? writers : left, servers - 1 - k);
  const note = extra > 0 ? " (the member list is not settled yet)" : "";
  return {
    losses: Math.max(0, limited ? writers : left),
    sentence: `${asynchronous}${health}; ${tolerates}${note}`,
    reasons: [
      ...k === 0 ? [{ name: "asynchronous", node: null }] : [],
      ...unsettled,
      ...unable,
      ...limited ? passedOver : [],
    ],
  };
}

/** Whether the voter's port has refused a connection since its last reply. */
function hasExited({ gone, acks }: Leader, id: NodeId): boolean {
  return (gone[id] ?? -Infinity) > (acks[id] ?? -Infinity);
}

/** Votes above the majority that a candidate needs until it learns that the list is settled. */
function extraVotes(
  { durable: { membership }, replies }: Leader,
  present: readonly NodeId[],
): number {
  if (membership === null) return 0;
  // A voter that reported an earlier list may have stored this one, still unsettled, since then.
  // Any new list therefore counts as unsettled for one round trip.
  const unsettled = membership.unsettled === true ||
    present.flatMap((id) => replies[id] ?? [])
      .some((reply) => reply.unsettled === true || reply.epoch < membership.epoch);
  return votesNeeded({ ...membership, unsettled }) - quorum(membership).q;
}

/** No failure is tolerated, whichever voters respond. */
function none(message: string, reason?: string): Tolerance {
  const reasons = reason === undefined ? [] : [{ name: reason, node: null }];
  return { losses: 0, sentence: message, reasons };
}

/**
 * `left` is negative if too many voters have failed already. `spareServers` is smaller than that with
 * a witness, which acknowledges nothing.
 */
function describeTolerance(left: number, spareServers: number): string {
  if (left < 0) return "no lossless failover is possible now";
  if (left > 0 && spareServers < left) {
    const down = plural(Math.max(0, spareServers) + 1, "server is", "servers are");
    return `no data is lost in ${plural(left, "failure")}, but writes wait while ${down} down`;
  }
  return `tolerates ${left === 0 ? "no further failure" : plural(left, "failure")}`;
}

/** Why this voter could not take over within seconds, by its last reply. A witness only needs to respond. */
function blocker(
  config: Config,
  state: Leader,
  { voter: { id, kind }, answers }: { readonly voter: Member; readonly answers: boolean },
): string | null {
  const reply = state.replies[id];
  if (!answers || (reply === undefined && kind !== "witness")) return "silent";
  if (kind === "witness" || reply === undefined) return null;
  // A node that is never writable still votes, acknowledges, and passes on the transactions that only it has.
  if (reply.ineligible !== null && !isNeverPrimary(state, id)) {
    return reply.ineligibleName ?? "server_unfit";
  }
  if (reply.healthWarning !== null && !lastChoices.has(reply.healthWarning)) {
    return reply.healthWarning;
  }
  if (gapToOthers(config, state, id) !== null) return "transactions_out_of_reach";
  if (unreplicableSet(config, state, id) !== EMPTY_POSITION) return "transactions_out_of_reach";
  return reply.receivingFrom === null ? "receiver_unconnected" : null;
}
