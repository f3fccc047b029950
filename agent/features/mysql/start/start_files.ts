/** Reads what the next start of mysqld would read: its options, persisted variables and init_file. */
import { resolve } from "node:path";
import { unlessMissing } from "../../../../lib/files.ts";
import { serverArguments } from "../../../../mysql/server/choose_process.ts";
import {
  parsePersisted,
  type Persisted,
  persistedFileName,
} from "../../../../mysql/server/next_start.ts";
import type { ServerOptions } from "../../../../mysql/server/option_files.ts";
import { startsScheduler } from "../../../../mysql/server/scheduler_start.ts";
import { readWritten } from "../../../../mysql/server/server_location.ts";
import { argumentsOf } from "../../../../mysql/server/server_process.ts";
import { withoutStartOptions } from "../../../../mysql/server/start_options.ts";
import type { Version } from "../../../../mysql/version.ts";
import type { AgentContext } from "../../context.ts";
import { fingerprintOf } from "../restart/pending.ts";
import { readUserBytes, TextFileError } from "../../../../lib/text_file.ts";

/** One way in which the server can be started. */
export interface Start {
  readonly options: ServerOptions;
  readonly initFile: { readonly path: string; readonly text: string } | null;
  /** False if the agent may not read one of the option files, so an option may only seem to be missing. */
  readonly knowsOptions: boolean;
  /** Whether the operator's options are known to turn the event scheduler on. */
  readonly hasScheduler: boolean;
}

export interface StartFacts {
  readonly version: Version;
  readonly persistedPath: string;
  /** Null if the file is damaged, or the agent cannot read it. */
  readonly persisted: Persisted | null;
  /** The start by the agent or the unit. */
  readonly own: Start;
  /** A start with the running server's arguments, as by mysqld_safe or an operator. */
  readonly repeated: Start | null;
  /** The files of these starts that the agent may not read. */
  readonly unreadable: readonly string[];
}

export class StartFiles {
  readonly #context: Pick<AgentContext, "mysqlServer" | "clock">;
  #own = { at: -Infinity, args: [] as readonly string[] };
  #last: { fingerprint: string; paths: readonly string[]; facts: StartFacts } | null = null;

  constructor(context: Pick<AgentContext, "mysqlServer" | "clock">) {
    this.#context = context;
  }

  /**
   * Returns the same object until something changes, because reads block while a disk is stalled. The
   * unit's arguments may be `argumentsMs` old.
   */
  async read(version: Version, pid: number | null, argumentsMs: number): Promise<StartFacts> {
    const { mysqlServer, clock } = this.#context;
    if (clock.now() - this.#own.at >= argumentsMs) {
      this.#own = { at: clock.now(), args: await mysqlServer.startArguments() };
    }
    const files = await fingerprintOf(this.#last?.paths ?? []);
    const fingerprint = JSON.stringify([version.text, pid, this.#own.args, files]);
    if (this.#last?.fingerprint === fingerprint) return this.#last.facts;
    const { dataDirectory } = await mysqlServer.paths();
    const persistedPath = `${dataDirectory}/${persistedFileName}`;
    const persisted = await unlessMissing(Deno.readTextFile(persistedPath))
      .then((text) => parsePersisted(text ?? "{}"), () => null);
    const paths = [persistedPath];
    const refused = new Set<string>();
    const startWith = async (args: readonly string[]): Promise<Start> => {
      const written = readWritten(args, `${version.major}.${version.minor}`);
      const { options } = written;
      const knowsOptions = (await unreadableOf(written.paths)).length === 0;
      paths.push(...written.paths, ...written.directories);
      const name = options.get("init-file");
      const hasScheduler = knowsOptions && startsScheduler(written, version);
      const start = { options, knowsOptions, hasScheduler };
      if (!name) return { ...start, initFile: null };
      const path = resolve(dataDirectory, name);
      paths.push(path);
      // mysqld does not start if the file is missing, and an unreadable one is reported.
      const text = await readUserBytes(path).then(String, (error) => {
        if (error instanceof TextFileError && path !== "/dev/null") refused.add(path);
        return "";
      });
      return { ...start, initFile: { path, text } };
    };
    const running = pid === null ? null : serverArguments(argumentsOf(pid));
    const own = await startWith(this.#own.args);
    const repeated = running && await startWith(withoutStartOptions(running));
    const distinct = [...new Set(paths)];
    const unreadable = [...await unreadableOf(distinct), ...refused];
    const facts = { version, persistedPath, persisted, own, repeated, unreadable };
    this.#last = { fingerprint, paths: distinct, facts };
    return facts;
  }
}

/** The files that exist, but that this user may not open. */
async function unreadableOf(paths: readonly string[]): Promise<readonly string[]> {
  const isDenied = await Promise.all(paths.map((path) =>
    Deno.stat(path).then(
      ({ isFifo }) =>
        // Opening a named pipe would wait for a writer.
        !isFifo && Deno.open(path).then((file) => file.close(), (error) =>
          error instanceof Deno.errors.PermissionDenied),
      () => false,
    )
  ));
  return paths.filter((_, index) => isDenied[index]);
}
