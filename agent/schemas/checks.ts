/**
 * The registry of checks, and the one result type that doctor, status, `cluster add` and init share.
 * agent/diagnosis/checks/ evaluates the checks, by subject. Scripts depend on the names,
 * so a name never changes its meaning.
 */
import * as v from "valibot";
import { failsPromotion } from "../../raft/election/priority.ts";
import { destinationSchema } from "./sender.ts";

/**
 * error: the host cannot be a member, or the next failover would fail. warning: a likely cause of
 * future problems. note: a recommendation. good: the check passed.
 */
export const severities = ["error", "warning", "note", "good"] as const;
export type Severity = typeof severities[number];

/** Each check with its default severity and what a failure means. */
export const checks = {
  // The configuration and the host.
  config_missing: ["warning", "There is no configuration file"],
  config_wrong: ["error", "The agent would not start with this configuration"],
  config_doubtful: ["warning", "A setting has no effect, or looks like a mistake"],
  agent_port: ["error", "The agent cannot listen on its address"],
  folder_closed: ["error", "The state, log or work directory is not writable"],
  clock_free: ["note", "The clock is not synchronized"],
  timing: ["note", "A disturbance of 2 s can cause a failover"],
  virtual_address: ["error", "The virtual IP does not work on this host"],
  virtual_address_duplicate: ["error", "Another host has the virtual IP too"],
  virtual_address_unbound: ["warning", "MySQL does not listen at the virtual IP"],
  load_balancer_missing: ["warning", "A load balancer does not check this member"],
  command_missing: ["error", "A program that a promotion runs is missing"],
  sysvars_unsafe: ["error", "mysql.master-sysvars has a value that a promotion refuses"],
  publish_failed: ["error", "The command that publishes the primary's address fails"],
  unit_disabled: ["warning", "The agent would not start after a reboot"],
  unit_order: ["warning", "At shutdown, systemd could stop MySQL before the agent"],
  unit_starts: ["warning", "systemd starts MySQL without the agent"],
  unit_stop: ["warning", "Stopping MySQL's unit does not switch over first"],
  state_unwritable: ["error", "The agent cannot write to its state directory"],
  disk_nearly_full: ["error", "A file system that MySQL writes to is nearly full"],
  copy_tool: ["warning", "XtraBackup or ssh is missing or incompatible"],
  rewind: ["warning", "A rewind could not run after a crash"],
  observing: ["good", "The host is not in a cluster, so the agent changes nothing"],
  other_manager: ["warning", "Another failover manager is running"],
  other_supervisor: ["warning", "Another program restarts MySQL without the agent"],
  // The MySQL server.
  server_silent: ["error", "MySQL does not respond"],
  start_failed: ["error", "mysqld aborted its last start"],
  server_crashing: ["error", "mysqld has exited repeatedly"],
  server_unreachable: ["error", "Other hosts cannot connect to MySQL"],
  option_invalid: ["error", "An option in my.cnf would stop the next start of MySQL"],
  server_unfit: ["error", "MySQL does not meet a requirement for membership"],
  setting: ["warning", "A MySQL variable should be changed"],
  privilege_missing: ["warning", "The agent lacks SYSTEM_USER, so fencing may kill mysqld"],
  semi_sync_missing: ["error", "A semi-sync plugin is missing"],
  replica_filtered: ["error", "Replication filters are set"],
  replica_skips_changes: ["warning", "A setting lets a replica skip changes"],
  keyless_tables: ["warning", "Tables without a key cause replication lag"],
  unsafe_engines: ["warning", "Tables do not use InnoDB"],
  certificate_expiry: ["error", "A TLS certificate expires within 30 days"],
  // Logins.
  agent_login_failed: ["error", "The agent cannot log in to its MySQL"],
  replica_login_failed: ["error", "This node could not replicate from another member"],
  password_expiry: ["warning", "The password of one of xenon's accounts expires"],
  login_slow: ["warning", "Logins are slow, because of load or DNS lookups"],
  init_connect_unsafe: ["error", "init_connect fails for replication accounts"],
  // Replication and data.
  receiver_stopped: ["error", "The receiver thread is stopped, without an error"],
  receiver_unconnected: ["error", "The receiver thread cannot reach the primary"],
  receiver_refused: ["error", "The receiver thread's login or TLS handshake fails"],
  receiver_locked_out: ["error", "The primary has no free connection for the receiver thread"],
  receiver_failed: ["error", "The receiver thread stopped with another error"],
  applier_stopped: ["error", "The applier thread stopped with an error"],
  global_read_lock: ["error", "FLUSH TABLES WITH READ LOCK blocks all writes on the primary"],
  table_locked: ["warning", "LOCK TABLES on the primary prevents a switchover"],
  ddl_blocked: ["warning", "DDL on the primary waits for a backup lock"],
  applier_blocked: ["warning", "The applier waits for a client's lock"],
  replication_stop_blocked: [
    "error",
    "A stop of replication waits for the applier",
  ],
  read_only_pending: ["warning", "Turning super_read_only on waits for the applier"],
  binlog_missing: ["error", "The current binary log or its index was deleted or overwritten"],
  binlog_index_stale: ["warning", "Older binary logs were deleted without PURGE BINARY LOGS"],
  commits_unacknowledged: ["error", "Commits completed without acknowledgements"],
  outsider_acknowledges: ["error", "An unmanaged replica acknowledges commits"],
  transactions_out_of_reach: ["error", "A replica needs binary logs that were purged"],
  history_forgotten: ["error", "The replica's GTID history was reset"],
  binlog_space: ["warning", "Binary logs will fill the disk"],
  gtid_set_large: ["warning", "gtid_executed is longer than xenon supports"],
  only_copy: ["error", "A rebuild would delete data that only this node has"],
  diverged: ["error", "Errant transactions may have changed data"],
  data_suspect: ["warning", "The data differs, or the replica may have skipped changes"],
  unlogged_writes: ["warning", "Only this server has changes that are in no binary log"],
  digests_unavailable: ["note", "Writes with sql_log_bin = 0 would not be noticed"],
  memory_table_emptied: ["warning", "A restart emptied a MEMORY table on this replica"],
  foreign_channel: ["warning", "The primary has a replication channel that xenon did not create"],
  events_disabled: ["warning", "Scheduled events do not run on the primary"],
  upstream_failed: ["error", "A standby does not replicate from its upstream"],
  old_site_writable: ["warning", "After a forced promotion, the old site has not been reached"],
  // Between members.
  server_id_twice: ["error", "Two members have the same server_id"],
  server_uuid_twice: ["error", "Two members have the same server_uuid"],
  settings_differ: ["error", "A setting that must match on all members differs"],
  variable_not_set: ["warning", "A variable does not have the value of xenon cluster set"],
  setting_differs: ["warning", "A global variable differs between members"],
  objects_differ: ["warning", "An account, definition or component differs from the primary's"],
  objects_not_compared: ["note", "Not all objects could be compared with the primary's"],
  older_than_leader: ["warning", "MySQL is of an older series than on the primary"],
  newer_than_others: ["warning", "MySQL is of a newer series than on other replicas"],
  ca_key_single: ["warning", "Only one member has the key of the cluster's CA"],
  client_keys_differ: ["note", "The servers have different CA certificates or RSA keys"],
  clocks_differ: ["warning", "The clocks of two members differ"],
  member_unreached: ["error", "A member cannot reach another member's agent or MySQL"],
  copy_way: ["warning", "A member cannot send data to another over ssh"],
  agent_older: ["note", "A member's agent is too old to check its host"],
  agent_versions_differ: ["note", "The agents and this program are not all of one version"],
  // Point-in-time recovery.
  repository_missing: ["note", "The cluster has no backup repository"],
  repository_state: ["note", "The last backup, the archive's lag and the last drill"],
  repository_unusable: ["warning", "A node cannot use the backup repository"],
  repository_damaged: ["warning", "Repository objects are missing or damaged"],
  repository_shared: ["warning", "Two clusters have archived into one repository"],
  repository_key_missing: ["warning", "The key file does not decrypt all backups"],
  repository_maintenance_failed: ["warning", "Retention or merging failed"],
  repository_no_conditional_writes: ["warning", "The S3 service lacks conditional writes"],
  retention_differs: ["warning", "The members have different retention settings"],
  archive_lagging: ["warning", "The binary log archive is behind"],
  archive_gap: ["warning", "Transactions were purged before being archived"],
  archive_not_replayable: ["warning", "An archived transaction has stopped a replica's applier"],
  archive_new_history: ["warning", "A restore or forced failover started a new history"],
  backup_overdue: ["warning", "A backup failed or is late"],
  backup_partial: ["warning", "The newest backup lacks the rows of a table"],
  restore_drill_failed: ["warning", "The last restore drill failed"],
  restore_drill_overdue: ["warning", "A scheduled restore drill is late"],
} as const satisfies Record<string, readonly [Severity, string]>;

export type CheckName = keyof typeof checks;

/** A node with these findings still counts for failure tolerance, but is promoted last. */
export const lastChoices: ReadonlySet<string> = new Set<CheckName>([
  "older_than_leader",
  "newer_than_others",
  "memory_table_emptied",
  "replica_skips_changes",
  "data_suspect",
]);

/** The first of these findings with which a promotion would fail, or not reach the clients. */
export function promotionBlocker<T extends { readonly name: string }>(findings: readonly T[]) {
  return findings.find(({ name }) => failsPromotion({ healthWarning: name }));
}

/** Like `promotionBlocker`, but a planned change also waits for an upgrade of the other replicas. */
export function switchoverBlocker<T extends { readonly name: string }>(findings: readonly T[]) {
  return promotionBlocker(findings) ?? findings.find(({ name }) => name === "newer_than_others");
}

/** The result of a check. */
export interface Finding<Name extends string = CheckName> {
  readonly name: Name;
  /** What was found, and its impact. */
  readonly message: string;
  /** What to change or run. */
  readonly fix?: string | null;
  /** The command line or the statements that `fix` recommends, to run on this node. */
  readonly command?: string;
  readonly sql?: string;
  /** Overrides the severity in the registry. */
  readonly severity?: Severity;
  /** The variable, key, file or program concerned. */
  readonly about?: string;
  /** The member that this node could not replicate from. */
  readonly source?: string;
  /** The fix needs a MySQL restart. */
  readonly restart?: boolean;
  /** What `xenon doctor --fix` can apply. */
  readonly autoFix?: SettingFix | null;
  /**
   * In status: the clock time from which the finding reduces failure tolerance. The default is at
   * once. A delay allows for a change that an operator is making node by node.
   */
  readonly countsAt?: number;
}

/** A function is called for each status, so that its advice fits the state at that moment. */
export type Findings = readonly Finding[] | (() => readonly Finding[]);

export type SettingFix =
  | { readonly kind: "statement"; readonly sql: string }
  | { readonly kind: "line"; readonly name: string; readonly value: string };

/** A finding whose name the caller adds. */
export type Result = Omit<Finding, "name">;

export function passed(message: string, about = ""): Result {
  return { severity: "good", message, about };
}

/** The message and the fix on one line, for status, logs and refusals. */
export function describe({ message, fix }: Result): string {
  return fix ? `${message}: ${fix}` : message;
}

export function severityOf(name: string): Severity {
  return Object.hasOwn(checks, name) ? checks[name as CheckName][0] : "error";
}

/** A finding as it appears in JSON. Its name may come from a newer agent. */
export function toJson({ name, message, ...rest }: Finding<string>) {
  const { severity = severityOf(name), about = "", fix = null, restart = false } = rest;
  return { severity, name, about, sentence: message, fix, restart };
}

// The results of `node.checkup` (the host checks) and `cluster.examine` (the preflight).

const textMax = 4_000;
const findingsMax = 256;
const text = v.pipe(v.string(), v.maxLength(textMax));

export const diagnosticsSchema = v.object({
  /** The host's clock, in milliseconds since 1970. */
  date: v.number(),
  findings: v.pipe(
    v.array(v.object({
      severity: v.picklist(severities),
      /** A newer agent may report names that this one does not know. */
      name: text,
      about: text,
      sentence: text,
      fix: v.nullable(text),
      restart: v.optional(v.boolean(), false),
    })),
    v.maxLength(findingsMax),
  ),
  /** See `comparedVariables`. */
  variables: v.record(v.string(), text),
  /** See `ClientKeys`. */
  clientKeys: v.exactOptional(v.object({ ca: v.nullable(text), rsa: v.nullable(text) })),
  /** Where this host receives XtraBackup streams; null if it uses the clone plugin. */
  destination: v.nullable(destinationSchema),
  /** Whether this host has the clone plugin. */
  canClone: v.exactOptional(v.boolean()),
});

export type Diagnostics = Readonly<v.InferOutput<typeof diagnosticsSchema>>;

export const proofSchema = v.object({
  unlike: v.array(v.object({ name: text, setting: text, sentence: text })),
  unreached: v.array(text),
  /** The entries of `unreached` that are a failed call to one node. Since 0.6.0. */
  failedCalls: v.exactOptional(v.array(v.object({ node: text, message: text }))),
});
