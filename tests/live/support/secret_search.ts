/** Searches for secrets in the command lines, files and output of a test cluster. */
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import type { Cluster } from "../../../sandbox/cluster.ts";

/** MySQL itself keeps the replication password in mysql.slave_master_info, and so in every copy of its data. */
const mysqlStorage =
  /\/data\/(\.xenon-old-\d+\/)?(mysql\.ibd|undo_\d+|#ib_.*\.dblwr|#innodb_redo\/.*)$/;

export class SecretSearch implements Disposable {
  /** Command output and HTTP replies. */
  readonly texts = new Set<string>();
  readonly #cluster: Cluster;
  readonly #commandLines = new Set<string>();
  readonly #sampler = setInterval(() => this.#sample(), 100);

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  /** `homes` matches the paths of the files that are meant to contain secrets. */
  assertAbsent(secrets: Readonly<Record<string, string>>, homes: RegExp): void {
    const lines = [...this.#commandLines];
    assert.ok(lines.some((line) => line.includes("rebuildme")), "the sampler sees the commands");
    const found: string[] = [];
    const search = (place: string, text: string) => {
      for (const [name, secret] of Object.entries(secrets)) {
        assert.ok(secret.length >= 16, name);
        if (name === "the replication password" && mysqlStorage.test(place)) continue;
        if (text.includes(secret)) found.push(`${name} in ${place}`);
      }
    };
    search("a command line or an environment", lines.join("\n"));
    search("an answer", [...this.texts].join("\n"));
    for (const path of filesBelow(this.#cluster.directory)) {
      if (homes.test(path)) assert.equal((Deno.statSync(path).mode ?? 0) & 0o077, 0, path);
      else search(path, readOrEmpty(path));
    }
    assert.deepEqual(found, []);
  }

  [Symbol.dispose](): void {
    clearInterval(this.#sampler);
  }

  /** Follows the descendants of this process: commands, agents, and what the agents start. */
  #sample(pid = String(Deno.pid)): void {
    for (const task of namesIn(`/proc/${pid}/task`)) {
      for (const child of readOrEmpty(`/proc/${pid}/task/${task}/children`).match(/\d+/g) ?? []) {
        this.#commandLines.add(readOrEmpty(`/proc/${child}/cmdline`));
        this.#commandLines.add(readOrEmpty(`/proc/${child}/environ`));
        if (!readOrEmpty(`/proc/${child}/cmdline`).includes("--defaults-file")) this.#sample(child);
      }
    }
  }
}

function* filesBelow(directory: string): Iterable<string> {
  for (const { name, isFile, isDirectory } of Deno.readDirSync(directory)) {
    if (isFile) yield `${directory}/${name}`;
    if (isDirectory) yield* filesBelow(`${directory}/${name}`);
  }
}

function namesIn(directory: string): readonly string[] {
  try {
    return Array.from(Deno.readDirSync(directory), ({ name }) => name);
  } catch {
    // The process has ended.
    return [];
  }
}

function readOrEmpty(path: string): string {
  try {
    return Buffer.from(Deno.readFileSync(path)).toString("latin1");
  } catch (error) {
    // A process can end, and a temporary file can disappear, at any time.
    if (path.startsWith("/proc/") || error instanceof Deno.errors.NotFound) return "";
    throw error;
  }
}
