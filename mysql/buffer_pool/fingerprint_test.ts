import assert from "node:assert/strict";
import { fingerprint } from "./fingerprint.ts";

function page(key: bigint, transaction: number): Uint8Array {
  const view = new DataView(new ArrayBuffer(16_384));
  const fields = { 24: 17_855, 42: 0x8004, 54: 2, 97: 26, 123: 100, 133: transaction };
  for (const [offset, value] of Object.entries(fields)) view.setUint16(Number(offset), value);
  view.setBigUint64(125, key);
  view.setBigUint64(225, key + 1n);
  return new Uint8Array(view.buffer);
}

Deno.test("a fingerprint depends on the first key, and not on the transaction ID", () => {
  assert.equal(fingerprint(page(5n, 1)), fingerprint(page(5n, 2)));
  assert.notEqual(fingerprint(page(5n, 1)), fingerprint(page(6n, 1)));
  assert.equal(fingerprint(new Uint8Array(16_384)), null);
  for (let byte = 0; byte < 256; byte++) assert.ok(fingerprint(page(5n, 1).fill(byte, 90)));
});
