/**
 * Caches one initialized data directory (about 80 MB) for the scratch server. Initializing delays a
 * clone by seconds; copying the template is almost instant.
 */
import { run, succeeded } from "../../lib/process.ts";
import type { CloneOffer } from "./offer.ts";
import type { Directories, Owner } from "../ports.ts";

export interface TemplateOptions {
  /** The agent's state directory. */
  readonly parent: string;
  readonly directories: Directories;
  /** The version of this host's mysqld. */
  readonly version: string;
  readonly owner: Owner;
  readonly offer: CloneOffer;
}

const copyMs = 60_000;
/** The agent's state is on the same disk, so the template is kept only if this much is free. */
const spareBytes = 1024 ** 3;

/**
 * Caches one initialised data directory, so that the next scratch server starts from a copy of it.
 */
export class ScratchTemplate {
  readonly #options: TemplateOptions;
  /** Holds the one cached template. */
  readonly #directory: string;

  constructor(options: TemplateOptions) {
    this.#options = options;
    this.#directory = `${options.parent}/scratch-template`;
  }

  /** Copies the template to `data`; false if there is none for this version and these settings. */
  async take(data: string): Promise<boolean> {
    const own = `${this.#directory}/${await this.#name()}`;
    if (await this.#options.directories.list(own) === null) return false;
    return await copied(own, data);
  }

  /** Caches a copy of `data`. Failures are ignored: they only slow down the next clone. */
  async keep(data: string): Promise<void> {
    const unfinished = `${this.#directory}.new`;
    try {
      if (await this.#options.directories.freeBytes(this.#options.parent) < spareBytes) return;
      await this.#remove(unfinished);
      await Deno.mkdir(unfinished, { mode: 0o700 });
      if (!await copied(data, `${unfinished}/${await this.#name()}`)) return;
      await this.forget();
      await Deno.rename(unfinished, this.#directory);
    } catch {
      // A full or failing state disk is reported elsewhere.
    } finally {
      await this.#remove(unfinished).catch(() => {});
    }
  }

  /** Removes the cached template. */
  forget(): Promise<void> {
    return this.#remove(this.#directory);
  }

  async #remove(path: string): Promise<void> {
    if (await this.#options.directories.list(path) !== null) {
      await Deno.remove(path, { recursive: true });
    }
  }

  /** A hash of everything that initialization depends on. */
  async #name(): Promise<string> {
    const { version, owner, offer } = this.#options;
    const { pageSize, dataFilePath, characterSet, collation } = offer;
    const facts = [version, owner.uid, pageSize, dataFilePath, characterSet, collation];
    const text = new TextEncoder().encode(JSON.stringify(facts));
    return new Uint8Array(await crypto.subtle.digest("SHA-256", text)).toHex();
  }
}

async function copied(from: string, to: string): Promise<boolean> {
  const command = ["cp", "-a", "--reflink=auto", "--", from, to];
  return succeeded(await run(command, { deadlineMs: copyMs }));
}
