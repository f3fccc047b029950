import assert from "node:assert/strict";
import fc from "fast-check";
import { LogFile } from "./log_file.ts";
import { type Cut, cutOf, summarizeLog } from "./tail.ts";
import { endOfLog, fakeBinaryLog, type FakeTransaction } from "../../tests/fakes/binary_log.ts";
import { formatLine, parse } from "../gtid.ts";

const uuid = "11111111-1111-1111-1111-111111111111";
const other = "22222222-2222-2222-2222-222222222222";
const marker = "cccccccc-cccc-cccc-cccc-cccccccccccc";

Deno.test("summarizeLog() returns the GTID set, including earlier files and a torn transaction", async () => {
  const before = [`${uuid}:1-3`, `${other}:1-9`];
  const gtids = fc.array(
    fc.tuple(fc.constantFrom(uuid, other), fc.integer({ min: 10, max: 30 })),
    { minLength: 1, maxLength: 40 },
  );
  await fc.assert(fc.asyncProperty(gtids, fc.nat(40), async (all, lostBytes) => {
    const names = all.map(([source, number]) => `${source}:${number}`);
    const transactions = names.map((gtid) => ({ gtid, ends: "innodb" }) as const);
    const bytes = fakeBinaryLog({ before, transactions });
    const summary = await summarizeLog(
      new LogFile("log", bytes.subarray(0, bytes.length - lostBytes)),
    );
    assert.equal(formatLine(summary.gtids), formatLine(parse([...before, ...names].join(","))));
    assert.equal(summary.starts.length, names.length);
  }));
});

Deno.test("cutOf() truncates only a contiguous tail of errant transactions", async () => {
  const all = [logged(4), logged(5), logged(6, "ddl")];
  assert.deepEqual(await cut(all, ""), "nothing");
  assert.deepEqual(await cut(all, `${uuid}:6`), `${uuid}:6 at 3`);
  assert.deepEqual(await cut(all, `${uuid}:5-6`), `${uuid}:5-6 at 2`);
  // Crash recovery removes a partial transaction anyway.
  assert.deepEqual(await cut([...all, logged(7, "torn")], `${uuid}:6-7`), `${uuid}:6-7 at 3`);
  // Its rows are repaired after the start.
  assert.deepEqual(await cut([...all, logged(7, "firm")], `${uuid}:6-7`), `${uuid}:6-7 at 3`);
  // The agent commits empty transactions and term markers.
  assert.deepEqual(await cut([...all, logged(7, "empty")], `${uuid}:6-7`), `${uuid}:6-7 at 3`);
  const marked = [...all, { gtid: `${marker}:3`, ends: "empty" }, logged(7)] as const;
  assert.deepEqual(await cut(marked, `${uuid}:6-7`), `${uuid}:6-7,${marker}:3 at 3`);
  assert.deepEqual(await cut(marked, `${uuid}:7`), `${uuid}:7 at 5`);
  for (
    const [extra, transactions, reason] of [
      [`${uuid}:5`, all, /not at the end of its binary log/],
      [`${uuid}:2-6`, all, /not at the end of its binary log/],
      [`${uuid}:6,${other}:1`, all, /not at the end of its binary log/],
      [`${uuid}:6-7`, [...all, logged(7, "firmDdl")], /:7 cannot be undone/],
      [`${uuid}:6-8`, [...all, logged(7, "torn"), logged(8)], /:7 cannot be undone: .*complete/],
    ] as const
  ) assert.match(await cut(transactions, extra), reason);
});

Deno.test("cutOf() refuses atomic DDL that has already changed a tablespace's file", async () => {
  const outcome = (sql: string) => cut([{ ...logged(4, "ddl"), ddl: [sql, ""] }], `${uuid}:4`);
  for (
    const sql of [
      "ALTER TABLE t DISCARD TABLESPACE",
      "/* job */ alter table t import partition p0, p1 tablespace",
      "ALTER TABLESPACE s ENCRYPTION = 'Y'",
    ]
  ) assert.match(await outcome(sql), /cannot be undone: it discards, imports or encrypts/);
  assert.equal(await outcome("ALTER TABLE imports TABLESPACE s"), `${uuid}:4 at 1`);
});

Deno.test("cutOf() asks for a repair after a TRUNCATE that crash recovery cannot undo", async () => {
  for (const [ends, keepsRows] of [["firmDdl", true], ["ddl", undefined]] as const) {
    const transactions = [{ ...logged(4, ends), ddl: ["/* job */ truncate t", ""] } as const];
    const found = cutOf(await endOfLog(fakeBinaryLog({ transactions })), parse(`${uuid}:4`));
    assert.equal(found.kind === "cut" && found.keepsRows, keepsRows);
  }
});

Deno.test("cutOf() refuses a log that the server closed", async () => {
  const bytes = fakeBinaryLog({ transactions: [logged(4)], closed: true });
  assert.match(
    shown(cutOf(await endOfLog(bytes), parse(`${uuid}:4`)), []),
    /closed or recovered its binary log/,
  );
});

Deno.test("cutOf() refuses a log whose in-use flag crash recovery has cleared", async () => {
  const bytes = fakeBinaryLog({ transactions: [logged(4)], inUse: false });
  assert.match(shown(cutOf(await endOfLog(bytes), parse(`${uuid}:4`)), []), /recovered it/);
});

function logged(number: number, ends: FakeTransaction["ends"] = "innodb"): FakeTransaction {
  return { gtid: `${uuid}:${number}`, ends };
}

async function cut(transactions: readonly FakeTransaction[], extra: string): Promise<string> {
  const contents = await endOfLog(fakeBinaryLog({ before: [`${uuid}:1-3`], transactions }));
  return shown(
    cutOf(contents, parse(extra), parse(`${marker}:1-9`)),
    contents.last.map(({ at }) => at),
  );
}

function shown(cut: Cut, places: readonly number[]): string {
  if (cut.kind === "refused") return cut.reason;
  if (cut.kind === "nothing") return "nothing";
  return `${formatLine(cut.gtids)} at ${places.indexOf(cut.at) + 1}`;
}
