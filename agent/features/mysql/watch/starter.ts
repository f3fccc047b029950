/** Starts a server that is not running, unless an operator, a backoff or its disk prevents that. */
import {
  noRestarts,
  noteAnswer,
  noteStart,
  type RestartHistory,
  restartWaitMs,
  StartError,
  UnitRefusal,
} from "../../../../mysql/server/restart.ts";
import { type AbortCause, abortCause } from "../../../../mysql/server/log_redaction.ts";
import type { ServerProcess } from "../../../../mysql/server/server_process.ts";
import type { Finding } from "../../../diagnosis/registry/finding.ts";
import type { Reason } from "../../../../raft/model/reason.ts";
import { isManaged } from "../../../../raft/model/state.ts";
import type { Context } from "../../context.ts";
import { noProcess, noSpace } from "./poll_failure.ts";
import { commands } from "../../../diagnosis/registry/commands.ts";

export interface StarterOptions
  extends Pick<Context, "config" | "store" | "state" | "clock" | "log" | "server" | "jobs"> {
  /** Whether a release has returned the running server to the operator. */
  readonly released: () => boolean;
  /** Why the stopped server must not start yet, or null. See rewind.ts. */
  readonly startBlocker: (requested: boolean) => Promise<string | null>;
  /** Keeps the server down, as the stop hook would have done. See unit_stop.ts. */
  readonly recordUnitStop?: (process: ServerProcess) => Promise<void>;
}

/** How the starter reports why the server is still down. */
interface StartReports {
  readonly down: (reason: string | Reason) => void;
  /** The restart backoff delays the next start. */
  readonly backoff: () => void;
}

/**
 * Delays the restart of a crashed server, so that it does not compete with the failover for CPU.
 */
const restartAfterMs = 500;
/** Covers the first steps of the restart backoff. */
const dueMs = 5_000;
const seeLogs = "correct what its error log or the system's journal reports";
const exitedEarly = "it exited during startup";

export class Starter {
  readonly #options: StarterOptions;
  readonly #report: StartReports;
  #restarts: RestartHistory = noRestarts;
  #restartAt = -Infinity;
  #starting = false;
  /** An `Error` is a start that launched no server. */
  #aborted: AbortCause | Error | null = null;
  /** A process that has exited unexpectedly, until systemd has been asked about it. */
  #exited: ServerProcess | null = null;
  /** Who started the server; null until it is found or started. */
  #startedBy: "agent" | "other" | null = null;

  constructor(options: StarterOptions, report: StartReports) {
    this.#options = options;
    this.#report = report;
  }

  /** When the agent started a server that has not responded yet, or null. */
  get startingSince(): number | null {
    return this.#starting ? this.#restarts.startedAt : null;
  }

  /** Whether it restarts MySQL after a crash. An operator's stored choice overrides the configuration. */
  get enabled(): boolean {
    const { config, store, state, released } = this.#options;
    // Outside a cluster, a server is left to the process that started it.
    if (this.#startedBy === "other" && !isManaged(state().durable)) return false;
    return store.current.memory.monitor ?? (config.mysql.monitored && !released());
  }

  /** Whether the server is to be started without a request. */
  get wanted(): boolean {
    return this.enabled && !this.#options.store.current.memory.stopped;
  }

  /** Whether the server has just exited, and is about to be started. */
  get due(): boolean {
    const { clock, jobs } = this.#options;
    return this.wanted && jobs().controlReason === null && clock.now() < this.#restartAt + dueMs;
  }

  /** The cause of the last failed start. It stays during the next attempt, which may fail late. */
  findings(): readonly Finding[] {
    if (this.#options.jobs().controlReason !== null) this.#aborted = null;
    if (this.#aborted === null) return [];
    const command = commands.startMysql;
    if (this.#aborted instanceof UnitRefusal) {
      const message = `systemd has refused to start MySQL (${this.#aborted.reason})`;
      const fix =
        `unmask or repair the unit, or let the agent's user manage it, and run "${command.line}"`;
      return [{ name: "start_failed", message, fix, command }];
    }
    const { error, option, remedy } = describeFailure(this.#aborted);
    return [{
      name: option ? "option_invalid" : "start_failed",
      message: `the last start of MySQL failed (${error})`,
      fix: `${remedy}, and run "${command.line}"`,
      command,
    }];
  }

  found(): void {
    this.#startedBy ??= "other";
    if (this.#aborted instanceof Error) this.#aborted = null;
    this.#exited = null;
  }

  answered(): void {
    this.#aborted = null;
    this.#starting = false;
    this.#restarts = noteAnswer(this.#restarts, this.#options.clock.now());
  }

  /** The server runs, so an earlier failure no longer explains anything. */
  refusedLogin(): void {
    this.#aborted = null;
  }

  exited(process: ServerProcess | null): void {
    const { jobs, state } = this.#options;
    const isExpected = !this.wanted || jobs().controlReason !== null;
    this.#exited = isExpected || !isManaged(state().durable) ? null : process;
    this.#restartAt = this.#options.clock.now() + restartAfterMs;
  }

  /** Logs a failed start once. Null if no start was in progress. */
  failure(): string | null {
    if (!this.#starting) return null;
    this.#starting = false;
    if (this.#options.store.current.memory.stopped) return null;
    const explained = this.#options.server.whyItDied();
    this.#aborted = abortCause(explained) ?? { error: exitedEarly };
    const logTail = explained.replaceAll("\n", " | ");
    this.#options.log.write("warning", `The server exited during startup; ${logTail}`, {});
    return `${exitedEarly}: see its error log`;
  }

  /** Returns the reason if a start is due but impossible. An operator's request is always due. */
  async start(requested: boolean): Promise<string | void> {
    const { clock, server, log, startBlocker } = this.#options;
    if (requested) {
      this.#exited = null;
      this.#restarts = noRestarts;
    } else {
      if (!this.wanted || clock.now() < this.#restartAt) return;
      if (restartWaitMs(this.#restarts, clock.now()) > 0) return this.#report.backoff();
    }
    if (await server.isPackageUpgrading?.()) {
      this.exited(null);
      return "its package is being upgraded, and it starts after that";
    }
    if (await this.#respectsUnitStop()) return;
    // The rewind needs space too, for the transactions that it saves.
    const fullBefore = await noSpace(server);
    if (fullBefore !== null) return fullBefore;
    const blocker = await startBlocker(requested);
    if (blocker !== null) return this.#report.down(blocker);
    const fullAfter = await noSpace(server);
    if (fullAfter !== null) return fullAfter;
    // An operator or a job may have taken control during the checks above.
    if (!requested && !this.wanted) return;
    const { controlReason } = this.#options.jobs();
    if (controlReason !== null) return controlReason;
    this.#restarts = noteStart(this.#restarts, clock.now());
    const why = requested ? "an operator requested it" : "it is not running";
    log.write("warning", `Starting the server because ${why}`, {});
    this.#starting = true;
    this.#startedBy = "agent";
    try {
      await server.start();
      if (this.#aborted instanceof Error) this.#aborted = null;
      this.#report.down({ name: "server_starting" });
    } catch (error) {
      this.#starting = false;
      this.#aborted = error instanceof UnitRefusal
        ? error
        : abortCause(server.whyItDied()) ?? (error instanceof Error ? error : null);
      this.#report.down(noProcess(error));
      throw error;
    }
  }

  /** The stop hook records a stop by systemd in advance, unless it is missing or has failed. */
  async #respectsUnitStop(): Promise<boolean> {
    const { server, log, recordUnitStop } = this.#options;
    const process = this.#exited;
    this.#exited = null;
    if (process === null || !await server.wasStoppedByUnit?.(process)) return false;
    const message = "systemd has stopped MySQL without a working stop hook, and it stays down: " +
      'run "xenon doctor"';
    log.write("warning", message, {});
    await recordUnitStop?.(process);
    return true;
  }
}

function describeFailure(cause: AbortCause | Error): AbortCause & { readonly remedy: string } {
  if (!(cause instanceof Error)) return { ...cause, remedy: remedyFor(cause) };
  // The message of a StartError quotes the error log, which may contain row values.
  if (cause instanceof StartError) return { error: cause.summary, remedy: seeLogs };
  return { error: cause.message, remedy: "correct that error" };
}

function remedyFor({ error, option, isSocketLocked }: AbortCause): string {
  if (error === exitedEarly) return seeLogs;
  if (option) return "correct that option in my.cnf";
  if (!isSocketLocked) return "correct what its error log reports";
  return "if no other MySQL server uses the same socket, delete the stale lock file beside that socket " +
    "(such as mysqld.sock.lock)";
}
