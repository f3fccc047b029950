/** Reads the events of a transaction for an undo: first what they concern, and then their rows. */
import { eventType, isBegin, type QueryEvent, readQuery } from "../../mysql/binary_log/events.ts";
import type { LogFile, Transaction } from "../../mysql/binary_log/log_file.ts";
import {
  integerAt,
  knownMapOf,
  type RowVerb,
  rowVerbOf,
  tableIdOf,
} from "../../mysql/binary_log/row_events.ts";
import type { GtidSet } from "../../mysql/gtid.ts";
import type { TableName } from "../../mysql/verify/table.ts";
import { isReplicated } from "../archive/member_logs.ts";
import type { Statement } from "../archive/statement_text.ts";
import { visitEvents } from "../archive/transaction_events.ts";
import { markedGtids } from "./markers.ts";
import { unknownSession } from "./sessions.ts";
import type { RowEvent } from "./table_log.ts";

export interface MappedTable extends TableName {
  /** Identifies the table. */
  readonly key: string;
  /** The body of its Table_map event. */
  readonly map: Uint8Array;
  /** Empty for a table that was only locked. */
  readonly verbs: Set<RowVerb>;
}

export interface Outline {
  /** By table ID. */
  readonly tables: Map<number, MappedTable>;
  /** What it has undone, if it is a batch of an undo. */
  marked: GtidSet | null;
  /** The ID of the session that wrote it, or `unknownSession`. */
  thread: number | null;
  isXa: boolean;
  rollsBack: boolean;
  /** The first statement that is DDL or in statement format. */
  statement: Statement | null;
}

/** `onStatement` gets all DDL, and all changes in statement format. */
export async function readOutline(
  file: LogFile,
  transaction: Transaction,
  onStatement: (statement: Statement) => void,
): Promise<Outline> {
  const tables = new Map<number, MappedTable>();
  const outline: Outline = {
    tables,
    marked: null,
    thread: null,
    isXa: false,
    rollsBack: false,
    statement: null,
  };
  const addQuery = ({ text, database, isUndecodable }: QueryEvent) => {
    if (text === "COMMIT") return;
    if (text.startsWith("SAVEPOINT ")) outline.marked ??= markedGtids(text);
    else if (text.startsWith("XA ")) outline.isXa = true;
    else if (text.startsWith("ROLLBACK")) outline.rollsBack = true;
    else {
      const statement = { text, database, table: null, isUndecodable };
      outline.statement ??= statement;
      onStatement(statement);
    }
  };
  const isNewMap = (type: number, start: Uint8Array) => {
    const verb = rowVerbOf(type);
    if (verb !== undefined) tables.get(tableIdOf(start))!.verbs.add(verb);
    else if (type === eventType.query || type === eventType.loadQuery) {
      outline.thread ??= isReplicated(file, transaction) ? unknownSession : integerAt(start, 0, 4);
      if (type !== eventType.query || !isBegin(start)) addQuery(readQuery(start, type));
    }
    return type === eventType.tableMap && !tables.has(tableIdOf(start));
  };
  await visitBodies(file, transaction, isNewMap, (_, body) => {
    const { database: schema, table: name, key, body: map } = knownMapOf(body);
    tables.set(tableIdOf(body), { schema, name, key, map, verbs: new Set() });
  });
  return outline;
}

/** `tables` are by table ID. An event is valid only during its visit. */
export function readRowEvents<T extends Pick<MappedTable, "map">>(
  file: LogFile,
  transaction: Transaction,
  tables: ReadonlyMap<number, T>,
  visit: (table: T, event: RowEvent) => void,
): Promise<void> {
  const isWanted = (type: number, start: Uint8Array) =>
    rowVerbOf(type) !== undefined && tables.has(tableIdOf(start));
  return visitBodies(file, transaction, isWanted, (type, body) => {
    const table = tables.get(tableIdOf(body))!;
    visit(table, { type, map: table.map, body });
  });
}

/** `isWanted` gets the start of every event, and `visit` the whole body of the wanted ones. */
function visitBodies(
  file: LogFile,
  transaction: Transaction,
  isWanted: (type: number, start: Uint8Array) => boolean,
  visit: (type: number, body: Uint8Array) => void,
): Promise<void> {
  let body: Uint8Array;
  return visitEvents(file, transaction, ({ type, bodyBytes, offset, bytes }) => {
    if (offset === 0) {
      if (!isWanted(type, bytes)) return null;
      body = bytes.length === bodyBytes ? bytes : new Uint8Array(bodyBytes);
    }
    if (body !== bytes) body.set(bytes, offset);
    if (offset + bytes.length < bodyBytes) return offset + bytes.length;
    visit(type, body);
    return null;
  });
}
