import assert from "node:assert/strict";
import type { BufferPool } from "../../../mysql/buffer_pool/buffer_pool.ts";
import { parseDump, segmentKey } from "../../../mysql/buffer_pool/page_set.ts";
import { FakeClock } from "../../../tests/fakes/clock.ts";
import type { Progress } from "../../base/schemas/warm.ts";
import { buildList, readList } from "./page_list.ts";
import { type Round, runRound } from "./round.ts";

const range = (from: number, count: number) => Array.from({ length: count }, (_, n) => from + n);

/** One table, and a pool of 120 one-byte pages that evicts the oldest. */
class Pool {
  readonly settings = { pageBytes: 1, ioCapacity: 20 };
  readonly signal = new AbortController().signal;
  readonly enlargeOldSublist = () => {};
  rowsSelected = 0;
  size = 1_000;
  rowOf = (page: number) => page;

  constructor(readonly space: number, public cached: number[]) {}

  dataFiles = () => Promise.resolve(new Map([[this.space, `/data${this.space}/shop/t.ibd`]]));
  filePages = () => Promise.resolve(this.size);
  fingerprint = (_: string, page: number) => Promise.resolve(String(this.rowOf(page)));
  status = () =>
    Promise.resolve({ busy: false, dataPages: 120, freePages: 0, rowsSelected: this.rowsSelected });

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
  const primary = new Pool(1, range(0, 100));
  const { segments } = readList(await buildList(primary, await primary.dump()), 0);
  const progress: Progress = { running: true, measurement: null, loadedBytes: 0, reason: null };
  await runRound({
    mode: "switchover",
    clock: new FakeClock(),
    date: () => 0,
    pool: replica as unknown as BufferPool,
    segments: ReadableStream.from(segments),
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
});

Deno.test("a half-matching list is loaded into a cold pool, but not into a warm one", async () => {
  const rowOf = (page: number) => page < 50 ? page : page - 500;
  const pool = Object.assign(new Pool(2, [...range(0, 50), ...range(550, 50)]), { rowOf });
  assert.deepEqual(await warm(pool), { loaded: 0, missing: 0, unmatched: 50 });
  pool.cached = [];
  assert.deepEqual(await warm(pool), { loaded: 100, missing: 0, unmatched: 50 });
});

Deno.test("loading pauses while replication lags", async () => {
  const [pool, clock] = [new Pool(2, []), new FakeClock()];
  const isLagging = () => pool.cached.length > 0 && clock.now() < 9_000;
  const done = warm(pool, { clock, isLagging });
  while (clock.now() < 8_000) await clock.advance(250);
  assert.equal(pool.cached.length, 39);
  await clock.advance(20_000);
  assert.equal((await done).missing, 0);
});

Deno.test("a background round ends if lag lasts, or if clients begin to read", async () => {
  for (const lags of [true, false]) {
    const [pool, clock] = [new Pool(2, []), new FakeClock()];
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
