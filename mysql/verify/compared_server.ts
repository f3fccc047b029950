/** The operations that a comparison needs on each server, locally or through its agent. */
import type { KeyRange } from "./checksum_sql.ts";
import type { Table, TableName } from "./table.ts";

export interface Checksum {
  readonly rows: number;
  /** A decimal number. */
  readonly sum: string;
}

export interface ListedTable extends TableName {
  /** MySQL's estimates. */
  readonly bytes: number;
  readonly rows: number;
}

/** A transaction whose changes are visible is in one of these two sets. */
export interface GtidPosition {
  readonly executed: string;
  readonly owned: string;
}

export interface TableSummary extends Pick<Table, "engine" | "key" | "definition"> {
  readonly columnNames: readonly string[];
  /** See `isPerServer`. */
  readonly perServer?: boolean;
}

export type TableDigest = Checksum & Pick<Table, "definition">;

/** A table with the layout that the caller saw. Operations return null if DDL has changed it. */
export interface TableVersion extends TableName {
  readonly layout: string;
}

/** "rowsNoWait" fails if a row is locked, so it cannot be part of a deadlock; MySQL 5.7 waits. */
export const lockKinds = ["rowsNoWait", "rows", "table"] as const;
export type LockKind = typeof lockKinds[number];

/** The most ranges in one split or statement, and in one snapshot. */
export const rangesMax = 16;
export const snapshotRangesMax = 64;
export const tablesPerPage = 2_000;
export const tablesPerBatch = 100;

export interface Operations {
  /** One page of the table list. */
  tables(request: { after: TableName | null }): readonly ListedTable[];
  describe(request: { table: TableName }): TableSummary | null;
  /** Reads whole tables without a snapshot. Null for one that is missing, not InnoDB or not small. */
  digests(request: { tables: readonly TableName[] }): readonly (TableDigest | null)[];
  position(request: object): GtidPosition;
  /** Divides the start of `range` into at most `rangesMax` ranges of about `rows` rows. */
  split(
    request: { table: TableVersion; range: KeyRange; rows: number },
  ): readonly KeyRange[] | null;
  /**
   * Starts a snapshot that includes the GTID set `after`, and returns the position just before it.
   * Null if the server has not executed that set within `waitMs`.
   */
  snapshot(request: { after: string; waitMs: number }): GtidPosition | null;
  /** Reads from the snapshot, and ends it. */
  checksums(
    request: { table: TableVersion; ranges: readonly KeyRange[] },
  ): readonly Checksum[] | null;
  /** Blocks writes until `unlock` or a time limit. False if the lock was not granted. */
  lock(request: { table: TableVersion; range: KeyRange; kind: LockKind }): boolean | null;
  /** Whether the lock was still held. */
  unlock(request: object): boolean;
}

export type Operation = keyof Operations;
export type RequestOf<Name extends Operation> = Readonly<Parameters<Operations[Name]>[0]>;

export type ComparedServer = {
  readonly [Name in Operation]: (request: RequestOf<Name>) => Promise<ReturnType<Operations[Name]>>;
};
