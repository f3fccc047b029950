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
  readonly persisted = new Map<string, string>();
  readonly channels = new Map<string, StoredChannel>();
  /** It is never rotated, purged or rewound. */
  readonly binaryLog: Transaction[] = [];
  /** The logged INSERT statements, which stand for the server's rows. */
  readonly writes = new Set<string>();
  /** Where each transaction starts, and where the log ends. */
  readonly positions = [header.length];
  readonly #gtids = new Set<string>();

  constructor(readonly directory: string) {
    Deno.mkdirSync(directory);
    Deno.writeTextFileSync(`${directory}/auto.cnf`, `[auto]\nserver-uuid=${this.uuid}\n`);
    Deno.writeTextFileSync(`${directory}/binlog.index`, `./${binlogName}\n`);
    for (const name of ["mysql.ibd", "ibtmp1"]) Deno.writeTextFileSync(`${directory}/${name}`, "");
    Deno.writeFileSync(`${directory}/${binlogName}`, header);
  }

  has(gtid: string): boolean {
    return this.#gtids.has(gtid);
  }

  get binlogBytes(): number {
    return this.positions.at(-1)!;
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
}

const formatted = new Map<string, string>();

/** Cached, because every poll asks for it. */
export function gtidsOf(transactions: readonly Transaction[]): string {
  const list = transactions.map(({ gtid }) => gtid).join();
  if (!formatted.has(list)) formatted.set(list, format(parse(list)));
  return formatted.get(list)!;
}
