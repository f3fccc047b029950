/** A replication channel of a fake server. Its applier takes no time and never fails. */
import { latencyMs } from "../hosts/network.ts";
import { ServerError } from "./errors.ts";
import type { Row } from "./select.ts";
import type { FakeServer, Session } from "./server.ts";
import { binlogName, gtidsOf, type StoredChannel } from "./storage.ts";

const sourceBehind = "Got fatal error 1236 from source when reading data from binary log: " +
  "'Replica has more GTIDs than the source has, using the source's SERVER_UUID.'";
const sourceDamaged = "Got fatal error 1236 from source when reading data from binary log: " +
  "'bogus data in log event'";

export class Channel {
  receives = false;
  applies = false;
  /** rpl_semi_sync_replica_enabled at the receiver's start. */
  acknowledges = false;
  /** The receiver's session on the source. */
  #dump: Session | null = null;
  #error: ServerError | null = null;
  #sourceUuid = "";
  readonly #position = { read: 4, applied: 4 };

  constructor(readonly server: FakeServer, readonly stored: StoredChannel) {
    server.process.atExit.add(() => this.stopReceiver());
  }

  change(options: StoredChannel["options"]): void {
    if (this.receives) throw new ServerError(3021, "Stop the receiver first");
    if (this.applies && "SOURCE_AUTO_POSITION" in options) this.assertStopped();
    if (!this.applies) this.stored.relayLog = [];
    Object.assign(this.stored.options, options);
  }

  assertStopped(): void {
    if (this.receives || this.applies) throw new ServerError(3081, "Stop replication first");
  }

  startReceiver(): void {
    if (this.receives) return;
    this.receives = true;
    this.acknowledges = this.server.isOn("rpl_semi_sync_replica_enabled");
    this.#error = null;
    this.#connectAfter(latencyMs);
  }

  stopReceiver(): void {
    this.receives = this.acknowledges = false;
    const dump = this.#dump;
    this.#dump = null;
    if (dump !== null) this.#carry(dump, () => dump.server.close(dump));
  }

  startApplier(): void {
    this.applies = true;
    this.#apply();
  }

  /** A row of SHOW REPLICA STATUS. */
  status(name: string): Row {
    const { options, relayLog } = this.stored;
    const connected = this.#dump ? "Yes" : "Connecting";
    return {
      Channel_Name: name,
      Source_Host: options.SOURCE_HOST ?? "",
      Source_Port: options.SOURCE_PORT ?? 3306,
      Source_User: options.SOURCE_USER ?? "",
      Source_SSL_Allowed: Number(options.SOURCE_SSL) === 1 ? "Yes" : "No",
      Source_SSL_CA_File: options.SOURCE_SSL_CA ?? "",
      Source_UUID: this.#sourceUuid,
      Auto_Position: options.SOURCE_AUTO_POSITION ?? 0,
      Replica_IO_Running: this.receives ? connected : "No",
      Replica_SQL_Running: this.applies ? "Yes" : "No",
      Last_IO_Errno: this.#error?.errno ?? 0,
      Last_IO_Error: this.#error?.message ?? "",
      Seconds_Behind_Source: this.#dump && this.applies ? 0 : null,
      Retrieved_Gtid_Set: gtidsOf(relayLog),
      Source_Log_File: binlogName,
      Read_Source_Log_Pos: this.#position.read,
      Relay_Source_Log_File: binlogName,
      Exec_Source_Log_Pos: this.#position.applied,
    };
  }

  #connectAfter(ms: number): void {
    this.server.process.after(ms, () => {
      try {
        if (this.receives && this.#dump === null) this.#connect();
      } catch (error) {
        if (!(error instanceof ServerError)) throw error;
        this.#error = error;
        this.#connectAfter(1_000 * Number(this.stored.options.SOURCE_CONNECT_RETRY ?? 60));
      }
    });
  }

  #connect(): void {
    const { process, storage } = this.server;
    const { SOURCE_HOST: host = "", SOURCE_PORT: port = 3306 } = this.stored.options;
    const { SOURCE_USER: user = "", SOURCE_PASSWORD: password = "" } = this.stored.options;
    const { network, address } = process.host;
    const found = network.isCut(address, host) ? null : network.find({ host, port: Number(port) });
    if (!found?.process.isRunning) throw new ServerError(2003, `Cannot connect to ${host}:${port}`);
    const source = found.service as FakeServer;
    if (source.isBinlogDamaged || this.#isAheadOf(source)) {
      this.stopReceiver();
      this.#error = new ServerError(13114, source.isBinlogDamaged ? sourceDamaged : sourceBehind);
      return;
    }
    const dump = this.#dump = source.logIn({ user, password }, address);
    dump.command = "Binlog Dump GTID";
    dump.variables.set("@replica_uuid", storage.uuid);
    if (this.acknowledges) dump.variables.set("@rpl_semi_sync_replica", "1");
    dump.onLogged = () =>
      process.after(
        latencyMs,
        () => this.#carry(dump, () => process.run(() => this.#receive(dump))),
      );
    dump.onClose = () =>
      this.#carry(dump, () => {
        if (this.#dump !== dump) return;
        this.#dump = null;
        this.#connectAfter(latencyMs);
      });
    this.#error = null;
    this.#sourceUuid = dump.server.storage.uuid;
    this.#receive(dump);
  }

  /** Whether this server has transactions of the source's UUID that the source lacks. */
  #isAheadOf({ storage }: FakeServer): boolean {
    return [...this.server.storage.binaryLog, ...this.stored.relayLog]
      .some(({ gtid }) => gtid.startsWith(storage.uuid) && !storage.has(gtid));
  }

  #carry(dump: Session, deliver: () => void): void {
    const { network, address } = this.server.process.host;
    network.carry(address, dump.server.process.host.address, deliver);
  }

  #receive(dump: Session): void {
    const source = dump.server;
    if (this.#dump !== dump || !source.sessions.has(dump.id)) return;
    const { binaryLog, binlogBytes } = source.storage;
    const { relayLog } = this.stored;
    const sent = binaryLog.filter((one) =>
      !this.server.storage.has(one.gtid) && !relayLog.includes(one)
    );
    relayLog.push(...sent);
    this.#position.read = binlogBytes;
    // What the replica already has is acknowledged only together with a later transaction.
    if (this.acknowledges && sent.length > 0) dump.acknowledged = binaryLog.length;
    source.process.after(latencyMs, () => source.endCommits());
    if (this.applies) this.#apply();
  }

  #apply(): void {
    const { server, stored } = this;
    for (const one of stored.relayLog) if (!server.storage.has(one.gtid)) server.log(one);
    this.#position.applied = this.#position.read;
    server.endCommits();
  }
}
