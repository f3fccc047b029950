/** Checks of replication, and of the locks that stop it or writes. */
import { commands } from "./commands.ts";
import type { Check } from "./declaration.ts";

export const replicationChecks = {
  receiver_stopped: {
    severity: "error",
    title: "The receiver thread is stopped, without an error",
    election: "unhealthy",
    remedy: 'if the agent does not restart it, run "xenon cluster mysql -o wide"',
  },
  receiver_unconnected: {
    severity: "error",
    title: "The receiver thread cannot reach the primary",
    election: "unhealthy",
    remedy: "check the network, the firewall and bind_address on the primary",
  },
  receiver_refused: {
    severity: "error",
    title: "The receiver thread's login or TLS handshake fails",
    election: "unhealthy",
    remedy: "correct the replication account, its password or the TLS settings",
  },
  receiver_locked_out: {
    severity: "error",
    title: "The primary has no free connection for the receiver thread",
    details: "See [Connection limit](failover.md#connection-limit).",
    election: "unhealthy",
    traits: ["leaderActs"],
    remedy: "raise max_connections on the primary",
  },
  receiver_failed: {
    severity: "error",
    title: "The receiver thread stopped with another error",
    details: "For an unknown error number, the message only quotes the error.",
    election: "unhealthy",
    remedy: "correct the cause of MySQL's error",
  },
  primary_lacks_transactions: {
    severity: "error",
    title: "The primary refuses the receiver, because it lacks transactions of its own",
    details: "See [Error 1236 on a replica](../snapshots.md#error-1236-on-a-replica).",
    election: "unhealthy",
    traits: ["hasOwnData"],
    remedy: "do not rebuild or evict this replica before you have saved those transactions with " +
      "mysqlbinlog, because it may have the only copy. If the primary was reverted or has lost " +
      "commits, first stop the application's writes, which reuse their GTIDs",
  },
  binlog_unsent: {
    severity: "error",
    title: "A former primary could not send its binary log",
    details: "It is reported while that failure keeps the member from being promoted again.",
    election: "ignored",
    remedy: 'find the error with "xenon cluster log"; if the binary log is damaged, check the ' +
      "disk of this host",
  },
  replica_falling_behind: {
    severity: "error",
    title: "Redundancy does not return, because a replica is falling behind",
    details: "The primary reports it if [throttling](../layouts.md#while-redundancy-is-reduced) " +
      "has not helped for 30 s.",
    election: "ignored",
    remedy: "reduce the writes, or check that replica's network and disk. If it has " +
      "sync_relay_log = 1, set that to 10000 there until it has caught up",
  },
  applier_stopped: {
    severity: "error",
    title: "The applier thread stopped with an error",
    election: "unhealthy",
    remedy: "correct the error and start the applier, or rebuild the replica",
    command: commands.rebuild(),
  },
  applier_blocked: {
    severity: "warning",
    title: "The applier waits for a client's lock",
    election: "ignored",
    remedy: "end the session that holds the lock",
  },
  replication_stop_blocked: {
    severity: "error",
    title: "A stop of replication waits for the applier",
    election: "unhealthy",
    traits: ["preventsVote"],
    remedy:
      'wait for the statement that the applier runs, or restart MySQL with "xenon mysql kill"',
  },
  read_only_pending: {
    severity: "warning",
    title: "Turning super_read_only on waits for the applier",
    details: "It was off on a replica, which still acknowledges and votes while the applier " +
      "finishes its current statement.",
    election: "ignored",
    remedy: "wait for that statement",
  },
  replica_filtered: {
    severity: "error",
    title: "Replication filters are set",
    election: "unhealthy",
    remedy: "remove the filters",
  },
  replica_skips_changes: {
    severity: "warning",
    title: "A setting lets a replica skip changes",
    details: "See [Suspect members](../verify.md#suspect-members).",
    election: "avoided",
    remedy: "restore the default of that setting",
  },
  semi_sync_missing: {
    severity: "error",
    title: "A semi-sync plugin is missing",
    details: "The agent tries to load it every 30 s.",
    election: "unhealthy",
    traits: ["preventsJoin"],
    remedy: "check plugin_dir and MySQL's error log",
  },
  global_read_lock: {
    severity: "error",
    title: "FLUSH TABLES WITH READ LOCK blocks all writes on the primary",
    details: "On 5.7, the checks of locks need the instrument `wait/lock/metadata/sql/mdl`.",
    election: "ignored",
    remedy: "end the session that holds the lock",
  },
  table_locked: {
    severity: "warning",
    title: "LOCK TABLES on the primary prevents a switchover",
    election: "ignored",
    remedy: "end the session that holds the lock",
  },
  ddl_blocked: {
    severity: "warning",
    title: "DDL on the primary waits for a backup lock",
    details: "[XtraBackup](../rebuild.md#ddl-during-a-copy) holds that lock until its copy ends.",
    election: "ignored",
    remedy: "wait for the backup, or end its session",
  },
  commits_unacknowledged: {
    severity: "error",
    title: "Commits completed without acknowledgements",
    details:
      "Too few replicas have them. The agent restores semi-sync, or else fences the primary.",
    election: "unhealthy",
    remedy: "let the replicas catch up before it is stopped or rebuilt",
  },
  outsider_acknowledges: {
    severity: "error",
    title: "An unmanaged replica acknowledges commits",
    election: "unhealthy",
    remedy: "disable the semi-sync replica plugin there, also in my.cnf, and restart its receiver",
  },
  external_replica_ahead: {
    severity: "warning",
    title: "An external replica may have transactions that the cluster lacks",
    details: "See [After a failover](../external.md#after-a-failover).",
    election: "ignored",
    remedy: 'check and repair it as the message says, then run "xenon mysql rewound --dismiss"',
  },
  external_replica_disconnected: {
    severity: "warning",
    title: "A rebuild has disconnected an external replica",
    details: "See [When the source is rebuilt](../external.md#when-the-source-is-rebuilt).",
    election: "ignored",
    remedy: "connect it to another member with the statements in the message",
  },
  foreign_channel: {
    severity: "warning",
    title: "The primary has a replication channel that xenon did not create",
    details: "The next change of primary deletes this default channel.",
    election: "ignored",
    remedy: 'remove it, and use "xenon cluster follow"',
  },
  link_lossy: {
    severity: "error",
    title: "The host loses packets to all other members",
    details: "See [Packet loss](failover.md#packet-loss).",
    election: "unhealthy",
    traits: ["leaderActs", "failsPrimary"],
    remedy: "check this host's network interface, cable and switch port",
  },
  peer_link_lossy: {
    severity: "warning",
    title: "The primary loses packets to some members",
    election: "ignored",
    remedy: "check the network between these hosts",
  },
  upstream_failed: {
    severity: "error",
    title: "A standby does not replicate from its upstream",
    details: "It is reported after 10 s.",
    election: "ignored",
    remedy: "correct the error that the message quotes",
  },
  upstream_differs: {
    severity: "error",
    title: "A standby's data differs from the upstream's, or its primary has skipped changes",
    details: "See [Compare with the upstream](../verify.md#compare-with-the-upstream).",
    election: "ignored",
    remedy: "compare the rows with the upstream; repair those that differ and compare again, " +
      'or copy the data again with "xenon cluster follow --replace"',
    command: commands.verifyUpstream,
  },
  old_site_writable: {
    severity: "warning",
    title: "After a forced promotion, the old site has not been reached",
    details: "See [After the loss of a site](../standby.md#after-the-loss-of-a-site).",
    election: "ignored",
    remedy: "keep clients away from the old site",
  },
} satisfies Record<string, Check>;
