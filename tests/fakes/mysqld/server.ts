/**
 * One run of a fake mysqld: its variables, sessions and commits. It has no tables or locks, so its
 * data is the list of its transactions. tests/live/mysql/fake_contract_test.ts compares it with MySQL.
 */
import { lastOf, parse } from "../../../mysql/gtid.ts";
import type { FakeProcess } from "../hosts/process.ts";
import { ServerError } from "./errors.ts";
import { Channel } from "./channel.ts";
import { gtidsOf, type Storage, type Transaction } from "./storage.ts";
import { pluginVariables } from "./variables.ts";

export interface Session {
  readonly server: FakeServer;
  readonly id: number;
  readonly user: string;
  readonly host: string;
  readonly program: string;
  /** Session variables, and user variables with their "@". */
  readonly variables: Map<string, string>;
  command: "Sleep" | "Query" | "Binlog Dump" | "Binlog Dump GTID" | "clone";
  statement: string | null;
  onClose?: () => void;
  /** Of a replica's session: called when the binary log has grown. */
  onLogged?: () => void;
  /** How many transactions of the binary log this replica has acknowledged. */
  acknowledged?: number;
}

interface Login {
  readonly user: string;
  readonly password: string;
  readonly programName?: string;
}

export class FakeServer {
  readonly startedAt = Math.floor(Date.now() / 1_000);
  readonly sessions = new Map<number, Session>();
  readonly channels = new Map<string, Channel>();
  /** The commits that wait for acknowledgements. */
  readonly waiting = new Map<
    Transaction,
    { readonly session: Session; readonly end: () => void }
  >();
  readonly counters = { Com_kill: 0, Com_replica_stop: 0 };
  replicaStarts = 0;
  /** Replicas that connect fail until a rotation or a restart. */
  isBinlogDamaged = false;
  /** When this run loaded the dump of dump.ts, in seconds. */
  dumpLoadedAt = 0;
  #lastSessionId = 0;

  constructor(
    readonly process: FakeProcess,
    readonly storage: Storage,
    /** As SHOW GLOBAL VARIABLES prints them. */
    readonly variables: Map<string, string>,
    readonly onUnsupported: (message: string) => void,
  ) {
    variables.set("server_uuid", storage.uuid);
    for (const plugin of storage.plugins) this.install(plugin);
    for (const [name, value] of storage.persisted) variables.set(name, value);
    if (this.isOn("super_read_only")) variables.set("read_only", "ON");
    for (const [name, stored] of storage.channels) {
      this.channels.set(name, new Channel(this, stored));
    }
    process.atExit.add(() => this.sessions.forEach((session) => this.close(session)));
    this.endCommits();
  }

  isOn(variable: string): boolean {
    return this.variables.get(variable) === "ON";
  }

  install(plugin: string): void {
    this.storage.plugins.add(plugin);
    for (const [name, value] of pluginVariables(plugin)) this.variables.set(name, value);
  }

  logIn({ user, password, programName: program = "" }: Login, host: string): Session {
    if (!this.variables.get("protocol_compression_algorithms")!.includes("uncompressed")) {
      throw new ServerError(3922, "Invalid compression algorithm 'uncompressed'");
    }
    // One connection is reserved for an administrator.
    const reserved = Number(user === "root");
    if (this.sessions.size >= Number(this.variables.get("max_connections")) + reserved) {
      throw new ServerError(1040, "Too many connections");
    }
    this.storage.accounts.check(user, password);
    const id = ++this.#lastSessionId;
    const idle = { command: "Sleep", statement: null, variables: new Map() } as const;
    const session = { server: this, id, user, host, program, ...idle };
    this.sessions.set(id, session);
    return session;
  }

  close(session: Session): void {
    if (this.sessions.delete(session.id)) session.onClose?.();
  }

  get dumps(): readonly Session[] {
    return [...this.sessions.values()].filter(({ command }) => command.startsWith("Binlog Dump"));
  }

  /** A session of the program "application" has no privilege to write under read_only. */
  assertWritable(session?: Session): void {
    if (!this.isOn(session?.program === "application" ? "read_only" : "super_read_only")) return;
    throw new ServerError(1290, "The MySQL server is running with the --super-read-only option");
  }

  /** Resolves when enough replicas have acknowledged the transaction. */
  async commit(session: Session, sql: string): Promise<void> {
    const { storage, storage: { uuid } } = this;
    if (session.variables.get("sql_log_bin") === "0") return storage.accounts.apply(sql);
    const chosen = session.variables.get("gtid_next") ?? "AUTOMATIC";
    if (chosen === "AUTOMATIC" ? sql === "" : storage.has(chosen)) return;
    const next = `${uuid}:${lastOf(parse(gtidsOf(storage.binaryLog)), uuid) + 1n}`;
    const serverId = Number(this.variables.get("server_id"));
    const transaction = { serverId, gtid: chosen === "AUTOMATIC" ? next : chosen, sql };
    this.log(transaction);
    await new Promise<void>((end) => {
      this.waiting.set(transaction, { session, end });
      this.endCommits();
    });
  }

  log(transaction: Transaction): void {
    this.storage.accounts.apply(transaction.sql);
    this.storage.append(transaction);
    for (const { onLogged } of this.dumps) onLogged?.();
  }

  /** Ends the commits that need no further acknowledgement, and updates the GTID sets. */
  endCommits(): void {
    const { variables, waiting, storage: { binaryLog } } = this;
    const needed = this.isOn("rpl_semi_sync_source_enabled")
      ? Number(variables.get("rpl_semi_sync_source_wait_for_replica_count"))
      : 0;
    for (const [transaction, { end }] of waiting) {
      const at = binaryLog.indexOf(transaction);
      if (this.dumps.filter(({ acknowledged = 0 }) => acknowledged > at).length < needed) break;
      waiting.delete(transaction);
      end();
    }
    variables.set("gtid_executed", gtidsOf(binaryLog.filter((one) => !waiting.has(one))));
    variables.set("gtid_owned", gtidsOf([...waiting.keys()]));
  }
}
