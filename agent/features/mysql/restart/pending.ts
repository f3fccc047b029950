/**
 * Detects that the option files or the executable have changed since mysqld started. What it started
 * with is stored, so that a restart of the agent changes nothing.
 */
import * as v from "valibot";
import { parseJson } from "../../../../lib/json.ts";
import { serverArguments } from "../../../../mysql/server/choose_process.ts";
import type { ReadFiles } from "../../../../mysql/server/option_files.ts";
import { readWritten } from "../../../../mysql/server/server_location.ts";
import { argumentsOf, type ServerProcess } from "../../../../mysql/server/server_process.ts";
import { text } from "../../../../mysql/sql/rows.ts";
import { has } from "../../../../mysql/capabilities.ts";
import type { ExpiringCertificate } from "../../../diagnosis/checks/replication_tls.ts";
import type { AgentContext } from "../../context.ts";
import { readExpiring } from "../tls/fixed_certificate.ts";
import {
  changedOptions,
  type Globals,
  hashOptions,
  inferStartOptions,
  isInEffect,
  isUnknown,
} from "./option_changes.ts";
import { optionLines } from "../../../../mysql/sql/cluster_variables.ts";
import { serialQueue } from "../../../../lib/serial_queue.ts";

type Cause = "options" | "variables" | "binary" | "certificate";

const startSchema = v.object({
  /** Identifies the run of mysqld that this record describes. */
  incarnation: v.string(),
  /** The options of that start, by name. */
  options: v.record(v.string(), v.string()),
  /** The files had been edited since the start, so `options` may have some that MySQL never read. */
  inferred: v.exactOptional(v.boolean()),
  /** Changes if `[mysql] mysqld` is a link or a script, and now leads to another server. */
  executable: v.string(),
});

type StartRecord = v.InferOutput<typeof startSchema>;

/** The unit of the start time in /proc/PID/stat. */
const tickMs = 10;

export class PendingRestart {
  readonly #context: AgentContext;
  #start: StartRecord | null = null;
  #written: { readonly fingerprint: string; readonly files: ReadFiles } | null = null;
  #found = { incarnation: "", causes: [] as readonly Cause[] };
  #certificate: ExpiringCertificate | null = null;
  readonly #queued = serialQueue();

  constructor(context: AgentContext) {
    this.#context = context;
  }

  /** The result of the last check, if that was of the running process. */
  get causes(): readonly Cause[] {
    const { incarnation, causes } = this.#found;
    return this.#context.node()?.serverProcess?.incarnation === incarnation ? causes : [];
  }

  /** See `readExpiring`. */
  get certificate(): ExpiringCertificate | null {
    const isCurrent = this.#context.node()?.serverProcess?.incarnation === this.#found.incarnation;
    return isCurrent ? this.#certificate : null;
  }

  /** As of the last check. */
  get optionFiles(): Pick<ReadFiles, "options" | "required"> {
    return this.#written?.files ?? { options: new Map(), required: new Map() };
  }

  async refresh(): Promise<readonly Cause[]> {
    await this.#queued(() => this.#check());
    return this.causes;
  }

  async #check(): Promise<void> {
    const { node, location } = this.#context;
    const process = node()?.serverProcess;
    const series = /^\d+\.\d+/.exec(node()?.status().mysql.version ?? "")?.[0];
    if (!process || series === undefined) return;
    const written = await this.#readFiles(process, series);
    const { incarnation } = process;
    if (this.#start?.incarnation !== incarnation) this.#start = await this.#load(process, written);
    const causes: Cause[] = [];
    const set = Object.entries(this.#context.store.current.memory.variables ?? {})
      .filter(([, record]) => record.incarnation === incarnation || record.unusable);
    // Without performance_schema, the running value of a variable that was reset is unknown.
    const isUnknowable = node()?.facts?.performanceSchema === false;
    if (set.some(([, { state, value }]) => state === "pending" || value === null && isUnknowable)) {
      causes.push("variables");
    }
    // Without SET PERSIST, "cluster set" writes an option file.
    const own = set.flatMap(([name]) => optionLines(name)).map(({ name }) => name);
    const changed = changedOptions(this.#start.options, written.options)
      .filter((option) => !own.includes(option.replaceAll("-", "_")));
    if (changed.length > 0) {
      const globals = await readGlobals(this.#context);
      const { inferred } = this.#start;
      const isSettled = (name: string) =>
        isInEffect(name, written.options, globals) ||
        inferred && isUnknown(name, written.options, globals);
      if (!changed.every(isSettled)) causes.push("options");
    }
    const running = await Deno.readLink(`/proc/${process.pid}/exe`).catch(() => "");
    const replaced = this.#start.executable !== await fingerprintOf([location.mysqld]);
    if (replaced || running.endsWith(" (deleted)")) causes.push("binary");
    this.#certificate = await this.#readCertificate();
    if (this.#certificate?.isRenewed) causes.push("certificate");
    this.#found = { incarnation, causes };
  }

  /** While the server does not respond, the last result stays. */
  async #readCertificate(): Promise<ExpiringCertificate | null> {
    const { node, config } = this.#context;
    const version = node()?.facts?.version;
    if (version === undefined) return this.certificate;
    const isUsed = config.replication.transport.mode !== "DISABLED";
    if (!isUsed || has(version, "the reloading of certificates")) return null;
    return await readExpiring(this.#context).catch(() => this.certificate);
  }

  /** Reads them only after a change, because the reads block the agent while a disk is stalled. */
  async #readFiles({ pid, incarnation }: ServerProcess, series: string): Promise<ReadFiles> {
    const fingerprint = `${incarnation} ${await fingerprintOf(pathsOf(this.#written?.files))}`;
    if (this.#written?.fingerprint !== fingerprint) {
      const args = serverArguments(argumentsOf(pid)) ?? [];
      this.#written = { fingerprint, files: readWritten(args, series) };
    }
    return this.#written.files;
  }

  /** The stored record of this process, or else a new one. */
  async #load(process: ServerProcess, written: ReadFiles): Promise<StartRecord> {
    const { files, config, location, date } = this.#context;
    const { incarnation, startTime } = process;
    const path = `${config.raft.stateDirectory}/server-start.json`;
    const stored = parseJson(await files.read("readServerStart", path) ?? "");
    if (v.is(startSchema, stored) && stored.incarnation === incarnation) return stored;
    const uptimeMs = parseFloat(Deno.readTextFileSync("/proc/uptime")) * 1_000;
    const startedAt = date() - uptimeMs + Number(startTime) * tickMs;
    const edited = (await statAll(pathsOf(written))).some((file) =>
      Number(file?.ctime) > startedAt
    );
    const options = edited
      ? inferStartOptions(written.options, await readGlobals(this.#context))
      : written.options;
    const executable = await fingerprintOf([location.mysqld]);
    const record = { incarnation, options: hashOptions(options), inferred: edited, executable };
    await files.writeDurably("writeServerStart", path, JSON.stringify(record));
    return record;
  }
}

export async function readGlobals({ query }: Pick<AgentContext, "query">): Promise<Globals> {
  const rows = await query("SHOW GLOBAL VARIABLES");
  return new Map(rows.map((row) => [text(row, "Variable_name"), text(row, "Value")]));
}

function pathsOf(files: ReadFiles | undefined): readonly string[] {
  return files === undefined ? [] : [...files.paths, ...files.directories];
}

function statAll(paths: readonly string[]): Promise<(Deno.FileInfo | null)[]> {
  return Promise.all(paths.map((path) => Deno.stat(path).catch(() => null)));
}

/** A text that changes with any of the files. */
export async function fingerprintOf(paths: readonly string[]): Promise<string> {
  return (await statAll(paths)).map((file) => [file?.ino, file?.size, file?.mtime?.getTime()]).join(
    " ",
  );
}
