/** Compares the generator of large repositories with what a real server and the archiver write. */
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { Repository } from "../../../backup/repository/repository.ts";
import { settingsOf } from "../../../backup/repository/settings.ts";
import { findMysqld } from "../../lab/checkout.ts";
import { shapes, textOf } from "../../lab/generated_records.ts";
import { GeneratedRepository } from "../../lab/generated_repository.ts";
import { S3Mock } from "../../lab/s3_mock.ts";
import { createTable, RecoveryLab } from "./recovery_lab.ts";

/** The fields in their order, and the types of their values. */
function layoutOf(value: unknown, field = ""): unknown {
  if (Array.isArray(value)) return field === "plugins" ? [] : [layoutOf(value[0])];
  if (value === null || typeof value !== "object") return typeof value;
  // Their names depend on the server.
  if (field === "variables" || field === "persisted") return "object";
  return Object.entries(value).map(([name, inner]) => [name, layoutOf(inner, name)]);
}

function patternsOf(keys: Iterable<string>): readonly string[] {
  const patterns = [...keys].filter((key) => !/leases|conditional/.test(key))
    .map((key) => key.replace(/[0-9a-f]{8}(?=\/|\.json)/, "RANDOM").replace(/\d/g, "0"));
  return [...new Set(patterns)].sort();
}

Deno.test("generated records and keys are like those of a real run", async () => {
  await using lab = new RecoveryLab(await findMysqld());
  await using s3 = new S3Mock();
  const server = await lab.server();
  const repository = await Repository.open(settingsOf(s3.options()), { create: true });
  await repository.setDifferentials(true);
  await server.sql(...createTable);
  await server.archive(repository);
  await server.backUp(repository);
  await server.backUp(repository);
  const { piecesPerRecord, pieceBytes } = shapes.week;
  const rows = Array(100).fill(
    `(REPEAT(HEX(RANDOM_BYTES(16)), ${Math.round(pieceBytes / 32 / 200)}))`,
  );
  const insert = `INSERT INTO shop.orders (note) VALUES ${rows}`;
  for (let piece = 0; piece < piecesPerRecord; piece++) {
    await server.sql(insert, insert);
    await server.archive(repository);
  }
  await using generated = new GeneratedRepository({ ...shapes.week, records: 14 });
  const listed = generated.list("").map(({ key }) => key).toArray();
  assert.deepEqual(patternsOf(listed), patternsOf(s3.objects.keys()));

  for (const kind of ["binlog", "backups", "differentials", "histories"]) {
    const textIn = (keys: Iterable<string>, get: (key: string) => Uint8Array) =>
      String(Buffer.from(get([...keys].find((key) => key.startsWith(`catalog/${kind}/`))!)));
    const real = textIn(s3.objects.keys(), (key) => s3.objects.get(key)!.content);
    const own = textIn(listed, (key) => generated.get(key)!);
    const { checksum: _, ...fields } = JSON.parse(real);
    assert.equal(textOf(fields), real);
    assert.deepEqual(layoutOf(JSON.parse(own)), layoutOf(JSON.parse(real)));
    if (kind !== "binlog") continue;
    const [piece] = fields.pieces;
    assert.deepEqual([fields.pieces.length, piece.parts.length], [piecesPerRecord, 1]);
    assert.ok(Math.abs(piece.bytes / pieceBytes - 1) < 0.05, `A piece has ${piece.bytes} bytes`);
    // The generated record also has an index of 200 tables.
    assert.ok(own.length >= real.length && own.length < 2 * real.length, `${own}\n${real}`);
  }
});
