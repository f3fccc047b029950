/**
 * Why a node refuses, gives up or does not do more, as data. The names are an interface: scripts find them in
 * JSON, and a name is never given another meaning. The sentences are for people and may change: no code reads them.
 */
import type { State } from "./state.ts";
import type { MemberKind, Millis, NodeId, Position, ServerView } from "./types.ts";

/** One of our own reasons, or the words of somebody else: of MySQL, or of another node. */
export type Cause = Reason | string;

/** A name, and the facts that belong to it. */
export type Reason =
  | { readonly name: keyof typeof fixedMessages }
  | { readonly [Name in keyof Facts]: { readonly name: Name } & Facts[Name] }[keyof Facts];

export type ReasonName = Reason["name"];

type Because = { readonly because: Cause };
/** What another node said: its sentence, and the name of its reason; null from an earlier version. */
type Told = { readonly because: string; readonly reason: string | null };
type Node = { readonly node: NodeId };
type Term = { readonly term: number };
type Transactions = { readonly transactions: Position };

/** Reasons that say nothing besides their name, and their sentences. */
export const fixedMessages = {
  // The agent and its server.
  agent_stopping: "the agent is told to stop",
  server_unseen: "the server has not been seen yet",
  server_stopped: "an operator stopped it",
  server_restarted: "my server was restarted",
  server_closed: "my server was closed by somebody else",
  server_open: "my server is open without a term",
  divergence_cleared: "an operator accepted the data of this server, so it may take writes now",
  server_changed: "the server changed meanwhile",
  vote_interrupted: "my server changed during the vote",
  replicas_unconnected: "no quorum can replicate from my server",
  server_closing: "I am closing my server first",
  agent_returns: "the agent starts in a pause, and looks whether its server still leads",
  // What this node is.
  disabled: "I am disabled by an operator",
  witness: "a witness never stands",
  member_leaving: "I am leaving",
  super_idle: "it is set to stay idle by [raft] super-idle",
  priority_zero: "I never take writes, as my [raft] priority is 0",
  member_removed: "I was removed from the cluster",
  no_cluster: "this node is in no cluster yet",
  no_member: "I am not a member of this cluster",
  state_file_new: "my state file is new, I must be added again",
  // Elections.
  majority_given_up: "an operator gives the lost majority up",
  majority_silent: "no majority answered in time",
  vote_pending: "I am busy with another vote",
  candidate_unknown: "the candidate is no member",
  candidate_replaced: "the candidate lost its state file",
  pause_unknown: "failovers are paused, which the candidate hears only now",
  // The founding.
  founding_unfinished: "the founding of the cluster is not complete",
  founding_unknown: "I did not promise myself to this founding",
  member_list_missing: "I have not stored the member list of this founding",
  // What operators ask for.
  request_pending: "another request is in progress",
  request_expired: "it took too long",
  election_pending: "I stand for election already, and too few voters answer or agree",
  promotion_pending: "the leader's own promotion is not complete",
  handover_failed: "the hand-over did not come about; it is not switched off, try again",
  elected_again: "the hand-over did not come about: I was elected again",
  successor_not_found: "nobody could take over: the server is closed",
  voter_missing: "there is no other voter with a server",
  member_unknown: "it is no member",
  removal_pending: "its removal is not finished",
  member_replaced: "it has a new state file: remove it first, then add it again",
  writer_missing:
    "it is the last voter that takes writes: set [raft] priority above 0 on another one and restart " +
    "its agent first",
  member_leads: "the leader cannot be removed: switch over first",
} as const;

/** The facts of all others; their sentences are in reason_messages.ts. */
export interface Facts {
  // The agent and its server.
  agent_started: { readonly witness: boolean };
  server_unavailable: { readonly health?: ServerView["health"]; readonly slow?: true };
  server_unfit: Because;
  replication_held: Because;
  replica_delayed: { readonly seconds: number };
  transactions_lost: Transactions;
  committed_missing: Transactions & { readonly self: NodeId };
  acknowledged_only_here: Transactions;
  transactions_extra: Transactions;
  transactions_skipped: Transactions;
  transactions_uncertain: Because;
  diverged: Node & Transactions;
  freeze_failed: Because;
  promotion_failed: Because;
  last_promotion_failed: Because;
  /** The operator's own command said no. */
  leading_vetoed: Because;
  fence_failed: Because;
  // The end of a leadership.
  quorum_silent: { readonly ms: Millis };
  successor_missing: Because & { readonly wish: "leave" | "disable" };
  leader_resigned: Because;
  later_term: Node & Term;
  later_leader: Node & Term;
  // Elections.
  not_standing: Because;
  not_elected: Because;
  vote_refused: Node & Told;
  votes_conditional: { readonly nodes: readonly NodeId[] };
  votes_missing: {
    readonly nodes: readonly NodeId[];
    readonly needed: number;
    readonly voters: number;
  };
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
  heartbeat_refused: Node & Told;
  stranger_refused: Node & Because;
  other_cluster: { readonly cluster: string; readonly theirs: string | null };
  not_leading: { readonly role: State["role"] };
  busy: { readonly role: State["role"] };
  not_following: Node & { readonly term?: number };
  consent_outdated: Term & { readonly consentTerm: number };
  cluster_joined: { readonly cluster: string };
  founding_promised: Node & { readonly nodes: readonly NodeId[] };
  // A lost majority that is given up.
  cluster_led: Node;
  election_possible: { readonly nodes: readonly NodeId[] };
  survivor_unready: Node & Told;
  survivors_changed: { readonly nodes: readonly NodeId[] };
  survivor_ahead: Node & Transactions;
  survivor_stray: Node & Transactions;
  /** `self` is out, and `node` leads the others. Null: no leader is known, or not what the server holds. */
  left_out: {
    readonly self: NodeId;
    readonly node: NodeId | null;
    readonly transactions: Position | null;
  };
  // Following.
  leader_lacks: Node & Transactions;
  voted: Node;
  // A planned hand-over.
  handed_over: Node;
  handover_given_up: Because;
  takeover_refused: Told;
  handover_pending: Node;
  handover_vetoed: Because;
  successors_refused: { readonly causes: readonly Cause[] };
  successor_awaited: Because & { readonly causes: readonly Cause[] };
  successor_without_vote: Node & { readonly kind: MemberKind | null };
  successor_silent: Node & { readonly before: boolean };
  successor_list_outdated: Node;
  successor_unfit: Node & Told;
  successor_login_failed: Node;
  successor_out_of_reach: Node & Transactions;
  successor_errant: Node & Transactions;
  successor_emptied: Node;
  successor_unconnected: Node;
  successor_behind: Node & { readonly unapplied: number };
  successor_applying: Node & { readonly seconds: number };
  successor_not_in_step: Node;
  // Changes of the member list.
  change_pending: Node;
  change_waiting: Node & { readonly acknowledgements: number };
  change_failed: Node & Because;
  agents_outdated: { readonly nodes: readonly NodeId[] };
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

/** A reason with its own facts alone. */
export interface Link {
  readonly name: ReasonName;
  readonly [fact: string]: unknown;
}

/** A reason and what stands behind it, the outermost first. */
export function chain(cause: Cause): readonly Link[] {
  if (typeof cause === "string") return [];
  const { because = [], causes = [], ...own } = { because: [], causes: [], ...cause };
  const link = typeof because === "string" ? { ...own, because } : own;
  return [link, ...[because, causes].flat().flatMap(chain)];
}
