/**
 * Reasons for a refusal, a resignation or a wait, as data. Reason names appear in JSON output and
 * never change their meaning. The messages are for operators and may change; no code parses them.
 */
import type { MemberKind, Millis, NodeId, Position, Role, ServerHealth } from "./types.ts";

/** A structured reason, or a message from MySQL or another node. */
export type Cause = Reason | string;

/** A reason name with its details. */
export type Reason =
  | { readonly name: keyof typeof fixedMessages }
  | { readonly [Name in keyof Facts]: { readonly name: Name } & Facts[Name] }[keyof Facts];

export type ReasonName = Reason["name"];

type WithCause = { readonly cause: Cause };
/** A reason reported by another node. `reason` is null if it sent only a message. */
type Reported = { readonly cause: string; readonly reason: string | null };
type Node = { readonly node: NodeId };
type Term = { readonly term: number };
type Transactions = { readonly transactions: Position };

/** Reasons without details, and their messages. */
export const fixedMessages = {
  // The agent and its server.
  agent_stopping: "the agent is stopping",
  server_unseen: "MySQL has not been polled yet",
  server_stopped: "an operator stopped MySQL",
  server_starting: "MySQL is starting and does not accept connections yet",
  server_restarted: "MySQL was restarted",
  server_closed: "MySQL was made read-only outside xenon",
  access_changed: "another command has changed whether the cluster is read-only",
  server_open: "MySQL is writable although its agent is not the leader",
  divergence_cleared: "an operator accepted the data of this server, so it can become the primary",
  data_suspect: "the data of this server is suspect, or it keeps crashing",
  virtual_ip_unreachable: "clients cannot reach this server at the virtual IP",
  load_balancer_missing: "a load balancer does not check this node",
  objects_differ: "the accounts or definitions of this server differ from the last primary's",
  suspect_not_replaced: "no other node took over in time, so this one may become the primary",
  server_changed: "the state of MySQL changed during the operation",
  vote_interrupted: "the state of MySQL changed during the election",
  replicas_unconnected: "too few voters can replicate from the primary",
  successor_unavailable: "no other node can take over",
  server_needed: "too few other voters are available to restore writes without this server",
  failovers_paused: "failovers are paused",
  server_closing: "MySQL is still being fenced",
  gtids_reset: "its binary logs and GTID history were reset while it was the primary",
  binlog_closed: "MySQL closed its binary log after an error while it was the primary",
  commits_unacknowledged: "MySQL kept completing commits without acknowledgements",
  leader_awaited:
    "contact with the other voters has just returned, so the leader may still be running",
  agent_returns: "the agent has restarted and is checking whether MySQL is still the primary",
  // The node's membership and configuration.
  disabled: "the node is disabled by an operator",
  witness: "a witness cannot be elected",
  member_leaving: "the node is being removed from the cluster",
  super_idle: "[raft] super-idle keeps the node read-only",
  priority_zero: "[raft] priority = 0 keeps the node read-only",
  member_removed: "the node was removed from the cluster",
  no_cluster: "the node is not in a cluster yet",
  no_member: "the node is not a member of this cluster",
  state_file_new: "the node has a new state file and must be added again",
  member_readmitted:
    "the node has lost its state file, and is a member again because it has the last writes",
  // Elections.
  majority_given_up: "an operator is forcing a failover",
  majority_silent: "no majority answered in time",
  vote_pending: "another vote is in progress",
  candidate_unknown: "the candidate is not a member",
  candidate_replaced: "the candidate lost its state file",
  pause_unknown: "failovers are paused, and the candidate had not been notified",
  // Bootstrap.
  founding_unfinished: "the cluster bootstrap is not complete",
  founding_unknown: "the node is not reserved for this bootstrap",
  member_list_missing: "the node has not stored the member list of this bootstrap",
  // Operator requests.
  request_pending: "another request is in progress",
  request_expired: "the request timed out",
  dump_uncompared:
    "a dump has just been loaded with sql_log_bin = 0, and the members are being compared; try " +
    "again in a few seconds",
  election_pending: "the node is already a candidate, but too few voters have granted a vote",
  promotion_pending: "the leader's promotion is not complete",
  handover_failed: "the switchover failed, so the node was not disabled; try again",
  elected_again: "the switchover failed: the same node was elected again",
  successor_not_found: "no other node could take over; MySQL is now read-only",
  voter_missing: "there is no other voter with a MySQL server",
  member_unknown: "the node is not a member",
  removal_pending: "the node is still being removed",
  member_replaced:
    'the node has a new state file: run "xenon join --replace" with its address there',
  count_changing: "the wait count is being changed",
  count_fixed: "the wait count cannot be lowered without a witness, or during another change",
  vacancy_open:
    'another voter has been removed for a replacement that is not finished: finish its "xenon join" ' +
    "first, or join a host without --replace",
  writes_suspended: "writes are suspended, so that a replica can be copied while none acknowledges",
  count_below_minimum:
    "writes resume once a replica acknowledges again; to continue without one, lower " +
    "[raft] min-acknowledgements",
  election_impossible:
    "that takes an election, and too few voters can vote: restore another voter first, or lower " +
    "[raft] min-acknowledgements until a replica acknowledges again",
  shortage_unseen:
    "commits do not wait for a missing replica; if MySQL still runs on a host without an agent, " +
    "start that agent, or stop replication there",
  writer_missing:
    "the node is the last voter that can become the primary: set [raft] priority above 0 on another " +
    "voter and restart its agent first",
  member_leads: "the leader cannot be removed: switch over first",
} as const;

/** Details of all other reasons. Their messages are in reason_messages.ts. */
export interface Facts {
  // The agent and its server.
  agent_started: { readonly witness: boolean };
  server_unavailable: {
    readonly health?: ServerHealth;
    readonly slow?: true;
    readonly shuttingDown?: true;
  };
  server_stalled: WithCause;
  server_unfit: WithCause;
  replication_held: WithCause;
  applier_failed: WithCause;
  replica_delayed: { readonly seconds: number };
  transactions_lost: Transactions;
  committed_missing: Transactions & { readonly self: NodeId };
  unlogged_missing: Node & { readonly tables: readonly string[] };
  acknowledged_only_here: Transactions;
  server_reverted: Transactions;
  gtids_reused: Transactions;
  transactions_extra: Transactions;
  transactions_skipped: Transactions;
  transactions_uncertain: WithCause;
  diverged: Node & Transactions;
  rows_unverified: Node;
  freeze_failed: WithCause;
  promotion_failed: WithCause;
  last_promotion_failed: WithCause;
  /** The operator's leader-check-command failed. */
  leading_vetoed: WithCause;
  fence_failed: WithCause;
  // Loss of leadership.
  quorum_silent: { readonly ms: Millis };
  successor_missing: WithCause & { readonly request: "leave" | "disable" };
  successor_sooner: Node;
  successor_backlog: Node;
  leader_resigned: WithCause;
  later_term: Node & Term;
  later_leader: Node & Term;
  // Elections.
  not_standing: WithCause;
  not_elected: WithCause;
  vote_refused: Node & Reported;
  votes_conditional: { readonly nodes: readonly NodeId[] };
  votes_missing: {
    readonly nodes: readonly NodeId[];
    readonly needed: number;
    readonly voters: number;
  };
  writes_elsewhere: Node;
  member_list_outdated: Node & { readonly epoch: number };
  paused: Node;
  rival_asking: Node;
  rival_standing: Node & Term;
  // Refused votes.
  term_passed: Term;
  vote_given: Term & { readonly node: NodeId | null };
  leader_known: Node & Term;
  leader_alive: Node & { readonly ms: Millis };
  no_vote: { readonly kind: MemberKind };
  candidate_list_outdated: { readonly epoch: number };
  candidate_without_vote: { readonly kind: MemberKind };
  candidate_outdated: Term & { readonly candidateTerm: number };
  candidate_lacks: Transactions;
  candidate_stray: Transactions;
  standing: Term;
  leading: Term;
  // Other refused messages.
  heartbeat_refused: Node & Reported;
  stranger_refused: Node & WithCause;
  other_cluster: { readonly cluster: string; readonly theirs: string | null };
  not_leading: { readonly role: Role };
  busy: { readonly role: Role };
  not_following: Node & { readonly term?: number };
  consent_outdated: Term & { readonly consentTerm: number };
  cluster_joined: { readonly cluster: string };
  founding_promised: Node & { readonly nodes: readonly NodeId[] };
  // Forced failover.
  cluster_led: Node;
  election_possible: { readonly nodes: readonly NodeId[] };
  survivor_unready: Node & Reported;
  survivors_changed: { readonly nodes: readonly NodeId[] };
  survivor_ahead: Node & Transactions;
  survivor_has_unlogged: Node;
  survivor_stray: Node & Transactions;
  /**
   * `self` was evicted and `node` is the leader. Null means that the leader, or the GTID set, is
   * unknown.
   */
  left_out: {
    readonly self: NodeId;
    readonly node: NodeId | null;
    readonly transactions: Position | null;
  };
  // Following.
  leader_lacks: Node & Transactions;
  voted: Node;
  // Switchover.
  handed_over: Node;
  handover_given_up: WithCause;
  takeover_refused: Reported;
  handover_pending: Node;
  handover_vetoed: WithCause;
  successors_refused: { readonly causes: readonly Cause[] };
  successor_awaited: WithCause & { readonly causes: readonly Cause[] };
  successor_without_vote: Node & { readonly kind: MemberKind | null };
  successor_silent: Node & { readonly before: boolean };
  successor_list_outdated: Node;
  successor_unfit: Node & Reported;
  successor_login_failed: Node;
  successor_without_clients: Node;
  successor_out_of_reach: Node & Transactions;
  successor_errant: Node & Transactions;
  successor_emptied: Node;
  successor_unconnected: Node;
  successor_behind: Node & { readonly unapplied: number };
  successor_applying: Node & { readonly seconds: number };
  successor_not_in_step: Node;
  primary_inaccessible: WithCause;
  // Membership changes.
  change_pending: Node;
  acknowledgements_reduced: Node;
  change_waiting: Node & { readonly acknowledgements: number };
  change_failed: Node & WithCause;
  access_failed: WithCause;
  member_not_idle: { readonly kind: MemberKind };
  member_already: { readonly kind: MemberKind; readonly wanted: "learner" | "idle" };
  voters_missing: {
    readonly acknowledgements: number;
    readonly voters: number;
    readonly witness: NodeId | null;
  };
  voters_away: { readonly acknowledgements: number; readonly voters: number };
  voters_behind: { readonly acknowledgements: number; readonly nodes: readonly NodeId[] };
  voters_silent: {
    readonly needed: number;
    readonly voters: number;
    readonly nodes: readonly NodeId[];
  };
}

/** One reason with its details, without nested causes. */
export interface Link {
  readonly name: ReasonName;
  readonly [fact: string]: unknown;
}

/** Flattens a reason and its nested causes, outermost first. */
export function chain(reason: Cause): readonly Link[] {
  if (typeof reason === "string") return [];
  const { cause = [], causes = [], ...own } = {
    cause: [],
    causes: [],
    ...withReleasedKeys(reason),
  };
  const link = typeof cause === "string" ? { ...own, because: cause } : own;
  return [link, ...[cause, causes].flat().flatMap(chain)];
}

/** Links are stored in the history and appear in JSON output, so their keys must not change. */
function withReleasedKeys(reason: Reason) {
  if (reason.name !== "successor_missing") return reason;
  const { request, ...rest } = reason;
  return { ...rest, wish: request };
}
