/** Repositories that the code of xenon 0.3.0 has written. */
import assert from "node:assert/strict";
import { piecesOf } from "../../../backup/archive/pieces.ts";
import { listedRanges } from "../../../backup/recovery/ranges.ts";
import { readCatalog, verifyObjects } from "../../../backup/repository/catalog_reader.ts";
import { Repository } from "../../../backup/repository/repository.ts";
import { connectToRestored } from "../../../backup/recovery/temporary_server.ts";
import type { ArchivedServer } from "../../../lab/archived_server.ts";
import { cacheDirectory, findMysqld } from "../../../lab/checkout.ts";
import { run, succeeded } from "../../../lib/process.ts";
import { count } from "../../../mysql/gtid.ts";
import { skippable, whyMissing } from "../../programs.ts";
import { createTable, inserts, latest, RecoveryLab, requestFor } from "./recovery_lab.ts";
import { shell } from "./repository_steps.ts";
import { find, maintainAt, mergeAll } from "./synthetic_archive.ts";

const commit = "0ab5bc68";
const root = new URL("../../../", import.meta.url).pathname;
const limits = { deadlineMs: 60_000 };
const known = succeeded(await run(["git", "-C", root, "cat-file", "-e", commit], limits));
const missing = known
  ? whyMissing("age")
  : "this checkout lacks xenon 0.3.0; run: git fetch --unshallow";
const checksum = "CHECKSUM TABLE shop.orders";

async function importRelease(
  directory: string,
): Promise<{ Repository: typeof Repository; ArchivedServer: typeof ArchivedServer }> {
  await shell(
    `mkdir ${directory}; cd ${directory}; git -C ${root} archive ${commit} | tar -x; ln -s ${root}node_modules`,
    "",
  );
  return {
    ...await import(`${directory}/backup/repository/repository.ts`),
    ...await import(`${directory}/lab/archived_server.ts`),
  };
}

for (const encrypted of [false, true]) {
  Deno.test({
    ...skippable(
      `${encrypted ? "an encrypted" : "a plain"} repository of 0.3.0 opens whole`,
      missing,
    ),
    fn: () => upgrade(encrypted),
  });
}

async function upgrade(encrypted: boolean): Promise<void> {
  await using lab = new RecoveryLab(await findMysqld());
  const { directory, mysqld } = lab;
  const old = await importRelease(`${directory}/old`);
  await shell(`cd ${directory}; mkdir repository; age-keygen -o a; age-keygen -o b; cp a key`, "");
  const location = { kind: "directory", path: `${directory}/repository` } as const;
  const settings = { location, keyFile: encrypted ? `${directory}/key` : null, bytesPerSecond: 0 };
  const written = await old.Repository.open(settings, { create: true });
  await using server = await old.ArchivedServer.start({ mysqld, cacheDirectory, serverId: 1 });
  const write = async (repository: Repository, ...statements: readonly string[]) => {
    await server.sql(...statements);
    await server.archive(repository);
  };
  await write(written, ...createTable, "ALTER TABLE shop.orders MODIFY note LONGTEXT");
  await server.backUp(written);
  for (let piece = 0; piece < 20; piece++) {
    if (piece === 12) await server.sql("FLUSH BINARY LOGS");
    await write(
      written,
      `INSERT INTO shop.orders (note) VALUES (REPEAT(HEX(RANDOM_BYTES(1024)), ${50 * piece}))`,
    );
  }
  const repository = await Repository.open(settings);
  await maintainAt(repository, 0, { keepFormat: true });
  // A member with the old release still archives, and does not notice a replaced key file.
  const reopened = await old.Repository.open(settings);
  await shell(`cd ${directory}; cp b key`, "");
  await write(reopened, ...inserts(2));
  await shell(`cd ${directory}; cp a key`, "");
  const catalog = await readCatalog(repository);
  const problems = async () =>
    (await Array.fromAsync(verifyObjects(repository, catalog))).filter(({ problem }) => problem)
      .length;
  assert.equal(await problems(), encrypted ? 1 : 0);
  await shell(`cd ${directory}; cat b >> key`, "");
  assert.equal(await problems(), 0);

  const found = await find(repository, { table: "shop.orders" });
  assert.equal(found.matches.length, 22);
  await mergeAll(repository);
  assert.deepEqual(await find(repository, { table: "shop.orders" }), found);
  assert.deepEqual(listedRanges(await readCatalog(repository)), listedRanges(catalog));
  // A reader with the earlier catalog finds the merged pieces.
  const pieces = await Array.fromAsync(piecesOf(repository, catalog.segments));
  assert.deepEqual(pieces.map(({ gtids }) => count(gtids)), [12n, 8n, 2n]);
  const request = requestFor(latest);
  const clientFile = await lab.run({ repository, request, directory: lab.restoreDirectory() });
  await using connection = await connectToRestored(clientFile!);
  assert.deepEqual(await connection.query(checksum, limits), await server.sql(checksum));
  await assert.rejects(old.Repository.open(settings), /has format 2 .* upgrade xenon/);
}
