/** Ten ways in which other tools have lost or misplaced binary logs, each with real servers. */
import assert from "node:assert/strict";
import { findMysqld, program } from "../../lab/checkout.ts";
import { WorkerTasks } from "../../../agent/features/data/backup/worker_tasks.ts";
import { overviewOf } from "../../../agent/operations/backup/overview.ts";
import { backupWarnings } from "../../../agent/features/data/backup/warnings.ts";
import type { RepositoryStatus } from "../../../agent/schemas/backup.ts";
import { Archiver } from "../../../backup/archive/archiver.ts";
import { findTransactions } from "../../../backup/archive/find.ts";
import { replay } from "../../../backup/restore/replay.ts";
import { stopServerIn } from "../../../backup/temporary/server.ts";
import { formatTime, parseZonedTime } from "../../../backup/restore/target.ts";
import { downloadBackup } from "../../../backup/repository/backups.ts";
import { gapsOf, lineageOf, noDamage, rangesOf } from "../../../backup/repository/catalog.ts";
import { findDamage, readCatalog } from "../../../backup/repository/catalog_reader.ts";
import { keys, WrongChecksum } from "../../../backup/repository/records.ts";
import type { Repository } from "../../../backup/repository/repository.ts";
import { type ArchivedServer, labCluster, labRestoreHost } from "../../lab/archived_server.ts";
import { run } from "../../../lib/process.ts";
import { formatLine, isEmpty, parse, subtract } from "../../../mysql/gtid.ts";
import {
  catchUp,
  createTable,
  inserts,
  latest,
  plan,
  RecoveryLab,
  requestFor,
  restoredAt,
  resumedRestore,
} from "./recovery_lab.ts";
import { assertSameData, tableChecksums } from "../../../sandbox/safety.ts";
import { startReplayServer } from "../../../backup/restore/replay_server.ts";
import { naming } from "../support/reports.ts";

const anyTime = { table: null, text: null, since: 0, until: Infinity, limit: 1 };

/** A server with a table, and a repository that has its first backup. */
async function begin(lab: RecoveryLab) {
  const [server, repository] = await Promise.all([lab.server(), lab.repository()]);
  await server.sql(...createTable);
  await server.archive(repository);
  await server.backUp(repository);
  return { server, repository };
}

async function write(server: ArchivedServer, repository: Repository, rows: number) {
  await server.sql(...inserts(rows));
  return await server.archive(repository);
}

Deno.test("the archive follows GTID sets across members", async (t) => {
  await using lab = new RecoveryLab(await findMysqld());
  const [{ server: a, repository }, b] = await Promise.all([begin(lab), lab.server()]);

  await t.step("1. files of the same name on the new primary overwrite nothing", async () => {
    await write(a, repository, 10);
    await catchUp(b, a);
    await b.sql("FLUSH BINARY LOGS");
    const name = async (server: ArchivedServer) =>
      (await server.localLog()).paths.at(-1)?.split("/").at(-1);
    assert.equal(await name(a), await name(b));
    await write(b, repository, 10);
    await using restored = await lab.restore(repository, latest);
    await assertSameData([b.sandbox, restored]);
  });

  await t.step("2. members that rotate at different points leave no gap", async () => {
    await b.sql(...inserts(3), "FLUSH BINARY LOGS", ...inserts(3));
    await b.archive(repository);
    await b.sql(...inserts(2), "FLUSH BINARY LOGS", ...inserts(2));
    await catchUp(a, b);
    const { catalog, history, unavailable } = await write(a, repository, 5);
    assert.equal(formatLine(unavailable), "");
    assert.equal(formatLine(gapsOf(lineageOf(catalog, history))), "");
    assert.equal(rangesOf(lineageOf(catalog, history)).length, 1);
  });

  await t.step(
    "3. nothing is left out when the archiver moves in the middle of a file",
    async () => {
      const committed = await a.executed();
      await a.sql(...inserts(7));
      // The leader has not committed these yet, so they stay out.
      const { covered } = await a.archive(repository, { committed });
      assert.equal(formatLine(covered), formatLine(parse(committed)));
      await catchUp(b, a);
      await write(b, repository, 4);
      await using restored = await lab.restore(repository, latest);
      await assertSameData([b.sandbox, restored]);
    },
  );

  await t.step(
    "5. a member with gtid_purged archives the rest, and another fills its gap",
    () => fillGap(lab, repository, [a, b]),
  );

  await t.step(
    "4. after a restore the numbers start at 1, and archiving continues in a new history",
    () => archiveAfterRestore(lab, repository, a),
  );
});

Deno.test("a restore proves its result", async (t) => {
  await using lab = new RecoveryLab(await findMysqld());
  const { server, repository } = await begin(lab);
  await write(server, repository, 5);

  await t.step(
    "6. a replay that applies nothing is an error",
    () => replayNothing(lab, repository, server),
  );

  await t.step(
    "7. a time means the same in every zone, and one without a zone is refused",
    async () => {
      const kept = await tableChecksums(server.sandbox);
      const [row] = await server.sql("SET time_zone = '+05:30'", "SELECT NOW(6) AS now");
      await write(server, repository, 5);
      const time = `${row?.["now"]}+05:30`;
      const xenon = (value: string) =>
        run([
          ...program,
          "restore",
          "--repository",
          repository.location,
          "--dry-run",
          "--time",
          value,
        ], {
          deadlineMs: 60_000,
          env: { TZ: "America/Los_Angeles" },
        });
      const [zoned, utc, bare] = await Promise.all(
        [time, formatTime(parseZonedTime(time)!), String(row?.["now"])].map(xenon),
      );
      assert.match(
        zoned!.stdoutTail,
        /Replay: +5 transactions[^]*First left out: .*INSERT rows in shop\.orders/,
      );
      assert.equal(utc!.stdoutTail, zoned!.stdoutTail);
      assert.match(bare!.stderrTail, /with a zone/);
      await using restored = await lab.restore(repository, {
        kind: "time",
        at: parseZonedTime(time)!,
      });
      assert.deepEqual(await tableChecksums(restored), kept);
    },
  );

  await t.step(
    "a data directory is refused while earlier binary logs exist elsewhere",
    () => refuseEarlierLogs(lab, repository),
  );

  await t.step(
    "8. an interrupted replay continues where it stopped",
    () => resumeReplay(lab, repository, server),
  );
});

Deno.test("damage is noticed before a restore is needed", async (t) => {
  await using lab = new RecoveryLab(await findMysqld());
  const { server, repository } = await begin(lab);
  for (const rows of [3, 3, 3]) await write(server, repository, rows);

  await t.step("9. a log that a lifecycle rule deleted is named, and archived again", async () => {
    const catalog = await readCatalog(repository);
    const first = repository.partKey(keys.piece(catalog.segments[0]!, 0), 0);
    await repository.store.remove(first);
    const damage = await findDamage(repository, catalog);
    assert.deepEqual(damage.objects, [first]);
    await assert.rejects(
      plan(repository, latest),
      (error: Error) => error.message.includes(`${first} is missing`),
    );
    const found = await findTransactions(repository, catalog.segments, { ...anyTime, limit: 99 });
    assert.deepEqual([found.matches.length, found.damage.length], [6, 1]);
    await server.archive(repository, { damage });
    await using restored = await lab.restore(repository, latest);
    await assertSameData([server.sandbox, restored]);
  });

  await t.step("10. backups that fail or cannot be restored are reported", async () => {
    const [backup] = (await readCatalog(repository)).backups;
    const key = repository.partKey(keys.backupData(backup!), 0);
    const content = (await repository.store.get(key))!;
    content[100]! ^= 1;
    await repository.store.put(key, content);
    const settings = {
      location: { kind: "directory", path: repository.location },
      keyFile: null,
      bytesPerSecond: 0,
    } as const;
    const { mysqld, variables } = await labRestoreHost(lab.mysqld);
    const drill = await new WorkerTasks(settings, new AbortController().signal, () => {}).drill({
      name: backup!.name,
      repository: repository.id,
      history: 1,
      node: "node",
      checksums: null,
      directory: lab.restoreDirectory(),
      mysqld,
      variables: Object.fromEntries(variables),
    });
    assert.equal(drill.message, new WrongChecksum(key).message);
    const overview = overviewOf(repository.id, await server.archive(repository), noDamage);
    const idle = {
      error: null,
      lastBackupError: null,
      nextBackupAt: null,
      backupDueAt: null,
      running: null,
    };
    const warnings = (changed: Partial<RepositoryStatus>) =>
      backupWarnings({
        repository: { location: "", lagSeconds: 0, overview, ...idle, ...changed },
        committed: "",
        accessError: null,
      }, { now: Date.now(), archiveIntervalMs: 5_000 }).map(({ name }) => name);
    assert.deepEqual(warnings({}), ["restore_drill_failed"]);
    assert.ok(warnings({ lastBackupError: "b: no space" }).includes("backup_overdue"));
    assert.ok(warnings({ backupDueAt: Date.now() - 7 * 3_600_000 }).includes("backup_overdue"));
  });
});

async function fillGap(
  lab: RecoveryLab,
  repository: Repository,
  [a, b]: readonly [ArchivedServer, ArchivedServer],
): Promise<void> {
  await b.sql(...inserts(6));
  const missed = subtract(
    parse(await b.executed()),
    (await a.archive(repository, {
      committed: await b.executed(),
    })).covered,
  );
  await catchUp(a, b);
  await a.sql("FLUSH BINARY LOGS");
  await a.sql(`PURGE BINARY LOGS TO '${(await a.localLog()).paths.at(-1)?.split("/").at(-1)}'`);
  const { unavailable } = await write(a, repository, 3);
  assert.ok(!isEmpty(missed));
  assert.equal(formatLine(unavailable), formatLine(missed));
  await assert.rejects(plan(repository, latest), naming(`gap: ${formatLine(missed)}`));
  const gap = {
    history: 1,
    wanted: formatLine(unavailable),
    preceding: (await a.localLog()).purged,
  };
  await new Archiver(repository).fill(gap, await b.localLog());
  assert.ok(isEmpty((await a.archive(repository)).unavailable));
  await using restored = await lab.restore(repository, latest);
  await assertSameData([a.sandbox, restored]);
}

async function archiveAfterRestore(
  lab: RecoveryLab,
  repository: Repository,
  a: ArchivedServer,
): Promise<void> {
  await a.sql("DELETE FROM shop.orders");
  const { catalog } = await write(a, repository, 2);
  const { matches: [mistake] } = await findTransactions(repository, catalog.segments, {
    ...anyTime,
    text: "DELETE",
  });
  const c = await lab.restoredServer(repository, { kind: "before", gtid: mistake!.gtid });
  await c.sql(...inserts(5));
  assert.match((await c.localLog()).paths[0] ?? "", /\.000001$/);
  const { history } = await c.archive(repository, { cluster: crypto.randomUUID() });
  assert.deepEqual([history.number, history.parent, history.reason], [2, 1, "restore"]);
  await using restored = await lab.restore(repository, latest);
  await assertSameData([c.sandbox, restored]);
  await repository.store.remove(keys.history(2));
  await assert.rejects(plan(repository, latest), /000002\.json .*--history 1/);
}

async function replayNothing(
  lab: RecoveryLab,
  repository: Repository,
  server: ArchivedServer,
): Promise<void> {
  const planned = await plan(repository, latest);
  const directory = `${lab.restoreDirectory()}/.xenon-restore`;
  await Deno.mkdir(directory, { recursive: true });
  await downloadBackup(repository, {
    name: planned.backup.name,
    into: directory,
    onPart: () => {},
  });
  const { signal } = new AbortController();
  const owner = { uid: Deno.uid() ?? 0, gid: Deno.gid() ?? 0 };
  // With the server_id of the source, the applier skips every event and reports no error.
  const options = [`--server-id=${server.sandbox.serverId}`];
  const start = {
    mysqld: lab.mysqld,
    dataDirectory: `${directory}/data`,
    workDirectory: directory,
    owner,
    options,
    memoryBytes: 2 ** 26,
    signal,
  };
  const common = {
    repository,
    server: await startReplayServer(start),
    signal,
    progress: () => {},
  };
  await assert.rejects(replay({ ...common, plan: planned }), /ended without applying/);
  await assert.rejects(
    replay({ ...common, plan: { ...planned, segments: [] } }),
    /Missing: [\da-f-]{36}:/,
  );
  await assert.rejects(replay({ ...common, plan: planned, reserve: Infinity }), /nearly full/);
  await stopServerIn(directory);
}

async function refuseEarlierLogs(lab: RecoveryLab, repository: Repository): Promise<void> {
  const directory = lab.restoreDirectory();
  const logs = `${lab.directory}/mysql-bin`;
  await Deno.writeTextFile(`${logs}.index`, `${logs}.000001\n`);
  const host = await labRestoreHost(lab.mysqld);
  const variables = new Map(host.variables).set("datadir", directory).set("log_bin", logs).set(
    "log_bin_index",
    `${logs}.index`,
  );
  const request = requestFor(latest);
  await assert.rejects(
    lab.run({ repository, request, result: "datadir", directory, host: { ...host, variables } }),
    /mysql-bin\.index .*: move /,
  );
}

async function resumeReplay(
  lab: RecoveryLab,
  repository: Repository,
  server: ArchivedServer,
): Promise<void> {
  await server.sql(
    ...inserts(40, 60_000).map((sql) => `${sql}${", (RPAD(UUID(), 60000, 'x'))".repeat(9)}`),
  );
  await server.archive(repository);
  await write(server, repository, 20);
  const directory = lab.restoreDirectory();
  const abort = new AbortController();
  const lines: string[] = [];
  const reporter = {
    planned: () => {},
    report: (line: string) => void lines.push(line),
    progress: () => {},
  };
  const progress = (step: string, done: number) => step === "replay" && done > 0 && abort.abort();
  const options = { repository, request: requestFor(latest), directory };
  await assert.rejects(
    lab.run({ ...options, signal: abort.signal, reporter: { ...reporter, progress } }),
    /aborted/,
  );
  const expected = await tableChecksums(server.sandbox);
  // --latest keeps the meaning that it had in the first run.
  await write(server, repository, 1);
  await Deno.writeTextFile(`${directory}/ibdata1`, "");
  await assert.rejects(lab.run(options), /is not empty \(ibdata1\)/);
  await Deno.remove(`${directory}/ibdata1`);
  lines.length = 0;
  const clientFile = await lab.run({ ...options, reporter });
  assert.match(lines[0] ?? "", resumedRestore);
  assert.match(lines[1] ?? "", /^Replaying/);
  assert.deepEqual(await tableChecksums(restoredAt(clientFile!)), expected);
}

Deno.test("an unreadable binary log is an error of its own, and not a gap", async () => {
  await using lab = new RecoveryLab(await findMysqld());
  const [server, repository] = await Promise.all([lab.server(), lab.repository()]);
  await server.sql(...createTable);
  await server.archive(repository);
  await server.sql(...inserts(1));
  const paths = [`${lab.directory}/binlog.000001`];
  await Deno.writeFile(paths[0]!, Uint8Array.of(0xfd, 0x62, 0x69, 0x6e));
  const log = { ...await server.localLog(), paths };
  const round = { cluster: labCluster, forcedTerm: 0, leaseMs: 0, damage: noDamage, refresh: true };
  const result = await new Archiver(repository).round({ ...round, committed: log.executed, log });
  assert.match(result?.logError ?? "", /is encrypted .* binlog_encryption = OFF/);
  assert.ok(isEmpty(result!.unavailable));
});

Deno.test("a binary log that was deleted by hand leaves a gap, and later ones are archived", async () => {
  await using lab = new RecoveryLab(await findMysqld());
  const { server, repository } = await begin(lab);
  const before = parse(await server.executed());
  await server.sql(...inserts(2), "FLUSH BINARY LOGS");
  const deleted = subtract(parse(await server.executed()), before);
  await Deno.remove((await server.localLog()).paths.at(-2)!);
  const { unavailable, covered, logError } = await write(server, repository, 3);
  assert.deepEqual([formatLine(unavailable), logError], [formatLine(deleted), null]);
  assert.equal(formatLine(subtract(parse(await server.executed()), covered)), formatLine(deleted));
});
