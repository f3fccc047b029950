/** Writes the old and new values of the selected rows as BINLOG statements for the decoder. Pure. */
import { Buffer } from "node:buffer";
import { tableLabel } from "../../mysql/verify/table.ts";
import { type ChangedTable, kindOf } from "./changes.ts";
import { hasSameEncoding, loggedNames } from "./column_metadata.ts";
import { binlogStatement, imageOf, insertEvents, renamedMap } from "./image_events.ts";
import { NumberList } from "./number_list.ts";
import type { NumberPages } from "./number_pages.ts";
import { UndoRefusal } from "./refusal.ts";
import type { Row } from "./rows.ts";
import type { TableLog } from "./table_log.ts";
import type { Column } from "./tables.ts";

export interface LogFormat {
  /** The format description. */
  readonly event: Uint8Array;
  readonly hasChecksums: boolean;
}

interface Place {
  /** The numbers of the table and of its first change. */
  readonly index: number;
  readonly first: number;
  readonly pages: NumberPages;
}

export const imageSchema = "images";
/**
 * The time that MySQL needs for a BINLOG statement grows faster than its size. One of this size also fits
 * into the socket's buffer, so that it runs while the next one is written.
 */
const statementBytes = 2 ** 17;

/** The images of the table are numbered while `statements` is read. */
export function writeImages(
  log: TableLog,
  place: Place,
  format: LogFormat,
): { readonly table: ChangedTable; readonly statements: Iterable<Buffer> } {
  const table = describeTable(log, place);
  if (!hasOneEncoding(table)) throw alteredWithin(table, "another column type");
  if (log.columnsMayHaveMoved && !hasLoggedNames(log)) {
    const message = `later DDL may have moved or replaced columns of ${tableLabel(table)}`;
    throw new UndoRefusal("ddl", message);
  }
  return { table, statements: statementsOf(table, format) };
}

function hasLoggedNames({ table, layouts }: TableLog): boolean {
  return layouts.values().every(({ map, positions }) => {
    const names = loggedNames(map);
    return positions.every((at, index) => table.columns[at]!.label === names[index]);
  });
}

function hasOneEncoding({ log, layout }: ChangedTable): boolean {
  return log.layouts.values().every(({ columns, positions }) =>
    columns.every((column, index) => {
      const last = layout.columns[layout.positions.indexOf(positions[index]!)];
      return last !== undefined && hasSameEncoding(column, last);
    })
  );
}

function alteredWithin(table: ChangedTable, what: string): UndoRefusal {
  const parts = "so the changes after and before that need separate undos";
  return new UndoRefusal("ddl", `${tableLabel(table)} got ${what} within the range, ${parts}`);
}

/** It has the columns of the last selected change, and the keys that consist of those. */
function describeTable(log: TableLog, { index, first, pages }: Place): ChangedTable {
  const { table, tracker } = log;
  const layout = [...log.layouts].at(-1)!;
  const columns = layout.positions.map((at) => table.columns[at]!);
  const isLogged = (key: { readonly columns: readonly Column[] }) =>
    key.columns.every((column) => columns.includes(column));
  const records = tracker.records();
  return {
    ...table,
    columns,
    added: table.columns.filter((column) => !columns.includes(column)),
    uniqueKeys: table.uniqueKeys.filter(isLogged),
    parents: table.parents.filter(isLogged),
    children: table.children.filter(isLogged),
    log,
    layout,
    images: { schema: imageSchema, name: `t${index}` },
    first,
    records,
    oldImages: new NumberList(pages),
    newImages: new NumberList(pages),
    changeOf: new NumberList(pages),
    sizes: new NumberList(pages),
    counts: { inserted: 0, updated: 0, deleted: 0 },
    recomputed: new Set(),
  };
}

function* statementsOf(table: ChangedTable, { event, hasChecksums }: LogFormat): Generator<Buffer> {
  yield binlogStatement(Buffer.from(event));
  const { log: { tracker }, layout, first, records, changeOf, sizes } = table;
  const map = renamedMap(layout.map, table.images);
  const pending: Uint8Array[] = [];
  let pendingBytes = 0;
  const flush = () => {
    pendingBytes = 0;
    const events = insertEvents(map, layout.columns.length, pending.splice(0), hasChecksums);
    return binlogStatement(events);
  };
  const add = (row: Row | null, change: number) => {
    if (row === null) return 0;
    const image = imageOf(row, layout);
    pending.push(image);
    pendingBytes += image.length;
    sizes.push(image.length);
    changeOf.set(sizes.length - 1, change);
    return sizes.length - 1;
  };
  const lacking = (row: Row | null) => layout.positions.filter((at) => row && !row[at]).length;
  sizes.push(0);
  for (let index = 0; index < records.length; index++) {
    const record = records.at(index);
    const old = tracker.row(record, "old");
    const latest = tracker.row(record, "new");
    if (lacking(old) !== lacking(latest)) throw alteredWithin(table, "a column");
    table.oldImages.push(add(old, first + index));
    if (pendingBytes >= statementBytes) yield flush();
    table.newImages.push(add(latest, first + index));
    if (pendingBytes >= statementBytes) yield flush();
    table.counts[kindOf(table, first + index)]++;
  }
  if (pending.length > 0) yield flush();
}
