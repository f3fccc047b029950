/**
 * The layout rules that the tidy test, the lint plugin and the test runner share: which directory may
 * import which, and which files may do I/O.
 */

/**
 * The directories that each top-level directory may import. Unit tests may also import `tests/fakes/`,
 * and benchmarks `tests/lab/`.
 */
export const allowedImports: Readonly<Record<string, readonly string[]>> = {
  lib: [],
  raft: [],
  mysql: ["lib"],
  backup: ["mysql", "lib"],
  agent: ["raft", "backup", "mysql", "lib"],
  lab: ["agent", "raft", "backup", "mysql", "lib"],
  cmd: ["lab", "agent", "raft", "backup", "mysql", "lib"],
  // The dashboard runs in a browser and imports only types.
  ui: [],
  bench: ["cmd", "lab", "agent", "raft", "backup", "mysql", "lib"],
};

/**
 * The directories of agent/ by layer, lowest first. A file may import only from its own directory
 * and from earlier ones. "." stands for the files directly in a layer.
 */
export const agentDirectories: readonly string[] = Object.entries({
  base: "schemas config . host state credentials",
  transport: "http rpc tls",
  shared: "checks cluster verify backup join api",
  features: `. log server hooks vip watch history webhooks publish status clients rewind errant
    adoption checks failover purge accounts maintenance members jobs copies rebuild release backup verify
    restart metrics
    auth join reload settings dashboard api sites warm objects`,
  assembly: ".",
}).flatMap(([layer, names]) =>
  names.split(/\s+/).map((name) => name === "." ? `agent/${layer}/` : `agent/${layer}/${name}/`)
);

/** The directories of backup/, lowest first, with the same rule as `agentDirectories`. */
export const backupDirectories: readonly string[] = [
  "backup/files/",
  "backup/temporary/",
  "backup/physical/",
  "backup/physical/clone/",
  "backup/physical/xtrabackup/",
  "backup/job/",
  "backup/rebuild/",
  "backup/local/",
  "backup/repository/",
  "backup/archive/",
  "backup/restore/",
  "backup/table_import/",
];

/**
 * The only files above agent/shared/ that cmd/ may import. They run the agent, or work on this host
 * without one, and are loaded through `import()` so that they do not slow down the other commands.
 */
export const agentEntryPoints: readonly string[] = [
  "agent/assembly/run.ts",
  "agent/features/adoption/replication.ts",
  "agent/features/backup/worker_main.ts",
  "agent/features/backup/worker_tasks.ts",
  "agent/features/checks/read_host_facts.ts",
  "agent/features/failover/fence_without_agent.ts",
  "agent/features/reload/check_files.ts",
  "agent/features/server/database.ts",
  "agent/features/server/server.ts",
  "agent/features/vip/kernel_address.ts",
];

/**
 * Files that may use the clock, random numbers, timers, the disk, the network or processes. An entry
 * that ends in a slash is a whole directory. Every other file is pure.
 */
export const impureFiles: readonly string[] = [
  "agent/assembly/",
  "agent/base/credentials/ca_file.ts",
  "agent/base/credentials/password_cache.ts",
  "agent/base/credentials/secrets.ts",
  "agent/base/host/",
  "agent/base/state/lock.ts",
  "agent/features/adoption/gtid_mode.ts",
  "agent/features/adoption/replication.ts",
  "agent/features/api/service.ts",
  "agent/features/auth/audit_file.ts",
  "agent/features/backup/access_check.ts",
  "agent/features/backup/follower.ts",
  "agent/features/backup/leader_archive.ts",
  "agent/features/backup/leadership.ts",
  "agent/features/backup/local_jobs.ts",
  "agent/features/backup/local_log.ts",
  "agent/features/backup/repository_jobs.ts",
  "agent/features/backup/service.ts",
  "agent/features/backup/worker_main.ts",
  "agent/features/backup/worker_process.ts",
  "agent/features/backup/worker_tasks.ts",
  "agent/features/checks/calls.ts",
  "agent/features/checks/read_host_facts.ts",
  "agent/features/checks/read_server_facts.ts",
  "agent/features/copies/clone_donor.ts",
  "agent/features/copies/service.ts",
  "agent/features/dashboard/service.ts",
  "agent/features/failover/fence_without_agent.ts",
  "agent/features/hooks/",
  "agent/features/jobs/service.ts",
  "agent/features/rebuild/rebuild_tools.ts",
  "agent/features/rebuild/service.ts",
  "agent/features/join/",
  "agent/features/log/logger.ts",
  "agent/features/log/open.ts",
  "agent/features/members/config_fingerprint.ts",
  "agent/features/members/fetcher.ts",
  "agent/features/members/log_transfer.ts",
  "agent/features/metrics/service.ts",
  "agent/features/objects/service.ts",
  "agent/features/objects/session.ts",
  "agent/features/publish/command.ts",
  "agent/features/release/release.ts",
  "agent/features/release/steps.ts",
  "agent/features/reload/",
  "agent/features/restart/pending.ts",
  "agent/features/restart/server_restart.ts",
  "agent/features/restart/service.ts",
  "agent/features/rewind/forced_shutdown.ts",
  "agent/features/rewind/offline_binlog.ts",
  "agent/features/rewind/stopped_server.ts",
  "agent/features/server/",
  "agent/features/settings/",
  "agent/features/sites/credentials.ts",
  "agent/features/sites/demote.ts",
  "agent/features/sites/divergence.ts",
  "agent/features/sites/follow.ts",
  "agent/features/sites/promote.ts",
  "agent/features/sites/replicator.ts",
  "agent/features/sites/seed.ts",
  "agent/features/sites/service.ts",
  "agent/features/sites/site_peers.ts",
  "agent/features/sites/source.ts",
  "agent/features/sites/standby.ts",
  "agent/features/sites/verify_upstream.ts",
  "agent/features/verify/service.ts",
  "agent/features/verify/unlogged_writes.ts",
  "agent/features/vip/announcer.ts",
  "agent/features/vip/client_reset.ts",
  "agent/features/vip/client_tracker.ts",
  "agent/features/vip/conflict_probe.ts",
  "agent/features/vip/kernel_address.ts",
  "agent/features/vip/lease.ts",
  "agent/features/vip/link.ts",
  "agent/features/vip/listeners.ts",
  "agent/features/vip/service.ts",
  "agent/features/vip/tickles.ts",
  "agent/features/warm/local_pool.ts",
  "agent/features/warm/primary.ts",
  "agent/features/warm/replica.ts",
  "agent/features/warm/service.ts",
  "agent/features/webhooks/post.ts",
  "agent/features/webhooks/signature.ts",
  "agent/shared/api/client.ts",
  "agent/shared/checks/certificates.ts",
  "agent/shared/join/exchange.ts",
  "agent/shared/join/grant.ts",
  "agent/transport/http/connection.ts",
  "agent/transport/http/handshake.ts",
  "agent/transport/http/scheduler.ts",
  "agent/transport/http/server.ts",
  "agent/transport/http/transport.ts",
  "agent/transport/rpc/client.ts",
  "agent/transport/rpc/peers.ts",
  "agent/transport/tls/",
  "backup/archive/archiver.ts",
  "backup/archive/find.ts",
  "backup/archive/log_cutter.ts",
  "backup/archive/maintenance.ts",
  "backup/archive/merge.ts",
  "backup/archive/pieces.ts",
  "backup/archive/statement_index.ts",
  "backup/archive/statements.ts",
  "backup/physical/clone/clone.ts",
  "backup/physical/clone/scratch_server.ts",
  "backup/files/real_directories.ts",
  "backup/files/trees.ts",
  "backup/physical/flush_tables.ts",
  "backup/local/backup_files.ts",
  "backup/local/idle_tables.ts",
  "backup/local/restore.ts",
  "backup/local/restore_checks.ts",
  "backup/local/take_backup.ts",
  "backup/temporary/orphan_processes.ts",
  "backup/physical/pages.ts",
  "backup/rebuild/saved_transactions.ts",
  "backup/table_import/create.ts",
  "backup/table_import/definition.ts",
  "backup/table_import/expressions.ts",
  "backup/table_import/histograms.ts",
  "backup/table_import/indexes.ts",
  "backup/table_import/objects.ts",
  "backup/table_import/plan.ts",
  "backup/table_import/rows.ts",
  "backup/table_import/session.ts",
  "backup/table_import/import_tables.ts",
  "backup/restore/drill.ts",
  "backup/restore/plan.ts",
  "backup/restore/relay_writer.ts",
  "backup/restore/replay.ts",
  "backup/restore/replay_server.ts",
  "backup/restore/restore_checks.ts",
  "backup/restore/restore_state.ts",
  "backup/restore/run_restore.ts",
  "backup/restore/restored_gtids.ts",
  "backup/restore/table_filter.ts",
  "backup/repository/backups.ts",
  "backup/repository/catalog_reader.ts",
  "backup/repository/directory_store.ts",
  "backup/repository/expire.ts",
  "backup/repository/marker.ts",
  "backup/repository/repository.ts",
  "backup/repository/s3_store.ts",
  "backup/repository/streamed_pages.ts",
  "backup/repository/streams.ts",
  "backup/temporary/isolation.ts",
  "backup/physical/keyring.ts",
  "backup/temporary/server.ts",
  "backup/physical/start_once.ts",
  "backup/physical/tools.ts",
  "backup/physical/xtrabackup/global_lock.ts",
  "backup/physical/xtrabackup/kept_data.ts",
  "backup/physical/xtrabackup/receiving.ts",
  "backup/physical/xtrabackup/sending.ts",
  "backup/physical/xtrabackup/stream.ts",
  "backup/physical/xtrabackup/table_checksums.ts",
  "bench/",
  "cmd/backup/repository.ts",
  "cmd/backup/setup.ts",
  "cmd/demo/find_mysqld.ts",
  "cmd/demo/live_view.ts",
  "cmd/demo/run.ts",
  "cmd/join/configure.ts",
  "cmd/join/data.ts",
  "cmd/join/host.ts",
  "cmd/join/invite.ts",
  "cmd/join/membership.ts",
  "cmd/join/progress.ts",
  "cmd/join/run.ts",
  "cmd/real/",
  "cmd/restore/copy.ts",
  "cmd/restore/prepare_init.ts",
  "cmd/restore/run.ts",
  "lab/",
  "lib/certificate_chain.ts",
  "lib/files.ts",
  "lib/lines.ts",
  "lib/process.ts",
  "lib/real_clock.ts",
  "lib/trust_store.ts",
  "main.ts",
  "mod.ts",
  "mysql/accounts/administration.ts",
  "mysql/accounts/replica_accounts.ts",
  "mysql/accounts/revoke_replica.ts",
  "mysql/accounts/temporary_accounts.ts",
  "mysql/binary_log/extract.ts",
  "mysql/binary_log/files.ts",
  "mysql/binary_log/position.ts",
  "mysql/binary_log/rotate_event.ts",
  "mysql/buffer_pool/buffer_pool.ts",
  "mysql/buffer_pool/data_files.ts",
  "mysql/client/client.ts",
  "mysql/client/client_wire.ts",
  "mysql/client/driver.ts",
  "mysql/client/kill.ts",
  "mysql/client/login_probe.ts",
  "mysql/client/orphaned_sessions.ts",
  "mysql/client/sessions.ts",
  "mysql/database.ts",
  "mysql/errant/errant_server.ts",
  "mysql/errant/table_checksums.ts",
  "mysql/facts/client_keys.ts",
  "mysql/facts/inventory.ts",
  "mysql/facts/read_facts.ts",
  "mysql/operations/adopt.ts",
  "mysql/operations/apply_file.ts",
  "mysql/operations/blocking_sessions.ts",
  "mysql/operations/clone_donor.ts",
  "mysql/operations/demote.ts",
  "mysql/operations/drain.ts",
  "mysql/operations/exclusive_write.ts",
  "mysql/operations/executor.ts",
  "mysql/operations/fence.ts",
  "mysql/operations/primary.ts",
  "mysql/operations/promote.ts",
  "mysql/operations/replica.ts",
  "mysql/operations/replica_maintenance.ts",
  "mysql/operations/replica_read_only.ts",
  "mysql/operations/replica_maintenance_test.ts",
  "mysql/operations/shutdown_guard.ts",
  "mysql/operations/statement_runner.ts",
  "mysql/operations/upstream.ts",
  "mysql/replication/busy_applier.ts",
  "mysql/replication/partial_transaction.ts",
  "mysql/replication/relay_log_guard.ts",
  "mysql/server/disk_probe.ts",
  "mysql/server/package_upgrade.ts",
  "mysql/server/reach.ts",
  "mysql/server/running_servers.ts",
  "mysql/server/server.ts",
  "mysql/server/server_directories.ts",
  "mysql/server/server_finder.ts",
  "mysql/server/server_location.ts",
  "mysql/server/server_log.ts",
  "mysql/server/server_process.ts",
  "mysql/server/server_service.ts",
  "mysql/verify/comparison_session.ts",
  "mysql/verify/server_checksums.ts",
  "mysql/verify/table_reader.ts",
  "packaging/",
  "tests/",
  "ui/",
];

const impureFakes = ["agents", "background_child", "frozen_time", "kernel", "restore", "vip_host"]
  .map((name) => `tests/fakes/${name}.ts`);

/** True for a file that must run without any permission. A test counts as the file that it tests. */
export function isPure(path: string): boolean {
  const subject = path.replace(/_test\.ts$/, ".ts");
  if (path.startsWith("tests/fakes/")) return !impureFakes.includes(path);
  return path.endsWith(".ts") &&
    !impureFiles.some((entry) => entry.endsWith("/") ? path.startsWith(entry) : subject === entry);
}

/** Directories of generated and downloaded files. */
const ignoredDirectories = new Set(["node_modules", "dist", ".cache", ".git"]);

/** Every file of the project, as paths from the repository's root, sorted. */
export function listFiles(root: string, directory = ""): readonly string[] {
  const paths: string[] = [];
  for (const entry of Deno.readDirSync(`${root}/${directory}`)) {
    const path = `${directory}${entry.name}`;
    if (entry.isDirectory) {
      if (!ignoredDirectories.has(entry.name)) paths.push(...listFiles(root, `${path}/`));
    } else if (entry.isFile && !entry.name.endsWith(".log")) {
      paths.push(path);
    }
  }
  return paths.sort();
}
