/**
 * Keeps the next start of a member's mysqld read-only and without replication, whoever starts it.
 *
 * The agent restores its own persisted variables, and reports every value that it replaces. It leaves
 * an operator's read_only = OFF in place where a later super_read_only overrides it. What MySQL cannot
 * persist goes to xenon's own option file. It only warns about other files, arguments and init_file.
 */
import { persistedSettings } from "../../../../backup/files/first_start.ts";
import { atMost } from "../../../../lib/clock.ts";
import { mayExist, unlessMissing, writeAtomically } from "../../../../lib/files.ts";
import { Periodic } from "../../../../lib/periodic.ts";
import { serialQueue } from "../../../../lib/serial_queue.ts";
import { messageOf } from "../../../../lib/text.ts";
import { has } from "../../../../mysql/capabilities.ts";
import { databaseCauseOf } from "../../../../mysql/client/client_error.ts";
import type { ServerFacts } from "../../../../mysql/facts/facts.ts";
import { persistReadOnly } from "../../../../mysql/plans/plan_prepare.ts";
import {
  isSafelyPersisted,
  missingOptions,
  type Persisted,
  persistedOff,
  readOnlyOffWins,
} from "../../../../mysql/server/next_start.ts";
import { readSupervisors } from "../../../../mysql/server/running_servers.ts";
import { schedulerPrecedesReadOnly } from "../../../../mysql/server/scheduler_start.ts";
import { versionOf } from "../../../../mysql/server/server.ts";
import type { Version } from "../../../../mysql/version.ts";
import { isManaged } from "../../../../raft/model/state.ts";
import { listed } from "../../../diagnosis/cluster/text.ts";
import { describe, type Finding } from "../../../diagnosis/registry/finding.ts";
import type { Context } from "../../context.ts";
import { laterLeader } from "../../data/rewind/rewind.ts";
import {
  acceptsWrites,
  checkPersisted,
  checkReadable,
  checkStart,
  startsWritable,
} from "./findings.ts";
import { type Start, type StartFacts, StartFiles } from "./start_files.ts";
import { accessSync, constants } from "node:fs";
import { dirname } from "node:path";
import type { Config } from "../../../config/config_shape.ts";
import { ownLines, writeOwnFile } from "../server/own_file.ts";
import { readFiles } from "../server/server_changes.ts";
import { setSchedulerLine } from "../server/scheduler_line.ts";

type Options = Pick<
  Context,
  | "config"
  | "clock"
  | "date"
  | "log"
  | "protocol"
  | "state"
  | "facts"
  | "jobs"
  | "node"
  | "query"
  | "location"
  | "mysqlServer"
  | "recordEvent"
  | "reportFindings"
>;

const intervalMs = 1_000;
/** Reading the arguments of a unit runs systemctl. */
const argumentsMs = 60_000;
const retryMs = 30_000;
/** A stalled disk must not hold up the reconciliation, which also unblocks commits. */
const preparationMs = 1_000;
/** A successor whose promotion takes longer may be waiting for this server's acknowledgement. */
const promotionMs = 10_000;
/** How long the status mentions a value that the agent has replaced. */
const noteMs = 3_600_000;

export class SafeStart {
  readonly #options: Options;
  readonly #files: StartFiles;
  readonly #queued = serialQueue();
  /** The files for which statements were last run, and their error. */
  #tried: { facts: StartFacts; at: number; failure: Finding | null } | null = null;
  /** The files for which the options were last completed. */
  #completed: StartFacts | null = null;
  /** Whether the options may still defer the event scheduler of a server that has left its cluster. */
  #mayDefer = true;
  /** Whether the agent's entries have been seen, so that their absence is an operator's change. */
  #wasSafe = false;
  /** The version of mysqld while its start is refused, so that each attempt need not run it again. */
  #refusedVersion: Version | null = null;
  /** Since when this former primary has known of a successor whose promotion is incomplete. */
  #promotionSince: number | null = null;

  constructor(options: Options) {
    this.#options = options;
    this.#files = new StartFiles(options);
  }

  start(): Disposable {
    const { clock, facts, jobs } = this.#options;
    const run = () => this.#check(jobs().controlReason === null ? facts() : null, false);
    return new Periodic({ clock, run, intervalMs }).start();
  }

  /** The preparation of a server removes a persisted read_only. This does it first, and reports it. */
  beforePreparation(server: ServerFacts): Promise<void> {
    return atMost(preparationMs, this.#options.clock, this.#check(server, true));
  }

  /** Corrects mysqld-auto.cnf of the stopped server. Returns why it must not start, or null. */
  async startBlocker(requested: boolean): Promise<string | null> {
    const { state, location, mysqlServer, log } = this.#options;
    if (!isManaged(state().durable)) return null;
    try {
      const version = this.#refusedVersion ?? await versionOf(location.mysqld);
      const read = () => this.#files.read(version, null, intervalMs);
      const facts = await this.#queued(() => this.#completeOptions(read));
      await this.#correctFile(facts);
      const refuses = !requested && startsWritable(facts, mysqlServer.startsReadOnly) &&
        this.#isReplaced();
      this.#refusedVersion = refuses ? version : null;
      const findings = checkStart(facts.own, version);
      this.#options.reportFindings("start", findings);
      return refuses ? `it would start writable, because ${findings.map(describe)[0]}` : null;
    } catch (error) {
      log.write("warning", `Cannot check that MySQL starts read-only: ${messageOf(error)}`, {});
      return null;
    }
  }

  /**
   * Why this server must not become a member, or null: another program would restart it writable, and
   * the agent cannot prevent that. A member that is in this state only gets a warning.
   */
  async admissionBlocker(): Promise<string | null> {
    const { config, facts: polled, node, location, mysqlServer } = this.#options;
    const version = polled()?.version;
    const pid = node()?.serverProcess?.pid;
    if (version === undefined || pid === undefined || has(version, "SET PERSIST")) return null;
    const facts = await this.#queued(() => this.#files.read(version, pid, 0));
    const { pidFile } = await mysqlServer.paths();
    const starter = location.service !== null
      ? "systemd"
      : (await readSupervisors({ pid, pidFile }, null)).find(({ isCertain }) => isCertain)?.name;
    const start = location.service !== null ? facts.own : facts.repeated ?? facts.own;
    if (starter === undefined || !await staysWritable(config, start, facts)) return null;
    return `${starter} would restart MySQL ${version.text} writable, and it could then ` +
      `${acceptsWrites}: add "super_read_only = ON" to [mysqld] in ${location.defaultsFile}, ` +
      "and remove other values of it; MySQL needs no restart";
  }

  /** Returns the files after the change. */
  async #completeOptions(read: () => Promise<StartFacts>): Promise<StartFacts> {
    const { config, state, log } = this.#options;
    const facts = await read();
    // A release gives the options back to the operator.
    if (facts === this.#completed || !isManaged(state().durable)) return facts;
    this.#completed = facts;
    this.#mayDefer = true;
    const message = await completeOptions(config, facts).catch(() => null);
    if (message !== null) log.write("warning", message, {});
    const file = await setSchedulerLine(config, facts.version, facts.own.hasScheduler)
      .catch(() => null);
    return message === null && file === null ? facts : await read();
  }

  /**
   * Whether this is a former primary, to which clients may still write, and its successor can do without
   * it. Any other server is started, because writes may be waiting for its vote or its acknowledgements.
   */
  #isReplaced(): boolean {
    const { protocol, state, clock } = this.#options;
    const successor = laterLeader(protocol, state(), null);
    if (successor === null || successor.writable) {
      this.#promotionSince = null;
      return successor !== null;
    }
    this.#promotionSince ??= clock.now();
    return clock.now() - this.#promotionSince < promotionMs;
  }

  #check(server: ServerFacts | null, removesReadOnly: boolean): Promise<void> {
    const { log } = this.#options;
    return this.#queued(() => this.#checkRunning(server, removesReadOnly)).catch((error) =>
      log.write("debug", `Cannot check the next start of MySQL: ${messageOf(error)}`, {})
    );
  }

  async #checkRunning(server: ServerFacts | null, removesReadOnly: boolean): Promise<void> {
    const { config, query, state, node, reportFindings, clock, date } = this.#options;
    if (!isManaged(state().durable)) {
      this.#wasSafe = false;
      reportFindings("start", []);
      if (server === null || !this.#mayDefer) return;
      this.#mayDefer = false;
      return void await setSchedulerLine(config, server.version, false);
    }
    if (server === null) return;
    this.#refusedVersion = null;
    this.#promotionSince = null;
    const { version } = server;
    const read = () => this.#files.read(version, node()?.serverProcess?.pid ?? null, argumentsMs);
    let facts = await this.#completeOptions(read);
    const { persisted } = facts;
    const removes = removesReadOnly && persisted?.has("read_only") === true;
    if (persisted === null || !has(version, "SET PERSIST")) this.#tried = null;
    else if (isSafelyPersisted(persisted, version) && !removes) {
      this.#tried = null;
      this.#wasSafe = true;
    } else if (removes || this.#tried?.facts !== facts || clock.now() - this.#tried.at >= retryMs) {
      const statements = persistReadOnly(server).map(({ sql }) => sql);
      const failure = await this.#persist(statements, { persisted, removes, read });
      facts = await read();
      this.#tried = { facts, at: clock.now(), failure };
      this.#wasSafe = facts.persisted !== null && isSafelyPersisted(facts.persisted, version);
    }
    const ofOwn = checkStart(facts.own, version);
    const ofRepeated = facts.repeated === null ? [] : checkStart(facts.repeated, version);
    reportFindings("start", [
      ...this.#tried?.failure ? [this.#tried.failure] : checkPersisted(facts, server.durability),
      ...ofOwn.length > 0 ? ofOwn : ofRepeated,
      ...checkReadable(facts),
    ]);
    if (facts.persisted !== null && schedulerPrecedesReadOnly(facts.persisted, date())) {
      await query("SET PERSIST_ONLY event_scheduler = ON");
    }
  }

  /** Returns the warning if a statement fails. */
  async #persist(
    statements: readonly string[],
    { persisted, removes, read }: {
      readonly persisted: Persisted;
      readonly removes: boolean;
      readonly read: () => Promise<StartFacts>;
    },
  ): Promise<Finding | null> {
    const { query, state } = this.#options;
    const reset = "RESET PERSIST IF EXISTS read_only";
    try {
      for (const sql of statements.filter((sql) => sql !== reset)) {
        // A release gives the persisted variables back to the operator.
        if (!isManaged(state().durable)) return null;
        await query(sql);
      }
      this.#reportReplaced(persisted);
      // If read_only was persisted with a timestamp in the future, the new super_read_only does not
      // override it, and it must be removed.
      if (removes || readOnlyOffWins((await read()).persisted ?? persisted)) {
        await query(reset);
        const value = persisted.get("read_only")?.value;
        this.#report(`removed the persisted read_only = ${value}`);
      }
      return null;
    } catch (error) {
      // A server that has stopped responding is reported elsewhere.
      if (databaseCauseOf(error)?.kind !== "sql") throw error;
      const sql = [...new Set([...statements, reset])].join("; ");
      const message = `the agent cannot persist a read-only start (${messageOf(error)}), so ` +
        `after a restart MySQL can ${acceptsWrites}`;
      return { name: "start_unsafe", message, fix: `run in MySQL: ${sql}`, sql };
    }
  }

  /** For a value that was persisted just before a crash, or while the agent was down. */
  async #correctFile({ persisted, persistedPath: path, version }: StartFacts): Promise<void> {
    const { mysqlServer, date } = this.#options;
    if (persisted === null || isSafelyPersisted(persisted, version)) return;
    const { dataDirectory } = await mysqlServer.paths();
    // A new file would keep mysqld from initializing an empty directory.
    if (!await mayExist(`${dataDirectory}/mysql.ibd`)) return;
    const before = await unlessMissing(Deno.readTextFile(path));
    const text = persistedSettings(before, { version, timestampMs: date() });
    // Something else may have started the server, which then writes the file too.
    if (text === null || await mysqlServer.identify() !== null) return;
    await writeAtomically(path, text, { mode: 0o640, owner: await Deno.stat(dataDirectory) });
    this.#reportReplaced(persisted);
  }

  #reportReplaced(before: Persisted): void {
    const off = persistedOff(before);
    if (off.length > 0) this.#report(`changed the persisted ${listed(off, "and")} from OFF to ON`);
    else if (this.#wasSafe && !readOnlyOffWins(before)) {
      this.#report("restored the persisted variables that were removed");
    }
  }

  #report(change: string): void {
    const { clock, recordEvent, reportFindings } = this.#options;
    const message =
      `the agent ${change}, because MySQL must start read-only and without replication`;
    recordEvent("change_reverted", message.replace("the", "The"));
    const fix = "remove the statement from any script that would repeat it";
    const note: Finding = { name: "start_unsafe", severity: "note", message, fix };
    const endsAt = clock.now() + noteMs;
    reportFindings("start_corrected", () => clock.now() < endsAt ? [note] : []);
  }
}

/** Writes what MySQL cannot persist to xenon's own option file. Returns a message, or null for no change. */
async function completeOptions(config: Config, facts: StartFacts): Promise<string | null> {
  const { own, repeated, version } = facts;
  const starts = [own, repeated ?? own].filter(({ knowsOptions }) => knowsOptions);
  const missing = new Set(starts.flatMap(({ options }) => missingOptions(options, version)));
  if (missing.size === 0) return null;
  const { ownFile } = await readFiles(config, version);
  if (ownFile === null) return null;
  // A later file or an argument overrides the lines that are there already.
  for (const { name, value } of await ownLines(ownFile)) {
    if (value === "ON") missing.delete(name);
  }
  const lines = [...missing].map((name) => ({ name, value: "ON" }));
  if (lines.length === 0 || !await writeOwnFile(ownFile, lines)) return null;
  return `Turned on ${[...missing].join(" and ")} in ${ownFile}, because MySQL must start ` +
    "read-only and without replication";
}

/** Whether this start lacks super_read_only, and `completeOptions` is not known to correct that. */
async function staysWritable(
  config: Config,
  { options, knowsOptions }: Start,
  { version }: StartFacts,
): Promise<boolean> {
  if (!knowsOptions || !missingOptions(options, version).includes("super_read_only")) return false;
  const { ownFile, written } = await readFiles(config, version);
  if (ownFile === null) return true;
  // xenon's own line is from a release of the cluster. Any other could override a new one.
  const isSet = [...options.keys()].some((name) => /super[-_]read[-_]only/.test(name));
  if (isSet && written.get("super_read_only")?.file !== ownFile) return true;
  try {
    accessSync(dirname(ownFile), constants.W_OK);
    return false;
  } catch {
    return true;
  }
}
