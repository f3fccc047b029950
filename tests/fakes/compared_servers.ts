/** A primary and two replicas with one table, which has an integer key and one value in each row. */
import { lastOf, parse } from "../../mysql/gtid.ts";
import { type KeyRange, wholeTable } from "../../mysql/verify/checksum_sql.ts";
import type { Comparison } from "../../mysql/verify/compare_table.ts";
import {
  type ComparedServer,
  type LockKind,
  rangesMax,
  type RequestOf,
  type TableSummary,
} from "../../mysql/verify/compared_server.ts";
import { uuidOf } from "./replication.ts";

const origin = uuidOf(1);

export const orders = { schema: "shop", name: "orders" };

export const ordersSummary: TableSummary = {
  engine: "InnoDB",
  key: [{ name: "id", type: "int", collation: "", nullable: false }],
  definition: { layout: "1", portable: "1", full: "1", series: "8.4" },
  columnNames: ["id", "value"],
};

export function altered(changes: Partial<TableSummary["definition"]>): TableSummary {
  return { ...ordersSummary, definition: { ...ordersSummary.definition, ...changes } };
}

export function inRange({ after, through }: KeyRange, id: number): boolean {
  return id > Number(after?.[0] ?? -Infinity) && id <= Number(through?.[0] ?? Infinity);
}

type Transaction = (server: FakeComparedServer) => void;

export class FakeComparedServer implements ComparedServer {
  table: TableSummary | null = ordersSummary;
  readonly rows = new Map<number, number>();
  /** The number of further waits for transactions that time out. */
  timeouts = 0;
  /** The last transaction is visible, but not yet in gtid_executed. */
  committing = false;
  locking: "granted" | "refused" | "expired" = "granted";
  locked: KeyRange | null = null;
  readonly requestedLocks: LockKind[] = [];
  /** For concurrent activity. */
  afterSnapshot = () => {};
  afterChecksums = () => {};
  readonly #log: readonly Transaction[];
  #applied = 0;
  #snapshot: ReadonlyMap<number, number> | null = null;

  constructor(log: readonly Transaction[]) {
    this.#log = log;
  }

  apply(through = this.#log.length): void {
    while (this.#applied < through) this.#log[this.#applied++]!(this);
  }

  tables() {
    return Promise.resolve(this.table ? [{ ...orders, rows: this.rows.size, bytes: 0 }] : []);
  }

  describe() {
    this.#snapshot = null;
    return Promise.resolve(this.table);
  }

  /** Every name refers to the one table. */
  digests({ tables }: RequestOf<"digests">) {
    const digest = this.table &&
      { ...checksum(this.rows, wholeTable), definition: this.table.definition };
    return Promise.resolve(tables.map(() => digest));
  }

  position() {
    const executed = `${origin}:1-${this.#applied - Number(this.committing)}`;
    return Promise.resolve({
      executed,
      owned: this.committing ? `${origin}:${this.#applied}` : "",
    });
  }

  split({ table, range, rows }: RequestOf<"split">) {
    if (table.layout !== this.table?.definition.layout) return Promise.resolve(null);
    if (this.table.key.length === 0) return Promise.resolve([range]);
    const ends = [...this.rows.keys()].filter((id) => inRange(range, id)).sort((a, b) => a - b)
      .filter((id, at) => (at + 1) % rows === 0 && String(id) !== range.through?.[0])
      .map((id) => [String(id)]);
    const ranges = [range.after, ...ends].map((after, at) => ({
      after,
      through: ends[at] ?? range.through,
    }));
    return Promise.resolve(ranges.slice(0, rangesMax));
  }

  snapshot({ after }: RequestOf<"snapshot">) {
    this.#snapshot = null;
    if (this.timeouts-- > 0) return Promise.resolve(null);
    this.apply(Number(lastOf(parse(after), origin)));
    const position = this.position();
    this.#snapshot = this.table?.engine === "InnoDB" ? new Map(this.rows) : this.rows;
    this.afterSnapshot();
    return position;
  }

  checksums({ table, ranges }: RequestOf<"checksums">) {
    const rows = this.#snapshot;
    if (rows === null) return Promise.reject(new Error("The snapshot has ended"));
    this.#snapshot = null;
    if (table.layout !== this.table?.definition.layout) return Promise.resolve(null);
    const checksums = ranges.map((range) => checksum(rows, range));
    this.afterChecksums();
    return Promise.resolve(checksums);
  }

  lock({ range, kind }: RequestOf<"lock">) {
    this.requestedLocks.push(kind);
    if (this.locking === "granted") this.locked = kind === "table" ? wholeTable : range;
    return Promise.resolve(this.locking !== "refused");
  }

  unlock() {
    const held = this.locked !== null;
    this.locked = null;
    return Promise.resolve(held);
  }
}

function checksum(rows: ReadonlyMap<number, number>, range: KeyRange) {
  const sums = [...rows.keys()].filter((id) => inRange(range, id)).map((id) =>
    Math.imul(id, 0x9e3779b1) ^ Math.imul(rows.get(id)!, 0x85ebca6b)
  );
  return { rows: sums.length, sum: String(sums.reduce((sum, part) => sum + part, 0)) };
}

/** The rows have the keys from 1 to `count`, and the value 0. */
export function comparedServers(count: number, changes: Partial<TableSummary> = {}) {
  const log: Transaction[] = [];
  const primary = new FakeComparedServer(log);
  const b = new FakeComparedServer(log);
  const c = new FakeComparedServer(log);
  /** A server that is not in `on` applies the transaction only when a snapshot waits for it. */
  function commit(transaction: Transaction, on = [primary, b, c]): void {
    log.push(transaction);
    for (const server of on) server.apply();
  }
  /** A client's write, unless the row is locked. */
  function update(id: number): void {
    if (primary.locked !== null && inRange(primary.locked, id)) return;
    const value = log.length;
    commit(({ rows }) => rows.set(id, value));
  }
  commit((server) => {
    server.table = { ...ordersSummary, ...changes };
    for (let id = 1; id <= count; id++) server.rows.set(id, 0);
  });
  const comparison: Comparison = {
    primary,
    replicas: [{ id: "b", server: b }, { id: "c", server: c }],
    maxLagMs: 1_000,
    onLag() {},
    now: () => 0,
  };
  return { primary, b, c, commit, update, comparison };
}
