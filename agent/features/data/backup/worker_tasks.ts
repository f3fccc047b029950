/** The tasks of the backup worker, a child process that keeps compression and repository I/O out of the agent. */
import { Archiver, type ArchiveRound, type LocalLog } from "../../../../backup/archive/archiver.ts";
import { removeRestore } from "../../../../backup/restore/restore_state.ts";
import { recordApplierError, runDrill } from "../../../../backup/restore/drill.ts";
import { DamagedPages } from "../../../../backup/physical/copy_method.ts";
import {
  freeBackupName,
  type Upload,
  uploadBackup,
} from "../../../../backup/repository/backups.ts";
import { maintain, type MaintenanceOptions } from "../../../../backup/archive/maintenance.ts";
import {
  backupSchema,
  type Drill,
  historySchema,
  keys,
  leaseSchema,
} from "../../../../backup/repository/records.ts";
import { keysNeeded } from "../../../../backup/repository/catalog.ts";
import { readCatalog } from "../../../../backup/repository/catalog_reader.ts";
import { ListedParts } from "../../../../backup/repository/damage_marks.ts";
import { NoRepository } from "../../../../backup/repository/marker.ts";
import { Repository } from "../../../../backup/repository/repository.ts";
import {
  readRetention,
  type RetentionRecord,
  writeRetention,
} from "../../../../backup/repository/retention_record.ts";
import type { RepositorySettings } from "../../../../backup/repository/settings.ts";
import { formatLine } from "../../../../mysql/gtid.ts";
import type { ServerChecksums } from "../../../../mysql/verify/server_checksums.ts";
import { overviewOf } from "../../../operations/backup/overview.ts";
import type { JobParams } from "../../../schemas/backup.ts";
import { requirePrerequisites } from "./prerequisites.ts";

export type WorkerEvent =
  | { readonly report: string }
  | { readonly step: string; readonly bytesDone: number; readonly bytesTotal: number | null };

interface DrillTask extends JobParams {
  readonly node: string;
  readonly directory: string;
  readonly mysqld: string;
  readonly variables: Readonly<Record<string, string>>;
  readonly checksums: ServerChecksums | null;
}

interface MaintenanceTask extends MaintenanceOptions {
  readonly repository: string;
  readonly cluster: string;
  /** Null if the stored one is recent. */
  readonly record: RetentionRecord | null;
}

export const temporaryServerMemoryBytes = 256 * 2 ** 20;

/** Parameters and results travel as JSON. */
export class WorkerTasks {
  readonly #settings: RepositorySettings;
  readonly #signal: AbortSignal;
  readonly #emit: (event: WorkerEvent) => void;
  #archiver: { readonly repository: Repository; readonly archiver: Archiver } | null = null;

  constructor(
    settings: RepositorySettings,
    signal: AbortSignal,
    emit: (event: WorkerEvent) => void,
  ) {
    this.#settings = settings;
    this.#signal = signal;
    this.#emit = emit;
  }

  /** `create` allows initialising an empty location, if there is a key. */
  async archive(round: ArchiveRound & { readonly create: boolean }) {
    if (this.#archiver === null || await this.#archiver.repository.keyFile?.hasChanged()) {
      const repository = await this.#openAsLeader(round.create);
      this.#archiver = { repository, archiver: new Archiver(repository) };
    }
    const { repository, archiver } = this.#archiver;
    const result = await archiver.round(round).catch(async (error) => {
      // The repository may have been replaced or unmounted, so the next round opens it again.
      this.#archiver = null;
      // A directory refuses writes without its marker, and cannot tell why that is missing.
      if (this.#settings.location.kind === "directory") await repository.assertPresent();
      throw error;
    });
    return result === null ? null : {
      ...overviewOf(repository.id, result, round.damage, Date.now()),
      format: repository.format,
      behind: result.behind,
      logError: result.logError,
      hasLostObjects: result.hasLostObjects,
    };
  }

  async fill(
    task: Omit<JobParams, "name"> & {
      readonly wanted: string;
      readonly preceding: string;
      readonly log: LocalLog;
    },
  ): Promise<string> {
    return formatLine(await new Archiver(await this.#open(task.repository)).fill(task, task.log));
  }

  async readRetention({ cluster, create }: { readonly cluster: string; readonly create: boolean }) {
    const repository = await this.#openAsLeader(create);
    return { id: repository.id, ...await readRetention(repository, cluster) };
  }

  async maintain({ cluster, record, ...task }: MaintenanceTask) {
    const repository = await this.#open(task.repository);
    // A full repository refuses this write, and needs the deletions all the more.
    const writtenAt = record === null
      ? undefined
      : await writeRetention(repository, cluster, record).catch(() => undefined);
    const storeNow = record?.clock.differsForMs === 0 ? writtenAt : undefined;
    const result = await maintain(repository, { ...task, storeNow });
    // The archiver reports a repository that refuses writes.
    return {
      ...result,
      isRecorded: writtenAt !== undefined,
      conditionalWrites: await repository.hasConditionalWrites().catch(() => undefined),
    };
  }

  /** Proves that this host reaches the repository and has the primary's key. True if the named backup exists. */
  async probe(task: Omit<JobParams, "name"> & { readonly name?: string }): Promise<boolean> {
    const repository = await this.#open(task.repository);
    const { cluster } = await repository.require(historySchema, keys.history(task.history));
    const lease = await repository.read(leaseSchema, keys.lease(cluster));
    repository.assertKeysFor([{ recipients: lease?.recipients ?? repository.firstRecipients }]);
    return task.name !== undefined &&
      await freeBackupName(repository, task.name, task.history) === null;
  }

  /** The first unusable data object of a backup or its base. It lists only their directories. */
  async findMissing(
    task: { readonly repository: string; readonly name: string; readonly base: string | undefined },
  ): Promise<string | null> {
    const repository = await this.#open(task.repository);
    for (const key of [keys.backupRecord(task), ...task.base ? [keys.backup(task.base)] : []]) {
      const backup = await repository.read(backupSchema, key);
      if (backup === null) return key;
      const listed = await ListedParts.of(repository.store, keys.backupDirectory(backup));
      const keyAt = (index: number) => repository.partKey(keys.backupData(backup), index);
      let index = 0;
      for (const part of backup.parts) {
        if (!listed.isUsable(keyAt(index), part)) return keyAt(index);
        index++;
      }
    }
    return null;
  }

  /** Lists, reads, writes and deletes. Returns the repository's ID, or null if there is none. */
  async test(
    { create, lacksKey = false }: { readonly create: boolean; readonly lacksKey?: boolean },
  ): Promise<string | null> {
    await requirePrerequisites(this.#settings);
    if (lacksKey) return null;
    const repository = await Repository.open(this.#settings, { create }).catch((error) => {
      if (error instanceof NoRepository) return null;
      throw error;
    });
    if (repository === null) return null;
    const { store, location, recipients } = repository;
    const { backups, segments } = await readCatalog(repository);
    // A failed setup may have created the repository with another key, which nothing has used.
    const [missing] = keysNeeded([...segments, ...backups].slice(-1), recipients);
    if (missing !== undefined) {
      throw new Error(`${location} is encrypted for ${missing}: give that key with --key-file`);
    }
    const key = `access-test-${crypto.randomUUID()}`;
    await store.put(key, new Uint8Array(1));
    await store.remove(key);
    return repository.id;
  }

  /** `storedBytes` is null if another member has stored this backup. `damaged` names a file. */
  async upload(task: JobParams & Omit<Upload, "onPart">): Promise<
    { storedBytes: number | null; isChecked: boolean } | { damaged: string }
  > {
    let storedBytes = 0;
    const onPart = (bytes: number) => void (storedBytes += bytes);
    const repository = await this.#open(task.repository, true);
    try {
      const { record, isChecked } = await uploadBackup(repository, { ...task, onPart }, {
        signal: this.#signal,
        report: (report) => this.#emit({ report }),
        progress: (progress) => this.#emit({ step: "upload", ...progress }),
      });
      return { storedBytes: record === null ? null : storedBytes, isChecked };
    } catch (error) {
      if (error instanceof DamagedPages) return { damaged: error.file };
      throw error;
    }
  }

  async drill(task: DrillTask): Promise<Drill> {
    return await runDrill({
      ...task,
      repository: await this.#open(task.repository, true),
      host: { mysqld: task.mysqld, variables: new Map(Object.entries(task.variables)) },
      memoryBytes: temporaryServerMemoryBytes,
      signal: this.#signal,
      reporter: {
        report: (report) => this.#emit({ report }),
        progress: (step, bytesDone, bytesTotal) => this.#emit({ step, bytesDone, bytesTotal }),
      },
    });
  }

  async applierError(
    task: Omit<JobParams, "name"> & { readonly node: string; readonly unapplied: string },
  ) {
    await recordApplierError(await this.#open(task.repository), task);
  }

  async removeDrill({ directory }: { readonly directory: string }): Promise<boolean> {
    return await removeRestore(directory);
  }

  /** Only `xenon backup setup --no-encryption` creates an unencrypted repository, through `test`. */
  #openAsLeader(create: boolean): Promise<Repository> {
    return Repository.open(this.#settings, { create, encryptedOnly: true, signal: this.#signal });
  }

  async #open(id: string, patient = false): Promise<Repository> {
    const repository = await Repository.open(this.#settings, { patient, signal: this.#signal });
    if (repository.id === id) return repository;
    throw new Error(
      `${repository.location} is a different repository here than on the primary: ` +
        "give all members the same [repository] url, and mount a directory on all of them",
    );
  }
}
