/**
 * The agent's side of "mysql start", "stop", "kill" and "sysvar".
 *
 * A shutdown on the leader switches over first. Only a fenced server is shut down cleanly, because
 * MySQL reports waiting commits as successful during a shutdown. An operator's shutdown is
 * persisted, so that neither the monitor nor a restarted agent starts the server again.
 */
import { truncate } from "../../../../lib/text.ts";
import { planSetGlobal } from "../../../../mysql/sql/set_global.ts";
import { RpcError, type RpcMethods } from "../../../schemas/rpc.ts";
import { killReason } from "../../../../mysql/server/kill_decision.ts";
import type { FenceOutcome, Fencer } from "../failover/fencer.ts";
import { Periodic } from "../../../../lib/periodic.ts";
import { restartingNote } from "../../monitoring/status/notes.ts";
import type { UnitStop } from "./unit_stop.ts";
import type { Report } from "../../../schemas/methods.ts";
import { refusing, serve } from "../../../transport/rpc/serve.ts";
import type { Context, RestartSteps, StopOptions } from "../../context.ts";
import { pollUntil } from "../../../../lib/clock.ts";
import { ServerWork } from "./long_operation.ts";
import type { ServerProcess } from "../../../../mysql/server/server_process.ts";
import { askToLead } from "../../peer_calls.ts";

/** The node's leadership, as these commands need it. */
export interface Leadership {
  /** Whether this node is the leader, in any stage. */
  readonly leads: () => boolean;
  /** The first acceptable target of a switchover, or why there is none. */
  readonly successor: (
    force: boolean,
  ) => Promise<{ readonly id: string } | { readonly reason: string }>;
  /** Whether this node is the only voter. */
  readonly alone: () => boolean;
  /**
   * Gives up the leadership unconditionally and fences the server. Returns the reason if no node
   * took over.
   */
  readonly leave: () => Promise<string | null>;
  /** Lets the leader prepare for the stop of this replica. Returns a message if it had to. */
  readonly announceStop: () => Promise<string | null>;
  /** Rejects if commits need this server. The error advises `command` with --force. */
  readonly requireSpare: (command: string) => Promise<void>;
}

/** The parts of the server monitor that these commands use. */
export interface WatchedServer {
  readonly identity: ServerProcess | null;
  /** Monotonic time of the last successful poll; -Infinity while there is none. */
  readonly answeredAt: number;
  /** A short description of the server's health. */
  readonly condition: string;
  /** What a slow server is doing, and for how long. */
  readonly note: string | null;
  startNow(): Promise<void>;
}

export interface ServerCommandsOptions extends
  Pick<
    Context,
    | "config"
    | "jobs"
    | "clock"
    | "log"
    | "store"
    | "peers"
    | "database"
    | "administration"
    | "server"
  > {
  readonly watch: WatchedServer;
  readonly fencer: Pick<Fencer, "fence" | "note">;
  readonly leadership: Leadership;
  readonly monitored: () => boolean;
  /** Whether this node is in a cluster. */
  readonly member: () => boolean;
  readonly unitStop: Pick<UnitStop, "record">;
}

const pollMs = 50;
const reportEveryMs = 5_000;
/** The monitor never sees a process that exits immediately. */
const appearMs = 3_000;
const killMs = 20_000;
const switchoverMs = 25_000;
/** The command shortens a long error, and must still print the advice that follows the reason. */
const reasonCharactersMax = 700;

export class ServerCommands {
  readonly #options: ServerCommandsOptions;
  readonly #work: ServerWork;
  #restarting = false;
  #stopping = false;

  constructor(options: ServerCommandsOptions) {
    this.#options = options;
    this.#work = new ServerWork(options.log);
  }

  methods(): RpcMethods {
    return serve({
      "mysql.start": (_, run) => this.#follow("start", run, (report) => this.#startServer(report)),
      "mysql.shutdown": ({ force }, run) => {
        // A start whose process exists only waits for it.
        if (this.#options.watch.identity !== null) this.#work.cancel("start");
        return this.#follow("shutdown", run, (report) => this.#shutDown(force, report));
      },
      "mysql.prestop": async ({ pid }) => ({ messages: [await this.#prestop(pid)] }),
      "mysql.kill": ({ force }) => this.#kill(force),
      "mysql.setGlobal": ({ statement }) => this.#setGlobal(statement),
    });
  }

  get restarting(): boolean {
    return this.#restarting;
  }

  get stopping(): boolean {
    return this.#stopping;
  }

  async restart({ force, report }: StopOptions, steps: RestartSteps): Promise<void> {
    const { watch } = this.#options;
    const stop = async () => {
      const former = watch.identity;
      await this.#stopServer(force, report);
      // Otherwise a start could take the former process for a running server.
      await this.#until(killMs, () => former === null || watch.identity !== former);
    };
    this.#work.needIdle();
    if (this.#restarting) throw new Error(restartingNote);
    this.#restarting = true;
    try {
      await steps({ stop, start: (givesUp) => this.#startServer(report, givesUp) });
    } finally {
      this.#restarting = false;
    }
  }

  async #follow(...operation: Parameters<ServerWork["follow"]>) {
    this.#needFreeServer();
    if (this.#restarting) throw new RpcError("refused", restartingNote);
    return { message: await refusing(() => this.#work.follow(...operation)) };
  }

  #needServer(): void {
    if (this.#options.config.raft.witness) {
      throw new RpcError("refused", "a witness has no MySQL server");
    }
  }

  /** Refuses while a job controls the server, because the two would interfere. */
  #needFreeServer(): void {
    this.#needServer();
    const job = this.#options.jobs().lockReason;
    if (job !== null) throw new RpcError("refused", job);
  }

  async #startServer(report: (message: string) => void, givesUp = () => false): Promise<string> {
    const { watch, clock, store, server } = this.#options;
    await store.remember({ stopped: false, unitStop: null });
    // The monitor may not have noticed yet that a stop has ended.
    const isCurrent = () =>
      watch.identity === null || server.checkProcess(watch.identity) !== "dead";
    await this.#until(killMs, isCurrent);
    const begunAt = clock.now();
    const ran = watch.identity !== null;
    if (!ran) {
      report("Starting mysqld");
      await watch.startNow();
    }
    const launchedAt = clock.now();
    let pid = 0;
    await this.#until(
      Infinity,
      async () => {
        const { identity } = watch;
        if (identity !== null) {
          pid = identity.pid;
          return watch.answeredAt > (ran ? -Infinity : begunAt) || givesUp();
        }
        if (pid === 0 && clock.now() - launchedAt < appearMs) return false;
        // On a busy host, the monitor's own search may still be running.
        if (await server.identify() === null) throw new Error(this.#ended());
        return false;
      },
      (seconds) =>
        report(watch.note ?? `mysqld has not answered for ${seconds} s: ${watch.condition}`),
    );
    const how = ran ? "was already running" : "is running";
    return `mysqld ${how} (pid ${pid}) and responds; it becomes writable only if this node is elected`;
  }

  #ended(): string {
    const again = this.#options.monitored() ? "; the monitor will retry" : "";
    return `mysqld exited during startup${again}; ${this.#options.server.whyItDied()}`;
  }

  /** The status shows the stop before the check, so of two that start at once, one sees the other. */
  async #shutDown(force: boolean, report: (message: string) => void): Promise<string> {
    this.#stopping = true;
    try {
      if (!force) await this.#options.leadership.requireSpare("xenon mysql stop");
      return await this.#stopServer(force, report);
    } finally {
      this.#stopping = false;
    }
  }

  async #stopServer(force: boolean, report: (message: string) => void): Promise<string> {
    const { leadership, store, server } = this.#options;
    const abandon = leadership.leads() && !await this.#switchOver(force, report);
    await store.remember({ stopped: true, unitStop: null });
    if (abandon) {
      report("Resigning without a switchover: writes stop unless another node is elected");
      await leadership.leave();
    }
    await this.#refuseLeading();
    // The monitor may have just begun a start.
    await server.startSettled();
    const identity = await this.#findServer();
    if (identity === null) return `mysqld was not running; ${staysDown}`;
    await this.#stopAndWait(identity, report);
    return `mysqld is stopped; ${staysDown}`;
  }

  /**
   * systemd waits for this before it signals mysqld. Its stop cannot be refused, so without a
   * successor the server is fenced. This must not wait for the unit or for other work, because the
   * agent itself may be stopping the unit.
   */
  async #prestop(pid: number): Promise<string> {
    const { member, watch, server, store, jobs, leadership, unitStop, log } = this.#options;
    const { identity } = watch;
    if (!member()) return "Nothing to do: this node is not in a cluster";
    if (identity === null || server.belongsTo?.(identity, pid) !== true) {
      return `Nothing to do: process ${pid} is not the server of this agent`;
    }
    if (!leadership.leads() && (store.current.memory.stopped || jobs().lockReason !== null)) {
      return "Nothing to do: xenon already controls this stop";
    }
    const report = (message: string) => log.write("info", message, {});
    report("systemd is stopping MySQL");
    const switched = leadership.leads() && await this.#switchOver(true, report);
    await unitStop.record(identity);
    // The node may also have been elected meanwhile.
    if (leadership.leads()) await leadership.leave();
    await this.#fenceAndStop(identity, report, () => Promise.resolve());
    return `${switched ? "Switchover done; " : ""}MySQL is read-only and may stop`;
  }

  /** True once another node leads; false if the shutdown goes ahead without a successor. */
  async #switchOver(force: boolean, report: (message: string) => void): Promise<boolean> {
    const { leadership, peers } = this.#options;
    if (leadership.alone()) return false;
    const successor = await leadership.successor(force);
    let reason = "reason" in successor ? successor.reason : "";
    if ("id" in successor) {
      report(`Switching over to ${successor.id}`);
      const failure = await askToLead(peers, successor.id, switchoverMs);
      if (failure === null && await this.#until(switchoverMs, () => !leadership.leads())) {
        return true;
      }
      reason = failure ?? "the switchover timed out";
    }
    if (force) return false;
    reason = truncate(reason, reasonCharactersMax);
    if (!leadership.leads()) {
      throw new Error(
        `MySQL keeps running, because the next primary may need it: ${reason}; ` +
          'run "xenon status --wait", and repeat the command',
      );
    }
    throw new Error(
      `Nothing was changed: this node is the primary, and no switchover is possible: ${reason}; ` +
        'fix that first, or run "xenon mysql stop --force", which stops writes until another node is elected',
    );
  }

  /** A node marked as stopped does not campaign, but one elected just before that keeps leading. */
  async #refuseLeading(): Promise<void> {
    if (!this.#options.leadership.leads()) return;
    await this.#options.store.remember({ stopped: false });
    throw new Error("this node was elected meanwhile: try again");
  }

  /** Fences the server and then calls `stop`, unless it has exited or had to be killed. */
  async #fenceAndStop(
    identity: ServerProcess,
    report: (message: string) => void,
    stop: () => Promise<void>,
  ): Promise<void> {
    const { database, leadership } = this.#options;
    const lowered = await leadership.announceStop();
    if (lowered !== null) report(lowered);
    // The fence would interrupt a running operation.
    await database.finish();
    const outcome = await this.#fence(report);
    await this.#refuseLeading();
    if (outcome.kind === "killed") report(`Killed mysqld ${identity.pid}: ${outcome.reason}`);
    if (outcome.kind === "killed" || outcome.kind === "gone") return;
    report(`Stopping mysqld ${identity.pid}`);
    await database.stopBetweenOperations(stop);
  }

  /**
   * Waits for a server that refuses connections, because it is starting or shutting down. Any other
   * failure is returned only if a shutdown can confirm no commit.
   */
  async #fence(report: (message: string) => void): Promise<FenceOutcome> {
    const { fencer, watch, clock } = this.#options;
    const run = () => report(`${watch.note ?? fencer.note ?? watch.condition}; ${killAdvice}`);
    using _progress = new Periodic({ clock, run, intervalMs: reportEveryMs }).start();
    while (true) {
      const outcome = await fencer.fence({ stopping: true });
      if (outcome.kind !== "failed" || outcome.error !== "refused") return outcome;
    }
  }

  async #stopAndWait(identity: ServerProcess, report: (message: string) => void): Promise<void> {
    const { server } = this.#options;
    await this.#fenceAndStop(identity, report, () => server.terminate(identity));
    await this.#until(
      Infinity,
      () => server.checkProcess(identity) === "dead",
      (seconds) =>
        report(`mysqld ${identity.pid} has been stopping for ${seconds} s; ${killAdvice}`),
    );
    // The status must show the stop before the next command can rely on this server.
    await this.#until(killMs, () => this.#options.watch.identity?.pid !== identity.pid);
  }

  /** Null if the server is not running. Refuses if a foreign server runs in its place. */
  async #findServer(): Promise<ServerProcess | null> {
    const { watch, server } = this.#options;
    const identity = watch.identity ?? await server.identify();
    const stranger = identity === null ? server.foreignServer?.() ?? null : null;
    if (stranger !== null) throw new RpcError("refused", `Nothing was stopped: ${stranger}`);
    return identity;
  }

  async #kill(force: boolean): Promise<Report> {
    this.#needFreeServer();
    const { server, log, store, leadership } = this.#options;
    // A kill is also how an operator ends a slow stop, or tests a failover.
    const isExempt = force || this.#stopping || this.#restarting || leadership.leads();
    if (!isExempt) await leadership.requireSpare("xenon mysql kill");
    const identity = await this.#findServer();
    if (identity === null) return { messages: ["mysqld is not running"] };
    log.write("warning", `Killing mysqld: ${killReason({ kind: "requested" })}`, {
      pid: identity.pid,
    });
    server.kill(identity);
    if (!await this.#until(killMs, () => server.checkProcess(identity) === "dead")) {
      const reason = `mysqld ${identity.pid} is still present ${killMs / 1_000} s after SIGKILL: ` +
        "it is blocked on I/O, so check its disk";
      throw new RpcError("refused", reason);
    }
    const restart = this.#options.monitored()
      ? "the monitor will restart it"
      : 'the monitor is OFF: start it with "xenon mysql start"';
    const next = store.current.memory.stopped ? staysDown : restart;
    return { messages: [`mysqld ${identity.pid} was killed; ${next}`] };
  }

  async #setGlobal(statement: string): Promise<Report> {
    this.#needServer();

    return await refusing(async () => {
      const plan = planSetGlobal(statement, { leads: this.#options.leadership.leads() });
      if (plan.kind === "refuse") throw new Error(plan.reason);
      await this.#options.administration.setGlobals(plan.statement);
      return { messages: [`${plan.names.join(", ")} set until mysqld restarts`] };
    });
  }

  /** Waits for a condition, calling `onProgress` every five seconds. False on a timeout. */
  async #until(
    limitMs: number,
    holds: () => boolean | Promise<boolean>,
    onProgress: (seconds: number) => void = () => {},
  ): Promise<boolean> {
    const { clock } = this.#options;
    let reportedMs = 0;
    return await pollUntil(clock, { everyMs: pollMs, limitMs }, async (waitedMs) => {
      if (await holds()) return true;
      if (waitedMs - reportedMs >= reportEveryMs) {
        reportedMs = waitedMs;
        onProgress(Math.round(waitedMs / 1_000));
      }
      return false;
    }) ?? false;
  }
}

const killAdvice = '"xenon mysql kill" ends the wait, at the cost of a crash recovery';
const staysDown = 'it stays down until "xenon mysql start"';
