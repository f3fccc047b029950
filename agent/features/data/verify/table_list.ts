/** The tables of all compared servers, because a table may exist on only one. It holds one page at a time. */
import {
  type ComparedServer,
  type ListedTable,
  tablesPerBatch,
  tablesPerPage,
} from "../../../../mysql/verify/compared_server.ts";
import { compareNames, tableLabel, type TableName } from "../../../../mysql/verify/table.ts";
import { quoteTable } from "../../../../mysql/facts/engines.ts";
import { parseTablePattern, type TablePattern } from "../../../../mysql/sql/names.ts";

type Lister = { readonly server: Pick<ComparedServer, "tables"> };

/** A failure that no retry can fix. */
export class BadSelection extends Error {}

export class TableList {
  readonly #servers: readonly Lister[];
  readonly #selection: ReadonlyMap<string, TablePattern | null>;

  /** Each entry of `selection` is `SCHEMA` or `SCHEMA.TABLE`. None selects all tables. */
  constructor(servers: readonly Lister[], selection: readonly string[]) {
    this.#servers = servers;
    this.#selection = new Map(selection.map((entry) => [entry, parseTablePattern(entry)]));
  }

  async *after(start: TableName | null): AsyncGenerator<ListedTable> {
    let after = start;
    do {
      const pages = await Promise.all(this.#servers.map(({ server }) => server.tables({ after })));
      const distinct = new Map(pages.flat().map((table) => [quoteTable(table), table]));
      const page = [...distinct.values()].sort(compareNames).slice(0, tablesPerPage);
      yield* page.filter((table) =>
        this.#selection.size === 0 || this.#entriesOf(table).length > 0
      );
      after = page[tablesPerPage - 1] ?? null;
    } while (after !== null);
  }

  async *batchesAfter(start: TableName | null): AsyncGenerator<readonly ListedTable[]> {
    const batch: ListedTable[] = [];
    for await (const table of this.after(start)) {
      if (batch.push(table) === tablesPerBatch) yield batch.splice(0);
    }
    yield batch;
  }

  /** The size of all tables, and of those after `finished`. Throws if an entry selects nothing. */
  async measure(finished: TableName | null) {
    const all = { tables: 0, bytes: 0 };
    const left = { tables: 0, bytes: 0 };
    const unused = new Set(this.#selection.keys());
    for await (const table of this.after(null)) {
      for (const entry of this.#entriesOf(table)) unused.delete(entry);
      for (
        const size of finished === null || compareNames(table, finished) > 0 ? [all, left] : [all]
      ) {
        size.tables++;
        size.bytes += table.bytes;
      }
    }
    const [entry] = unused;
    if (entry === undefined) return { all, left };
    throw new BadSelection(
      `No user table matches ${JSON.stringify(entry)}: give --tables as SCHEMA or SCHEMA.TABLE`,
    );
  }

  /** The records of unlogged writes have names without backticks. */
  #entriesOf(table: TableName): readonly string[] {
    return [...this.#selection].filter(([entry, pattern]) =>
      entry === table.schema || entry === tableLabel(table) ||
      pattern?.schema === table.schema && (pattern.name ?? table.name) === table.name
    ).map(([entry]) => entry);
  }
}
