/** A single MySQL server whose archiving and backups the caller drives, without agents. For tests and benchmarks. */
import { Archiver, type RoundResult } from "../../backup/archive/archiver.ts";
import { backupName } from "../../backup/local/directory.ts";
import type { RestoreHost } from "../../backup/restore/run_restore.ts";
import { uploadBackup } from "../../backup/repository/backups.ts";
import { type Damage, noDamage } from "../../backup/repository/catalog.ts";
import type { BackupRecord } from "../../backup/repository/records.ts";
import type { Repository } from "../../backup/repository/repository.ts";
import { type ObservedSettings, observeSettings } from "../../backup/temporary/server_settings.ts";
import { describeResult, run, succeeded } from "../../lib/process.ts";
import type { Row } from "../../mysql/client/client.ts";
import { readStartVariables } from "../../mysql/server/server_location.ts";
import {
  connectAsRoot,
  type CreateSandbox,
  createSandbox,
  findFreePorts,
  openForWrites,
  removeSandbox,
  type Sandbox,
  startSandbox,
} from "../../sandbox/sandbox.ts";

const limits = { deadlineMs: 600_000 };
export const labCluster = "00000000-0000-4000-8000-000000000001";

export interface RoundOptions {
  /** The default is everything that the server has executed. */
  readonly committed?: string;
  readonly cluster?: string;
  readonly settings?: Readonly<Record<string, string>>;
  readonly forcedTerm?: number;
  readonly damage?: Damage;
}

export class ArchivedServer implements AsyncDisposable {
  readonly sandbox: Sandbox;
  readonly #archivers = new Map<Repository, Archiver>();
  #observed: ObservedSettings | undefined;
  static #lastBackupAt = 0;

  private constructor(sandbox: Sandbox) {
    this.sandbox = sandbox;
  }

  /** `prepare` may replace the data directory before the first start. */
  static async start(
    options: Pick<CreateSandbox, "mysqld" | "cacheDirectory" | "serverId" | "extraLines">,
    prepare?: (dataDirectory: string) => Promise<void>,
  ): Promise<ArchivedServer> {
    const directory = Deno.makeTempDirSync({ prefix: "xenon-lab-" });
    const sandbox = await createSandbox({ ...options, directory, port: findFreePorts(1)[0]! });
    const server = new ArchivedServer(sandbox);
    try {
      await prepare?.(sandbox.dataDirectory);
      await server.#start();
      return server;
    } catch (error) {
      await removeSandbox(sandbox);
      throw error;
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return removeSandbox(this.sandbox);
  }

  /** Runs the statements in one session, and returns the rows of the last one. */
  async sql(...statements: readonly string[]): Promise<readonly Row[]> {
    await using connection = await connectAsRoot(this.sandbox, limits.deadlineMs);
    let rows: readonly Row[] = [];
    for (const statement of statements) rows = await connection.query(statement, limits);
    return rows;
  }

  async executed(): Promise<string> {
    return String((await this.sql("SELECT @@GLOBAL.gtid_executed AS value"))[0]?.["value"]);
  }

  async localLog() {
    const executed = await this.executed();
    const logs = await this.sql("SHOW BINARY LOGS");
    const [row] = await this.sql("SELECT @@GLOBAL.gtid_purged AS value");
    const paths = logs.map((log) => `${this.sandbox.dataDirectory}/${log["Log_name"]}`);
    return { paths, executed, purged: String(row?.["value"]), server: await this.#observe() };
  }

  async #observe(): Promise<ObservedSettings> {
    await using connection = await connectAsRoot(this.sandbox, limits.deadlineMs);
    return this.#observed = await observeSettings(
      (sql) => connection.query(sql, limits),
      this.#observed,
    );
  }

  /** Archives until nothing is left, as the leader's agent would. */
  async archive(repository: Repository, options: RoundOptions = {}): Promise<RoundResult> {
    const archiver = this.#archivers.get(repository) ?? new Archiver(repository);
    this.#archivers.set(repository, archiver);
    const log = await this.localLog();
    const round = {
      leaseMs: 0,
      cluster: labCluster,
      forcedTerm: 0,
      committed: log.executed,
      damage: noDamage,
      ...options,
    };
    while (true) {
      const result = await archiver.round({ ...round, log, refresh: true });
      if (result !== null && !result.behind) return result;
    }
  }

  /** Copies the stopped server, which works with every MySQL series. Returns the name of the backup. */
  async backUp(
    repository: Repository,
    history = 1,
    given: Partial<Pick<BackupRecord, "name" | "source" | "serverUuid">> = {},
  ): Promise<string> {
    const { source = "lab", serverUuid } = given;
    const { directory, dataDirectory, server, version } = this.sandbox;
    const gtids = await this.executed();
    const { settings } = await this.#observe();
    await server.shutdown({ termMs: limits.deadlineMs });
    const path = `${directory}/backup`;
    await Deno.mkdir(path);
    const copied = await run(["cp", "-a", dataDirectory, `${path}/data`], limits);
    if (!succeeded(copied)) throw new Error(describeResult(copied));
    for await (const { name } of Deno.readDir(`${path}/data`)) {
      if (/^binlog\.|-relay-bin\.|auto\.cnf$/.test(name)) await Deno.remove(`${path}/data/${name}`);
    }
    const now = new Date().toISOString();
    const origin = { method: "clone", serverVersion: version.text, source } as const;
    const facts = { format: 1, ...origin, gtids, startedAt: now, endedAt: now } as const;
    ArchivedServer.#lastBackupAt = Math.max(Date.now(), ArchivedServer.#lastBackupAt + 1_000);
    const name = given.name ?? backupName(new Date(ArchivedServer.#lastBackupAt));
    const upload = { path, facts, name, history, serverUuid, server: settings, onPart: () => {} };
    const control = { signal: new AbortController().signal, report() {}, progress() {} };
    await uploadBackup(repository, upload, control);
    await Deno.remove(path, { recursive: true });
    await this.#start();
    return name;
  }

  async restart(): Promise<void> {
    await this.sandbox.server.shutdown({ termMs: limits.deadlineMs });
    await this.#start();
  }

  async #start(): Promise<void> {
    this.#observed = undefined;
    await startSandbox(this.sandbox, limits);
    await openForWrites(this.sandbox);
  }
}

export async function labRestoreHost(mysqld: string): Promise<RestoreHost> {
  return { mysqld, variables: await readStartVariables({ mysqld, args: ["--no-defaults"] }) };
}
