/**
 * The repository commands and the agent's worker on generated repositories, each in a process with the
 * heap limit of the executable. XENON_ONLY=PATTERN selects repositories.
 */
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import * as v from "valibot";
import { overviewSchema } from "../../../agent/schemas/backup.ts";
import { noDamage } from "../../../backup/repository/catalog.ts";
import { settingsOf } from "../../../backup/repository/settings.ts";
import { formatLine, parse, union } from "../../../mysql/gtid.ts";
import { versionOf } from "../../../mysql/server/server.ts";
import { labRestoreHost } from "../../lab/archived_server.ts";
import { findMysqld } from "../../lab/checkout.ts";
import { type Shape, shapes } from "../../lab/generated_records.ts";
import { GeneratedRepository } from "../../lab/generated_repository.ts";
import { runMeasured } from "../../lab/measured_run.ts";
import { logHeader, transaction, uuid } from "../../lab/synthetic_primary.ts";
import { skippable } from "../../programs.ts";
import { TemporaryDirectory } from "../support/lab.ts";
import { whyNotNow } from "../support/thorough.ts";

interface Scene {
  readonly generated: GeneratedRepository;
  readonly directory: string;
  readonly mysqld: string;
}

const only = new RegExp(Deno.env.get("XENON_ONLY") ?? "");
const repositories: readonly (readonly [string, Shape, string | null])[] = [
  ["7 days of 1 MB/s", shapes.week, null],
  ["35 days of 10 MB/s in 100,000 tables", shapes.tables, whyNotNow],
  ["10 TB with daily and 12 monthly backups", shapes.terabytes, whyNotNow],
  ["an idle year with 1,000 changes of primary", shapes.idle, whyNotNow],
];

for (const [name, shape, skipped] of repositories.filter(([name]) => only.test(name))) {
  Deno.test({
    ...skippable(name, skipped),
    async fn(t) {
      const mysqld = await findMysqld();
      const serverVersion = (await versionOf(mysqld)).text;
      await using generated = new GeneratedRepository(shape, { serverVersion });
      using directory = new TemporaryDirectory();
      const scene = { generated, directory: directory.path, mysqld };
      // The verification reads the others without an index.
      if (shape !== shapes.week) await generated.addIndex();
      await t.step("retention deletes only what has expired", () => maintain(scene));
      await t.step("backup list", () => list(scene));
      await t.step("the plans of restores", () => plan(scene));
      await t.step("backup find", () => find(scene));
      await t.step("a drill reaches its download", () => drill(scene));
      await t.step("the archiver continues", () => archive(scene));
      await t.step("backup claim, differential and setup", () => change(scene));
      await t.step("backup verify reaches the data", () => verify(scene));
    },
  });
}

Deno.test({
  ...skippable("a catalog at its limit stops the archiver, but no reader", whyNotNow),
  ignore: whyNotNow !== null || !only.test("limit"),
  async fn() {
    const mysqld = await findMysqld();
    const serverVersion = (await versionOf(mysqld)).text;
    const shape = { ...shapes.idle, primaries: 1, records: 15_500 };
    await using generated = new GeneratedRepository(shape, { serverVersion });
    using directory = new TemporaryDirectory();
    const scene = { generated, directory: directory.path, mysqld };
    await generated.addIndex();
    await plan(scene);
    assert.match(
      (await archiveNext(scene)).logError,
      /more than 12000 .* lower repository.keep-days/,
    );
    await work(scene, "maintain", { policy: { keepCount: 40, keepDays: 0 }, now: Date.now() });
    await archive(scene);
  },
});

async function xenon({ generated }: Scene, ...args: string[]) {
  const result = await runMeasured([...args, ...generated.flags()]);
  // A crash ends it with a signal.
  assert.ok(result.code! < 128, result.output.slice(-2_000));
  return result;
}

async function json(scene: Scene, ...args: string[]) {
  const { output } = await xenon(scene, ...args, "-o", "json");
  assert.match(output, /^\{/);
  return JSON.parse(output.split("\n")[0]!);
}

/** Runs a task of the agent's worker process. */
async function work({ generated }: Scene, task: string, given: object) {
  const settings = settingsOf(generated.s3.options());
  const params = { repository: "generated", history: 1, ...given };
  const stdin = `${JSON.stringify({ settings, task, params })}\n`;
  const reply = /^\{"(result|error)".*/m;
  const { output } = await runMeasured(["__backup-worker"], { stdin, until: reply });
  const { result } = JSON.parse(reply.exec(output)?.[0] ?? "{}");
  assert.ok(result !== undefined, output.slice(-2_000));
  return result;
}

async function maintain(scene: Scene): Promise<void> {
  const { records: { shape, needlessRecords }, removed } = scene.generated;
  const policy = { keepCount: Math.ceil(shape.days / 7), keepDays: 0, keepMonths: 13 };
  const { error, expired, damage } = await work(scene, "maintain", { policy, now: Date.now() });
  assert.deepEqual([error, expired, damage.names, damage.objects], [null, [], [], []]);
  const deleted = [...removed].filter((key) => /^(catalog\/)?(binlog|backups)\//.test(key));
  assert.equal(deleted.length, needlessRecords * (1 + shape.piecesPerRecord));
}

async function list(scene: Scene): Promise<void> {
  const { records, removed, s3 } = scene.generated;
  const { days, monthlyBackups, piecesPerRecord } = records.shape;
  const lost = scene.generated.list("binlog/").drop(200 * piecesPerRecord).next().value!.key;
  removed.add(lost);
  s3.requests = scene.generated.listings = 0;
  const { backups, ranges, missingObjects } = await json(scene, "backup", "list");
  removed.delete(lost);
  assert.deepEqual([backups.length, missingObjects], [days + monthlyBackups, [lost]]);
  assert.equal(ranges.length, monthlyBackups + 2);
  assert.equal(Date.parse(ranges.at(-1).to), records.endedAt);
  const reads = s3.requests - scene.generated.listings;
  assert.ok(reads < 10, `${reads} objects were read in spite of the index`);
}

/** This host has no room for 10 TB, but the refusal shows the plan. */
async function plan(scene: Scene): Promise<void> {
  const { generated: { records }, directory, mysqld } = scene;
  const gtidsOf = async (...target: string[]) => {
    const host = ["--mysqld", mysqld, "--dir", `${directory}/restore`];
    const { output } = await xenon(scene, "restore", ...target, "--dry-run", ...host);
    return /Resulting GTIDs: (.*)/.exec(output)?.[1] ?? output;
  };
  scene.generated.listings = 0;
  assert.equal(await gtidsOf("--latest"), formatLine(records.executed()));
  // One full backup of 10 TB has 660 pages.
  const pages = records.shape.records * (records.shape.piecesPerRecord + 1) / 500 + 800;
  assert.ok(scene.generated.listings < pages, `${scene.generated.listings} listings`);
  // Between two records, no data is needed to find the point.
  const record = records.needlessRecords + 333;
  const time = new Date(Math.round(records.timeOf(record))).toISOString().replace("Z", "200Z");
  assert.equal(await gtidsOf("--time", time), formatLine(records.executed(record)));
}

async function find(scene: Scene): Promise<void> {
  const { records } = scene.generated;
  const since = new Date(records.timeOf(Math.max(1, records.shape.records - 1_100))).toISOString();
  const search = ["--table", "shop.orders", "--text", "drop", "--since", since];
  const { transactions } = await json(scene, "backup", "find", ...search);
  const gtids = transactions.map(({ gtid }: { gtid: string }) => gtid);
  assert.deepEqual(gtids, [`${uuid}:${records.lastNumber}`]);
}

async function drill(scene: Scene): Promise<void> {
  const { generated, directory, mysqld } = scene;
  const variables = Object.fromEntries((await labRestoreHost(mysqld)).variables);
  const task = { name: "drill", node: "db1", mysqld, variables, checksums: null };
  const { message } = await work(scene, "drill", { ...task, directory: `${directory}/drill` });
  assert.match(message, /backups\/.* is missing|\/drill\S* .* free /);
  assert.ok(generated.s3.objects.delete("catalog/drills/drill.json"));
}

async function archiveNext(scene: Scene) {
  const { generated: { records }, directory } = scene;
  const next = records.lastNumber + 1;
  const path = `${directory}/binlog.000001`;
  await Deno.writeFile(path, Buffer.concat([logHeader(next - 1), transaction(next, Date.now())]));
  const executed = formatLine(union(records.executed(), parse(`${uuid}:${next}`)));
  const log = { paths: [path], executed, purged: formatLine(records.executed()) };
  const { cluster } = records.identity;
  const round = { cluster, forcedTerm: 0, committed: executed, log, leaseMs: 30_000 };
  const result = await work(scene, "archive", { ...round, damage: noDamage, refresh: true });
  return { ...result, executed };
}

async function archive(scene: Scene): Promise<void> {
  const result = await archiveNext(scene);
  const { covered, gap, wanted, history } = v.parse(overviewSchema, result);
  assert.deepEqual([covered, gap, wanted, history.number], [result.executed, "", "", 1]);
  assert.equal(result.logError, null);
}

async function change(scene: Scene): Promise<void> {
  const { cluster } = scene.generated.records.identity;
  for (const args of [["claim", cluster], ["differential", "off"]]) {
    const { code, output } = await xenon(scene, "backup", ...args);
    assert.equal(code, 0, output);
  }
  // The access test of backup setup.
  assert.equal(await work(scene, "test", { create: false }), "generated");
}

/** It would name millions of objects, because the data exists only in listings. */
async function verify({ generated }: Scene): Promise<void> {
  const until = /data\.tar\.zst\.000000 is missing/;
  const { code, output } = await runMeasured(["backup", "verify", ...generated.flags()], { until });
  assert.equal(code, null, output.slice(-2_000));
}
