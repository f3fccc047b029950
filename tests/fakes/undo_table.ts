/** The table shop.t (id, a, b) of TINYINT columns and its row events, for the pure parts of an undo. */
import { Buffer } from "node:buffer";
import { NumberPages, type PageFile } from "../../backup/undo/number_pages.ts";
import type { Refuse } from "../../backup/undo/refusal.ts";
import { RowFile } from "../../backup/undo/row_file.ts";
import type { Storage } from "../../backup/undo/rows.ts";
import { type Selection, unfiltered } from "../../backup/undo/selection.ts";
import { TableLog } from "../../backup/undo/table_log.ts";
import type { Column, Definition } from "../../backup/undo/tables.ts";
import { Units } from "../../backup/undo/units.ts";
import { emptySet } from "../../mysql/gtid.ts";
import { uuid } from "./catalog.ts";

export function memoryPageFile(): PageFile {
  let content = Buffer.alloc(0);
  return {
    read: (offset, bytes) => bytes.fill(0).set(content.subarray(offset, offset + bytes.length)),
    write(offset, bytes) {
      const end = offset + bytes.length;
      if (end > content.length) content = Buffer.concat([content], 2 * end);
      content.set(bytes, offset);
    },
  };
}

/** It caches only one page. */
export function memoryStorage(): Storage {
  const pages = new NumberPages(memoryPageFile(), 1);
  return { rows: new RowFile(memoryPageFile(), () => {}), pages, units: new Units(pages) };
}

/** `b` changes the last column. */
export function definition(b: Partial<Column> = {}): Definition {
  const columns = ["id", "a", "b"].map((label): Column => ({
    label,
    name: label,
    type: "tinyint",
    definition: "",
    collation: "",
    collationId: 63,
    fallback: "null",
    isNullable: true,
    isGenerated: false,
    isVirtual: false,
    isAutomatic: false,
    isIgnored: false,
    ...label === "b" && b,
  }));
  const key = { name: "`PRIMARY`", columns: columns.slice(0, 1), parts: ["id"], isPlain: true };
  const empty = { parents: [], children: [], triggers: [], refusals: [], fingerprint: "" };
  return {
    schema: "shop",
    name: "t",
    columns,
    key,
    uniqueKeys: [key],
    generated: new Map(),
    needsLocalTime: false,
    ...empty,
  };
}

/** Each change is in the range, and has the digits of its images, as in "123>143", ">123" or "123>". */
export function tableLog(
  changes: readonly string[],
  { table = definition(), added = [], ...filters }: Partial<Selection> & {
    table?: Definition;
    added?: readonly string[];
  } = {},
): TableLog {
  const selection = { ...unfiltered, range: emptySet, ...filters };
  const refuse: Refuse = (refusal) => {
    if (refusal !== null) throw refusal;
  };
  const log = new TableLog(table, { selection, storage: memoryStorage(), refuse, added });
  const prefix = Array(8).fill(0);
  for (const change of changes) {
    const images = change.split(">").filter(Boolean).map((digits) => [...digits].map(Number));
    const width = images[0]!.length;
    const allNullableAndSigned = [0xff, 1, 1, 0];
    const map = [
      ...prefix,
      ...Buffer.from("\x04shop\0\x01t\0"),
      width,
      ...Array(width).fill(1),
      0,
      ...allNullableAndSigned,
    ];
    const body = [
      ...prefix,
      2,
      0,
      width,
      ...images.map(() => 0xff),
      ...images.flatMap((one) => [0, ...one]),
    ];
    const type = 31 - Number(change.startsWith(">")) + Number(change.endsWith(">"));
    const gtid = { source: uuid, number: 1n };
    const origin = { gtid, undone: null, isUncertain: false, isPurge: false };
    log.add({ type, map: Uint8Array.from(map), body: Uint8Array.from(body) }, origin, true);
  }
  return log;
}
