/** Real backups of made-up files, with a synthetic binary log, for tests that need no MySQL. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { dirname } from "node:path";
import { contentsOf } from "../../../agent/operations/backup/overview.ts";
import { maintain } from "../../../backup/archive/maintenance.ts";
import { walk } from "../../../backup/files/trees.ts";
import { backupName } from "../../../backup/local/directory.ts";
import { downloadBackup, type Upload, uploadBackup } from "../../../backup/repository/backups.ts";
import { hashedBytes } from "../../../backup/repository/block_hashes.ts";
import { withDamage } from "../../../backup/repository/catalog.ts";
import { findDamage, readCatalog } from "../../../backup/repository/catalog_reader.ts";
import { type BackupRecord, sha256Of } from "../../../backup/repository/records.ts";
import { Repository } from "../../../backup/repository/repository.ts";
import type { RetentionPolicy } from "../../../backup/repository/retention.ts";
import type { Location, RepositorySettings } from "../../../backup/repository/settings.ts";
import { SafetyError } from "../../../sandbox/safety.ts";
import { SyntheticPrimary } from "../../lab/synthetic_primary.ts";
import { TemporaryDirectory } from "../support/lab.ts";
import { shell } from "./repository_steps.ts";

export const keepOne = { keepCount: 1, keepDays: 0 };

export class SyntheticBackups implements Disposable {
  readonly primary = new SyntheticPrimary(Date.now());
  readonly directory = this.primary.directory;
  readonly settings: RepositorySettings;
  /** The content of the next backup, by path. */
  readonly files = new Map<string, Uint8Array>();
  /** The checksums of the files of each backup, by its name. */
  readonly #expected = new Map<string, string>();
  #contents = 0;

  private constructor(location?: Location) {
    location ??= { kind: "directory", path: `${this.directory}/repository` };
    this.settings = { location, keyFile: `${this.directory}/key`, bytesPerSecond: 0 };
  }

  /** A new, encrypted repository after its first maintenance. The default is a directory. */
  static async start(location?: Location, at = Date.now()): Promise<SyntheticBackups> {
    const scene = new SyntheticBackups(location);
    scene.primary.now = at;
    await shell(`cd ${scene.directory}; mkdir repository; age-keygen -o key`, "");
    scene.files.set("shop/orders", scene.content(80 * hashedBytes));
    await scene.primary.addPieces(await Repository.open(scene.settings, { create: true }), 1);
    await scene.maintain(keepOne);
    return scene;
  }

  [Symbol.dispose](): void {
    this.primary[Symbol.dispose]();
  }

  open(): Promise<Repository> {
    return Repository.open(this.settings);
  }

  /** Incompressible, different at each call, and the same in each run. */
  content(bytes: number): Uint8Array {
    if (bytes === 0) return new Uint8Array();
    return createHash("shake128", { outputLength: bytes }).update(`${++this.#contents}`).digest();
  }

  /** Archives a transaction first. */
  async backUp(
    options: Partial<Upload> & { readonly source?: string } = {},
    repository?: Repository,
  ): Promise<BackupRecord> {
    await this.primary.addPieces(await this.open(), 1);
    using copy = new TemporaryDirectory();
    for (const [name, content] of this.files) {
      Deno.mkdirSync(dirname(`${copy.path}/data/${name}`), { recursive: true });
      Deno.writeFileSync(`${copy.path}/data/${name}`, content);
    }
    const at = new Date(this.primary.now);
    const name = backupName(at);
    this.#expected.set(name, await checksumsIn(copy.path));
    const facts = {
      format: 1,
      method: "clone",
      serverVersion: "8.4.0",
      source: options.source ?? "a",
      gtids: this.primary.executed,
      startedAt: at.toISOString(),
      endedAt: at.toISOString(),
    } as const;
    const upload = { path: copy.path, facts, name, history: 1, onPart() {}, ...options };
    const control = { signal: new AbortController().signal, report() {}, progress() {} };
    const { record } = await uploadBackup(repository ?? await this.open(), upload, control);
    return record ?? assert.fail(`${upload.name} exists`);
  }

  async maintain(policy: RetentionPolicy, repository?: Repository): Promise<readonly string[]> {
    const options = { history: 1, policy, now: this.primary.now };
    const { error, expired } = await maintain(repository ?? await this.open(), options);
    if (error !== null) throw new Error(error);
    return expired;
  }

  /** What `backup list` shows. */
  async list() {
    const repository = await this.open();
    const listed = await readCatalog(repository);
    const damage = await findDamage(repository, listed);
    const catalog = withDamage(listed, damage);
    return { ...contentsOf(catalog), catalog, damage };
  }

  async assertRestores(
    name: string,
    options: { readonly repository?: Repository; readonly cache?: string } = {},
  ): Promise<void> {
    const { repository = await this.open(), cache } = options;
    using into = new TemporaryDirectory();
    await downloadBackup(repository, { name, into: into.path, cache, onPart() {} });
    await this.assertHolds(into.path, name);
  }

  async assertHolds(directory: string, name: string): Promise<void> {
    if (await checksumsIn(directory) === this.#expected.get(name)) return;
    throw new SafetyError(`The restored files of ${name} differ from the copy`);
  }
}

async function checksumsIn(directory: string): Promise<string> {
  const lines = await Array.fromAsync(walk(`${directory}/data`), ({ path, entry }) => {
    const checksum = entry.isFile ? sha256Of(Deno.readFileSync(path)) : "directory";
    return `${path.slice(directory.length)} ${checksum}`;
  });
  return lines.sort().join("\n");
}

/** Runs `before` ahead of each write and each removal. */
export function beforeChanges(
  repository: Repository,
  before: (key: string) => void | Promise<void>,
): Repository {
  const { store } = repository;
  const put = store.put.bind(store);
  const remove = store.remove.bind(store);
  store.put = async (key, ...rest) => {
    await before(key);
    return await put(key, ...rest);
  };
  store.remove = async (key) => {
    await before(key);
    await remove(key);
  };
  return repository;
}
