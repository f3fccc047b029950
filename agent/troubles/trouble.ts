/**
 * What would keep this node from acknowledging or leading within seconds if the leader died now. A node
 * with a trouble may still vote and stand where nobody is better, but the margin does not count it.
 */

/** Their names are an interface: scripts find them in JSON. A name is never given another meaning. */
export type TroubleName =
  /** The receiver does not run, and no error says why. */
  | "receiver_stopped"
  /** The receiver cannot reach its source, or gets no answer there. */
  | "receiver_unconnected"
  /** The source refuses the receiver's account or password. */
  | "receiver_refused"
  /** The receiver stopped with another error. */
  | "receiver_failed"
  /** Two members have the same server_id. */
  | "server_id_twice"
  /** Two members have the same server_uuid: one data folder was copied with its auto.cnf. */
  | "server_uuid_twice"
  /** The applier stopped. */
  | "applier_stopped"
  /** A filter leaves transactions out. */
  | "replica_filtered"
  /** A half of semi-synchronous replication is not installed. */
  | "semi_sync_missing"
  /** A server outside of the cluster gives acknowledgements that count. */
  | "outsider_acknowledges"
  /** A setting keeps the server from leading: gtid_mode, a privilege of the agent, and the like. */
  | "server_unfit"
  /** The agent's account lacks a privilege without which a fence may have to end the server. */
  | "privilege_missing"
  /** The file system of the data directory, the logs, redo or undo is nearly full. */
  | "disk_nearly_full"
  /** A TLS certificate that the agent or replication verifies expires soon, or has expired. */
  | "certificate_expiry"
  /** A new login of the agent at its own server fails. */
  | "agent_login_failed"
  /** A new login as a replica at a member that may lead fails. */
  | "replica_login_failed"
  /** A new login takes seconds, as the server looks up names in vain. */
  | "login_slow"
  /** init_connect fails for replicas, which ends their sessions. */
  | "init_connect_unsafe"
  /** A follower lacks transactions that no binary log of the leader has. */
  | "transactions_out_of_reach"
  /** A follower no longer knows that it executed what it holds. */
  | "history_forgotten"
  /** This node cannot follow, and nobody else has the data of some of its transactions. */
  | "only_copy"
  /** Its MySQL is of an earlier series than the leader's. */
  | "older_than_leader"
  /** Its MySQL is of a later series than a server that would have to follow it. */
  | "newer_than_others"
  /** Errant transactions changed data on this server, or may have. */
  | "diverged"
  /** A restart emptied a MEMORY table on this replica. */
  | "memory_table_emptied"
  /** A setting that must be equal on all members is not. */
  | "settings_differ";

/** One trouble: its name for scripts, and a sentence with number, MySQL's text and the cure. */
export interface Trouble {
  readonly name: TroubleName;
  readonly sentence: string;
  /**
   * The margin counts it from then on; left out: at once. Settings are changed node by node, and the cluster
   * is no worse while that is under way.
   */
  readonly countsAt?: number;
}

/** With these a node is as good as any for the margin, and yet the last that anybody hands over to. */
export const lastChoices: ReadonlySet<string> = new Set<TroubleName>([
  "older_than_leader",
  "newer_than_others",
  "memory_table_emptied",
]);
