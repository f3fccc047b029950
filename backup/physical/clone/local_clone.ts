/**
 * CLONE LOCAL, for a member that backs itself up. It needs no temporary server, network or TLS.
 * The production server then writes the copy itself, so it is used only where that adds no risk.
 */
import { statfs } from "node:fs/promises";
import { Periodic } from "../../../lib/periodic.ts";
import { after } from "../../../lib/real_clock.ts";
import { messageOf } from "../../../lib/text.ts";
import type { Connection } from "../../../mysql/client/client.ts";
import { DatabaseError } from "../../../mysql/client/client_error.ts";
import { killAndVerify, sendKill } from "../../../mysql/client/kill.ts";
import { quoteString } from "../../../mysql/sql/quote.ts";
import { flag, integer, text } from "../../../mysql/sql/rows.ts";
import { realDirectories } from "../../files/real_directories.ts";
import type { Copied, CopyControl, CopyDonor, CopyRequest } from "../copy_method.ts";
import { cloneOnce, copyMsMax } from "./statement.ts";

export interface LocalServer {
  /** `host:port` of this agent. */
  readonly id: string;
  /** Its local TCP address, if this host may not reach the published one. */
  readonly route?: () => Promise<CopyDonor["mysql"] | null>;
  readonly connect: () => Promise<Connection>;
  /** Null if mysqld is not running. */
  readonly process: () => Promise<{ readonly pid: number } | null>;
}

const limits = { deadlineMs: 10_000 };
/** A killed clone first finishes the write or sync that it has begun. */
const killedMs = 600_000;
/** Half of the space that the preflight check of a backup reserves. */
const freeBytesMin = 2 ** 29;
const spacePollMs = 100;
/**
 * ext4, XFS and tmpfs, as statfs(2) names them. They report a full disk when a file is written. Others,
 * such as NFS, may report it when the file is synced, and InnoDB aborts the server if a sync fails.
 */
const safeFileSystems = [0xef53, 0x58465342, 0x01021994];

const settingsQuery = "SELECT @@datadir AS datadir, @@performance_schema AS has_progress, " +
  "@@innodb_directories AS directories";
const keyringQuery = "SELECT 1 FROM information_schema.PLUGINS " +
  "WHERE PLUGIN_TYPE = 'KEYRING' AND PLUGIN_STATUS = 'ACTIVE' " +
  "/*!80024 UNION SELECT 1 FROM performance_schema.keyring_component_status */";

/**
 * Null if a temporary server has to receive the clone instead; the reason is reported, and the target
 * does not exist. Throws if the job is cancelled or the disk is nearly full.
 */
export async function cloneLocally(
  server: LocalServer,
  request: CopyRequest,
  control: CopyControl,
): Promise<Copied | null> {
  const obstacle = await findObstacle(server, request.workDirectory).catch(messageOf);
  if (obstacle !== null) {
    control.report(`Not using CLONE LOCAL: ${obstacle}`);
    return null;
  }
  control.report("Copying this server with CLONE LOCAL");
  using space = guardSpace(request.workDirectory);
  const signal = AbortSignal.any([control.signal, space.signal]);
  try {
    return await runClone(server, request, { ...control, signal });
  } catch (error) {
    await endLocalClone(server, request.target);
    signal.throwIfAborted();
    // For example, a missing privilege, AppArmor, ProtectSystem, another clone, or a change of role.
    control.report(`Continuing without CLONE LOCAL. ${messageOf(error)}`);
    await realDirectories.removeTree(request.target);
    return null;
  }
}

/** Ends the clone into `target`, also one of an earlier agent, and waits until it has stopped writing. */
export async function endLocalClone(server: LocalServer, target: string): Promise<void> {
  const sql = "SELECT PID AS id FROM performance_schema.clone_status " +
    `WHERE STATE = 'In Progress' AND DESTINATION = ${quoteString(`${target}/`)}`;
  try {
    await using connection = await server.connect();
    const [row] = await connection.query(sql, limits);
    if (row === undefined) return;
    const id = integer(row, "id");
    const { kind } = await killAndVerify(connection, {
      id,
      what: "connection",
      deadlineMs: killedMs,
    });
    if (kind !== "ended") throw new Error(`Cannot end the clone into "${target}": check its disk`);
  } catch (error) {
    // A server that is down or lacks the plugin runs no clone. On any other, the guard session ends it.
    if (!(error instanceof DatabaseError)) throw error;
  }
}

async function findObstacle(server: LocalServer, directory: string): Promise<string | null> {
  await using connection = await server.connect();
  const [settings = {}] = await connection.query(settingsQuery, limits);
  if (!flag(settings, "has_progress")) return "performance_schema is off";
  // The copy of an external tablespace would have the same path as the original.
  if (text(settings, "directories", "") !== "") return "innodb_directories is set";
  if ((await connection.query(keyringQuery, limits)).length > 0) {
    return "the copy would depend on this server's keyring";
  }
  const process = await server.process();
  if (process === null) return "the process of mysqld is unknown";
  // With PrivateTmp or in a container, mysqld would write to another directory of the same name.
  const root = `/proc/${process.pid}/root`;
  const own = await Deno.stat(directory);
  const seen = await Deno.stat(root + directory).catch(() => null);
  if (seen?.dev !== own.dev || seen.ino !== own.ino) return "mysqld may not see the work directory";
  // The failure of a disk that holds only backups must not abort the server.
  const data = await Deno.stat(root + text(settings, "datadir"));
  if (data.dev !== own.dev) return "the work directory is on another file system than the data";
  const { type } = await statfs(directory);
  return safeFileSystems.includes(type) ? null : "the file system is neither ext4 nor XFS";
}

/**
 * CLONE LOCAL continues when its client is gone, whereas SLEEP returns within 5 s. A guard session
 * therefore sleeps inside a KILL of the clone, which takes effect if this process dies.
 */
async function runClone(
  server: LocalServer,
  request: CopyRequest,
  control: CopyControl,
): Promise<Copied> {
  await using receiver = await server.connect();
  await using watcher = await server.connect();
  await using guard = await server.connect();
  control.signal.throwIfAborted();
  const kill = `KILL CONNECTION ${receiver.id} + 0 * SLEEP(${copyMsMax / 1_000})`;
  guard.query(kill, { deadlineMs: copyMsMax }).catch(() => {});
  try {
    const clone = `CLONE LOCAL DATA DIRECTORY = ${quoteString(request.target)}`;
    const copied = await cloneOnce({ receiver, watcher, clone, request, control });
    if (copied === "donor busy") throw new Error("Another clone is running");
    return copied;
  } finally {
    for (const { id } of [receiver, guard]) {
      // If this fails, closing the guard's connection has the same effect.
      await sendKill(watcher, { ...limits, id, what: "connection" }).catch(() => {});
    }
  }
}

/** The copy shares its disk with the data, and the server aborts if it cannot write a binary log. */
function guardSpace(directory: string): Disposable & { readonly signal: AbortSignal } {
  const controller = new AbortController();
  const run = async () => {
    if (await realDirectories.freeBytes(directory) >= freeBytesMin) return;
    controller.abort(
      new Error(
        "The copy was stopped because the disk of the data directory is nearly full: " +
          "free up disk space, or set repository.work-dir to another disk",
      ),
    );
  };
  const checks = new Periodic({ clock: { after }, run, intervalMs: spacePollMs }).start(0);
  return { signal: controller.signal, [Symbol.dispose]: () => checks.stop() };
}
