/** A backup and an empty host in temporary directories, for restore tests. */
import { createHash } from "node:crypto";
import { type Inspection, plainInventory } from "../../backup/physical/inventory.ts";
import { packTableList } from "../../backup/physical/table_list.ts";
import { encodeManifest, type Manifest } from "../../backup/local/manifest.ts";
import type { ClusterState, Host, JobTask, LocalNode } from "../../backup/job/ports.ts";
import { realDirectories } from "../../backup/files/real_directories.ts";
import { bytesOf, walk } from "../../backup/files/trees.ts";
import type { RestoreOptions } from "../../backup/local/restore_checks.ts";

const uuid = "3e11fa47-71ca-11e1-9e33-c80aa9429562";
const name = "2026-01-02T03-04-05Z";

/** A backup, and a host that has no data. */
export class RestoreFixture implements Disposable {
  /** An operator has run "mysql stop". */
  isShutDown = true;
  readonly path = Deno.makeTempDirSync({ prefix: "xenon-restore-" });
  readonly data = `${this.path}/host/data`;
  readonly backup = `${this.path}/backups/${name}`;
  readonly done: string[] = [];
  local: Partial<LocalNode> = {};
  cluster: Partial<ClusterState> = {};
  inspection: Inspection = { inventory: plainInventory, unreadable: [] };
  checkPages = () => Promise.resolve();
  startServer = () => Promise.resolve();

  constructor() {
    Deno.mkdirSync(this.data, { recursive: true });
    Deno.mkdirSync(`${this.backup}/data/mysql`, { recursive: true });
    Deno.writeTextFileSync(`${this.backup}/data/ibdata1`, "data");
    Deno.writeTextFileSync(`${this.backup}/data/a b.ibd`, "more data");
  }

  async describe(change: Partial<Manifest> = {}): Promise<this> {
    const contents = await contentsOf(`${this.backup}/data`);
    const manifest: Manifest = {
      format: 1,
      method: "clone",
      serverVersion: "8.0.36",
      source: "donor:8801",
      gtids: `${uuid}:1-5`,
      startedAt: "2026-01-02T03:04:05Z",
      endedAt: "2026-01-02T03:05:05Z",
      ...contents,
      ...change,
    };
    Deno.writeTextFileSync(`${this.backup}/manifest.json`, encodeManifest(manifest));
    return this;
  }

  /** Writes a file into the data directory. */
  write(name: string, text: string): void {
    Deno.writeTextFileSync(`${this.data}/${name}`, text);
  }

  rewriteManifest(change: (text: string) => string): void {
    const path = `${this.backup}/manifest.json`;
    Deno.writeTextFileSync(path, change(Deno.readTextFileSync(path)));
  }

  names(directory = this.data): readonly string[] {
    return [...Deno.readDirSync(directory)].map((entry) => entry.name).sort();
  }

  get options(): RestoreOptions {
    return {
      host: this.#host,
      directories: realDirectories,
      ticker: { now: () => 0, wait: () => Promise.resolve() },
      serverVersion: () => Promise.resolve("8.0.36"),
      date: () => 0,
    };
  }

  get #host(): Host {
    const note = (what: string) => () => Promise.resolve(void this.done.push(what));
    return {
      self: "self:8801",
      local: () => ({
        role: "FOLLOWER",
        alive: false,
        running: false,
        follows: false,
        caughtUp: false,
        position: null,
        executed: "",
        onlyCopy: null,
        message: "",
        ...this.local,
      }),
      cluster: () =>
        Promise.resolve({
          leader: null,
          member: false,
          members: [],
          voters: [],
          quorum: 0,
          ...this.cluster,
        }),
      announceStop: () => Promise.resolve(null),
      suspendWrites: () => Promise.resolve(),
      awaitFullCount: () => Promise.resolve(),
      recordBound: () => Promise.resolve(),
      dataBytes: () => Promise.resolve(null),
      checkPages: () => this.checkPages(),
      fixedSettings: () => Promise.resolve(null),
      inventory: () => Promise.resolve(null),
      donorTables: () => Promise.resolve(packTableList([])),
      tables: () => Promise.resolve([]),
      forgetShutdown: () => Promise.resolve(void (this.isShutDown = false)),
      inspect: () => Promise.resolve(this.inspection),
      variables: () => Promise.resolve(new Map([["datadir", this.data]])),
      stopServer: note("stop"),
      startServer: async () => {
        this.done.push("start");
        await this.startServer();
      },
      serverRuns: () => Promise.resolve(false),
      pollNow: () => {},
      executed: () => Promise.resolve(`${uuid}:1-5`),
      forgetSource: note("forget"),
      setPurged: note("purge"),
      whyItDied: () => "it said nothing",
      forcedShutdown: () => Promise.resolve(null),
      saveTransactions: () => Promise.reject(new Error("not asked for")),
    };
  }

  [Symbol.dispose](): void {
    Deno.removeSync(this.path, { recursive: true });
  }
}

/** A job that records its checkpoints. */
export function task(fixture: RestoreFixture, change: Partial<JobTask> = {}) {
  const checkpoints: unknown[] = [];
  const controlReason: (string | null)[] = [];
  const job: JobTask = {
    number: 7,
    request: { from: `${fixture.path}/backups` },
    checkpoint: null,
    resumed: false,
    signal: new AbortController().signal,
    agentIsStopping: () => false,
    report: () => {},
    progress: () => {},
    save: (step) => {
      checkpoints.push(step.checkpoint);
      controlReason.push(step.controlReason ?? null);
      return Promise.resolve();
    },
    ...change,
  };
  return { job, checkpoints, controlReason };
}

/** The entries of a manifest for this tree. */
export async function contentsOf(
  directory: string,
): Promise<Pick<Manifest, "folders" | "files" | "bytes">> {
  const entries = await Array.fromAsync(walk(directory));
  const names = (kind: "isFile" | "isDirectory") =>
    entries.filter(({ entry }) => entry[kind]).map(({ path }) => path.slice(directory.length + 1))
      .sort();
  const files = names("isFile").map((path) => {
    const content = Deno.readFileSync(`${directory}/${path}`);
    return {
      path,
      bytes: content.length,
      sha256: createHash("sha256").update(content).digest("hex"),
    };
  });
  return { folders: names("isDirectory"), files, bytes: bytesOf(files) };
}
