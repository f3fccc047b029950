/** The errors of an undo. None contains a row value. Pure. */
import { DatabaseError, detailsOf } from "../../mysql/client/client_error.ts";
import type { TableName } from "../../mysql/verify/table.ts";

export type RefusalReason =
  | "version"
  | "readOnly"
  | "running"
  | "unknown"
  | "gap"
  | "empty"
  | "statement"
  | "laterStatement"
  | "name"
  | "shapes"
  | "session"
  | "xa"
  | "partialImage"
  | "size"
  | "ddl"
  | "system"
  | "engine"
  | "key"
  | "documentId"
  | "trigger"
  | "cascade"
  | "movedKey"
  | "value";

/** Throws the refusal, unless SQL for a review is written, which lists it instead. */
export type Refuse = (refusal: UndoRefusal | null) => void;

/** The selection cannot be undone exactly. */
export class UndoRefusal extends Error {
  readonly reason: RefusalReason;
  /** The tables to restore instead. */
  readonly tables: readonly TableName[];
  /** The transaction before which to restore them, if it is known. */
  firstGtid: string | null = null;
  /** If nothing is selected: the last matching change within the second or minute of the range's end. */
  typedLastAt: number | null = null;
  /** The selection has no other changes, so leaving its deletes out would leave nothing. */
  hasOnlyDeletes = false;
  /** For DDL: the logged rows of its tables can still be matched with their columns. */
  hasSql = false;

  /** `message` completes "Cannot undo GTID: ". */
  constructor(reason: RefusalReason, message: string, tables: readonly TableName[] = []) {
    super(message);
    this.reason = reason;
    this.tables = tables;
  }

  within({ tables, firstGtid }: Pick<UndoRefusal, "tables" | "firstGtid">): UndoRefusal {
    const all = [...tables, ...this.tables].map(({ schema, name }) => ({ schema, name }));
    const distinct = new Map(all.map((table) => [JSON.stringify(table), table]));
    return Object.assign(new UndoRefusal(this.reason, this.message, [...distinct.values()]), {
      firstGtid: this.firstGtid ?? firstGtid,
      typedLastAt: this.typedLastAt,
      hasOnlyDeletes: this.hasOnlyDeletes,
      hasSql: this.hasSql,
    });
  }
}

/** The error of a statement quotes it, and MySQL's message may quote a row. */
export function withoutValues(error: unknown): unknown {
  const isOwn = error instanceof DatabaseError;
  const { kind, code, errno } = isOwn ? error : detailsOf(error);
  if (!isOwn && errno === 0) return error;
  const message = errno === 0
    ? `the connection to MySQL failed (${code})`
    : `a statement failed with MySQL error ${errno} (${code})`;
  return new DatabaseError(message, { kind, code, errno });
}
