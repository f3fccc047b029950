/** Finds the shapes of logged row changes. The binary log has no column names, so it asks a server. */
import type { LogFile, Transaction } from "../../mysql/binary_log/log_file.ts";
import {
  readTableMap,
  RowCounter,
  type RowVerb,
  rowVerbOf,
  tableKey,
} from "../../mysql/binary_log/row_events.ts";
import { type Query, text } from "../../mysql/sql/rows.ts";
import type { TableName } from "../../mysql/verify/table.ts";
import { isTable } from "../restore/table_names.ts";
import { type Layout, RowReader } from "./image_events.ts";
import { type MappedTable, type Outline, readRowEvents } from "./outline.ts";
import { isSame, type Value } from "./rows.ts";
import type { Shape, ShapeCounts, Written } from "./shapes.ts";
import type { RowEvent } from "./table_log.ts";

interface NamedColumn {
  readonly label: string;
  /** It is generated, or has ON UPDATE CURRENT_TIMESTAMP. */
  readonly isMaintained: boolean;
  readonly parents: readonly TableName[];
}

interface KnownTable extends TableName {
  readonly columns: readonly NamedColumn[];
  /** By the kind and the changed positions, and by the kind and the names. */
  readonly shapes: Map<string, Shape & { readonly written: Map<string, Written> }>;
  last: { readonly map: Uint8Array; readonly layout: Layout | null } | null;
}

/** These limit the memory. Each table and shape takes about 1 kB. */
const tablesMax = 5_000;
const shapesMax = 10_000;
const valueBytesMax = 32;

export class ShapeReader {
  /** Some changes were left out, because there are too many shapes or a column has an unknown type. */
  isLimited = false;
  readonly #query: Query;
  readonly #tables = new Map<string, KnownTable>();
  #shapeCount = 0;

  constructor(query: Query) {
    this.#query = query;
  }

  /** Whether tables that nobody has asked for can be counted without displacing the others. */
  get hasRoom(): boolean {
    return 2 * this.#tables.size < tablesMax && 2 * this.#shapeCount < shapesMax;
  }

  async count(
    file: LogFile,
    transaction: Transaction,
    outline: Outline,
    isWanted: (table: MappedTable) => boolean = () => true,
  ): Promise<ShapeCounts> {
    const tables = new Map<number, MappedTable>();
    for (const [id, table] of outline.tables) {
      if (table.verbs.size === 0 || !isWanted(table)) continue;
      if (!this.#tables.has(table.key)) await this.#describe(table);
      tables.set(id, table);
    }
    const counts = new Map<Shape, number>();
    if (tables.size === 0) return counts;
    await readRowEvents(file, transaction, tables, (table, event) => {
      for (const shape of this.#shapesIn(table.key, event)) {
        if (shape === null) this.isLimited = true;
        else counts.set(shape, (counts.get(shape) ?? 0) + 1);
      }
    });
    return counts;
  }

  /** One for each row, or null if it is unknown. `count` must have seen the table. */
  shapesIn(name: TableName, event: RowEvent): readonly (Shape | null)[] {
    return this.#shapesIn(keyOf(name), event);
  }

  #shapesIn(key: string, { type, map, body }: RowEvent): readonly (Shape | null)[] {
    const table = this.#tables.get(key);
    const layout = table && layoutOf(table, map);
    if (!table || !layout) return [null];
    const verb = rowVerbOf(type)!;
    if (verb !== "UPDATE") {
      const counter = new RowCounter(type, layout.columns, body, body.length);
      counter.read(body, 0);
      return Array(counter.rows ?? 1).fill(this.#shapeOf(table, verb, layout.width, []));
    }
    const shapes: (Shape | null)[] = [];
    let previous: readonly number[] | null = null;
    let shape = null;
    for (const rows = new RowReader(type, body, layout); rows.next();) {
      const changed = rows.changed();
      if (changed !== previous) shape = this.#shapeOf(table, verb, layout.width, changed);
      previous = changed;
      shapes.push(shape);
      if (shape === null || layout.width !== table.columns.length) continue;
      for (const at of changed) {
        const { label, isMaintained } = table.columns[at]!;
        const known = shape.written.get(label);
        if (isMaintained || known?.before === null && known.after === null) continue;
        shape.written.set(label, {
          before: constantOf(known?.before, rows.value("before", at)),
          after: constantOf(known?.after, rows.value("after", at)),
        });
      }
    }
    return shapes;
  }

  #shapeOf(table: KnownTable, verb: RowVerb, width: number, changed: readonly number[]) {
    const { schema, name, shapes } = table;
    // A table has at most 4,096 columns, and joining numbers would take much longer.
    const logged = String.fromCharCode(verb.charCodeAt(0), width, ...changed);
    const known = shapes.get(logged);
    if (known !== undefined) return known;
    if (++this.#shapeCount > shapesMax) return null;
    const all = changed.map((at): NamedColumn =>
      width === table.columns.length
        ? table.columns[at]!
        : { label: `@${at + 1}`, isMaintained: false, parents: [] }
    );
    const written = all.filter(({ isMaintained }) => !isMaintained);
    const columns = (written.length > 0 ? written : all).map(({ label }) => label);
    const parents = (verb === "DELETE" ? table.columns : all).flatMap((one) => one.parents);
    const named = JSON.stringify([verb, columns]);
    const shape = shapes.get(named) ?? { schema, name, verb, columns, parents, written: new Map() };
    shapes.set(named, shape).set(logged, shape);
    return shape;
  }

  async #describe({ schema, name }: TableName): Promise<void> {
    if (this.#tables.size >= tablesMax) return;
    const condition = isTable({ schema, name });
    const rows = await this.#query(
      "SELECT COLUMN_NAME AS name, EXTRA AS extra FROM information_schema.COLUMNS " +
        `WHERE ${condition} ORDER BY ORDINAL_POSITION`,
    );
    const references = await this.#query(
      "SELECT COLUMN_NAME AS name, REFERENCED_TABLE_SCHEMA AS db, REFERENCED_TABLE_NAME AS parent " +
        `FROM information_schema.KEY_COLUMN_USAGE WHERE ${condition} ` +
        "AND REFERENCED_TABLE_NAME IS NOT NULL",
    );
    const columns = rows.map((row) => ({
      label: text(row, "name"),
      isMaintained: /on update|(VIRTUAL|STORED) GENERATED/.test(text(row, "extra", "")),
      parents: references.filter((one) => text(one, "name") === text(row, "name"))
        .map((one) => ({ schema: text(one, "db"), name: text(one, "parent") })),
    }));
    const table = { schema, name, columns, shapes: new Map(), last: null };
    this.#tables.set(keyOf(table), table);
  }
}

/** `known` is undefined for the first row. A value of an event must be copied. */
function constantOf(known: Uint8Array | null | undefined, value: Value): Uint8Array | null {
  if (known === null || value === undefined || value.length > valueBytesMax) return null;
  if (known === undefined) return new Uint8Array(value);
  return isSame(known, value) ? known : null;
}

function layoutOf(table: KnownTable, map: Uint8Array): Layout | null {
  const { last } = table;
  if (last && (last.map === map || isSame(last.map, map))) return last.layout;
  const { columns } = readTableMap(map);
  const layout = columns && { columns, positions: [...columns.keys()], width: columns.length };
  table.last = { map, layout };
  return layout;
}

function keyOf({ schema, name }: TableName): string {
  return tableKey(schema, name);
}
