/** A table with page compression keeps its holes in every kind of copy, and the space checks count them. */
import assert from "node:assert/strict";
import { dataBytesOf } from "../../../agent/features/data/copies/copy_calls.ts";
import { readCatalog } from "../../../backup/repository/catalog_reader.ts";
import { restoreHoles } from "../../../backup/repository/holes.ts";
import { workName } from "../../../backup/restore/restore_state.ts";
import { assertSameData } from "../../../sandbox/safety.ts";
import { findMysqld } from "../../lab/checkout.ts";
import { must } from "../../lab/hosts/cleanup.ts";
import { sequence } from "../../lab/profile/full_binlog.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { skippable, whyNoNamespaces } from "../../programs.ts";
import { latest, RecoveryLab, requestFor, restoredAt } from "../recovery/recovery_lab.ts";
import { TemporaryDirectory } from "../support/lab.ts";
import { emptyHost, namesIn, withoutSsh } from "./copy_steps.ts";

const tables = [
  "CREATE DATABASE shop",
  ...Object.entries({ plain: "", sparse: "COMPRESSION='zlib'" }).flatMap(([name, options]) => [
    `CREATE TABLE shop.${name} (id INT PRIMARY KEY, body VARCHAR(2000)) ${options}`,
    `INSERT INTO shop.${name} SELECT n, REPEAT(SHA2(n, 256), 30) FROM ${sequence(4)}`,
  ]),
];

function allocatedShare(path: string): number {
  const { blocks, size } = Deno.statSync(path);
  return 512 * blocks! / size;
}

function assertHoles(dataDirectory: string): void {
  const share = allocatedShare(`${dataDirectory}/shop/sparse.ibd`);
  assert.ok(share < 0.6, `${dataDirectory} has allocated ${share} of the compressed table`);
}

Deno.test("restores of full and differential backups have the holes", async () => {
  await using lab = new RecoveryLab(await findMysqld());
  const repository = await lab.repository();
  await repository.setDifferentials(true);
  const server = await lab.server();
  await server.sql(...tables);
  for (const kind of ["full", "differential"]) {
    await server.archive(repository);
    await server.backUp(repository);
    const backup = (await readCatalog(repository)).backups.at(-1)!;
    assert.equal(backup.base === undefined ? "full" : "differential", kind);
    // A drill is such a restore.
    const directory = lab.restoreDirectory();
    const clientFile = await lab.run({ repository, request: requestFor(latest), directory });
    const data = `${directory}/${workName}/data`;
    assertHoles(data);
    assert.ok(allocatedShare(`${data}/shop/plain.ibd`) >= 1);
    await assertSameData([server.sandbox, restoredAt(clientFile!)]);
    await server.sql("UPDATE shop.sparse SET body = 'new' WHERE id = 7");
  }
});

Deno.test({
  ...skippable("holes return without space for a copy of the file", whyNoNamespaces()),
  async fn() {
    using directory = new TemporaryDirectory();
    await must(["mount", "-t", "tmpfs", "-o", "size=5m", "tmpfs", directory.path]);
    await using cleanup = new AsyncDisposableStack();
    cleanup.defer(async () => void await must(["umount", directory.path]));
    const content = new Uint8Array(2 ** 22).map((_, at) => at % 16_384 < 4_096 ? 1 : 0);
    await Deno.writeFile(`${directory.path}/t.ibd`, content);
    await restoreHoles(directory.path, "t.ibd");
    assert.equal(allocatedShare(`${directory.path}/t.ibd`), 0.25);
    assert.deepEqual(await Deno.readFile(`${directory.path}/t.ibd`), content);
  },
});

Deno.test("rebuilds, local backups and their restores keep the holes", async () => {
  await using cluster = await startCluster({ edit: withoutSsh });
  const { primary, replica } = await cluster.roles();
  const counted = () => dataBytesOf((sql) => primary.sql(sql));
  const before = await counted();
  await primary.sql(...tables);
  await assertSameData(cluster.nodes);
  for (const node of cluster.nodes) {
    await node.sql("FLUSH LOCAL TABLES shop.sparse FOR EXPORT", "UNLOCK TABLES");
    assertHoles(node.sandbox.dataDirectory);
  }
  const sizes = ["plain", "sparse"].map((name) =>
    Deno.statSync(`${primary.sandbox.dataDirectory}/shop/${name}.ibd`).size
  );
  assert.ok(await counted() - before >= sizes[0]! + sizes[1]!);

  await replica.xenonOk("mysql", "rebuildme", "--force");
  assertHoles(replica.sandbox.dataDirectory);
  await cluster.waitHealthy();
  const backups = `${cluster.directory}/backups`;
  await replica.xenonOk("mysql", "backup", "--to", backups);
  assertHoles(`${backups}/${namesIn(backups)[0]}/data`);
  await using host = await emptyHost(cluster);
  await host.node.xenonOk("mysql", "restore", "--from", backups);
  assertHoles(host.node.sandbox.dataDirectory);
  await assertSameData([primary, replica, host.node]);
});
