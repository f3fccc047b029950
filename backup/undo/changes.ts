/**
 * Reduces the images of a table to one change for each row: its first old and its last new image.
 * Markers refer to the numbers of the changes, so every release must number them alike.
 */
import { quoteTable } from "../../mysql/facts/engines.ts";
import { tableLabel } from "../../mysql/verify/table.ts";
import type { TableReader } from "../../mysql/verify/table_reader.ts";
import { imageRole } from "./images.ts";
import { NumberList } from "./number_list.ts";
import { UndoRefusal } from "./refusal.ts";
import { exactForms, hasExactOrder, hasNumber, numberColumn } from "./sql.ts";
import type { Table } from "./tables.ts";

/** What the transaction did to a row. */
export type ChangeKind = "inserted" | "updated" | "deleted";

export interface ChangedTable extends Table {
  /** The number of its first change. Changes are numbered from 0 through all tables. */
  readonly first: number;
  /** By change, from `first` on; 0 if the row did not exist. */
  readonly oldImages: NumberList;
  readonly newImages: NumberList;
  /** By image; -1 for an intermediate state of a row. */
  readonly changeOf: Int32Array;
  readonly counts: Readonly<Record<ChangeKind, number>>;
}

const deletedImagesMax = 5_000;

export function kindOf({ first, oldImages, newImages }: ChangedTable, change: number): ChangeKind {
  if (oldImages.at(change - first) === 0) return "inserted";
  return newImages.at(change - first) === 0 ? "deleted" : "updated";
}

export function* changesOf({ first, oldImages }: ChangedTable): Generator<number> {
  for (let index = 0; index < oldImages.length; index++) yield first + index;
}

export function tableOf<T extends ChangedTable>(tables: readonly T[], change: number): T {
  return tables.findLast(({ first }) => first <= change)!;
}

export function isOldImage({ roles }: Table, image: number): boolean {
  return roles.at(image) === imageRole.deleted || roles.at(image) === imageRole.before;
}

/** Deletes the images of intermediate states from the decoder. */
export async function findChanges(
  decoder: TableReader,
  table: Table,
  first: number,
): Promise<ChangedTable> {
  const { roles } = table;
  const { next, previous, lastOfKey } = await linkImages(decoder, table);
  const changeOf = new Int32Array(roles.length).fill(-1);
  const oldImages = new NumberList();
  const newImages = new NumberList();
  const counts = { inserted: 0, updated: 0, deleted: 0 };
  const changed = { ...table, first, oldImages, newImages, changeOf, counts };
  const add = (oldImage: number, newImage: number) => {
    const change = first + oldImages.length;
    oldImages.push(oldImage);
    newImages.push(newImage);
    changeOf[oldImage] = changeOf[newImage] = change;
    counts[kindOf(changed, change)]++;
  };
  const follow = (links: Uint32Array, image: number) => {
    while (links[image] !== 0) image = links[image]!;
    return image;
  };
  for (let image = 1; image < roles.length; image++) {
    if (previous[image] !== 0 || !isOldImage(table, image)) continue;
    const last = follow(next, image);
    // A row that was deleted, and inserted with the same key, counts as updated.
    const successor = lastOfKey[image]!;
    if (roles.at(last) !== imageRole.deleted) add(image, last);
    else add(image, roles.at(follow(previous, successor)) === imageRole.inserted ? successor : 0);
  }
  for (let image = 1; image < roles.length; image++) {
    if (next[image] === 0 && !isOldImage(table, image) && changeOf[image] === -1) add(0, image);
  }
  await deleteIntermediate(decoder, changed);
  return changed;
}

/** Links the images of each row. `lastOfKey` leads from a key's first image to the row that has it in the end. */
async function linkImages(decoder: TableReader, table: Table) {
  const { roles } = table;
  const next = new Uint32Array(roles.length);
  const previous = new Uint32Array(roles.length);
  const lastOfKey = new Uint32Array(roles.length);
  const link = (earlier: number, later: number) => {
    next[earlier] = later;
    previous[later] = earlier;
  };
  for (let image = 1; image < roles.length; image++) {
    if (roles.at(image) === imageRole.before) link(image, image + 1);
  }
  if (changesRowsOnce(table)) return { next, previous, lastOfKey };
  for await (const [list] of decoder.connection.streamBytes(repeatedKeysQuery(table))) {
    const images: readonly number[] = JSON.parse(`[${list}]`);
    for (let at = 1; at < images.length; at++) {
      const isOld = isOldImage(table, images[at]!);
      if (isOld === isOldImage(table, images[at - 1]!)) {
        throw new UndoRefusal("key", `the key of ${tableLabel(table)} was not unique at that time`);
      }
      if (isOld) link(images[at - 1]!, images[at]!);
    }
    if (!isOldImage(table, images.at(-1)!)) lastOfKey[images[0]!] = images.at(-1)!;
  }
  return { next, previous, lastOfKey };
}

/** Whether that is certain without sorting the images. */
function changesRowsOnce({ verbs, ascends, key, columns }: Table): boolean {
  if (verbs.size > 1) return false;
  return !verbs.has("UPDATE") || ascends && key.columns.includes(columns[0]!) &&
      !key.columns.some(({ isUpdated }) => isUpdated);
}

/** Lists the images of each key that has several. */
function repeatedKeysQuery({ key, images, verbs }: Table): string {
  // MySQL sorts only by the beginning of a long string.
  const values = key.columns.map((column) => {
    const [value] = exactForms(column, "i");
    return hasExactOrder(column.type) ? value : `UNHEX(SHA2(${value}, 256))`;
  });
  // In a table with only updates, each of them starts at an odd number.
  const isOneUpdate = verbs.size === 1
    ? `MIN(${numberColumn}) % 2 = 1 AND MAX(${numberColumn}) = MIN(${numberColumn}) + 1`
    : "FALSE";
  return `SELECT GROUP_CONCAT(${numberColumn} ORDER BY ${numberColumn}) ` +
    `FROM ${quoteTable(images)} AS i GROUP BY ${values} ` +
    `HAVING COUNT(*) > 1 AND NOT (${isOneUpdate})`;
}

async function deleteIntermediate(decoder: TableReader, { images, changeOf }: ChangedTable) {
  const table = quoteTable(images);
  for (let start = 1; start < changeOf.length; start += deletedImagesMax) {
    const unused: number[] = [];
    for (let image = start; image < start + deletedImagesMax; image++) {
      if (changeOf[image] === -1) unused.push(image);
    }
    if (unused.length === 0) continue;
    await decoder.query(`DELETE FROM ${table} WHERE ${hasNumber(table, unused)}`);
  }
}
