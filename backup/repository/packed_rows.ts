/** A table that is sorted by its first column, and kept outside the JavaScript heap in compressed blocks. */
import { Buffer } from "node:buffer";
import { createHash } from "node:crypto";
import { zstdCompressSync, zstdDecompressSync } from "node:zlib";

/** JSON values other than null. */
type KeyedRow = readonly [key: string, ...values: readonly unknown[]];

interface Block {
  readonly firstKey: string;
  readonly lastKey: string;
  /** The position that follows its last row. */
  readonly end: number;
  /** A JSON array of rows, in which null repeats the value of the previous row. */
  readonly data: Uint8Array;
}

const blockRowsMax = 256;
const blockCharactersMax = 2 ** 18;
const checksumBytes = 32;

export class PackedRows<Row extends KeyedRow> {
  readonly #blocks: Block[] = [];
  #pending: Row[] = [];
  #lines: string[] = [];
  #characters = 0;
  /** Rows are mostly read in order. */
  #opened: { readonly block: Block; readonly rows: readonly Row[] } | null = null;

  /** The result of `encode`; empty if that is damaged. */
  static decode<Row extends KeyedRow>(content: Uint8Array): PackedRows<Row> {
    const table = new PackedRows<Row>();
    const body = Buffer.from(content.buffer, content.byteOffset, content.length)
      .subarray(checksumBytes);
    const checksum = createHash("sha256").update(body).digest();
    if (!checksum.equals(content.subarray(0, checksumBytes))) return table;
    let offset = body.indexOf("\n") + 1;
    for (const { bytes, ...block } of JSON.parse(body.toString("utf8", 0, offset))) {
      table.#blocks.push({ ...block, data: body.subarray(offset, offset += bytes) });
    }
    return table;
  }

  encode(): Uint8Array<ArrayBuffer> {
    this.#pack();
    const header = this.#blocks.map(({ data, ...block }) => ({ ...block, bytes: data.length }));
    const chunks = [`${JSON.stringify(header)}\n`, ...this.#blocks.map(({ data }) => data)]
      .map((chunk) => Buffer.from(chunk));
    const checksum = chunks.reduce((hash, chunk) => hash.update(chunk), createHash("sha256"));
    return Buffer.concat([checksum.digest(), ...chunks]);
  }

  get length(): number {
    return (this.#blocks.at(-1)?.end ?? 0) + this.#pending.length;
  }

  /** The key must follow all earlier ones. */
  push(row: Row): void {
    const previous = this.#pending.at(-1);
    const line = JSON.stringify(row.map((value, at) => value === previous?.[at] ? null : value));
    this.#pending.push(row);
    this.#lines.push(line);
    this.#characters += line.length;
    if (this.#lines.length === blockRowsMax || this.#characters > blockCharactersMax) this.#pack();
  }

  find(key: string): Row | undefined {
    this.#pack();
    const block = this.#blocks[firstWhere(this.#blocks, ({ lastKey }) => lastKey >= key)];
    if (block === undefined || block.firstKey > key) return undefined;
    const rows = this.#rowsOf(block);
    const row = rows[firstWhere(rows, ([other]) => other >= key)];
    return row?.[0] === key ? row : undefined;
  }

  *slice(start = 0, end = this.length): Generator<Row, undefined> {
    this.#pack();
    for (let at = firstWhere(this.#blocks, (block) => block.end > start); start < end; at++) {
      const block = this.#blocks[at]!;
      const rows = this.#rowsOf(block);
      const offset = block.end - rows.length;
      yield* rows.slice(start - offset, end - offset);
      start = block.end;
    }
  }

  #pack(): void {
    if (this.#pending.length === 0) return;
    this.#blocks.push({
      firstKey: this.#pending[0]![0],
      lastKey: this.#pending.at(-1)![0],
      end: this.length,
      data: new Uint8Array(zstdCompressSync(`[${this.#lines.join(",")}]`)),
    });
    this.#pending = [];
    this.#lines = [];
    this.#characters = 0;
  }

  #rowsOf(block: Block): readonly Row[] {
    if (this.#opened?.block === block) return this.#opened.rows;
    const rows = JSON.parse(zstdDecompressSync(block.data).toString());
    for (let at = 1; at < rows.length; at++) {
      for (let column = 0; column < rows[at].length; column++) {
        rows[at][column] ??= rows[at - 1][column];
      }
    }
    this.#opened = { block, rows };
    return rows;
  }
}

const sortedRowsMax = 10_000;

/** Sorts any number of rows. A key that is repeated, as by the listing of a changing directory, counts once. */
export async function sortRows<Row extends KeyedRow>(
  input: Iterable<Row> | AsyncIterable<Row>,
): Promise<PackedRows<Row>> {
  const tables: PackedRows<Row>[] = [];
  const pending: Row[] = [];
  let lastKey = "";
  const pack = () => {
    for (const row of pending.splice(0).sort((a, b) => a[0] < b[0] ? -1 : 1)) {
      if (row[0] === lastKey) continue;
      if (tables.length === 0 || row[0] < lastKey) tables.push(new PackedRows());
      tables.at(-1)!.push(row);
      lastKey = row[0];
    }
  };
  for await (const row of input) if (pending.push(row) === sortedRowsMax) pack();
  pack();
  return tables.length === 1 ? tables[0]! : mergeTables(tables);
}

function mergeTables<Row extends KeyedRow>(tables: readonly PackedRows<Row>[]): PackedRows<Row> {
  const merged = new PackedRows<Row>();
  const cursors = new Set(
    tables.map((table) => table.slice()).map((rest) => ({ rest, row: rest.next().value! })),
  );
  for (let lastKey = ""; cursors.size > 0;) {
    const first = cursors.values().reduce((a, b) => a.row[0] < b.row[0] ? a : b);
    if (first.row[0] !== lastKey) merged.push(first.row);
    lastKey = first.row[0];
    const next = first.rest.next();
    if (next.done) cursors.delete(first);
    else first.row = next.value;
  }
  return merged;
}

/** A binary search. The result is the length if no item qualifies. */
function firstWhere<Item>(items: readonly Item[], isReached: (item: Item) => boolean): number {
  let low = 0;
  for (let high = items.length; low < high;) {
    const middle = (low + high) >>> 1;
    if (isReached(items[middle]!)) high = middle;
    else low = middle + 1;
  }
  return low;
}
