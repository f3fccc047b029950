/** Finds the changes that need each other because of units, unique keys and foreign keys. */
import { quoteTable } from "../../mysql/facts/engines.ts";
import { tableLabel } from "../../mysql/verify/table.ts";
import type { TableReader } from "../../mysql/verify/table_reader.ts";
import { type ChangedTable, changesOf, isOldImage, updatesAny } from "./changes.ts";
import { NumberList } from "./number_list.ts";
import type { NumberPages } from "./number_pages.ts";
import { Dependencies, type Obstacle } from "./order.ts";
import { type Refuse, UndoRefusal } from "./refusal.ts";
import { numberColumn, same } from "./sql.ts";
import { type Column, columnsNamed } from "./tables.ts";

/** The values of a key that the selection took from rows ("old"), or gave to rows ("new"). */
interface KeyValues {
  readonly table: ChangedTable;
  readonly columns: readonly Column[];
  /** The expressions to compare, unless they are the columns. */
  readonly parts?: readonly string[];
  readonly side: "old" | "new";
}

const insertedRowsMax = 10_000;

export async function findDependencies(
  decoder: TableReader,
  tables: readonly ChangedTable[],
  pages: NumberPages,
  refuse: Refuse,
): Promise<Dependencies> {
  const matcher = new KeyMatcher(decoder);
  const changes = tables.reduce((sum, { records }) => sum + records.length, 0);
  const dependencies = new Dependencies(pages, changes);
  const add = async (obstacle: Obstacle, waiting: KeyValues, needed: KeyValues) => {
    for await (const [one, change] of matcher.matches(waiting, needed)) {
      if (one !== change || obstacle !== "duplicate") dependencies.add(one, { change, obstacle });
    }
  };
  for (const table of tables) {
    for (const key of table.uniqueKeys) {
      await add("duplicate", { table, ...key, side: "old" }, { table, ...key, side: "new" });
    }
    for (const { columns, other, otherColumns } of table.children) {
      const oldParent = { table, columns, side: "old" } as const;
      const newParent = { table, columns, side: "new" } as const;
      for await (const [from, to] of matcher.matches(oldParent, newParent)) {
        if (from === to) continue;
        refuse(
          new UndoRefusal(
            "movedKey",
            `it moved a key from one row of ${tableLabel(table)} to another, ` +
              `so rows of ${tableLabel(other)} could get the wrong parent`,
            [other],
          ),
        );
      }
      const changed = tables.find((one) => quoteTable(one) === quoteTable(other));
      if (changed === undefined) continue;
      const child = {
        table: changed,
        columns: columnsNamed(changed.log.table.columns, otherColumns),
      };
      if (child.columns.some((column) => changed.added.includes(column))) continue;
      await add("parent", { ...child, side: "old" }, oldParent);
      await add("children", newParent, { ...child, side: "new" });
    }
  }
  tieUnits(dependencies, tables, pages);
  return dependencies;
}

function tieUnits(dependencies: Dependencies, tables: readonly ChangedTable[], pages: NumberPages) {
  // By unit: its latest change so far, plus 1.
  const latest = new NumberList(pages);
  // Only SQL is written for a table without a key, and its changes must keep their order.
  for (const table of tables.filter(({ key }) => key.columns.length > 0)) {
    for (const change of changesOf(table)) {
      const unit = table.log.tracker.unitOf(table.records.at(change - table.first));
      if (unit === 0) continue;
      if (latest.at(unit) !== 0) dependencies.tie(change, latest.at(unit) - 1);
      latest.set(unit, change + 1);
    }
  }
}

class KeyMatcher {
  readonly #decoder: TableReader;
  readonly #paired = new Set<ChangedTable>();

  constructor(decoder: TableReader) {
    this.#decoder = decoder;
  }

  /** Yields the pairs of changes with equal values. */
  async *matches(one: KeyValues, other: KeyValues): AsyncGenerator<readonly [number, number]> {
    if (!mayExist(one) || !mayExist(other)) return;
    const equal = (one.parts ?? one.columns).map((_, at) => `a.part${at} = b.part${at}`);
    const sql = "SELECT /*+ NO_MERGE(a, b) */ a.image, b.image " +
      `FROM (${await this.#select(one)}) AS a ` +
      `JOIN (${await this.#select(other)}) AS b ON ${equal.join(" AND ")}`;
    for await (const [a, b] of this.#decoder.connection.streamBytes(sql)) {
      yield [one.table.changeOf.at(Number(a)), other.table.changeOf.at(Number(b))];
    }
  }

  async #select({ table, columns, parts, side }: KeyValues): Promise<string> {
    const images = quoteTable(table.images);
    const values = (parts ?? columns.map(({ name }) => name)).map((sql, at) =>
      `${sql} AS part${at}`
    );
    const select = `SELECT ${numberColumn} AS image, ${values} FROM`;
    if (table.counts[side === "old" ? "deleted" : "inserted"] === table.oldImages.length) {
      return `${select} ${images}`;
    }
    return `${select} (SELECT i.* FROM ${images} AS i ` +
      `STRAIGHT_JOIN ${await this.#pairsOf(table)} AS p ON p.image = i.${numberColumn} ` +
      `LEFT JOIN ${images} AS j ON j.${numberColumn} = p.other ` +
      `WHERE p.is_old = ${side === "old"} ` +
      `AND (p.other = 0 OR NOT ${same(columns, "i", "j")})) AS changed`;
  }

  /** A table that leads from each image to the other one of its change. */
  async #pairsOf(table: ChangedTable): Promise<string> {
    const { images, changeOf, first, oldImages, newImages } = table;
    const pairs = quoteTable({ ...images, name: `${images.name}_pairs` });
    if (this.#paired.has(table)) return pairs;
    this.#paired.add(table);
    await this.#decoder.query(
      `CREATE TABLE ${pairs} (image INT UNSIGNED PRIMARY KEY, is_old BOOL, other INT UNSIGNED) ENGINE=MyISAM`,
    );
    for (let start = 1; start < changeOf.length; start += insertedRowsMax) {
      const rows = changeOf.values(start).take(insertedRowsMax).map((change, at) => {
        const isOld = isOldImage(table, start + at);
        return `(${start + at},${isOld},${(isOld ? newImages : oldImages).at(change - first)})`;
      }).toArray();
      await this.#decoder.query(`INSERT INTO ${pairs} VALUES ${rows}`);
    }
    return pairs;
  }
}

function mayExist({ table, columns, side }: KeyValues): boolean {
  return table.log.verbs.has(side === "old" ? "DELETE" : "INSERT") ||
    updatesAny(table.log, columns);
}
