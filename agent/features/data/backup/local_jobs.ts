/** Builds the jobs that take a backup into a local directory, and restore one. */
import type { AgentContext } from "../../context.ts";
import { checkMemoryBytes, startOnce } from "../../../../backup/physical/start_once.ts";
import { rebuildOptions } from "../rebuild/service.ts";
import type { JobKind } from "../../process/jobs/jobs.ts";
import type { RebuildOptions } from "../../../../backup/rebuild/checks.ts";
import type { Config as FileConfig } from "../../../config/config_shape.ts";
import { fixedOptions } from "../../../../backup/physical/fixed_settings.ts";
import { loadKeys, saveKeys } from "../../../../backup/physical/keyring.ts";
import {
  type BackupOptions,
  decodeBackupRequest,
  decodeRestoreRequest,
} from "../../../../backup/local/request.ts";
import { restoreLocalBackup } from "../../../../backup/local/restore.ts";
import { settingsOfHost, startOptions } from "../../../../backup/temporary/server_settings.ts";
import { takeBackup } from "../../../../backup/local/take_backup.ts";
import { versionOf } from "../../../../mysql/server/server.ts";
import type { ServerLocation } from "../../../ports.ts";
import { isolateServer } from "../../../../backup/temporary/isolation.ts";

export function localBackupKinds(context: AgentContext): Readonly<Record<string, JobKind>> {
  const { config, location } = context;
  return {
    backup: {
      accept: decodeBackupRequest,
      run: (task) => takeBackup(backupOptions(config, location, rebuildOptions(context)), task),
    },
    restore: {
      accept: decodeRestoreRequest,
      run: (task) =>
        restoreLocalBackup({
          ...rebuildOptions(context),
          serverVersion: () => serverVersion(location),
        }, task),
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
