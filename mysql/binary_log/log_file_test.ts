import assert from "node:assert/strict";
import { formatLine } from "../gtid.ts";
import { fakeBinaryLog } from "../../tests/fakes/binary_log.ts";
import { GtidCollector, gtidOf, LogFile } from "./log_file.ts";

const uuid = "11111111-1111-1111-1111-111111111111";
const otherUuid = "22222222-2222-2222-2222-222222222222";

function open(content: Uint8Array): LogFile {
  return new LogFile("binlog.000001", content);
}

const transactions = [
  { gtid: `${uuid}:4`, ends: "innodb", at: 1_800_000_000_000.5 },
  { gtid: `${otherUuid}:1`, ends: "ddl", at: 1_800_000_000_001 },
  { gtid: `${uuid}:6`, ends: "empty", at: 1_800_000_000_002 },
] as const;

Deno.test("transactions have their GTID and commit time, and leave out the closing event", () => {
  const log = { before: [`${uuid}:1-3`], transactions };
  using file = open(fakeBinaryLog({ ...log, closed: true }));
  const found = [...file.transactions()];
  assert.equal(formatLine(file.previous), `${uuid}:1-3`);
  assert.deepEqual(
    found.map((one) => [gtidOf(one), one.at]),
    transactions.map(({ gtid, at }) => [gtid, at]),
  );
  assert.deepEqual(
    [file.header.length, ...found.map(({ end }) => end)],
    [...found.map(({ start }) => start), fakeBinaryLog(log).length],
  );
  const collector = new GtidCollector();
  found.forEach((one) => collector.add(one));
  assert.equal(formatLine(collector.set), `${uuid}:4:6,${otherUuid}:1`);
});

Deno.test("a growing file has the header and the complete transactions of the closed one", () => {
  const content = fakeBinaryLog({ transactions });
  using closed = open(fakeBinaryLog({ transactions, closed: true }));
  for (let size = closed.header.length; size <= content.length; size++) {
    using file = open(content.subarray(0, size));
    const complete = [...closed.transactions()].filter(({ end }) => end <= size);
    assert.deepEqual([...file.transactions()].slice(0, complete.length), complete);
    assert.deepEqual(file.header, closed.header);
  }
});

Deno.test("encrypted, empty and foreign files are refused", () => {
  assert.throws(() => open(Uint8Array.of(0xfd, 0x62, 0x69, 0x6e)), /binlog_encryption = OFF/);
  for (const size of [0, 100]) assert.throws(() => open(new Uint8Array(size)), /not a binary log/);
});

Deno.test("a log of many windows gives the same transactions backwards", () => {
  const many = Array.from(
    { length: 10_000 },
    (_, at) => ({ gtid: `${uuid}:${at + 1}`, ends: "innodb" }) as const,
  );
  using file = open(fakeBinaryLog({ transactions: many }));
  assert.ok(file.size > 2 ** 20);
  const isWanted = ({ number }: { readonly number: bigint }) => number % 3n !== 0n;
  const forwards = [...file.transactions()].filter(isWanted);
  assert.deepEqual([...file.backwards(isWanted)], forwards.reverse());
});
