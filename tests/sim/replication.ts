/**
 * Streams between servers: a receiver connects to its source, gets the binary log (waiting commits
 * included), and acknowledges. A lost acknowledgement is never sent again.
 */
import type { Clock } from "./clock.ts";
import type { Random } from "./random.ts";
import type { FakeServer } from "./fake_mysql.ts";
import type { Network } from "./network.ts";
import { extraMs } from "./slowness.ts";

export interface Connection {
  readonly source: FakeServer;
  readonly replica: FakeServer;
  readonly account: string;
  /** The replica-side semi-sync setting when the receiver started. */
  readonly acknowledges: boolean;
  /** The end of the source's binary log when the connection was made. */
  readonly endAtStart: number;
  open: boolean;
  /** How much of the source's binary log has been sent to this replica. */
  cursor: number;
  pumping: boolean;
  /** Since when the link has been down, or null. */
  unresponsiveSince: number | null;
}

const retryMs = 30;
const appliedAtOnceMax = 16;

export class Replication {
  readonly #clock: Clock;
  readonly #network: Network;
  readonly #random: Random;
  readonly #servers: readonly FakeServer[];
  /** How long one batch of the applier takes, by server. */
  readonly applyMs: number[];
  /** replica_net_timeout. */
  netTimeoutMs = 1500;
  onConnected: (connection: Connection) => void = () => {};
  readonly #applying = new Set<FakeServer>();
  readonly #connecting = new Set<FakeServer>();

  constructor(
    servers: readonly FakeServer[],
    world: { readonly clock: Clock; readonly network: Network; readonly random: Random },
  ) {
    this.#servers = servers;
    this.#clock = world.clock;
    this.#network = world.network;
    this.#random = world.random;
    this.applyMs = servers.map(() => this.#random.pick([0.5, 0.5, 2, 5, 30]));
    for (const server of servers) server.onAppended = () => this.#appended(server);
  }

  /** START REPLICA IO_THREAD. */
  startReceiver(replica: FakeServer): void {
    replica.receiver = { ...replica.receiver, running: true };
    this.#connectAfter(replica, this.#random.between(0.5, 3));
  }

  /** STOP REPLICA IO_THREAD. Acknowledgements in flight still arrive. */
  stopReceiver(replica: FakeServer): void {
    replica.receiver = { ...replica.receiver, running: false };
    this.drop(replica.upstream);
  }

  startApplier(replica: FakeServer): void {
    replica.applierRunning = true;
    this.#applySoon(replica);
  }

  drop(connection: Connection | null): void {
    if (connection === null) return;
    connection.open = false;
    connection.source.downstream.delete(connection);
    if (connection.replica.upstream === connection) connection.replica.upstream = null;
  }

  /** Call before the server dies: both ends notice a closed socket. */
  dropAll(server: FakeServer): void {
    this.drop(server.upstream);
    for (const connection of [...server.downstream]) this.drop(connection);
  }

  /** Called periodically for timeouts and reconnects. */
  maintain(replica: FakeServer): void {
    if (!replica.alive || replica.hung) return;
    this.#applySoon(replica);
    const connection = replica.upstream;
    if (connection === null) {
      if (replica.receiver.running) this.#connectAfter(replica, this.#random.between(0, 600));
      return;
    }
    const from = connection.source.index;
    const to = replica.index;
    if (!this.#isStalled(from, to) && !this.#network.isCut(to, from)) {
      connection.unresponsiveSince = null;
    } else {
      connection.unresponsiveSince ??= this.#clock.now;
      replica.firewalled = !this.#network.firewalls.admits("mysql", { client: to, host: from });
      if (this.#clock.now - connection.unresponsiveSince > this.netTimeoutMs) this.drop(connection);
    }
  }

  #isStalled(host: number, client: number): boolean {
    return this.#network.isCut(host, client) || this.#network.firewalls.stalls({ client, host });
  }

  #connectAfter(replica: FakeServer, delayMs: number): void {
    if (this.#connecting.has(replica)) return;
    this.#connecting.add(replica);
    this.#clock.after(delayMs, () => {
      this.#connecting.delete(replica);
      this.#connect(replica);
    });
  }

  #connect(replica: FakeServer): void {
    const source = this.#servers[replica.receiver.source ?? -1];
    if (!source || !replica.alive || !replica.receiver.running || replica.upstream) return;
    if (replica.relayLog.lost || !source.canServe(replica) || source.isBehind(replica)) return;
    const from = source.index;
    const to = replica.index;
    const cut = this.#network.isCut(from, to) || this.#network.isCut(to, from);
    const { account } = replica.receiver;
    replica.firewalled = !this.#network.firewalls.admits("mysql", { client: to, host: from });
    if (replica.firewalled) return;
    if (cut || !source.alive || source.hung || source.locked.has(account)) return;
    const connection: Connection = {
      source,
      replica,
      account,
      acknowledges: replica.acknowledges,
      endAtStart: source.binlog.length,
      open: true,
      cursor: 0,
      pumping: false,
      unresponsiveSince: null,
    };
    replica.upstream = connection;
    source.downstream.add(connection);
    this.onConnected(connection);
    this.#pump(connection);
  }

  #appended(source: FakeServer): void {
    for (const connection of source.downstream) this.#pump(connection);
  }

  #pump(connection: Connection): void {
    const end = connection.source.binlog.length;
    if (connection.pumping || connection.cursor >= end) return;
    connection.pumping = true;
    const delayMs = this.#network.delay(connection.source.index, connection.replica.index);
    this.#clock.after(delayMs, () => this.#deliver(connection, end));
  }

  #deliver(connection: Connection, end: number): void {
    const { source, replica } = connection;
    if (!connection.open) return;
    if (replica.hung || this.#isStalled(source.index, replica.index)) {
      this.#clock.after(retryMs, () => this.#deliver(connection, end));
      return;
    }
    connection.pumping = false;
    let received = 0;
    for (; connection.cursor < end; connection.cursor++) {
      const transaction = source.binlog[connection.cursor];
      if (!transaction || replica.position.has(transaction)) continue;
      // A replica skips events with its own server_id.
      if (transaction.origin === replica.origin) continue;
      replica.receive(transaction);
      received++;
    }
    if (received > 0) this.#applySoon(replica);
    if (received > 0 && connection.acknowledges) this.#acknowledgeLater(connection, end);
    this.#pump(connection);
  }

  #acknowledgeLater(connection: Connection, end: number): void {
    const { source, replica } = connection;
    const process = source.process;
    const arrive = () => {
      if (!source.alive || source.process !== process) return;
      if (source.hung || this.#network.isCut(replica.index, source.index)) {
        // A closed connection retransmits nothing, so this acknowledgement is lost.
        if (connection.open) this.#clock.after(retryMs, arrive);
        return;
      }
      source.acknowledge(replica.index, end);
    };
    this.#clock.after(this.#network.delay(replica.index, source.index), arrive);
  }

  #applySoon(replica: FakeServer): void {
    if (this.#applying.has(replica) || replica.applied >= replica.relay.length) return;
    this.#applying.add(replica);
    const process = replica.process;
    const delayMs = (this.applyMs[replica.index] ?? 1) * this.#random.between(0.5, 1.5);
    const slowMs = extraMs({ server: replica, clock: this.#clock, random: this.#random }, 0.02);
    this.#clock.after(delayMs + slowMs, () => {
      this.#applying.delete(replica);
      if (!replica.alive || replica.process !== process || replica.hung) return;
      this.#apply(replica);
    });
  }

  #apply(replica: FakeServer): void {
    if (!replica.applierRunning || replica.applierFails || replica.hold !== null) return;
    if (replica.applierBusy) return;
    const end = Math.min(replica.applied + appliedAtOnceMax, replica.relay.length);
    for (; replica.applied < end; replica.applied++) {
      const transaction = replica.relay[replica.applied];
      if (transaction) replica.apply(transaction);
    }
    this.#applySoon(replica);
  }
}
