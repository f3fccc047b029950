/** What a fake server keeps across restarts. Only the files that an agent reads are on disk. */
import { format, parse } from "../../../mysql/gtid.ts";
import { fakeBinaryLog } from "../binary_log.ts";
import { Accounts } from "./accounts.ts";

export interface Transaction {
  readonly gtid: string;
  readonly serverId: number;
  /** Empty for an empty transaction. */
  readonly sql: string;
}

export interface StoredChannel {
  /** Those of CHANGE REPLICATION SOURCE TO. */
  readonly options: Record<string, string>;
  relayLog: Transaction[];
}

export const binlogName = "binlog.000001";
const header = fakeBinaryLog({ transactions: [] });

export class Storage {
  readonly uuid = crypto.randomUUID();
  readonly accounts = new Accounts();
  readonly plugins = new Set<string>();
  readonly channels = new Map<string, StoredChannel>();
  /** It is never rotated, purged or rewound. */
  readonly binaryLog: Transaction[] = [];
  /** The logged INSERT statements, which stand for the server's rows. */
  readonly writes = new Set<string>();
  /** See dump.ts. */
  hasDump = false;
  /** Where each transaction starts, and where the log ends. */
  readonly positions = [header.length];
  /** Whether it has a schema of an application, which has no tables. */
  hasSchema = false;
  /** A verification waits for this when it lists the tables. */
  tablesListed = Promise.resolve();
  readonly #gtids = new Set<string>();

  constructor(readonly directory: string) {
    Deno.mkdirSync(directory);
    Deno.writeTextFileSync(`${directory}/auto.cnf`, `[auto]\nserver-uuid=${this.uuid}\n`);
    Deno.writeTextFileSync(`${directory}/binlog.index`, `./${binlogName}\n`);
    for (const name of ["mysql.ibd", "ibtmp1"]) Deno.writeTextFileSync(`${directory}/${name}`, "");
    Deno.writeFileSync(`${directory}/${binlogName}`, header);
    this.#writePersisted(new Map());
  }

  /** From mysqld-auto.cnf, which an agent edits while the server is down. */
  get persisted(): ReadonlyMap<string, string> {
    const text = Deno.readTextFileSync(`${this.directory}/mysqld-auto.cnf`);
    const entries: Record<string, { Value: string }> = JSON.parse(text).mysql_dynamic_variables ??
      {};
    return new Map(Object.entries(entries).map(([name, { Value }]) => [name, Value]));
  }

  /** Null removes the variable. */
  persist(name: string, value: string | null): void {
    const values = new Map(this.persisted);
    if (value === null) values.delete(name);
    else values.set(name, value);
    this.#writePersisted(values);
  }

  has(gtid: string): boolean {
    return this.#gtids.has(gtid);
  }

  get binlogBytes(): number {
    return this.positions.at(-1)!;
  }

  /** Drops all but the first `length` transactions, as a revert to a snapshot does. */
  truncate(length: number): void {
    for (const { gtid, sql } of this.binaryLog.splice(length)) {
      this.#gtids.delete(gtid);
      this.writes.delete(sql);
    }
    this.positions.length = length + 1;
  }

  append(transaction: Transaction): void {
    this.binaryLog.push(transaction);
    const { gtid, sql } = transaction;
    this.#gtids.add(gtid);
    if (sql.startsWith("INSERT ")) this.writes.add(sql);
    const file = fakeBinaryLog({ transactions: [{ gtid, ends: sql ? "innodb" : "empty" }] });
    const events = file.subarray(header.length);
    Deno.writeFileSync(`${this.directory}/${binlogName}`, events, { append: true });
    this.positions.push(this.binlogBytes + events.length);
  }

  #writePersisted(values: ReadonlyMap<string, string>): void {
    const entries = Object.fromEntries([...values].map(([name, Value]) => [name, { Value }]));
    const text = JSON.stringify({ Version: 2, mysql_dynamic_variables: entries });
    Deno.writeTextFileSync(`${this.directory}/mysqld-auto.cnf`, text);
  }
}

const formatted = new Map<string, string>();

/** Cached, because every poll asks for it. */
export function gtidsOf(transactions: readonly Transaction[]): string {
  const list = transactions.map(({ gtid }) => gtid).join();
  if (!formatted.has(list)) formatted.set(list, format(parse(list)));
  return formatted.get(list)!;
}
