import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { PartList } from "./part_list.ts";
import { backupSchema, decodeRecord, encodeRecord, sha256Of } from "./records.ts";

const parts = Array.from(
  { length: 2_000 },
  (_, bytes) => ({ bytes, sha256: sha256Of(`${bytes}`) }),
);
const record = {
  name: "b",
  history: 1,
  directory: "b.1",
  fullReason: 'é ,"parts":[ ]',
  gtids: "",
  takenAt: 1.5,
  source: "a",
  method: "clone",
  serverVersion: "8.4.0",
  settings: null,
  bytes: 1,
  parts,
  hashes: [],
};

/** The stored form: plain JSON, and the checksum of that text. */
function released(fields: object, indent = 0): Buffer {
  const checksum = sha256Of(JSON.stringify(fields));
  return Buffer.from(`${JSON.stringify({ ...fields, checksum }, null, indent)}\n`);
}

Deno.test("a list of parts is written and read with the bytes of plain JSON", () => {
  const list = new PartList();
  for (const part of parts) list.push(part);
  const written = encodeRecord({ ...record, base: undefined, parts: list });
  assert.ok(released(record).equals(written));
  const read = decodeRecord(backupSchema, "key", written);
  assert.deepEqual([read.parts.length, [...read.parts], read.hashes?.length], [2_000, parts, 0]);
  assert.ok(
    released({ ...record, monthly: true }).equals(
      encodeRecord({ ...record, parts: read.parts, monthly: true }),
    ),
  );
});

Deno.test("a record that a tool has reformatted is still read", () => {
  assert.deepEqual(decodeRecord(backupSchema, "key", released(record, 2)), record);
});

Deno.test("a record with a changed, missing or invalid part is damaged", () => {
  const text = String(released(record));
  const damaged = [
    text.replace('"bytes":1999', '"bytes":1998'),
    text.slice(0, -100),
    "",
    String(released({ ...record, parts: [...parts, { bytes: -1, sha256: "" }] })),
  ];
  for (const content of damaged) {
    assert.throws(() => decodeRecord(backupSchema, "key", Buffer.from(content)), /is damaged/);
  }
});
