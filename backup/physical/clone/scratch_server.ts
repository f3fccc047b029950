/**
 * The "scratch" server: the empty temporary server that receives a clone. It is needed because the
 * host's real server may be broken or not exist yet.
 */
import { run, succeeded } from "../../../lib/process.ts";
import { versionOf } from "../../../mysql/server/server.ts";
import { cloneLibrary } from "../../../mysql/server/server_directories.ts";
import { readOnlyStartOptions } from "../../../mysql/server/start_options.ts";
import { realDirectories } from "../../files/real_directories.ts";
import { syncDirectory } from "../../files/trees.ts";
import { withoutDirectories } from "../fixed_settings.ts";
import type { Owner } from "../../files/directories.ts";
import type { Isolation } from "../../temporary/isolation.ts";
import {
  emptyServerMs,
  initializeServer,
  TemporaryServer,
  type TemporaryServerOptions,
} from "../../temporary/server.ts";
import type { CloneOffer } from "./offer.ts";

export interface ScratchOptions
  extends Pick<TemporaryServerOptions, "mysqld" | "workDirectory" | "owner"> {
  /** The agent's state directory, which caches the template. */
  readonly stateDirectory: string;
  readonly offer: CloneOffer;
  readonly isolation: Pick<Isolation, "options" | "manifest">;
  /** `host:port` of the donor's MySQL. */
  readonly donor: string;
  readonly signal: AbortSignal;
}

const memoryBytes = 64 * 2 ** 20;
/** Keyring plugins must be loaded before InnoDB starts. */
const earlyLibrary = /^keyring_(encrypted_)?file\.so$/;

/** The first start on a host initializes a data directory, which takes several seconds. */
export async function startScratchServer(scratch: ScratchOptions): Promise<TemporaryServer> {
  const { owner, offer, isolation } = scratch;
  const version = await versionOf(scratch.mysqld);
  const template = new ScratchTemplate({
    parent: scratch.stateDirectory,
    version: version.text,
    owner,
    offer,
  });
  const dataDirectory = `${scratch.workDirectory}/scratch`;
  const withOptions = (more: readonly string[]): TemporaryServerOptions => {
    const options = [...recipientOptions(offer, scratch.donor), ...isolation.options, ...more];
    return { ...scratch, dataDirectory, memoryBytes, options };
  };
  const start = async () => {
    if (isolation.manifest !== null) {
      await realDirectories.write(`${dataDirectory}/mysqld.my`, isolation.manifest, owner);
    }
    return await TemporaryServer.start({
      ...withOptions(readOnlyStartOptions(version, offer.libraries.join(";"))),
      version,
      account: { user: "root", password: "" },
      deadlineMs: emptyServerMs,
    });
  };
  // Without nosync, half of the time goes to syncs that queue behind the old server's shutdown writes.
  // The run that receives the clone uses the default method, because the clone must be durable.
  return await template.start(withOptions(["--innodb-flush-method=nosync"]), start);
}

/** The server's own data is discarded, so durability is turned off. */
export function recipientOptions(offer: CloneOffer, donor: string): readonly string[] {
  // Loading a plugin twice is an error.
  const libraries = [...new Set([cloneLibrary, ...offer.libraries])];
  return [
    "--performance-schema=ON",
    // Only the clone's progress is read. Allocating these tables slows the start down.
    "--performance-schema-digests-size=0",
    "--performance-schema-error-size=0",
    ...["waits", "stages", "statements", "transactions"].map((events) =>
      `--performance-schema-events-${events}-history-long-size=0`
    ),
    // CLONE refuses a recipient in which one of the next five differs.
    `--innodb-page-size=${offer.pageSize}`,
    `--innodb-data-file-path=${withoutDirectories(offer.dataFilePath)}`,
    `--character-set-server=${offer.characterSet}`,
    `--character-set-filesystem=${offer.fileNameCharacterSet}`,
    `--collation-server=${offer.collation}`,
    "--innodb-doublewrite=OFF",
    "--innodb-flush-log-at-trx-commit=0",
    "--loose-innodb-redo-log-capacity=64M",
    ...libraries.filter((library) => /^[\w.-]+$/.test(library)).map((library) =>
      `--${earlyLibrary.test(library) ? "early-plugin-load" : "plugin-load-add"}=${library}`
    ),
    `--loose-clone-valid-donor-list=${donor}`,
  ];
}

interface TemplateOptions {
  /** One process uses it at a time. */
  readonly parent: string;
  /** The version of this host's mysqld. */
  readonly version: string;
  readonly owner: Owner;
  /** Absent for MySQL's default settings. */
  readonly offer?: CloneOffer;
}

const copyMs = 60_000;
/** The agent's state is on the same disk, so the template is kept only if this much is free. */
const spareBytes = 1024 ** 3;

/**
 * Caches one initialized data directory (about 80 MB). Initializing delays a clone by seconds;
 * copying the template is almost instant.
 */
export class ScratchTemplate {
  readonly #options: TemplateOptions;
  /** Holds the one cached template. */
  readonly #directory: string;

  constructor(options: TemplateOptions) {
    this.#options = options;
    this.#directory = `${options.parent}/scratch-template`;
  }

  /** Runs `start` on a copy of the template, or else on a directory that `empty` initializes. */
  async start(
    empty: TemporaryServerOptions,
    start: () => Promise<TemporaryServer>,
  ): Promise<TemporaryServer> {
    const { dataDirectory, signal } = empty;
    if (await this.take(dataDirectory)) {
      try {
        signal?.throwIfAborted();
        return await start();
      } catch {
        signal?.throwIfAborted();
        // Whatever the cause, initializing again takes only seconds.
        await this.forget();
      }
    }
    await realDirectories.removeTree(dataDirectory);
    await initializeServer(empty);
    await realDirectories.removeFile(`${dataDirectory}/auto.cnf`);
    await this.keep(dataDirectory);
    signal?.throwIfAborted();
    return await start();
  }

  /** Copies the template to `data`; false if there is none for this version and these settings. */
  async take(data: string): Promise<boolean> {
    const own = `${this.#directory}/${await this.#name()}`;
    // Another user may have made it.
    if (await realDirectories.list(own).catch(() => null) === null) return false;
    return await copied(own, data);
  }

  /** Caches a copy of `data`. Failures are ignored: they only slow down the next clone. */
  async keep(data: string): Promise<void> {
    const unfinished = `${this.#directory}.new`;
    try {
      if (await realDirectories.freeBytes(this.#options.parent) < spareBytes) return;
      await this.#remove(unfinished);
      // The server's user must be able to use a template that root has made.
      await realDirectories.make(unfinished, this.#options.owner);
      if (!await copied(data, `${unfinished}/${await this.#name()}`)) return;
      // After a power loss, mysqld could hang on an incomplete file instead of failing.
      await syncDirectory(unfinished, { deep: true });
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
    if (await realDirectories.list(path) !== null) {
      await Deno.remove(path, { recursive: true });
    }
  }

  /** A hash of everything that initialization depends on. */
  async #name(): Promise<string> {
    const { version, owner, offer } = this.#options;
    const { pageSize, dataFilePath, characterSet, collation } = offer ?? {};
    const facts = [version, owner.uid, pageSize, dataFilePath, characterSet, collation];
    const text = new TextEncoder().encode(JSON.stringify(facts));
    return new Uint8Array(await crypto.subtle.digest("SHA-256", text)).toHex();
  }
}

async function copied(from: string, to: string): Promise<boolean> {
  const command = ["cp", "-a", "--reflink=auto", "--", from, to];
  return succeeded(await run(command, { deadlineMs: copyMs }));
}
