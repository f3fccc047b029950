/**
 * The temporary server that receives a clone. It lives in the job's work directory and listens only
 * on a socket. It is needed because the host's real server may be broken or not exist yet.
 */
import { Connection } from "../../mysql/client/client.ts";
import { describeResult, run, succeeded } from "../../lib/process.ts";
import { checkProcess, MysqlServer } from "../../mysql/server/server.ts";
import type { CloneOffer } from "./offer.ts";
import { killOrphans } from "../orphan_processes.ts";
import type { Directories, Owner } from "../ports.ts";
import { scratchOptionFile } from "./scratch_options.ts";
import type { ScratchTemplate } from "./scratch_template.ts";
import { pause } from "../../lib/real_clock.ts";
import type { Isolation } from "../ports.ts";

export interface ScratchOptions {
  readonly mysqld: string;
  /** An existing directory for all of the server's files. */
  readonly directory: string;
  readonly owner: Owner;
  readonly directories: Directories;
  readonly offer: CloneOffer;
  readonly isolation: Pick<Isolation, "options" | "manifest">;
  /** Avoids initialization if an earlier clone left a template. */
  readonly template: ScratchTemplate;
  /** `host:port` of the donor's MySQL. */
  readonly donor: string;
  readonly signal: AbortSignal;
}

const initialiseMs = 300_000;
const startMs = 120_000;
const answerMs = 1_000;
const pollMs = 50;
const goneMs = 30_000;
/** A socket's path has at most 107 bytes on Linux. */
const socketPathMax = 100;

/** A running scratch server. Disposing of it kills it. */
export class ScratchServer implements AsyncDisposable {
  readonly #server: MysqlServer;
  readonly #socket: string;

  private constructor(server: MysqlServer, socket: string) {
    this.#server = server;
    this.#socket = socket;
  }

  static async start(options: ScratchOptions): Promise<ScratchServer> {
    const { directory, directories, owner, template, signal } = options;
    const socket = socketOf(directory);
    const data = dataOf(directory);
    const { offer, donor } = options;
    // mysqld's --user also accepts a numeric ID.
    const uid = Deno.uid() === 0 ? owner.uid : null;
    const text = scratchOptionFile({ directory, data, socket, uid, offer, donor });
    await directories.write(`${directory}/scratch.cnf`, text, owner);
    if (await template.take(data)) {
      try {
        return await ScratchServer.#run(options, socket);
      } catch {
        signal.throwIfAborted();
        // Whatever the cause, initializing again takes only seconds.
        await template.forget();
      }
    }
    await directories.removeTree(data);
    await initialise(options);
    await directories.removeFile(`${data}/auto.cnf`);
    await template.keep(data);
    return await ScratchServer.#run(options, socket);
  }

  static async #run(
    { directory, directories, owner, mysqld, isolation, signal }: ScratchOptions,
    socket: string,
  ): Promise<ScratchServer> {
    const { manifest, options } = isolation;
    if (manifest !== null) {
      await directories.write(`${dataOf(directory)}/mysqld.my`, manifest, owner);
    }
    const scratch = new ScratchServer(serverIn(directory, mysqld, options), socket);
    try {
      await scratch.#untilItAnswers(signal);
      return scratch;
    } catch (error) {
      await scratch[Symbol.asyncDispose]();
      throw error;
    }
  }

  /** Connects as root, which has no password on this server. */
  connect(): Promise<Connection> {
    return Connection.connect({
      user: "root",
      password: "",
      socketPath: this.#socket,
      connectMs: answerMs,
      programName: "xenon-job",
    });
  }

  whyItDied(): string {
    return this.#server.whyItDied();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await end(this.#server);
  }

  async #untilItAnswers(signal: AbortSignal): Promise<void> {
    const endsAt = performance.now() + startMs;
    const process = await this.#server.start();
    for (;;) {
      signal.throwIfAborted();
      try {
        await using connection = await this.connect();
        await connection.query("SELECT 1", { deadlineMs: answerMs });
        return;
      } catch (error) {
        if (checkProcess(process) === "dead" || performance.now() >= endsAt) {
          const why = this.#server.whyItDied();
          throw new Error(`Cannot start the temporary MySQL server; ${why}`, { cause: error });
        }
      }
      await pause(pollMs);
    }
  }
}

/** Kills a scratch server that an earlier agent may have left in this directory. */
export async function endScratch(directory: string, mysqld: string): Promise<void> {
  await end(serverIn(directory, mysqld));
  // mysqld --initialize can also outlive the agent.
  const option = `--defaults-file=${directory}/scratch.cnf`;
  const are = (args: readonly string[]) => args.includes(option);
  await killOrphans({ are, doing: `write to "${directory}"`, endMs: goneMs });
}

async function end(server: MysqlServer): Promise<void> {
  const process = await server.identify();
  if (process === null) return;
  // The clone is already synced, and the server's own data is disposable.
  server.kill(process);
  await server.waitGone(process, goneMs);
}

function serverIn(directory: string, mysqld: string, options: readonly string[] = []): MysqlServer {
  return new MysqlServer({
    options,
    kind: "direct",
    mysqld,
    defaultsFile: `${directory}/scratch.cnf`,
    pidFile: `${directory}/scratch.pid`,
    errorLog: `${directory}/scratch.log`,
  });
}

async function initialise({ mysqld, directory, isolation, signal }: ScratchOptions): Promise<void> {
  const command = [
    mysqld,
    `--defaults-file=${directory}/scratch.cnf`,
    ...isolation.options,
    "--initialize-insecure",
    // Otherwise half of the time goes to syncs that queue behind the old server's shutdown writes.
    // The run that receives the clone uses the default method, because the clone must be durable.
    "--innodb-flush-method=nosync",
  ];
  const result = await run(command, { deadlineMs: initialiseMs, signal });
  signal.throwIfAborted();
  if (succeeded(result)) return;
  const logTail = serverIn(directory, mysqld).whyItDied();
  throw new Error(
    `Cannot initialize the temporary MySQL server: ${describeResult(result)}; ${logTail}`,
  );
}

function dataOf(directory: string): string {
  return `${directory}/scratch`;
}

function socketOf(directory: string): string {
  const path = `${directory}/scratch.sock`;
  const short = new TextEncoder().encode(path).length <= socketPathMax;
  return short ? path : `${Deno.makeTempDirSync({ prefix: "xenon-" })}/scratch.sock`;
}
