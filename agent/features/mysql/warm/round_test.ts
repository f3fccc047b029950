import assert from "node:assert/strict";
import type { BufferPool } from "../../../../mysql/buffer_pool/buffer_pool.ts";
import type { DataFiles } from "../../../../mysql/buffer_pool/data_files.ts";
import { allKeys, type TreePage } from "../../../../mysql/buffer_pool/index_tree.ts";
import { parseDump, segmentKey } from "../../../../mysql/buffer_pool/page_set.ts";
import { FakeClock } from "../../../../tests/fakes/clock.ts";
import type { Progress } from "../../../schemas/warm.ts";
import { readRanges } from "./key_ranges.ts";
import { buildList, readList } from "./page_list.ts";
import { type Round, runRound, servesReads } from "./round.ts";

const range = (from: number, count: number) => Array.from({ length: count }, (_, n) => from + n);

/** One table, and a pool of 120 one-byte pages that evicts the oldest. */
class Pool {
  readonly settings = { pageBytes: 1, ioCapacity: 20 };
  readonly signal = new AbortController().signal;
  readonly enlargeOldSublist = () => {};
  rowsSelected = 0;
  hasKeys = false;
  size = 1_000;
  rowOf = (page: number) => page;

  constructor(readonly space: number, public cached: number[]) {}

  paths = () => Promise.resolve(new Map([[this.space, `/data${this.space}/shop/t.ibd`]]));
  readonly files = {
    pageCount: () => Promise.resolve(this.size),
    fingerprint: (_: string, page: number) => Promise.resolve(String(this.rowOf(page))),
    walk: (_: string, accept: (page: TreePage) => boolean) => this.#walk(accept),
  } as unknown as DataFiles;
  status = () =>
    Promise.resolve({
      busy: false,
      dataPages: 120,
      freePages: 0,
      rowsSelected: this.rowsSelected,
      diskTables: 0,
      connections: 0,
    });

  /** Each page has one row, and each parent twenty leaves. */
  *#walk(accept: (page: TreePage) => boolean) {
    const key = (row: number) => String(row).padStart(4, "0");
    const leaves = range(0, this.hasKeys ? this.size : 0)
      .sort((a, b) => this.rowOf(a) - this.rowOf(b))
      .map((page, row) => ({ page, level: 0, from: key(row), to: key(row + 1) }));
    for (let row = 0; row < leaves.length; row += 20) {
      const parent = { page: this.size - 1, level: 1, from: key(row), to: key(row + 20) };
      if (accept(parent)) yield { ...parent, leaves: leaves.slice(row, row + 20).filter(accept) };
    }
  }

  dump() {
    const text = this.cached.map((page) => `${this.space},${page}\n`).join("");
    return parseDump(ReadableStream.from([new TextEncoder().encode(text)]));
  }

  load(lines: string[]): void {
    const pages = lines.map((line) => Number(line.replace(`${this.space},`, "")));
    this.cached = [...this.cached, ...pages].slice(-120);
  }
}

/** The primary has cached pages 0 to 99. */
async function warm(replica: Pool, options: Partial<Round> = {}) {
  const primary = Object.assign(new Pool(1, range(0, 100)), { hasKeys: true });
  const list = await buildList(primary, await primary.dump());
  const progress: Progress = { running: true, measurement: null, loadedBytes: 0, reason: null };
  await runRound({
    mode: "switchover",
    clock: new FakeClock(),
    date: () => 0,
    pool: replica as unknown as BufferPool,
    primary: {
      segments: ReadableStream.from(readList(list, 0).segments),
      ranges: (_, from) => readRanges(primary.files, list, from),
    },
    isLagging: () => false,
    progress,
    ...options,
  });
  const { missingBytes: missing, unmatchedBytes: unmatched } = progress.measurement!;
  return { loaded: progress.loadedBytes, missing, unmatched };
}

Deno.test("pages that a load evicts are loaded again, and a warm pool is left alone", async () => {
  const pool = new Pool(2, [...range(0, 50), ...range(500, 70)]);
  assert.deepEqual(await warm(pool, { mode: "measure" }), { loaded: 0, missing: 50, unmatched: 0 });
  assert.deepEqual(await warm(pool), { loaded: 100, missing: 0, unmatched: 0 });
  assert.equal((await warm(pool)).loaded, 0);
});

Deno.test("a table with other page numbers is loaded only as a whole, up to its end", async () => {
  const pool = Object.assign(new Pool(2, []), { rowOf: (page: number) => page + 7 });
  assert.deepEqual(await warm(pool), { loaded: 0, missing: 0, unmatched: 100 });
  pool.size = 70;
  assert.deepEqual(await warm(pool), { loaded: 70, missing: 0, unmatched: 0 });
  pool.size = 105;
  assert.deepEqual(await warm(pool), { loaded: 35, missing: 0, unmatched: 0 });
  // It no longer fits.
  pool.size = 125;
  assert.deepEqual(await warm(pool), { loaded: 0, missing: 0, unmatched: 100 });
});

Deno.test("a half-matching list is loaded into a cold pool, but not into a warm one", async () => {
  const rowOf = (page: number) => page < 50 ? page : page - 500;
  const pool = Object.assign(new Pool(2, [...range(0, 50), ...range(550, 50)]), { rowOf });
  assert.deepEqual(await warm(pool), { loaded: 0, missing: 0, unmatched: 50 });
  pool.cached = [];
  assert.deepEqual(await warm(pool), { loaded: 100, missing: 0, unmatched: 50 });
});

Deno.test("rows with other page numbers are found by their keys", async () => {
  for (
    const rowOf of [
      (page: number) => (page + 300) % 1_000,
      (page: number) => page % 2 ? page : 998 - page,
    ]
  ) {
    const pool = Object.assign(new Pool(2, []), { rowOf, hasKeys: true });
    assert.deepEqual(await warm(pool), { loaded: 101, missing: 0, unmatched: 0 });
    assert.ok(new Set(pool.cached.map(rowOf)).isSupersetOf(new Set(range(0, 100))));
    assert.equal((await warm(pool)).loaded, 0);
  }
});

Deno.test("rows whose parent pages are not on disk yet do not count as cached", async () => {
  const pool = Object.assign(new Pool(2, []), { rowOf: (page: number) => page + 7 });
  const onlyLeaf = { ...allKeys, page: 5, level: 0 };
  pool.files.walk = () =>
    ReadableStream.from([{ ...allKeys, page: 4, level: 1, leaves: [onlyLeaf] }]);
  assert.equal((await warm(pool)).unmatched, 96);
});

Deno.test("loading pauses while replication lags", async () => {
  const pool = new Pool(2, []);
  const clock = new FakeClock();
  const isLagging = () => pool.cached.length > 0 && clock.now() < 9_000;
  const done = warm(pool, { clock, isLagging });
  while (clock.now() < 8_000) await clock.advance(250);
  assert.equal(pool.cached.length, 39);
  await clock.advance(20_000);
  assert.equal((await done).missing, 0);
});

Deno.test("a background round ends if lag lasts, or if clients begin to read", async () => {
  for (const lags of [true, false]) {
    const pool = new Pool(2, []);
    const clock = new FakeClock();
    const round = warm(pool, { clock, mode: "background", isLagging: () => lags });
    const ended = assert.rejects(round, lags ? /replication lags/ : /serves reads/);
    for (; clock.now() < 30_000; pool.rowsSelected += 100) await clock.advance(250);
    await ended;
  }
});

Deno.test("a list of 256 GB and 30,000 tablespaces is sent in small replies", () => {
  const list = range(1, 30_000).map((space) => ({
    key: segmentKey(space, 0),
    name: `shop/t${space}.ibd`,
    bits: new Uint8Array(space <= 256 ? 8_192 : 1).fill(255),
    samples: [],
    path: "",
  }));
  let count = 0;
  for (let from: number | null = 0; from !== null;) {
    const reply = readList(list, from);
    assert.ok(JSON.stringify(reply).length < 100_000);
    count += reply.segments.length;
    from = reply.next;
  }
  assert.equal(count, list.length);
});

Deno.test("queries of the process list do not count as reads", () => {
  const before = { at: 0, rowsSelected: 0, diskTables: 0, connections: 5_000 };
  assert.ok(!servesReads(before, { ...before, at: 2_000, rowsSelected: 5_020, diskTables: 1 }));
  assert.ok(servesReads(before, { ...before, at: 2_000, rowsSelected: 5_020 }));
  assert.ok(servesReads(before, { ...before, at: 2_000, rowsSelected: 50_000, diskTables: 100 }));
});
