/**
 * Holds the pings with which connection pools test a connection, while a switchover drains the
 * primary. Such a pool then begins no request there. Its test fails when the session is closed, and
 * it connects to the next primary without an error for the application.
 *
 * This is optional, so nothing here rejects. `./ping_rules.ts` has the packet rules.
 */
import { atMost, wait } from "../../../../lib/clock.ts";
import { type ProcessResult, run, succeeded } from "../../../../lib/process.ts";
import { messageOf } from "../../../../lib/text.ts";
import type { ClientSession } from "../../../../mysql/operations/client_sessions.ts";
import { isLoopback } from "../../../config/endpoint.ts";
import type { Context } from "../../context.ts";
import { whyFailed } from "../vip/announcer.ts";
import { type AddressTarget, connectedCommand } from "../vip/client_reset_commands.ts";
import type { Instruction } from "../vip/vip_commands.ts";
import {
  clientsOf,
  hasAddress,
  holdCommand,
  notListed,
  parseWaiting,
  peersCommand,
  pingHoldMs,
  releaseCommand,
  removeCommand,
  waitingCommand,
} from "./ping_rules.ts";

export interface PingHoldOptions extends Pick<Context, "clock" | "log"> {
  readonly database: Pick<Context["database"], "clientSessions" | "busySessions">;
  readonly vip: AddressTarget | null;
  /** Replaced in tests. */
  readonly runCommand?: typeof run;
}

/** The rules of one drain. */
interface Hold {
  readonly serverPort: number;
  readonly clients: readonly ClientSession[];
  readonly signal: AbortSignal;
  /** The client ports whose held ping was already released, or found to be an idle session's. */
  judged: ReadonlySet<number>;
  /** Whether a packet of a session in a transaction or a statement was dropped. */
  hasDelayedBusy: boolean;
  /** The clients that are not connected to the virtual IP, once they were needed. */
  direct?: readonly ClientSession[];
}

/** Time for a client whose ping has just succeeded to begin its request. */
const settleMs = 50;
/** Linux repeats a dropped packet after 200 ms plus the round-trip time. */
const repeatMs = 250;
/** Short enough to release a session before the first repetition of its ping. */
const watchEveryMs = 100;
/** Closing this many sessions takes a few milliseconds, so it does not delay the promotion. */
const poolSizeMax = 100;
const limits = { deadlineMs: 1_000, termMs: 0, env: { LC_ALL: "C" } } as const;

export class PingHold {
  readonly #options: Required<PingHoldOptions>;
  #drain = new AbortController();
  /** The server's port, while its rules may exist. */
  #serverPort: number | null = null;
  /** Commands run in order, so that a removal cannot overtake the rules. */
  #commands: Promise<unknown> = Promise.resolve();
  #current: Hold | null = null;
  #cancelRemoval = () => {};
  #lastFailure = "";

  constructor({ database, clock, log, vip, runCommand = run }: PingHoldOptions) {
    this.#options = { database, clock, log, vip, runCommand };
  }

  /**
   * Resolves when pools begin no more requests, or after `limitMs`. Only existing sessions are
   * affected, so new connections must be waiting already.
   */
  async begin(limitMs: number): Promise<void> {
    this.#drain.abort();
    this.#drain = new AbortController();
    this.#current = null;
    const held = this.#hold(this.#drain.signal).catch((error) => this.#report(messageOf(error)));
    await atMost(limitMs, this.#options.clock, held);
  }

  /**
   * Releases the sessions whose ping is held within a transaction. Returns how much longer the drain
   * must wait until such a ping has been repeated, or 0 if none was held.
   */
  async delayMs(): Promise<number> {
    const hold = this.#current;
    if (hold === null) return 0;
    await this.#releaseBusy(hold).catch((error) => this.#report(messageOf(error)));
    return hold.hasDelayedBusy ? repeatMs : 0;
  }

  /** The server is demoted. The rules stay until they expire, for the sessions that are closed later. */
  end(): void {
    this.#drain.abort();
  }

  /**
   * Those of the `open` sessions whose ping is held, and others from the same hosts: a pool whose test
   * fails tries its next idle connection. Sessions at the virtual IP are omitted, because this host can
   * no longer reach their clients, and the address's next holder resets them.
   */
  async sessionsToClose(open: ReadonlySet<number>): Promise<ReadonlySet<number>> {
    const hold = this.#current;
    if (hold === null || this.#serverPort === null) return new Set();
    const ports = await this.#waitingPorts(hold);
    if (!hold.clients.some(({ id, port }) => open.has(id) && ports.has(port))) return new Set();
    hold.direct ??= await this.#withoutVirtualIp(hold.clients);
    const clients = hold.direct.filter(({ id }) => open.has(id));
    const waiting = clients.filter(({ port }) => ports.has(port));
    const hosts = new Set(waiting.map(({ host }) => host));
    const others = clients.filter(({ host }) => hosts.has(host)).slice(0, poolSizeMax);
    return new Set([...waiting, ...others].map(({ id }) => id));
  }

  /** Removes the rules, because the server remains or becomes the primary, or the agent stops. */
  async release(): Promise<void> {
    this.end();
    this.#cancelRemoval();
    const serverPort = this.#serverPort;
    this.#serverPort = null;
    if (serverPort !== null) await this.#run({ command: removeCommand(serverPort) });
  }

  async #hold(signal: AbortSignal): Promise<void> {
    const { database, clock, runCommand } = this.#options;
    // A client on loopback would only connect to this server again.
    const listed = await database.clientSessions((host) => !isLoopback(host));
    if (listed === null) return;
    const { serverPort, sessions } = listed;
    const hasNames = sessions.some((session) => session.isApplication && !hasAddress(session));
    const peers = hasNames ? (await runCommand(peersCommand(serverPort), limits)).stdoutTail : "";
    const clients = clientsOf(sessions, peers);
    if (signal.aborted || clients.length === 0) return;
    this.#serverPort = serverPort;
    this.#cancelRemoval();
    this.#cancelRemoval = clock.after(pingHoldMs, () => void this.release());
    const result = await this.#run(holdCommand(serverPort, clients));
    if (!succeeded(result)) return this.#report(whyFailed(result));
    this.#current = { serverPort, clients, signal, judged: new Set(), hasDelayedBusy: false };
    this.#watch(this.#current).catch((error) => this.#report(messageOf(error)));
    await wait(clock, settleMs);
  }

  async #watch(hold: Hold): Promise<void> {
    while (!hold.signal.aborted) {
      await wait(this.#options.clock, watchEveryMs);
      await this.#releaseBusy(hold);
    }
  }

  /**
   * A ping within a transaction, or data of a running statement that looks like one, must pass: the
   * drain waits for that session. One that is idle while its ping is held cannot become busy.
   */
  async #releaseBusy(hold: Hold): Promise<void> {
    const { serverPort, clients, signal } = hold;
    if (signal.aborted) return;
    const waiting = (await this.#waitingPorts(hold)).difference(hold.judged);
    if (waiting.size === 0 || signal.aborted) return;
    const busy = await this.#options.database.busySessions();
    const ports = clients.filter(({ id, port }) => waiting.has(port) && busy.has(id))
      .map(({ port }) => port);
    if (ports.length > 0 && !signal.aborted) {
      hold.hasDelayedBusy = true;
      await this.#run(releaseCommand(serverPort, ports));
    }
    hold.judged = hold.judged.union(waiting);
  }

  async #withoutVirtualIp(clients: readonly ClientSession[]): Promise<readonly ClientSession[]> {
    const { vip } = this.#options;
    if (vip === null) return clients;
    const result = await this.#run({ command: connectedCommand(vip) });
    return succeeded(result) ? notListed(clients, result.stdoutTail) : [];
  }

  async #waitingPorts({ serverPort }: Hold): Promise<ReadonlySet<number>> {
    return parseWaiting((await this.#run({ command: waitingCommand(serverPort) })).stdoutTail);
  }

  #run({ command, ...input }: Instruction): Promise<ProcessResult> {
    const { runCommand } = this.#options;
    const result = this.#commands.then(() => runCommand(command, { ...input, ...limits }));
    this.#commands = result;
    return result;
  }

  #report(reason: string): void {
    if (reason === this.#lastFailure) return;
    this.#lastFailure = reason;
    const message = `Cannot hold the pings of connection pools in a switchover: ${reason}`;
    this.#options.log.write("info", message, {});
  }
}
