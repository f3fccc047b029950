import assert from "node:assert/strict";
import fc from "fast-check";
import { LogScan } from "./scan.ts";
import { fakeBinaryLog } from "../../tests/fakes/binary_log.ts";
import { formatLine, parse } from "../gtid.ts";

const uuid = "11111111-1111-1111-1111-111111111111";
const other = "22222222-2222-2222-2222-222222222222";

Deno.test("LogScan returns the GTID set, including earlier files", () => {
  const before = [`${uuid}:1-3`, `${other}:1-9`];
  const gtids = fc.array(
    fc.tuple(fc.constantFrom(uuid, other), fc.integer({ min: 10, max: 30 })),
    { maxLength: 40 },
  );
  fc.assert(fc.property(gtids, fc.integer({ min: 200, max: 900 }), (all, pieceBytes) => {
    const names = all.map(([source, number]) => `${source}:${number}`);
    const transactions = names.map((gtid) => ({ gtid, ends: "innodb" }) as const);
    const scan = scanned(fakeBinaryLog({ before, transactions }), pieceBytes);
    assert.equal(formatLine(scan.held()), formatLine(parse([...before, ...names].join(","))));
  }));
});

Deno.test("LogScan stops at a partial event left by a crash", () => {
  const transactions = [{ gtid: `${uuid}:1`, ends: "innodb" }] as const;
  const bytes = fakeBinaryLog({ transactions });
  const scan = scanned(bytes.subarray(0, bytes.length - 1), 900);
  const { at } = scan;
  assert.ok(at > scan.beginOf(1) && at < bytes.length - 1, String(at));
  assert.equal(formatLine(scan.held()), `${uuid}:1`);
});

function scanned(bytes: Uint8Array, pieceBytes: number): LogScan {
  const scan = new LogScan();
  while (scan.read(bytes.subarray(scan.at, scan.at + pieceBytes), bytes.length));
  return scan;
}
