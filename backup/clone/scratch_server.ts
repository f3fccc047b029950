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
  readonly folder: string;
  readonly owner: Owner;
  readonly folders: Directories;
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
    const { folder, folders, owner, template, signal } = options;
    const socket = socketOf(folder);
    const data = dataOf(folder);
    const { offer, donor } = options;
    // mysqld's --user also accepts a numeric ID.
    const uid = Deno.uid() === 0 ? owner.uid : null;
    const text = scratchOptionFile({ folder, data, socket, uid, offer, donor });
    await folders.write(`${folder}/scratch.cnf`, text, owner);
    if (await template.take(data)) {
      try {
        return await ScratchServer.#run(options, socket);
      } catch {
        signal.throwIfAborted();
        // Whatever the cause, initializing again takes only seconds.
        await template.forget();
      }
    }
    await folders.removeTree(data);
    await initialise(options);
    await folders.removeFile(`${data}/auto.cnf`);
    await template.keep(data);
    return await ScratchServer.#run(options, socket);
  }

  static async #run(
    { folder, folders, owner, mysqld, isolation, signal }: ScratchOptions,
    socket: string,
  ): Promise<ScratchServer> {
    const { manifest, options } = isolation;
    if (manifest !== null) await folders.write(`${dataOf(folder)}/mysqld.my`, manifest, owner);
    const scratch = new ScratchServer(serverIn(folder, mysqld, options), socket);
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
export async function endScratch(folder: string, mysqld: string): Promise<void> {
  await end(serverIn(folder, mysqld));
  // mysqld --initialize can also outlive the agent.
  const option = `--defaults-file=${folder}/scratch.cnf`;
  const are = (args: readonly string[]) => args.includes(option);
  await killOrphans({ are, doing: `write to "${folder}"`, endMs: goneMs });
}

async function end(server: MysqlServer): Promise<void> {
  const process = await server.identify();
  if (process === null) return;
  // The clone is already synced, and the server's own data is disposable.
  server.kill(process);
  await server.waitGone(process, goneMs);
}

function serverIn(folder: string, mysqld: string, options: readonly string[] = []): MysqlServer {
  return new MysqlServer({
    options,
    kind: "direct",
    mysqld,
    defaultsFile: `${folder}/scratch.cnf`,
    pidFile: `${folder}/scratch.pid`,
    errorLog: `${folder}/scratch.log`,
  });
}

async function initialise({ mysqld, folder, isolation, signal }: ScratchOptions): Promise<void> {
  const command = [
    mysqld,
    `--defaults-file=${folder}/scratch.cnf`,
    ...isolation.options,
    "--initialize-insecure",
    // Otherwise half of the time goes to syncs that queue behind the old server's shutdown writes.
    // The run that receives the clone uses the default method, because the clone must be durable.
    "--innodb-flush-method=nosync",
  ];
  const result = await run(command, { deadlineMs: initialiseMs, signal });
  signal.throwIfAborted();
  if (succeeded(result)) return;
  const logTail = serverIn(folder, mysqld).whyItDied();
  throw new Error(
    `Cannot initialize the temporary MySQL server: ${describeResult(result)}; ${logTail}`,
  );
}

function dataOf(folder: string): string {
  return `${folder}/scratch`;
}

function socketOf(folder: string): string {
  const path = `${folder}/scratch.sock`;
  const short = new TextEncoder().encode(path).length <= socketPathMax;
  return short ? path : `${Deno.makeTempDirSync({ prefix: "xenon-" })}/scratch.sock`;
}
