/** Page checksums in every table format and MySQL series, and in a backup that was stored unchecked. */
import assert from "node:assert/strict";
import { checkPages } from "../../../backup/physical/pages.ts";
import { StreamedPages } from "../../../backup/repository/streamed_pages.ts";
import { reusedBlocks, throughPrograms } from "../../../backup/repository/streams.ts";
import { TarReader } from "../../../backup/repository/tar_reader.ts";
import { runDrill } from "../../../backup/restore/drill.ts";
import { listedRanges } from "../../../backup/restore/ranges.ts";
import { readCatalog } from "../../../backup/repository/catalog_reader.ts";
import { findTool } from "../../../backup/physical/tools.ts";
import { labRestoreHost } from "../../lab/archived_server.ts";
import { findMysqld, program } from "../../lab/checkout.ts";
import { incompleteOutputOf, outputOf } from "../../../sandbox/cluster_node.ts";
import { run, succeeded } from "../../../lib/process.ts";
import { connectAsRoot, openForWrites, runStatements } from "../../../sandbox/sandbox.ts";
import { skippable } from "../../programs.ts";
import { RecoveryLab } from "../recovery/recovery_lab.ts";
import { LabServer, TemporaryDirectory } from "../support/lab.ts";
import { testWithSeries } from "../support/series.ts";
import { createTables, damage, formats, whyNoPageCheck } from "./damaged_page.ts";

const { signal } = new AbortController();
const current = await findMysqld();
const missing = await whyNoPageCheck(current);
const name = "damage is found in each format, without a false alarm";

Deno.test(skippable(name, missing), () => checkFormats(current, false));
for (const series of ["5.7", "8.0", "8.4"] as const) {
  await testWithSeries(
    `${series}: ${name}`,
    { series: [series] },
    (_, [mysqld]) => checkFormats(mysqld!, series !== "8.4"),
  );
}

async function checkFormats(mysqld: string, encrypts: boolean): Promise<void> {
  using keys = new TemporaryDirectory();
  const keyring = ["early-plugin-load=keyring_file.so", `keyring_file_data=${keys.path}/keyring`];
  await using server = await LabServer.start(1, encrypts ? keyring : [], mysqld);
  const { sandbox, sandbox: { dataDirectory } } = server;
  const plainFormats = { ...formats, fast: "COMPRESSION='lz4'" };
  const tables = {
    ...plainFormats,
    ...encrypts && { secret: "ENCRYPTION='Y'", both: "ENCRYPTION='Y' KEY_BLOCK_SIZE=4" },
  };
  await openForWrites(sandbox);
  await runStatements(connectAsRoot(sandbox), ...createTables(tables));
  // There is no innochecksum beside this program.
  const withoutTool = `${keys.path}/mysqld`;
  await Deno.writeTextFile(withoutTool, "");
  const programs = [mysqld, withoutTool];
  const check = async (mysqld: string, running = false) => {
    const lines: string[] = [];
    const control = { signal, report: (line: string) => void lines.push(line), progress() {} };
    assert.ok(
      await checkPages({ mysqld, directories: [dataDirectory], running }, control),
      lines.join("\n"),
    );
    assert.equal(
      /Pages not checked \(encrypted\): shop\/\w+.ibd and 1 more/.test(lines.join()),
      encrypts,
      lines.join("\n"),
    );
  };
  for (const program of programs) await check(program, true);
  await sandbox.server.shutdown({ termMs: 120_000 });
  for (const program of programs) await check(program);
  const sound = await streamed(mysqld, dataDirectory, ".");
  const flagsOf = (table: string) =>
    new DataView(Deno.readFileSync(`${dataDirectory}/shop/${table}.ibd`).buffer).getUint32(54);
  for (const table of Object.keys(tables)) {
    assert.equal(sound.includes(flagsOf(table)), table in plainFormats, table);
  }
  const places = [
    ...Object.keys(plainFormats).map((table) =>
      [table, table === "zipped" ? 6 * 4_096 + 512 : undefined, 0x5a] as const
    ),
    ...[0, 0x20, 0x5a, 0xff].map((byte) => ["plain", 0, byte] as const),
  ];
  for (const [table, offset, byte] of places) {
    const repair = damage(`${dataDirectory}/shop/${table}.ibd`, offset, byte);
    for (const program of programs) {
      await assert.rejects(
        check(program),
        new RegExp(`damaged InnoDB page in shop/${table}.ibd`),
        `${table} ${offset} ${byte} ${program}`,
      );
    }
    assert.ok(!(await streamed(mysqld, dataDirectory, "shop")).includes(flagsOf(table)), table);
    if (offset !== 0) await assert.rejects(check(mysqld, true), new RegExp(`${table}.ibd`));
    repair();
  }
  const tool = (await findTool(mysqld, "innochecksum"))!;
  const files = ["plain", "zipped"].map((table) => `${dataDirectory}/shop/${table}.ibd`);
  for (const algorithm of ["none", "innodb"]) {
    for (const file of files) {
      outputOf(await run([tool, `--write=${algorithm}`, file], { deadlineMs: 60_000 }));
    }
    await check(mysqld);
  }
  for (const file of files) {
    const repair = damage(file, 512);
    await assert.rejects(check(withoutTool), /\(page 0\)/);
    repair();
  }
}

/** The page formats that a stream of these files confirms. */
async function streamed(mysqld: string, directory: string, name: string) {
  await using pages = await StreamedPages.open(mysqld);
  const reader = new TarReader((file) => pages.observe(file));
  const tar = ["tar", "--create", "--format=gnu", "--file=-", "--directory", directory, name];
  for await (const chunk of throughPrograms([tar], undefined, reusedBlocks)) {
    reader.write(chunk);
    await pages.drained();
  }
  assert.equal(reader.state, "ended");
  return await pages.validFlags();
}

Deno.test(
  skippable("a stored backup with a damaged page fails a drill and a restore", missing),
  async () => {
    await using lab = new RecoveryLab(current);
    const server = await lab.server();
    const repository = await lab.repository();
    await server.sql(
      ...createTables(),
      "SET GLOBAL innodb_buffer_pool_dump_at_shutdown = OFF",
      "FLUSH TABLES shop.plain FOR EXPORT",
    );
    damage(`${server.sandbox.dataDirectory}/shop/plain.ibd`);
    await server.archive(repository);
    await server.backUp(repository);
    const reporter = { progress() {}, report() {} };
    const { ok, message } = await runDrill({
      ...{ repository, signal, reporter, name: "drill", node: "a", history: 1, checksums: null },
      ...{
        memoryBytes: 2 ** 26,
        directory: lab.restoreDirectory(),
        host: await labRestoreHost(current),
      },
    });
    assert.ok(!ok && message.includes("shop/plain.ibd"), message);
    assert.deepEqual(listedRanges(await readCatalog(repository)), []);
    const restore = (...flags: string[]) =>
      run([...program, "restore", "--latest", "--repository", repository.location, ...flags], {
        deadlineMs: 300_000,
      });
    const flags = ["--mysqld", current, "--dir", lab.restoreDirectory()];
    const refused = await restore(...flags);
    assert.ok(!succeeded(refused));
    assert.match(refused.stderrTail, /shop\/plain.ibd.*--allow-damaged/s);
    assert.match(
      incompleteOutputOf(await restore(...flags, "--allow-damaged")),
      /Warning: The backup \S+ has a damaged InnoDB page/,
    );
  },
);
