/** The names and titles of all problems: failed checks, and the states that the assessment finds. */
import type { ReasonName } from "../../../raft/model/reason.ts";
import { type CheckName, checkOf, type Named } from "./checks.ts";

/** The problems whose messages have only the remedy. */
const causes = {
  agent_gone: "The agent is not running",
  agent_late: "The agent does not respond",
  agent_unreachable: "The agent is unreachable",
  agent_refuses: "The agent refuses this command",
  disabled: "Disabled by an operator",
  server_stopped: "MySQL was stopped by an operator",
  data_lost: "The data directory is empty",
  server_stalled: "MySQL is stalled",
  transactions_extra: "Has transactions that the primary lacks",
  transactions_skipped: "Lacks transactions that replication skips",
  transactions_uncertain: "May have lost received transactions",
  server_reverted: "Went back in time, and lost its own transactions",
  transactions_lost: "Has lost transactions",
  committed_missing: "Lacks transactions that the former primary committed",
  unlogged_missing: "Lacks rows that a primary wrote without the binary log",
  replication_held: "Replication was stopped by an operator",
  replica_delayed: "A delayed replica is not promoted",
  rows_unverified: "May lack rows, and is not promoted before a verification or repair",
  replica_lagging: "Replication lags",
  paused: "The pause prevents a failover",
  state_file_new: "The state file is lost",
  no_member: "Not a member",
  other_cluster: "Belongs to another cluster",
  member_removed: "Removed from the cluster",
  left_out: "Evicted by a forced failover",
  successor_awaited: "No other member can take over",
  redundancy_reduced: "Writes have fewer copies than usual",
  writes_suspended: "Writes are suspended",
  minimums_differ: "The servers differ in raft.min-acknowledgements",
  voters_few: "Too few voters",
  zone_loses_writes: "The loss of a zone can lose writes",
  switchover_refused: "A scheduled switchover failed",
};

/** Symptoms, the reasons for a reduced failure tolerance, and the steps that end an outage. */
const states = {
  server_unavailable: "MySQL is not available",
  server_open: "Writable, but not the primary",
  quorum_silent: "The primary has no contact with a quorum",
  promotion_pending: "The new primary is not writable yet",
  election_pending: "An election is in progress",
  writes_wait: "Commits wait for acknowledgements",
  semi_sync_loose: "Commits do not wait for a replica",
  errant: "Errant transactions",
  replica_catching_up: "Has not received all transactions yet",
  replica_not_ready: "Not ready for a failover",
  applier_failed: "The applier thread stopped with an error",
  gtids_reused: "Has transactions that the primary has lost",
  acknowledged_only_here: "Has acknowledged transactions that the primary lacks",
  silent: "The agent does not respond to the leader",
  priority_zero: "Configured never to be the primary",
  super_idle: "Configured never to be the primary",
  list_unsettled: "A change of the member list is not complete",
  one_voter: "There is only one voter",
  asynchronous: "Two voters replicate asynchronously",
  election_blocked: "No election succeeds",
  cluster_lost: "The newest data is on a server without a state file",
  writes_elsewhere: "The last writes are on an unavailable member",
  unlogged_elsewhere: "Rows that are in no binary log are on an unavailable member",
  servers_gone: "Too few replicas are left",
  forced_failover: "A forced failover may be needed",
  host_replacement: "A host may have to be replaced",
};

export type ProblemName = CheckName | ReasonName | keyof typeof causes | keyof typeof states;

export const causeTitles: ReadonlyMap<string, string> = new Map(Object.entries(causes));
const stateTitles: ReadonlyMap<string, string> = new Map(Object.entries(states));

/** Any other reason against a promotion, and a newer agent's name, has a general title. */
export function titleOf(name: string): string {
  return checkOf(name)?.title ?? causeTitles.get(name) ?? stateTitles.get(name) ??
    states.replica_not_ready;
}

/** A predicate that compares a name from any agent with names whose spelling the compiler checks. */
export function named(...names: readonly ProblemName[]): (problem: Named) => boolean {
  return ({ name }) => names.some((known) => known === name);
}
