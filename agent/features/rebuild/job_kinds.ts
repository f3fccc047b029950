/** Builds the rebuild, backup and restore jobs, and both sides of an XtraBackup stream over ssh. */
import type { Config as FileConfig } from "../../base/config/config_shape.ts";
import type { JobKind } from "../jobs/jobs.ts";
import { Sender } from "../copies/sender.ts";
import { createXtrabackupMethod } from "../copies/xtrabackup_method.ts";
import { copyChoices, type CopyMethod } from "../../../backup/physical/copy_method.ts";
import { fixedOptions } from "../../../backup/physical/fixed_settings.ts";
import { loadKeys, saveKeys } from "../../../backup/temporary/keyring.ts";
import { Receiving } from "../../../backup/physical/xtrabackup/receiving.ts";
import type { RebuildOptions } from "../../../backup/rebuild/checks.ts";
import {
  type BackupOptions,
  decodeBackupRequest,
  decodeRestoreRequest,
} from "../../../backup/local/request.ts";
import { restoreLocalBackup } from "../../../backup/local/restore.ts";
import { Sending } from "../../../backup/physical/xtrabackup/sending.ts";
import { settingsOfHost, startOptions } from "../../../backup/temporary/server_settings.ts";
import { startOnce } from "../../../backup/temporary/start_once.ts";
import { takeBackup } from "../../../backup/local/take_backup.ts";
import { versionOf } from "../../../mysql/server/server.ts";
import { readGroup } from "../../../mysql/server/server_location.ts";
import type { ServerLocation } from "../../base/ports.ts";
import type { AgentContext } from "../context.ts";
import { isolateServer } from "../../../backup/temporary/isolation.ts";
import * as v from "valibot";
import { rebuildServer } from "../../../backup/rebuild/rebuild.ts";
import { parseEndpoint } from "../../base/config/endpoint.ts";
import { RpcError } from "../../base/schemas/rpc.ts";

/** Enough memory to start a prepared backup, without burdening the production server. */
export const checkMemoryBytes = 128 * 1024 ** 2;

/** The donor's side. Processes and files left by an interrupted stream are removed first. */
export async function createSender(
  { config, secrets, clock, log, endpoint, location }: AgentContext,
  server: { pauseApplier(): Promise<AsyncDisposable> },
): Promise<Sender> {
  const { mysql, raft } = config;
  const tools = new Sending({
    get toolDirectory() {
      return config.backup.xtrabackupDirectory;
    },
    get identity() {
      const { sshKey: key, sshKnownHosts: knownHosts, sshCompress: compress } = config.backup;
      return { key, knownHosts, compress };
    },
    server: { user: mysql.admin, host: mysql.host, port: mysql.port, socket: mysql.socket },
    preferredUser: () => endpoint.preferredUser,
    password: () => secrets.mysqlPassword.reveal(),
    passwords: endpoint.passwords,
    transport: mysql.transport,
    pauseApplier: () => server.pauseApplier(),
    spoolDirectory: () => readGroup(location.defaultsFile, "xtrabackup").get("tmpdir"),
    parentDirectory: raft.stateDirectory,
  });
  await tools.removeOldSends((problem) => log.write("warning", problem, {}));
  return new Sender({ clock, log, tools });
}

/** The receiving side. */
export function createXtrabackup(
  { config, peers, clock }: AgentContext,
): CopyMethod {
  const { sshUser, sshHost, sshPort, xtrabackupDirectory } = config.backup;
  return createXtrabackupMethod({
    peers,
    clock,
    tools: new Receiving(xtrabackupDirectory),
    destination: { user: sshUser, host: sshHost, port: sshPort, toolFolder: xtrabackupDirectory },
    newId: () => crypto.randomUUID(),
  });
}

/** The ports are created when a job starts. */
export function jobKinds(
  config: FileConfig,
  location: ServerLocation,
  ports: () => RebuildOptions,
): Readonly<Record<string, JobKind>> {
  return {
    rebuild: {
      accept: decodeRebuildRequest,
      run: (task) => rebuildServer(ports(), task, decodeRebuildRequest(task.request)),
    },
    backup: {
      accept: decodeBackupRequest,
      run: (task) => takeBackup(backupOptions(config, location, ports()), task),
    },
    restore: {
      accept: decodeRestoreRequest,
      run: (task) =>
        restoreLocalBackup({ ...ports(), serverVersion: () => serverVersion(location) }, task),
    },
  };
}

export function backupOptions(
  config: FileConfig,
  location: ServerLocation,
  ports: RebuildOptions,
): BackupOptions {
  const { mysqld } = location;
  return {
    ...ports,
    retention: config.backup,
    serverVersion: () => serverVersion(location),
    now: () => new Date(),
    startOnce: async ({ owner, settings, ...copy }) => {
      const variables = await ports.host.variables();
      const request = { workDirectory: copy.workDirectory, owner, sharesKeys: false };
      const isolation = await isolateServer(variables, request);
      const options = [
        ...isolation.options,
        ...isolation.keyringOptions,
        ...fixedOptions(settings, variables),
        // Crash recovery may update full-text indexes.
        ...startOptions(settingsOfHost(variables)),
      ];
      const memoryBytes = checkMemoryBytes;
      const data = { isolation, directory: copy.dataDirectory, owner };
      await loadKeys(data);
      const started = await startOnce({
        ...copy,
        mysqld,
        options,
        owner,
        memoryBytes,
        listsTables: true,
      });
      return { ...started, hasKeys: await saveKeys(data) !== null };
    },
  };
}

async function serverVersion({ mysqld }: ServerLocation): Promise<string> {
  const { major, minor, patch } = await versionOf(mysqld);
  return `${major}.${minor}.${patch}`;
}

const rebuildRequestSchema = v.object({
  from: v.nullable(
    v.pipe(v.string(), v.check((from) => parseEndpoint(from) !== null, "HOST:PORT of an agent")),
  ),
  method: v.optional(v.picklist(copyChoices), "auto"),
  force: v.optional(v.boolean(), false),
  dryRun: v.optional(v.boolean(), false),
  discardOld: v.optional(v.boolean(), false),
  automatic: v.optional(v.boolean(), false),
});

function decodeRebuildRequest(request: unknown) {
  const result = v.safeParse(rebuildRequestSchema, request);
  if (result.success) return result.output;
  throw new RpcError("invalidParams", `Invalid rebuild request: ${v.summarize(result.issues)}`);
}
