/**
 * Follows the selected rows of one table through the binary log, to decide which of them an undo
 * can still restore. Pure.
 *
 * Each row has a record with its old values, which it would have without the selected changes, and
 * its new values, which those changes left. An inserted row has no old values, and a deleted row no
 * new ones. The key and the columns in which the two differ are guarded. Other work on a guarded
 * column is a conflict, whatever value it wrote, because equal values do not prove that nobody
 * relied on them.
 *
 * A record's side is "new" until the row has been restored, and "old" afterwards. `stateOf` derives
 * the state from the side and the conflict:
 *
 * | Side | Conflict  | State           | Meaning                                        |
 * | ---- | --------- | --------------- | ---------------------------------------------- |
 * | new  | none      | pending         | The undo can restore the row                   |
 * | new  | changed   | changed         | Other work changed a guarded column            |
 * | new  | missing   | missing         | Other work deleted the row, or changed its key |
 * | new  | missing   | alreadyRestored | Other work deleted a row that was inserted     |
 * | new  | movedOn   | missing         | The same in a unit, along with other changes   |
 * | new  | duplicate | duplicate       | Another selected row has the same old key      |
 * | old  | reverted  | changed         | The restoring undo was itself undone in part   |
 * | old  | any other | alreadyRestored | Later work on a restored row does not matter   |
 *
 * Earlier undos are in the log too. Each of their batches has a marker, which names the
 * transactions that it undoes. For example, transaction 1 is selected, and all five change the
 * price in one row. The record has the old price 10 and the new price 20 throughout:
 *
 * | Transaction   | Price    | Side | State           | Reason                       |
 * | ------------- | -------- | ---- | --------------- | ---------------------------- |
 * | 1, selected   | 10 to 20 | new  | pending         | The record is created        |
 * | 2, other work | 20 to 30 | new  | changed         | 2 is the cause of a conflict |
 * | 3, undoes 2   | 30 to 20 | new  | pending         | The only cause is undone     |
 * | 4, undoes 1   | 20 to 10 | old  | alreadyRestored | An undo wrote the old values |
 * | 5, undoes 4   | 10 to 20 | new  | pending         | That undo no longer counts   |
 *
 * If an application had written transaction 3, the row would have the same price, but stay
 * `changed`.
 */
import { Buffer } from "node:buffer";
import { hash } from "node:crypto";
import type { Gtid } from "../../mysql/binary_log/events.ts";
import { gtidOf, holds } from "../../mysql/binary_log/log_file.ts";
import { KeyNumbers } from "./key_numbers.ts";
import { NumberList } from "./number_list.ts";
import type { NumberPages } from "./number_pages.ts";
import { isSame, type Row, type RowChange, type RowStore, type Storage } from "./rows.ts";
import type { Undone } from "./selection.ts";
import type { State } from "./states.ts";
import type { Units } from "./units.ts";

export interface TrackedColumn {
  readonly isKey: boolean;
  /** Other work on this column is kept, and is no conflict. */
  readonly isIgnored: boolean;
  readonly isGenerated: boolean;
  /** Equal documents may have different bytes. */
  readonly isJson: boolean;
}

/** The transaction of a change. */
export interface Origin {
  readonly gtid: Gtid;
  /** Set for a batch of an undo. */
  readonly undone: Undone | null;
  /** The logged changes of this transaction may have been rolled back. */
  readonly isUncertain: boolean;
  /** It only deleted rows, and all in one table. */
  readonly isPurge: boolean;
}

/**
 * `reverted`: the row was restored, and that was undone in part. `movedOn`: other work may have moved an
 * inserted row to a third table, so restoring the rest of its unit would give it a second copy.
 */
const conflicts = [null, "changed", "missing", "duplicate", "reverted", "movedOn"] as const;
type Conflict = typeof conflicts[number];
type Side = "old" | "new";

/** An old key is free, belongs to an unselected row, or to one with all values of the deleted row. */
const keyStates = ["pending", "duplicate", "alreadyRestored"] as const;

const keyBytesMax = 32;

export class RowTracker {
  readonly #columns: readonly TrackedColumn[];
  readonly #store: RowStore;
  readonly #pages: NumberPages;
  readonly #units: Units;
  readonly #hasChildren: boolean;
  readonly #keys: KeyNumbers;
  readonly #gtids: KeyNumbers;
  /** By key: the record of the row that has it now, and of the last ones with it as the old or new key. */
  readonly #owners: Record<Side | "now", NumberList>;
  /** By key: the index in `keyStates`. */
  readonly #keyStates: NumberList;
  /** These lists are by record. Records are numbered from 1. */
  readonly #rows: Record<Side, NumberList>;
  readonly #exists: NumberList;
  readonly #isRestored: NumberList;
  readonly #conflicts: NumberList;
  readonly #changedBetween: NumberList;
  readonly #unitOf: NumberList;
  /** The transaction that restored the row, or the only cause of its conflict; 0 if no undo can end that. */
  readonly #causes: NumberList;
  /** The last value of `#transaction` with which the selection inserted or deleted the row. */
  readonly #replacedIn: NumberList;
  /** For each change of an inserted row: its record, and the new values that it got. */
  readonly #inserted: Record<"records" | "rows", NumberList>;
  /** The keys of the inserted and deleted rows that the current transaction has changed. */
  readonly #replaceable: NumberList;
  /** The records that the current transaction has selected. */
  readonly #current: NumberList;
  #transaction = 0;
  #count = 0;
  #lastCause = { origin: null as Origin | null, number: 0 };

  /** Without a key column, each change gets its own record, and `records` lists the newest first. */
  constructor(
    columns: readonly TrackedColumn[],
    storage: Storage,
    { hasChildren }: { readonly hasChildren: boolean },
  ) {
    this.#hasChildren = hasChildren;
    this.#columns = columns;
    this.#store = storage.rows;
    this.#pages = storage.pages;
    this.#units = storage.units;
    this.#keys = new KeyNumbers(storage);
    this.#gtids = new KeyNumbers(storage);
    const list = () => new NumberList(storage.pages);
    this.#owners = { now: list(), old: list(), new: list() };
    this.#keyStates = list();
    this.#rows = { old: list(), new: list() };
    this.#exists = list();
    this.#isRestored = list();
    this.#conflicts = list();
    this.#changedBetween = list();
    this.#unitOf = list();
    this.#current = list();
    this.#causes = list();
    this.#replacedIn = list();
    this.#replaceable = list();
    this.#inserted = { records: list(), rows: list() };
  }

  /** Adds a change to be undone, which has full images. */
  select({ before, after }: RowChange): void {
    let record = this.#leave(before);
    if (record === 0 || this.#sideOf(record) === "old") record = this.#create(before);
    else this.#keepOtherWork(record, before!);
    this.#setNewValues(record, after);
    this.#current.push(record);
    const key = this.#arrive(after, record);
    if (key !== 0) this.#owners.new.set(key, record);
    if (before === null || after === null) this.#replacedIn.set(record, this.#transaction);
    if (after === null) this.#replaceable.push(this.#keyOf(this.row(record, "old"), "find"));
    else if (this.#rows.old.at(record) === 0) this.#replaceable.push(key);
  }

  /**
   * A row that was deleted, and inserted with the same key, counts as updated. If the table has children,
   * one transaction must have done both, because the old row would get the children of the new one.
   * The selected rows of the transaction join `unit`.
   */
  endTransaction(unit = 0): void {
    this.#transaction++;
    if (unit !== 0) { for (const record of this.#current) this.#join(record, unit); }
    this.#current.truncate(0);
    for (const key of this.#replaceable) {
      const deleted = this.#owners.old.at(key);
      const inserted = this.#owners.now.at(key);
      if (this.#rows.new.at(deleted) !== 0 || this.#rows.old.at(inserted) !== 0) continue;
      if ([deleted, inserted].some((one) => one === 0 || this.stateOf(one) !== "pending")) continue;
      if (this.#hasChildren && this.#replacedIn.at(deleted) !== this.#replacedIn.at(inserted)) {
        continue;
      }
      this.#rows.new.set(deleted, this.#rows.new.at(inserted));
      this.#rows.new.set(inserted, 0);
      this.#join(deleted, this.#unitOf.at(inserted));
      this.#exists.set(deleted, 1);
      this.#owners.now.set(key, deleted);
      this.#owners.new.set(key, deleted);
    }
    this.#replaceable.truncate(0);
  }

  /** Adds any other change. Its images may be partial, but `before` must have the key. */
  observe({ before, after: logged }: RowChange, origin: Origin): void {
    const after = logged && logged.map((value, at) => value ?? before?.[at]);
    const change = { before, after };
    const record = before === null ? this.#reinserted(change, origin) : this.#leave(before);
    this.#arrive(after, record);
    if (record === 0) return this.#observeUnselected(change, origin);
    const side = this.#sideAfterUndo(record, change, origin);
    if (side === null) return this.#judge(record, change, origin);
    this.#isRestored.set(record, Number(side === "old"));
    this.#conflicts.set(record, 0);
    this.#causes.set(record, this.#causeOf(origin));
  }

  /**
   * The records with a lasting change: rows that existed by their first change, then inserted rows by
   * their last.
   */
  records(): NumberList {
    const records = new NumberList(this.#pages);
    if (!this.#columns.some(({ isKey }) => isKey)) {
      for (let record = this.#count; record >= 1; record--) records.push(record);
      return records;
    }
    for (let record = 1; record <= this.#count; record++) {
      if (this.#rows.old.at(record) !== 0) records.push(record);
    }
    this.#inserted.records.values().forEach((record, at) => {
      if (this.#rows.new.at(record) === this.#inserted.rows.at(at)) records.push(record);
    });
    return records;
  }

  row(record: number, side: Side): Row | null {
    return this.#store.get(this.#rows[side].at(record));
  }

  /** Whether other work wrote a selected column between two selected changes of the row. */
  wasChangedBetween(record: number): boolean {
    return this.#changedBetween.at(record) === 1;
  }

  /** 0 if the row is independent of other tables. */
  unitOf(record: number): number {
    return this.#units.rootOf(this.#unitOf.at(record));
  }

  stateOf(record: number): State {
    const conflict = this.#conflictOf(record);
    if (conflict === "reverted") return "changed";
    const isRemoved = conflict === "missing" && this.#rows.old.at(record) === 0;
    if (isRemoved || this.#sideOf(record) === "old") return "alreadyRestored";
    return conflict === "movedOn" ? "missing" : conflict ?? "pending";
  }

  /**
   * The state of a pending record, judged by the row that has its old key according to the log. It
   * is for callers that do not read the rows on the primary.
   */
  stateByOldKey(record: number): State {
    return keyStates[this.#keyStates.at(this.#keyOf(this.row(record, "old"), "find"))]!;
  }

  /** A row with the old key of a record may be the deleted row, which was inserted again by hand. */
  #observeUnselected({ before, after }: RowChange, { undone }: Origin): void {
    const key = this.#keyOf(after ?? before, "find");
    const record = this.#owners.old.at(key);
    if (record === 0) return;
    const isDeleted = this.#rows.new.at(record) === 0;
    if (after !== null) {
      const old = this.row(record, "old")!;
      const isBack = isDeleted &&
        this.#guarded(null, null).every((at) =>
          old[at] === undefined || isSame(old[at], after[at])
        );
      this.#keyStates.set(key, keyStates.indexOf(isBack ? "alreadyRestored" : "duplicate"));
    } else if (isDeleted && undone === null && this.stateOf(record) === "pending") {
      this.#setConflict(record, "missing", null);
    }
  }

  #join(record: number, unit: number): void {
    this.#unitOf.set(record, this.#units.merge(this.#unitOf.at(record), unit));
  }

  #create(before: Row | null): number {
    const record = ++this.#count;
    this.#rows.old.set(record, this.#store.add(before));
    const key = this.#keyOf(before, "add");
    if (key === 0) return record;
    // Other work has given this row the key that an earlier one needs.
    const earlier = this.#owners.old.at(key);
    if (earlier !== 0 && this.stateOf(earlier) === "pending") {
      this.#setConflict(earlier, "duplicate", null);
    }
    this.#owners.old.set(key, record);
    return record;
  }

  #setNewValues(record: number, row: Row | null): void {
    const stored = this.#store.add(row);
    this.#rows.new.set(record, stored);
    if (row === null || this.#rows.old.at(record) !== 0) return;
    this.#inserted.records.push(record);
    this.#inserted.rows.push(stored);
  }

  /** What others have written since the last selected change becomes part of the old values. */
  #keepOtherWork(record: number, current: Row): void {
    const old = this.row(record, "old");
    const latest = this.row(record, "new")!;
    const isKept = (at: number) => isSame(latest[at], current[at]);
    this.#causes.set(record, 0);
    if (current.every((_, at) => isKept(at))) return;
    // A cascade or a session without binary logging leaves no event.
    if (this.#guarded(old, latest).some((at) => latest[at] !== undefined && !isKept(at))) {
      this.#setConflict(record, "changed", null);
      this.#changedBetween.set(record, 1);
    }
    const merged = old &&
      old.map((value, at) =>
        isSame(value, latest[at]) || this.#columns[at]!.isIgnored && !isKept(at)
          ? current[at]
          : value
      );
    this.#rows.old.set(record, this.#store.add(merged));
  }

  /**
   * Applies a change that counts as other work. A change of a guarded column is a conflict, with
   * two exceptions for a pending record. If the selected changes cancel each other, the row counts
   * as restored. If an undo has reversed only a part of the selection, its result becomes the new
   * values, so that the rest can still be undone.
   */
  #judge(record: number, { before, after }: RowChange, origin: Origin): void {
    const { undone, isUncertain } = origin;
    const old = this.row(record, "old");
    const latest = this.row(record, "new");
    if (undone?.includesUndo && this.#sideOf(record) === "old") {
      return this.#setConflict(record, "reverted", origin);
    }
    const guarded = this.#guarded(old, latest);
    const changed = guarded.filter((at) => !isSame(before?.[at], after?.[at]));
    if (changed.length === 0) return;
    const hasLostKey = changed.some((at) => this.#columns[at]!.isKey);
    const isPending = this.stateOf(record) === "pending";
    if (isPending && old && latest && guarded.every((at) => isSame(old[at], latest[at]))) {
      this.#isRestored.set(record, 1);
    } else if (isPending && undone?.isWithinSelection && !hasLostKey) {
      const rest = latest!.map((value, at) =>
        value === undefined || isSame(value, old?.[at]) || isSame(before![at], after![at])
          ? value
          : after![at]
      );
      this.#setNewValues(record, rest);
    } else {
      // An undo also deletes a row in order to insert it again.
      const isGone = old === null ? after === null && undone === null && !isUncertain : hasLostKey;
      const movesOn = old === null && this.#unitOf.at(record) !== 0 && !origin.isPurge;
      if (!isGone) this.#setConflict(record, "changed", origin);
      else this.#setConflict(record, movesOn ? "movedOn" : "missing", origin);
    }
  }

  /**
   * Decides whether a batch of an earlier undo has returned the row to its old or its new values,
   * and returns that side. The caller then clears the record's conflict. Null means that the change
   * counts as other work.
   *
   * The marker alone proves too little, because that undo may have had other filters. The values
   * alone prove too little as well, because other work can write the same ones. Both must therefore
   * agree, in one of two ways:
   *
   * - The row changes sides. The batch undoes selected transactions, or an undo of them, and leaves
   *   the values of the other side (transactions 4 and 5 in the example at the top).
   * - The row keeps its side. The batch undoes the only cause of the conflict, and leaves the
   *   values that the row had before the conflict (transaction 3).
   */
  #sideAfterUndo(record: number, { before, after }: RowChange, origin: Origin): Side | null {
    const { undone } = origin;
    if (undone === null) return null;
    const hasConflict = this.#conflictOf(record) !== null;
    const endsConflict = hasConflict && this.#undoesCause(record, origin);
    // A conflict remains unless this batch undoes its cause, or is itself the cause. A batch causes
    // a temporary conflict when it deletes a row in order to insert it again.
    if (hasConflict && !endsConflict && !this.#isCause(record, origin)) return null;
    const rows = { old: this.row(record, "old"), new: this.row(record, "new") };
    const guarded = this.#guarded(rows.old, rows.new);
    // A marker also names transactions whose changes the filters of its undo have kept. A guarded
    // column that the batch leaves unchanged may therefore still have the conflicting write.
    const kept = guarded.filter((at) => endsConflict && isSame(before?.[at], after?.[at]));
    if (kept.length === guarded.length) return null;
    const has = (side: Side, columns = guarded) => {
      const row = rows[side];
      if (row === null || after === null) return row === after;
      // Equal JSON documents may have different bytes, so a JSON column can match without a
      // comparison. For the new values that is safe, because they are compared again on the
      // primary. For the old values, an undo of the whole selection must have written the column.
      const isWritten = (at: number) =>
        side === "new" || undone.coversSelection && !isSame(before?.[at], after[at]);
      return columns.every((at) =>
        row[at] === undefined || isSame(row[at], after[at]) ||
        this.#columns[at]!.isJson && isWritten(at)
      );
    };
    const side = this.#sideOf(record);
    const other = side === "old" ? "new" : "old";
    const isRelated = undone.includesUndo || side === "new" && undone.overlapsSelection;
    // The row changes sides only if the batch has left none of the selected changes in place.
    const isWhole = kept.every((at) => isSame(rows.old?.[at], rows.new?.[at]));
    if (isRelated && isWhole && has(other)) return other;
    // If the batch inserts the row, the guarded columns do not show that it is the same row. The
    // other columns are then compared too.
    const compared = before === null ? this.#guarded(null, null) : undefined;
    return endsConflict && has(side, compared) ? side : null;
  }

  /** Only an undo brings a deleted row back. Any other insert of its key is another row. */
  #reinserted(change: RowChange, origin: Origin): number {
    if (origin.undone === null) return 0;
    const key = this.#keyOf(change.after, "find");
    const absent = [this.#owners.old.at(key), this.#owners.new.at(key)]
      .filter((record) => record !== 0 && this.#exists.at(record) === 0);
    const found = absent.find((record) => this.#sideAfterUndo(record, change, origin) !== null);
    for (const record of found === undefined ? absent : []) {
      const isReverted = origin.undone.includesUndo || this.#isCause(record, origin);
      if (isReverted && this.#sideOf(record) === "old") this.#setConflict(record, "reverted", null);
    }
    return found ?? 0;
  }

  /** The columns that other work must leave alone. */
  #guarded(old: Row | null, latest: Row | null): readonly number[] {
    const guarded: number[] = [];
    this.#columns.forEach(({ isKey, isIgnored, isGenerated }, at) => {
      const differs = old === null || latest === null || !isSame(old[at], latest[at]);
      if (isKey || differs && !isIgnored && !isGenerated) guarded.push(at);
    });
    return guarded;
  }

  /**
   * Applies the before image of a change: the row gives up its key, until `#arrive` applies the
   * after image. Returns the record of the row that had the key, or 0 if that row is not selected.
   */
  #leave(row: Row | null): number {
    const key = this.#keyOf(row, "find");
    const record = this.#owners.now.at(key);
    this.#owners.now.set(key, 0);
    this.#keyStates.set(key, 0);
    this.#exists.set(record, 0);
    return record;
  }

  /**
   * Applies the after image of a change: its key now belongs to `record`, which is 0 for an
   * unselected row. Returns the number of the key, or 0 if there is no key to track.
   */
  #arrive(row: Row | null, record: number): number {
    const key = this.#keyOf(row, record === 0 ? "find" : "add");
    if (key === 0) return 0;
    // If another record still has this key, its row was deleted without an event in the log.
    const replaced = this.#owners.now.at(key);
    if (replaced !== 0) this.#setConflict(replaced, "missing", null);
    this.#owners.now.set(key, record);
    this.#exists.set(record, 1);
    return key;
  }

  #keyOf(row: Row | null, action: "find" | "add"): number {
    const values = row?.filter((_, at) => this.#columns[at]!.isKey) ?? [];
    if (values.length === 0 || !values.every((value) => value !== undefined)) return 0;
    const key = values.length === 1 ? values[0]! : Buffer.concat(values);
    return this.#keys[action](key.length < keyBytesMax ? key : hash("sha256", key, "buffer"));
  }

  /**
   * Records a conflict, and remembers its transaction as long as that is the only cause, because an
   * undo of that transaction can end the conflict. With a second cause, or without an `origin`, no
   * undo can end it.
   */
  #setConflict(record: number, conflict: Conflict, origin: Origin | null): void {
    const earlier = this.#conflictOf(record);
    if (origin === null) this.#causes.set(record, 0);
    else if (earlier === null) this.#causes.set(record, this.#causeOf(origin));
    else if (!this.#isCause(record, origin) && !this.#undoesCause(record, origin)) {
      this.#causes.set(record, 0);
    }
    if (earlier !== "reverted") this.#conflicts.set(record, conflicts.indexOf(conflict));
  }

  #conflictOf(record: number): Conflict {
    return conflicts[this.#conflicts.at(record)] ?? null;
  }

  #sideOf(record: number): Side {
    return this.#isRestored.at(record) === 1 ? "old" : "new";
  }

  #isCause(record: number, origin: Origin): boolean {
    const cause = this.#causes.at(record);
    return cause !== 0 && cause === this.#causeOf(origin);
  }

  #undoesCause(record: number, { undone }: Origin): boolean {
    const cause = this.#causes.at(record);
    return cause !== 0 && undone !== null && holds(undone.gtids, this.#gtidOf(cause));
  }

  #causeOf(origin: Origin): number {
    if (this.#lastCause.origin !== origin) {
      this.#lastCause = { origin, number: this.#gtids.add(Buffer.from(gtidOf(origin.gtid))) };
    }
    return this.#lastCause.number;
  }

  #gtidOf(cause: number): Gtid {
    const gtid = String.fromCharCode(...this.#gtids.keyOf(cause));
    const [source = "", number = ""] = gtid.split(/:(?=\d)/);
    return { source, number: BigInt(number) };
  }
}
