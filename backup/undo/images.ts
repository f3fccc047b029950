/** Collects the row images of a transaction by table, as BINLOG statements for the decoder. */
import { Buffer } from "node:buffer";
import { eventType, magic, type QueryEvent, readQuery } from "../../mysql/binary_log/events.ts";
import type { LogFile, Transaction } from "../../mysql/binary_log/log_file.ts";
import {
  type LoggedColumn,
  readTableMap,
  RowCounter,
  type RowVerb,
  rowVerbOf,
  tableIdOf,
} from "../../mysql/binary_log/row_events.ts";
import { tableLabel, type TableName } from "../../mysql/verify/table.ts";
import { type EventPart, visitEvents } from "../archive/transaction_events.ts";
import {
  binlogStatement,
  firstNumber,
  hidesCascades,
  imagesOf,
  insertEvents,
  isSameValue,
  locateValues,
  renamedMap,
} from "./image_events.ts";
import { namedTable } from "./logged_sql.ts";
import { NumberList } from "./number_list.ts";
import { type RefusalReason, UndoRefusal } from "./refusal.ts";

/** The image `before` an update is followed by the one `after` it. */
export const imageRole = { none: 0, inserted: 1, deleted: 2, before: 3, after: 4 } as const;

export interface LoggedTable extends TableName {
  /** The table of its images on the decoder. */
  readonly images: TableName;
  readonly width: number;
  /** By image. Images are numbered from 1, in the order of the log. */
  readonly roles: NumberList;
  readonly sizes: NumberList;
  readonly verbs: Set<RowVerb>;
  /** By column: whether an update has changed it. */
  readonly updated: boolean[];
  hidesCascades: boolean;
  /** The first column is a number that rises with each update, so all of them had another value in it. */
  ascends: boolean;
}

interface OpenTable {
  readonly table: LoggedTable;
  readonly columns: readonly LoggedColumn[];
  readonly map: Buffer;
  readonly pending: Uint8Array[];
  /** The first column of the last update. */
  lastNumber: number;
}

export const imageSchema = "images";
/** The time that MySQL needs for a BINLOG statement grows faster than its size. */
const statementBytes = 2 ** 18;
const rowMegabytesMax = 32;
const rowBytesMax = rowMegabytesMax * 2 ** 20;

/** Returns the tables in the order of their first change. */
export async function collectImages(
  file: LogFile,
  transaction: Transaction,
  write: (statement: Buffer) => void,
): Promise<readonly LoggedTable[]> {
  const [format] = file.events(magic.length);
  write(binlogStatement(Buffer.from(file.header.subarray(format!.start, format!.end))));
  const collector = new ImageCollector(file.hasChecksums, write);
  await visitEvents(file, transaction, (part) => collector.visit(part));
  return collector.finish();
}

class ImageCollector {
  readonly #hasChecksums: boolean;
  readonly #write: (statement: Buffer) => void;
  readonly #maps = new Map<number, Buffer>();
  readonly #tables = new Map<string, OpenTable>();
  #body = Buffer.alloc(0);
  #pendingBytes = 0;
  /** It is thrown at the end, when all tables are known. */
  #refusal: UndoRefusal | null = null;

  constructor(hasChecksums: boolean, write: (statement: Buffer) => void) {
    this.#hasChecksums = hasChecksums;
    this.#write = write;
  }

  visit({ type, bodyBytes, offset, bytes }: EventPart): number | null {
    const verb = rowVerbOf(type);
    if (type === eventType.query) this.#checkStatement(readQuery(bytes));
    else if (type === eventType.loadQuery) this.#checkStatement({ text: "", database: "" });
    if (verb === undefined && type !== eventType.tableMap) return null;
    if (offset === 0) this.#body = Buffer.allocUnsafe(bodyBytes);
    this.#body.set(bytes, offset);
    if (offset + bytes.length < bodyBytes) return offset + bytes.length;
    if (verb === undefined) this.#maps.set(tableIdOf(this.#body), this.#body);
    else this.#addEvent(type, verb, this.#body);
    return null;
  }

  finish(): readonly LoggedTable[] {
    const tables = [...this.#tables.values()].map(({ table }) => table);
    if (tables.length === 0) this.#refuse("empty", "it changed no rows");
    if (this.#refusal !== null) throw this.#refusal.withTables(tables);
    this.#flush();
    return tables;
  }

  #refuse(reason: RefusalReason, message: string): void {
    this.#refusal ??= new UndoRefusal(reason, message);
  }

  #checkStatement(statement: Pick<QueryEvent, "text" | "database">): void {
    const sql = statement.text;
    if (/^(BEGIN$|COMMIT$|SAVEPOINT )/.test(sql)) return;
    if (sql.startsWith("XA ")) return this.#refuse("xa", "it is part of an XA transaction");
    if (sql.startsWith("ROLLBACK")) {
      return this.#refuse("statement", "the binary log also has changes that it rolled back");
    }
    this.#refuse(
      "statement",
      "it is DDL or was logged in statement format, so the binary log lacks the old rows",
    );
    const table = namedTable(statement);
    if (table !== null) this.#refusal = this.#refusal!.withTables([table]);
  }

  #tableOf(map: Buffer): OpenTable {
    const { database: schema, table: name, columns } = readTableMap(map);
    const key = `${schema}\0${name}`;
    const known = this.#tables.get(key);
    if (known !== undefined) return known;
    const width = columns?.length ?? 0;
    const table: LoggedTable = {
      schema,
      name,
      images: { schema: imageSchema, name: `t${this.#tables.size}` },
      width,
      roles: new NumberList(),
      sizes: new NumberList(),
      verbs: new Set(),
      updated: Array(width).fill(false),
      hidesCascades: false,
      ascends: true,
    };
    table.roles.push(imageRole.none);
    table.sizes.push(0);
    if (columns === null) this.#refuse("value", `${tableLabel(table)} has an unknown column type`);
    const open = {
      table,
      columns: columns ?? [],
      map: renamedMap(map, table.images),
      pending: [],
      lastNumber: -1,
    };
    this.#tables.set(key, open);
    return open;
  }

  #addEvent(type: number, verb: RowVerb, body: Buffer): void {
    const open = this.#tableOf(this.#maps.get(tableIdOf(body))!);
    const { table, columns } = open;
    if (!new RowCounter(type, columns, body, body.length).hasFullImages) {
      this.#refuse(
        "partialImage",
        `the binary log has only parts of the rows of ${tableLabel(table)}, ` +
          "because of binlog_row_image or binlog_row_value_options",
      );
    }
    if (this.#refusal !== null) return;
    table.verbs.add(verb);
    table.hidesCascades ||= verb !== "INSERT" && hidesCascades(body);
    const images = imagesOf(type, body, table.width, verb === "UPDATE" ? 2 : 1);
    const before = new Uint32Array(table.width + 1);
    const after = new Uint32Array(table.width + 1);
    let queued = 0;
    let at = 0;
    const read = (role: number, offsets: Uint32Array) => {
      const end = locateValues(images, at, columns, offsets);
      table.roles.push(role);
      table.sizes.push(end - at);
      if (end - at > rowBytesMax) {
        this.#refuse("size", `a row of ${tableLabel(table)} has more than ${rowMegabytesMax} MB`);
      } else if (end >= images.length || end - queued >= statementBytes) {
        this.#queue(open, images.subarray(queued, end));
        queued = end;
      }
      at = end;
    };
    while (at < images.length) {
      if (verb !== "UPDATE") {
        read(verb === "INSERT" ? imageRole.inserted : imageRole.deleted, before);
        continue;
      }
      read(imageRole.before, before);
      read(imageRole.after, after);
      const number = firstNumber(images, before);
      table.ascends &&= number > open.lastNumber;
      open.lastNumber = number;
      for (let column = 0; column < table.width; column++) {
        table.updated[column] ||= !isSameValue(images, before, after, column);
      }
    }
  }

  #queue({ pending }: OpenTable, images: Uint8Array): void {
    pending.push(images);
    this.#pendingBytes += images.length;
    if (this.#pendingBytes >= statementBytes) this.#flush();
  }

  #flush(): void {
    this.#pendingBytes = 0;
    for (const { table, map, pending } of this.#tables.values()) {
      if (pending.length === 0) continue;
      const events = insertEvents(map, table.width, pending.splice(0), this.#hasChecksums);
      this.#write(binlogStatement(events));
    }
  }
}
