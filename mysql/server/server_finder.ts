/**
 * Finds this node's server among the processes of the host. The server at the configured address
 * reports its data directory, and the process working there is the one. If no server responds, the
 * option files determine the directory.
 */
import { below, errorLogBelow, type ServerPaths } from "./server_paths.ts";
import { isPackageSocket } from "./choose_process.ts";
import { findServer, type ServerProcess } from "./server_process.ts";
import type { Endpoint } from "../client/client.ts";
import { DatabaseError } from "../client/client_error.ts";
import { backoffMs } from "../../lib/backoff.ts";
import { messageOf } from "../../lib/text.ts";
import { takesConnections } from "./reach.ts";
import { type Query, text } from "../sql/rows.ts";
import { within } from "../../lib/real_clock.ts";

export interface FinderSettings {
  /** The paths according to the current option files. */
  readonly written: () => Promise<ServerPaths>;
  /** Queries the server at the configured address; null if there is no account to do so. */
  readonly ask: (() => Promise<IdentityResult>) | null;
  /** Called if the running server's paths differ from the option files. */
  readonly warn: (message: string) => void;
}

/** The minimum interval between queries. */
const askAgainMs = 2_000;
/** Refused logins can lock an account, so they back off. */
const afterRefusal = { firstMs: askAgainMs, maxMs: 60_000 };

/** Remembers what the server last reported. */
export class ServerFinder {
  readonly #settings: FinderSettings;
  /** The last report from a local server at the configured address. */
  #reported: ReportedIdentity | null = null;
  #answer: IdentityResult = { kind: "unreachable" };
  /** Decided when the answer arrives, because a rebuild may replace the server's files soon after. */
  #remoteServer: string | null = null;
  #askAt = -Infinity;
  #refusals = 0;
  /** The paths at which the process was last found. Its option file may since have been removed. */
  #lastFound: ServerPaths | null = null;
  /** The data directory in the option files, if the running server uses another. */
  #mismatch: string | null = null;
  #foreignServer: string | null = null;
  #foreignPid = 0;
  /** Concurrent searches share one query, because every refused login counts toward a lockout. */
  #querying: Promise<void> | null = null;

  constructor(settings: FinderSettings) {
    this.#settings = settings;
  }

  /** Describes a foreign server that the last search found; otherwise null. */
  get foreignServer(): string | null {
    return this.#foreignServer;
  }

  /** The foreign process that the last search found in the data directory; otherwise 0. */
  get foreignPid(): number {
    return this.#foreignPid;
  }

  /** The error log that the server last reported. */
  get errorLog(): string | null {
    return this.#reported?.errorLog ?? null;
  }

  /** The error log that the server last reported, or else the one in its option files. */
  async namedErrorLog(): Promise<string | null> {
    return (this.#reported ?? this.#lastFound ?? await this.#settings.written()).errorLog;
  }

  /** The paths at which the server was last found, or else those in its option files. */
  async paths(): Promise<ServerPaths> {
    return this.#lastFound ?? this.#reported ?? await this.#settings.written();
  }

  /** The process of this node's server, or null. */
  async find(): Promise<ServerProcess | null> {
    if (performance.now() >= this.#askAt) await this.#query();
    this.#foreignServer = this.#remoteServer;
    this.#foreignPid = 0;
    if (this.#foreignServer !== null) return null;
    const written = await this.#settings.written();
    const directories = new Map(
      [this.#reported, written, this.#lastFound].flatMap((paths) =>
        paths === null ? [] : [[paths.dataDirectory, paths]]
      ),
    );
    for (const paths of directories.values()) {
      const holder = await findServer(paths);
      if (holder === null) continue;
      if (!("foreignServer" in holder)) {
        this.#lastFound = paths;
        return holder;
      }
      this.#foreignPid = holder.pid;
      this.#foreignServer = `${holder.foreignServer}, ${JSON.stringify(paths.dataDirectory)}`;
    }
    return null;
  }

  /** Rejects with the reason if starting a server now would be unsafe. */
  async checkStart(): Promise<void> {
    const { dataDirectory } = await this.#settings.written();
    if (this.#reported !== null && this.#mismatch === dataDirectory) {
      throw new Error(
        `Cannot start mysqld: ${mismatchMessage(this.#reported.dataDirectory, dataDirectory)}`,
      );
    }
    await this.#query();
    const reason = this.#foreignServer ?? this.#remoteServer ?? addressInUse(this.#answer);
    if (reason !== null) throw new Error(`Cannot start mysqld: ${reason}`);
  }

  #query(): Promise<void> {
    this.#querying ??= this.#ask().finally(() => this.#querying = null);
    return this.#querying;
  }

  async #ask(): Promise<void> {
    const answer = await this.#settings.ask?.() ?? { kind: "unreachable" };
    this.#answer = answer;
    this.#remoteServer = describeRemote(answer);
    const now = performance.now();
    if (answer.kind === "shut") {
      this.#askAt = now + backoffMs(afterRefusal, this.#refusals++);
      return;
    }
    this.#refusals = 0;
    this.#askAt = answer.kind === "unreachable" ? now : now + askAgainMs;
    if (answer.kind === "server" && this.#remoteServer === null) await this.#accept(answer.is);
  }

  async #accept(server: ReportedIdentity): Promise<void> {
    if (isPackageSocket(server.socket ?? "")) return;
    this.#reported = server;
    const { dataDirectory } = await this.#settings.written();
    const mismatch = dataDirectory === server.dataDirectory ? null : dataDirectory;
    if (mismatch !== null && mismatch !== this.#mismatch) {
      this.#settings.warn(mismatchMessage(server.dataDirectory, mismatch));
    }
    this.#mismatch = mismatch;
  }
}

/** Detects a non-local server at the configured address, such as a container with a published port. */
function describeRemote(answer: IdentityResult): string | null {
  if (answer.kind !== "server" || isOfThisHost(answer.is)) return null;
  const { hostname, dataDirectory, address } = answer.is;
  return `the server at ${address} is not a process on this host: it reports the host name ` +
    `${JSON.stringify(hostname)} and the data directory ${JSON.stringify(dataDirectory)}; ` +
    "check mysql.host, mysql.port and mysql.socket";
}

function addressInUse(answer: IdentityResult): string | null {
  switch (answer.kind) {
    case "unreachable":
      return null;
    case "shut":
      return `another process is already listening at its address: ${answer.reason}`;
    case "server":
      return `a server is already running at ${answer.is.address}`;
  }
}

function mismatchMessage(runs: string, written: string): string {
  return `the server that last responded uses the data directory ${JSON.stringify(runs)}, ` +
    `but the option file specifies ${JSON.stringify(written)}: ` +
    "correct mysql.defaults-file or its datadir";
}

/**
 * Compares the UUID with auto.cnf in the data directory or, if that is unreadable, the host name.
 */
function isOfThisHost({ uuid, hostname, dataDirectory }: ReportedIdentity): boolean {
  try {
    return Deno.readTextFileSync(`${dataDirectory}/auto.cnf`).includes(uuid);
  } catch (error) {
    return !(error instanceof Deno.errors.NotFound) && hostname === Deno.hostname();
  }
}

export interface ReportedIdentity extends ServerPaths {
  readonly uuid: string;
  readonly hostname: string;
  /** A socket path or host:port. */
  readonly address: string;
}

export type IdentityResult =
  /** Nothing is listening. */
  | { readonly kind: "unreachable" }
  /** Something is listening, but the query failed. */
  | { readonly kind: "shut"; readonly reason: string }
  | { readonly kind: "server"; readonly is: ReportedIdentity };

const askMs = 1_000;
const sql =
  "SELECT @@datadir AS directory, @@pid_file AS pid, @@log_error AS log, @@socket AS socket," +
  " @@hostname AS host, @@server_uuid AS uuid";

export interface IdentityQueryParts {
  /** Runs a query on an agent session. A separate login could add to an account lockout. */
  readonly ask: Query;
  readonly endpoint: Pick<Endpoint, "socketPath" | "elsewhere" | "host" | "port">;
}

/** Queries the server at the configured address for its identity and paths. */
export async function askServer({ ask, endpoint }: IdentityQueryParts): Promise<IdentityResult> {
  const late = () =>
    new DatabaseError(`no answer within ${askMs} ms`, { kind: "timeout", code: "", errno: 0 });
  try {
    const [row = {}] = await within(askMs, ask(sql), late);
    const { socketPath, host = "localhost", port = 3306 } = endpoint;
    return {
      kind: "server",
      is: identityOf((name) => text(row, name, ""), socketPath ?? `${host}:${port}`),
    };
  } catch (error) {
    if (error instanceof DatabaseError && error.kind === "refused") return { kind: "unreachable" };
    // The error may be a cached refusal, so check whether anything is listening now.
    return await listens(endpoint)
      ? { kind: "shut", reason: messageOf(error) }
      : { kind: "unreachable" };
  }
}

function identityOf(value: (name: string) => string, address: string): ReportedIdentity {
  const dataDirectory = below("/", value("directory"));
  return {
    dataDirectory,
    pidFile: below(dataDirectory, value("pid")),
    errorLog: errorLogBelow(dataDirectory, value("log")),
    socket: value("socket") === "" ? null : below(dataDirectory, value("socket")),
    hostname: value("host"),
    uuid: value("uuid"),
    address,
  };
}

/** Whether any of the endpoint's addresses accepts connections. */
async function listens(
  { socketPath, elsewhere = [], host = "localhost", port = 3306 }: IdentityQueryParts["endpoint"],
): Promise<boolean> {
  const addresses = socketPath === undefined
    ? [{ host, port }]
    : [{ path: socketPath }, ...elsewhere];
  for (const address of addresses) if (await takesConnections(address, askMs)) return true;
  return false;
}
