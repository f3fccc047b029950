/** Reads a server's startup settings, and applies a plan's changes over one connection. */
import type { Connection } from "../../../../mysql/client/client.ts";
import { DatabaseError } from "../../../../mysql/client/client_error.ts";
import type {
  ServerChange,
  StartupFacts,
  WrittenOption,
} from "../../../../mysql/plans/plan_startup.ts";
import {
  readReplicationState,
  type ReplicationState,
} from "../../../../mysql/replication/state.ts";
import { setLogBin } from "../../../../mysql/sql/binary_logging.ts";
import { flag, text } from "../../../../mysql/sql/rows.ts";
import {
  type OptionFiles,
  readOptionFiles,
  readOwnLines,
} from "../../../../mysql/server/option_files.ts";
import { has } from "../../../../mysql/capabilities.ts";
import { parseVersion, type Version } from "../../../../mysql/version.ts";
import type { ChangeReport } from "../../../schemas/release.ts";
import type { Config } from "../../../config/config_shape.ts";
import { chooseRunning, readServerLocation } from "./server.ts";
import { connectAsAgent } from "./database.ts";
import { writeOwnFile } from "./own_file.ts";
import { unlessMissingSync } from "../../../../lib/files.ts";
import { guardRelayLog } from "../../../../mysql/replication/relay_log_guard.ts";
import { refusing } from "../../../transport/rpc/serve.ts";
import { readOptionFile } from "../../../../mysql/server/server_location.ts";
import { readUserBytesSync } from "../../../../lib/text_file.ts";

const statementMs = 20_000;
/**
 * The file that `xenon doctor --fix` writes. MySQL reads option files in name order, so it overrides
 * those of packages and operators.
 */
export const ownName = "zz-xenon.cnf";

/** One session on the local server. */
export class ServerSession {
  readonly #config: Config;
  readonly #connection: Connection;

  private constructor(config: Config, connection: Connection) {
    this.#config = config;
    this.#connection = connection;
  }

  /** Every failure becomes a refusal, so that the caller sees its reason. */
  static use<T>(config: Config, work: (session: ServerSession) => Promise<T>): Promise<T> {
    return refusing(async () => {
      await using connection = await connectAsAgent(config, {});
      return await work(new ServerSession(config, connection));
    });
  }

  readonly query = (sql: string) => this.#connection.query(sql, { deadlineMs: statementMs });

  async read(): Promise<{ readonly state: ReplicationState; readonly startup: StartupFacts }> {
    const state = await readReplicationState(this.query);
    const read = parseVersion(state.version);
    if (!read.ok) throw new Error(read.reason);
    const { version } = read;
    const files = await readFiles(this.#config, version);
    return { state, startup: { version, persisted: await this.#persisted(version), ...files } };
  }

  /**
   * Applies the changes that `plan` returns. A later option file can override a line in xenon's
   * file, so the plan is then evaluated again to find what the operator must still do.
   */
  async apply(
    plan: (facts: Awaited<ReturnType<ServerSession["read"]>>) => readonly ServerChange[],
    { dryRun }: { readonly dryRun: boolean },
  ): Promise<ChangeReport> {
    const facts = await this.read();
    const { ownFile } = facts.startup;
    const planned = plan(facts);
    const changes: string[] = [];
    const manual = manualIn(planned);
    for (const change of planned.filter((step) => step.kind === "statement")) {
      const refusal = dryRun ? null : await this.#run(change);
      if (refusal === null) changes.push(change.shown ?? change.sql);
      else manual.push(refusal);
    }
    const lines = planned.filter((change) => change.kind === "line");
    if (lines.length === 0 || ownFile === null) return { changes, manual };
    if (dryRun || await writeOwnFile(ownFile, lines)) {
      changes.push(...lines.map(({ name, value }) => `write "${name} = ${value}" to ${ownFile}`));
    }
    if (dryRun) return { changes, manual };
    const after = await this.read();
    const left = manualIn(plan({ ...after, startup: { ...after.startup, ownFile: null } }));
    return { changes, manual: [...new Set([...manual, ...left])] };
  }

  /**
   * Returns null on success, or instructions for the operator if an optional statement was refused
   * or a relay log was saved.
   */
  async #run(change: ServerChange & { readonly kind: "statement" }): Promise<string | null> {
    if (change.local) await this.query(setLogBin(false));
    try {
      let saved: string | null = null;
      const guarded = { sql: change.sql, query: this.query, warn: (text: string) => saved = text };
      await guardRelayLog(guarded, () => this.query(change.sql));
      return saved;
    } catch (error) {
      const refused = error instanceof DatabaseError && error.kind === "sql";
      if (!refused || change.ifRefused === undefined) throw error;
      return `${change.ifRefused} (${error.message})`;
    } finally {
      if (change.local && this.#connection.usable) await this.query(setLogBin(true));
    }
  }

  async #persisted(version: Version): Promise<StartupFacts["persisted"]> {
    const queries = persistedQueries(version);
    if (queries === null) return null;
    const [row = {}] = await this.query(queries.loaded);
    if (!flag(row, "loaded")) return null;
    const rows = await this.query(queries.variables);
    return new Map(rows.map((variable) => [text(variable, "name"), text(variable, "value", "")]));
  }
}

/** Null for a server without SET PERSIST. */
export function persistedQueries(version: Version) {
  return !has(version, "SET PERSIST") ? null : {
    loaded: "SELECT @@GLOBAL.persisted_globals_load AS loaded",
    variables: "SELECT VARIABLE_NAME AS name, VARIABLE_VALUE AS value " +
      "FROM performance_schema.persisted_variables",
  };
}

function manualIn(changes: readonly ServerChange[]): string[] {
  return changes.flatMap((change) => change.kind === "manual" ? [change.text] : []);
}

/** Ignores command-line options, which the agent itself may have set. */
export async function readFiles(
  config: Config,
  { major, minor }: Version,
): Promise<Pick<StartupFacts, "written" | "file" | "ownFile">> {
  const { defaultsFile: file } = await readServerLocation(config);
  const readsAll = chooseRunning(config.mysql)?.defaultsFile === null;
  const start = { args: readsAll ? [] : [`--defaults-file=${file}`], series: `${major}.${minor}` };
  const { options, directories } = readOptionFiles(start, optionFiles(readOptions));
  const places = readOptionFiles(start, optionFiles(placesIn)).options;
  const written = new Map([...options].map(([name, value]): [string, WrittenOption] => {
    const [, line = "0", path = ""] = /(\d+):([^;]*)$/.exec(places.get(name) ?? "") ?? [];
    const place = { file: decodeURIComponent(path), line: Number(line) };
    return [name.replaceAll("-", "_"), { value: value ?? "ON", ...place }];
  }));
  const directory = directories.findLast((path) => namesIn(path) !== null);
  const ownFile = directory === undefined ? null : `${directory}/${ownName}`;
  const ownText = ownFile === null ? null : readText(ownFile);
  return { written, file, ownFile: ownText === null || readOwnLines(ownText) ? ownFile : null };
}

function optionFiles(read: OptionFiles["text"]): OptionFiles {
  return { text: read, names: namesIn };
}

/** The file with "line:path" in place of each value. */
function placesIn(path: string): string | null {
  const place = (index: number) => `$1="${index + 1}:${encodeURIComponent(path)}"`;
  const lines = readOptions(path)?.split("\n");
  return lines?.map((line, index) => line.replace(/^\s*([A-Za-z][\w.-]*)[^]*/, place(index)))
    .join("\n") ?? null;
}

/** Null if it is absent. A file that the agent may not read is an error: its options would be missed. */
function readOptions(path: string): string | null {
  return unlessMissingSync(() => readOptionFile(path));
}

function readText(path: string): string | null {
  return unlessMissingSync(() => readUserBytesSync(path).toString());
}

function namesIn(directory: string): readonly string[] | null {
  return unlessMissingSync(() => Array.from(Deno.readDirSync(directory), ({ name }) => name));
}
