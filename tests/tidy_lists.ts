/**
 * What the tidy test, the lint plugin and the test runner know about the tree: which folder may
 * import which, and which files may touch the world. A file that is not named here is pure.
 */

/** Which folder may import which. Anything not named here is a broken build. */
export const importArrows: Readonly<Record<string, readonly string[]>> = {
  raft: [],
  mysql: [],
  backup: ["mysql"],
  agent: ["raft", "mysql", "backup"],
  // The commands see values of the protocol only through the agent; the agent command builds all of it.
  cmd: ["agent", "mysql", "backup", "raft"],
  bench: ["cmd", "agent", "mysql", "backup", "raft"],
};

/**
 * Files that may use the clock, the dice, timers, the disk, the network or processes. An entry that
 * ends in a slash names a whole folder.
 */
export const impureFiles: readonly string[] = [
  "main.ts",
  "mod.ts",
  "agent/process/",
  "agent/real/",
  "backup/checksums.ts",
  "backup/clone.ts",
  "backup/copy_files.ts",
  "backup/old_sends.ts",
  "backup/real_folders.ts",
  "backup/saved.ts",
  "backup/scratch_server.ts",
  "backup/scratch_template.ts",
  "backup/folder.ts",
  "backup/left_processes.ts",
  "backup/receiving.ts",
  "backup/sending.ts",
  "backup/restore.ts",
  "backup/fake_restore.ts",
  "backup/start_once.ts",
  "backup/stream.ts",
  "backup/take_backup.ts",
  "cmd/agent/run.ts",
  "cmd/demo/live_view.ts",
  "cmd/demo/run.ts",
  "cmd/lab/",
  "cmd/real/",
  "bench/",
  "mysql/binary_log/binary_log_end.ts",
  "mysql/binary_log/binary_log_files.ts",
  "mysql/administration.ts",
  "mysql/adopting_primary.ts",
  "mysql/adopting_replica.ts",
  "mysql/arranging.ts",
  "mysql/client/client.ts",
  "mysql/client/client_wire.ts",
  "mysql/client/driver.ts",
  "mysql/cloning.ts",
  "mysql/closing.ts",
  "mysql/cut_off.ts",
  "mysql/server/data_folder.ts",
  "mysql/server/death_notice.ts",
  "mysql/database.ts",
  "mysql/errant/errant_server.ts",
  "mysql/errant/table_checksums.ts",
  "mysql/fence_runner.ts",
  "mysql/freezing.ts",
  "mysql/half_applied.ts",
  "mysql/held_up.ts",
  "mysql/client/logins.ts",
  "mysql/other_sessions.ts",
  "mysql/process.ts",
  "mysql/server/running_servers.ts",
  "mysql/sandbox.ts",
  "mysql/preparing.ts",
  "mysql/promotion.ts",
  "mysql/server/reach.ts",
  "mysql/replica_accounts.ts",
  "mysql/server/server.ts",
  "mysql/server/server_answer.ts",
  "mysql/server/server_finder.ts",
  "mysql/server/server_folders.ts",
  "mysql/server/server_log.ts",
  "mysql/server/server_place.ts",
  "mysql/server/server_process.ts",
  "mysql/server/server_service.ts",
  "mysql/server/server_settings.ts",
  "mysql/client/sessions.ts",
  "mysql/statement_runner.ts",
  "mysql/survey.ts",
  "mysql/take_look.ts",
  "mysql/time_left.ts",
  "mysql/timers.ts",
  "mysql/trial_accounts.ts",
  "mysql/unblocking.ts",
  "mysql/client/visit.ts",
  "packaging/",
  "tests/",
];

/** True for a file of ours that must run without any permission; tests count with their file. */
export function isPure(path: string): boolean {
  const subject = path.replace(/_test\.ts$/, ".ts");
  return path.endsWith(".ts") &&
    !impureFiles.some((entry) => entry.endsWith("/") ? path.startsWith(entry) : subject === entry);
}

/** Folders that hold nothing written by us. */
const foreignFolders = new Set(["node_modules", "dist", ".cache", ".git"]);

/** Every file of ours, as paths from the repository's root, sorted. */
export function listFiles(root: string, folder = ""): readonly string[] {
  const paths: string[] = [];
  for (const entry of Deno.readDirSync(`${root}/${folder}`)) {
    const path = `${folder}${entry.name}`;
    if (entry.isDirectory) {
      if (!foreignFolders.has(entry.name)) paths.push(...listFiles(root, `${path}/`));
    } else if (entry.isFile && !entry.name.endsWith(".log")) {
      paths.push(path);
    }
  }
  return paths.sort();
}
