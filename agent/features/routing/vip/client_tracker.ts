/**
 * Makes clients notice that the virtual IP has moved, when its former holder could not reset them.
 *
 * The holder shares its list of connections with the other members, and the next holder tickles
 * them (tickles.ts). A host that has lost the address tickles its own connections too,
 * because the shared list lacks the newest ones. An outdated list does no harm.
 */
import { atMost, wait, waitUnless } from "../../../../lib/clock.ts";
import { messageOf } from "../../../../lib/text.ts";
import { type run, type RunOptions, succeeded } from "../../../../lib/process.ts";
import type { VipConfig } from "../../../config/config_shape.ts";
import { clearCommand, unclosedCommand } from "./client_reset_commands.ts";
import { type ClientConnection, connectionsMax } from "../../../schemas/node.ts";
import { parseConnections } from "./vip_commands.ts";
import type { Context } from "../../context.ts";
import { type ClientState, sendTickles } from "./tickles.ts";

export interface ClientTrackerOptions extends Pick<Context, "clock" | "log"> {
  readonly vip: VipConfig;
  readonly runCommand: typeof run;
  readonly holds: () => boolean;
  /** Sends the list to the other members in the background. */
  readonly share: (connections: ClientConnection[]) => void;
  /** Changes when this host accepts or closes a connection; null if that is unknown. */
  readonly tcpCounters?: () => string | null;
  /** As printed by `uname -r`. Without it, the kernel is assumed to be old. */
  readonly kernelRelease?: string;
  /** Replaced in tests. */
  readonly tickle?: typeof sendTickles;
}

/** Linux answers at most one tickle per connection in 500 ms. */
const intervalMs = 550;
/** Clients must receive the announcement first, or they would answer to the former holder. */
const firstRoundMs = 100;
/** Time for the active clients to reconnect after a switchover, before the idle ones are reset. */
const reconnectMs = 1_000;
/** An unchanged list is sent again after this time, for agents that have restarted. */
const reshareMs = 2_000;
/** How long tickles are repeated once the address has a holder, and while none is known. */
const withHolderMs = 5_000;
const withoutHolderMs = 300_000;
/** A batch fits into a socket's send buffer, and is too short to delay a heartbeat. */
const batchSize = 100;
const listLimits: RunOptions = { deadlineMs: 1_000, termMs: 0 };
const clearMs = 10_000;
/** The longest that the clients may delay the exit of the agent. */
const finishMs = 3_000;
/** A long list is read and sent less often, so that the cost does not grow with it. */
const msPerConnection = 2;

export class ClientTracker implements Disposable {
  readonly #options: ClientTrackerOptions;
  #tracking = false;
  #disposed = false;
  /** The latest list from another holder. */
  #received: readonly ClientConnection[] = [];
  #shared = { text: "", at: -Infinity };
  /** The connections to tickle until `#pendingUntil`. */
  readonly #pending = new Map<string, ClientConnection>();
  #pendingUntil = -Infinity;
  #postponedUntil = -Infinity;
  #cancelRound = () => {};
  #clearing: { readonly abort: AbortController; readonly ended: Promise<void> } | null = null;
  #listed: { readonly counters: string; readonly connections: ClientConnection[] } | null = null;
  #listAt = -Infinity;
  #listLength = 0;
  #warned = false;
  readonly #ports = new Set<number>();

  constructor(options: ClientTrackerOptions) {
    this.#options = options;
  }

  /** Starts listing this host's connections, because it has the address or expects it back. */
  start(): void {
    this.#tracking = true;
    this.#listAt = -Infinity;
    this.#listLength = 0;
    this.#schedule(firstRoundMs);
  }

  /** Stops listing. Pending tickles continue. */
  stop(): void {
    this.#tracking = false;
  }

  receive(connections: readonly ClientConnection[]): void {
    this.#received = connections;
    this.#recordPorts(connections);
    this.#holderKnown();
  }

  /** Whether a connection to this port of the address was seen, on any holder. */
  hasSeen(port: number): boolean {
    return this.#ports.has(port);
  }

  get hasLongList(): boolean {
    return isLong(this.#listLength);
  }

  /**
   * The former holder has dealt with the clients that wait for a reply. Resetting thousands of idle
   * connections would slow down those that reconnect, so a long list is tickled later.
   */
  postponeIdle(): void {
    this.#postponedUntil = this.#options.clock.now() + reconnectMs;
  }

  /** The address is gone. */
  released(): void {
    if (this.#disposed) return;
    const abort = new AbortController();
    this.#clearing = { abort, ended: this.#clear(abort.signal).catch(() => {}) };
  }

  /** Resolves when the work that `released` started has ended, successfully or not. */
  async cleared(): Promise<void> {
    await this.#clearing?.ended;
  }

  /** The connections of a long list were not reset, so an agent handles them before it exits. */
  async finish(): Promise<void> {
    if (!this.hasLongList) return;
    await atMost(finishMs, this.#options.clock, this.cleared().then(() => this.#ticklePending()));
  }

  /** Must precede adding the address, or new connections could be destroyed. */
  async stopClearing(): Promise<void> {
    this.#clearing?.abort.abort();
    await this.cleared();
  }

  /**
   * If the address returned to a remaining socket, that would keep a later connection with the same
   * ports from being reset. Rejects only if it is aborted.
   */
  async #clear(signal: AbortSignal): Promise<void> {
    const { vip, clock, runCommand } = this.#options;
    const isPostponed = clock.now() < this.#postponedUntil;
    // A long list may be seconds old.
    if (this.hasLongList && !isPostponed) void this.tickleRemaining();
    await waitUnless(signal, clock, reconnectMs);
    const limits = { deadlineMs: clearMs, termMs: 0, signal };
    // Destroying a socket now sends no packet, so its client must be listed first, even on a slow host.
    await this.tickleRemaining(limits);
    signal.throwIfAborted();
    await runCommand(clearCommand(vip, this.#options.kernelRelease ?? ""), limits);
  }

  /** Starts tickling the connections that remain on this host. Returns whether there are any. */
  async tickleRemaining(limits = listLimits): Promise<boolean> {
    const connections = await this.#list(limits) ?? [];
    this.#addPending(connections);
    this.#schedule(firstRoundMs);
    return connections.length > 0;
  }

  [Symbol.dispose](): void {
    this.#disposed = true;
    this.#clearing?.abort.abort();
    this.#cancelRound();
  }

  #schedule(afterMs: number): void {
    this.#cancelRound();
    if (this.#disposed || (!this.#tracking && this.#pending.size === 0)) return;
    this.#cancelRound = this.#options.clock.after(afterMs, () => void this.#round());
  }

  async #round(): Promise<void> {
    const { holds, clock } = this.#options;
    if (holds()) {
      this.#addPending(this.#received);
      this.#received = [];
      this.#holderKnown();
    }
    await this.#ticklePending();
    const due = !holds() || clock.now() >= this.#listAt;
    const connections = this.#tracking && due ? await this.#listIfChanged() : null;
    if (connections !== null && this.#tracking) {
      if (holds()) this.#share(connections);
      else this.#addPending(connections);
    }
    this.#schedule(intervalMs);
  }

  #share(connections: ClientConnection[]): void {
    const text = connections.join();
    const at = this.#options.clock.now();
    this.#listLength = connections.length;
    this.#listAt = at + msPerConnection * connections.length;
    if (text === this.#shared.text && at - this.#shared.at < reshareMs) return;
    this.#shared = { text, at };
    this.#recordPorts(connections);
    this.#options.share(connections);
  }

  #recordPorts(connections: readonly ClientConnection[]): void {
    for (const [, , port] of connections) this.#ports.add(port);
  }

  #addPending(connections: readonly ClientConnection[]): void {
    if (connections.length === 0) return;
    if (this.#pending.size > connectionsMax) this.#pending.clear();
    for (const connection of connections) this.#pending.set(connection.join(), connection);
    this.#pendingUntil = this.#options.clock.now() + withoutHolderMs;
  }

  #holderKnown(): void {
    this.#pendingUntil = Math.min(this.#pendingUntil, this.#options.clock.now() + withHolderMs);
  }

  async #ticklePending(): Promise<void> {
    const now = this.#options.clock.now();
    if (now >= this.#pendingUntil) this.#pending.clear();
    if (now < this.#postponedUntil && isLong(this.#pending.size)) return;
    await this.tickle([...this.#pending.values()], "established");
  }

  /** Sends one tickle to each. Never rejects. */
  async tickle(connections: readonly ClientConnection[], state: ClientState): Promise<void> {
    const { vip, clock, log, tickle = sendTickles } = this.#options;
    const unsent = [...connections];
    try {
      while (unsent.length > 0 && !this.#disposed) {
        tickle(vip.address, unsent.splice(0, batchSize), state);
        await wait(clock, 0);
      }
    } catch (error) {
      const message = `Clients of a former primary may wait for their timeout: ${messageOf(error)}`;
      if (!this.#warned) log.write("warning", message, {});
      this.#warned = true;
    }
  }

  /** Null on failure. The counters are read first, so that no connection is missed. */
  async #listIfChanged(): Promise<ClientConnection[] | null> {
    const counters = this.#options.tcpCounters?.() ?? null;
    if (this.#options.holds() && this.#listed?.counters === counters) {
      return this.#listed.connections;
    }
    const connections = await this.#list();
    this.#listed = counters === null || connections === null ? null : { counters, connections };
    return connections;
  }

  /** Null on failure. */
  async #list(limits = listLimits): Promise<ClientConnection[] | null> {
    const { vip, runCommand } = this.#options;
    const result = await runCommand(unclosedCommand(vip), limits);
    return succeeded(result) ? parseConnections(result.stdoutTail) : null;
  }
}

function isLong(listLength: number): boolean {
  return msPerConnection * listLength > intervalMs;
}
