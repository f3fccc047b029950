/** Shared by the tests of point-in-time recovery that run without agents. */
import { cacheDirectory } from "../../lab/checkout.ts";
import { type PlanRequest, planRestore } from "../../../backup/restore/plan.ts";
import { removeRestore } from "../../../backup/restore/restore_state.ts";
import { type RestoreOptions, runRestore } from "../../../backup/restore/run_restore.ts";
import type { Target } from "../../../backup/restore/target.ts";
import { Repository } from "../../../backup/repository/repository.ts";
import { connectToRestored } from "../../../backup/restore/replay_server.ts";
import { ArchivedServer, labRestoreHost } from "../../lab/archived_server.ts";
import { dialectOf, sourceKeyword } from "../../../mysql/sql/dialect.ts";

export const latest: Target = { kind: "latest" };

/** Owns servers, repositories and restores, and removes them all at the end. */
export class RecoveryLab implements AsyncDisposable {
  readonly directory = Deno.makeTempDirSync({ prefix: "xenon-lab-" });
  readonly mysqld: string;
  readonly #resources = new AsyncDisposableStack();
  #count = 0;

  constructor(mysqld: string) {
    this.mysqld = mysqld;
    this.#resources.defer(() => Deno.remove(this.directory, { recursive: true }));
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#resources.disposeAsync();
  }

  async server(prepare?: (dataDirectory: string) => Promise<void>): Promise<ArchivedServer> {
    const options = { mysqld: this.mysqld, cacheDirectory, serverId: ++this.#count };
    return this.#resources.use(await ArchivedServer.start(options, prepare));
  }

  /** A server that starts on a restored data directory. */
  restoredServer(repository: Repository, target: Target): Promise<ArchivedServer> {
    return this.server(async (directory) => {
      await Deno.remove(directory, { recursive: true });
      await this.run({ repository, request: requestFor(target), result: "datadir", directory });
    });
  }

  /** Its backups are full ones, unless the test turns differential backups on. */
  async repository(): Promise<Repository> {
    const path = await Deno.makeTempDir({ dir: this.directory });
    const settings = {
      location: { kind: "directory", path },
      keyFile: null,
      bytesPerSecond: 0,
    } as const;
    const repository = await Repository.open(settings, { create: true });
    await repository.setDifferentials(false);
    return repository;
  }

  /** A directory whose temporary server is removed at the end at the latest. */
  restoreDirectory(): string {
    const directory = `${this.directory}/restore-${++this.#count}`;
    this.#resources.defer(async () => void await removeRestore(directory));
    return directory;
  }

  async run(
    options: Pick<RestoreOptions, "repository" | "request" | "directory"> & Partial<RestoreOptions>,
  ) {
    return await runRestore({
      result: "server",
      host: await labRestoreHost(this.mysqld),
      memoryBytes: 64 * 2 ** 20,
      signal: new AbortController().signal,
      reporter: { planned: () => {}, report: () => {}, progress: () => {} },
      ...options,
    });
  }

  async restore(repository: Repository, target: Target) {
    const directory = this.restoreDirectory();
    const clientFile = await this.run({ repository, request: requestFor(target), directory });
    return {
      ...restoredAt(clientFile!),
      [Symbol.asyncDispose]: async () => void await removeRestore(directory),
    };
  }
}

export function restoredAt(clientFile: string) {
  return { id: "the restored server", root: () => connectToRestored(clientFile) };
}

export function requestFor(target: Target): PlanRequest {
  return { target, history: null, backup: null };
}

export function plan(repository: Repository, target: Target) {
  return planRestore(repository, requestFor(target));
}

/** Copies everything that `source` has by replication, and then stops replicating. */
export async function catchUp(replica: ArchivedServer, source: ArchivedServer): Promise<void> {
  const { version } = replica.sandbox;
  const dialect = dialectOf(version);
  const word = sourceKeyword(version);
  await replica.sql(
    `CHANGE ${word === "SOURCE" ? "REPLICATION SOURCE" : word} TO ${word}_HOST = '127.0.0.1', ` +
      `${word}_PORT = ${source.sandbox.port}, ${word}_USER = 'root', ${word}_AUTO_POSITION = 1`,
    dialect.startReplica,
    `SELECT WAIT_FOR_EXECUTED_GTID_SET('${await source.executed()}', 120)`,
    dialect.stopReplica,
    dialect.resetReplicaAll,
  );
}

export const createTable = [
  "CREATE DATABASE shop",
  "CREATE TABLE shop.orders (id INT AUTO_INCREMENT PRIMARY KEY, note TEXT)",
];

/** One transaction for each row. */
export function inserts(count: number, bytes = 36): readonly string[] {
  return Array(count).fill(
    `INSERT INTO shop.orders (note) VALUES (RPAD(UUID(), ${bytes}, UUID()))`,
  );
}

/** A resumed restore has the same result as a new one. */
// deno-lint-ignore xenon/no-prose-pattern -- only this line tells them apart
export const resumedRestore = /Continuing the interrupted restore/;
