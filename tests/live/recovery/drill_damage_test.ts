/** A drill that meets damaged binary logs records which transactions they hold. */
import assert from "node:assert/strict";
import { piecesPerSegment } from "../../../backup/repository/catalog.ts";
import { CatalogReader, readCatalog } from "../../../backup/repository/catalog_reader.ts";
import { keys, segmentSchema } from "../../../backup/repository/records.ts";
import { runDrill } from "../../../backup/restore/drill.ts";
import { formatLine } from "../../../mysql/gtid.ts";
import { labRestoreHost } from "../../lab/archived_server.ts";
import { findMysqld } from "../../lab/checkout.ts";
import { createTable, inserts, RecoveryLab } from "./recovery_lab.ts";

Deno.test("a drill names the transactions of a damaged piece or record", async () => {
  await using lab = new RecoveryLab(await findMysqld());
  const server = await lab.server();
  const repository = await lab.repository();
  await server.sql(...createTable);
  await server.archive(repository);
  await server.backUp(repository);
  for (const insert of inserts(piecesPerSegment + 1)) {
    await server.sql(insert);
    await server.archive(repository);
  }
  await new CatalogReader(repository).updateIndex();
  const segment = (await readCatalog(repository)).segments[0]!;
  const { pieces } = await repository.require(segmentSchema, keys.segment(segment));

  // The listing shows neither change.
  const limitAfterDamage = async (name: string, key: string) => {
    const path = `${repository.location}/${key}`;
    const { mtime } = await Deno.stat(path);
    await Deno.writeFile(path, (await Deno.readFile(path)).reverse());
    await Deno.utime(path, mtime!, mtime!);
    await runDrill({
      ...{ name, repository, node: "lab", history: 1, checksums: null, memoryBytes: 2 ** 26 },
      directory: lab.restoreDirectory(),
      host: await labRestoreHost(lab.mysqld),
      signal: new AbortController().signal,
      reporter: { report() {}, progress() {} },
    });
    return (await readCatalog(repository)).drills.find((drill) => drill.name === name)?.limit
      ?.gtids;
  };
  const piece = repository.partKey(keys.piece(segment, 3), 0);
  assert.equal(await limitAfterDamage("piece", piece), pieces[3]!.gtids);
  assert.equal(await limitAfterDamage("record", keys.segment(segment)), formatLine(segment.gtids));
});
