/**
 * Finds the server of this node among everything that runs here. Whoever answers at our address says where
 * its files are, and the process that works there is it. While nobody answers, the option files say it.
 */
import type { Answer, ReportedIdentity } from "./server_identity.ts";
import type { ServerPaths } from "./server_paths.ts";
import { findServer, type ServerProcess } from "./server_process.ts";

export interface FinderSettings {
  /** What the option files say now. */
  readonly written: () => Promise<ServerPaths>;
  /** Asks whoever answers at our address; null where there is none to ask. */
  readonly ask: (() => Promise<Answer>) | null;
  /** Told when the server that runs has other files than the option files say. */
  readonly warn: (sentence: string) => void;
}

/** A stranger's server is not bothered more often than this, nor is our own. */
const askAgainMs = 2_000;
/** Refused logins lock an account, so they become ever rarer. */
const refusedMsMax = 60_000;

/** The search for one server; it remembers what that server last said of itself. */
export class ServerFinder {
  readonly #settings: FinderSettings;
  /** What the last server of this host said that answered at our address. */
  #heard: ReportedIdentity | null = null;
  #answer: Answer = { kind: "silent" };
  #askAt = -Infinity;
  #refusedMs = askAgainMs;
  /** Where its process was last seen; its option file may be gone by now. */
  #seen: ServerPaths | null = null;
  /** The data folder that the option files named while the server worked in another one. */
  #misled: string | null = null;
  #stranger: string | null = null;
  /** Whoever searches meanwhile waits for the same answer: each refused login counts there. */
  #listening: Promise<void> | null = null;

  constructor(settings: FinderSettings) {
    this.#settings = settings;
  }

  /** Why what runs or answers there is not our server; null where the last search saw nothing of the kind. */
  get stranger(): string | null {
    return this.#stranger;
  }

  /** The log that the server named when it last answered. */
  get errorLog(): string | null {
    return this.#heard?.errorLog ?? null;
  }

  /** The log as the server named it when it last answered, else as its option files do. */
  async namedErrorLog(): Promise<string | null> {
    return (this.#heard ?? this.#seen ?? await this.#settings.written()).errorLog;
  }

  /** Where the server keeps its files: where it was last found, else as its option files say. */
  async paths(): Promise<ServerPaths> {
    return this.#seen ?? this.#heard ?? await this.#settings.written();
  }

  /** The process of our server, or null. */
  async find(): Promise<ServerProcess | null> {
    if (performance.now() >= this.#askAt) await this.#listen();
    this.#stranger = this.#foreigner();
    if (this.#stranger !== null) return null;
    const written = await this.#settings.written();
    const folders = new Map(
      [this.#heard, written, this.#seen].flatMap((paths) =>
        paths === null ? [] : [[paths.dataFolder, paths]]
      ),
    );
    for (const paths of folders.values()) {
      const holder = await findServer(paths);
      if (holder === null) continue;
      if (!("stranger" in holder)) {
        this.#seen = paths;
        return holder;
      }
      this.#stranger = `${holder.stranger}, ${JSON.stringify(paths.dataFolder)}`;
    }
    return null;
  }

  /** Rejects with the reason why no server may be started with these files now. */
  async checkStart(): Promise<void> {
    const { dataFolder } = await this.#settings.written();
    if (this.#heard !== null && this.#misled === dataFolder) {
      throw new Error(`Cannot start mysqld: ${misleading(this.#heard.dataFolder, dataFolder)}`);
    }
    await this.#listen();
    const because = this.#stranger ?? this.#foreigner() ?? somebody(this.#answer);
    if (because !== null) throw new Error(`Cannot start mysqld: ${because}`);
  }

  #listen(): Promise<void> {
    this.#listening ??= this.#ask().finally(() => this.#listening = null);
    return this.#listening;
  }

  async #ask(): Promise<void> {
    const answer = await this.#settings.ask?.() ?? { kind: "silent" };
    this.#answer = answer;
    const now = performance.now();
    if (answer.kind === "shut") {
      this.#askAt = now + this.#refusedMs;
      this.#refusedMs = Math.min(refusedMsMax, 2 * this.#refusedMs);
      return;
    }
    this.#refusedMs = askAgainMs;
    this.#askAt = answer.kind === "silent" ? now : now + askAgainMs;
    if (answer.kind === "server" && isOfThisHost(answer.is)) await this.#believe(answer.is);
  }

  async #believe(server: ReportedIdentity): Promise<void> {
    this.#heard = server;
    const { dataFolder } = await this.#settings.written();
    const misled = dataFolder === server.dataFolder ? null : dataFolder;
    if (misled !== null && misled !== this.#misled) {
      this.#settings.warn(misleading(server.dataFolder, misled));
    }
    this.#misled = misled;
  }

  /** A server of somewhere else that has our address, such as one in a container with a published port. */
  #foreigner(): string | null {
    if (this.#answer.kind !== "server" || isOfThisHost(this.#answer.is)) return null;
    const { hostname, dataFolder, address } = this.#answer.is;
    return `the server that answers at ${address} is none of this host's processes: it calls its host ` +
      `${JSON.stringify(hostname)} and works in ${JSON.stringify(dataFolder)} there; ` +
      "check mysql.host, mysql.port and mysql.socket";
  }
}

function somebody(answer: Answer): string | null {
  switch (answer.kind) {
    case "silent":
      return null;
    case "shut":
      return `somebody answers at its address already: ${answer.because}`;
    case "server":
      return `a server answers at ${answer.is.address} already`;
  }
}

function misleading(runs: string, written: string): string {
  return `the server that answered here works in ${
    JSON.stringify(runs)
  }, and its option file leads to ` +
    `${JSON.stringify(written)}: correct mysql.defaults-file or its datadir`;
}

/** The file with the server's UUID lies in its data folder. Who may not read it goes by the host's name. */
function isOfThisHost({ uuid, hostname, dataFolder }: ReportedIdentity): boolean {
  try {
    return Deno.readTextFileSync(`${dataFolder}/auto.cnf`).includes(uuid);
  } catch (error) {
    return !(error instanceof Deno.errors.NotFound) && hostname === Deno.hostname();
  }
}
