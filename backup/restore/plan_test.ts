/** Plans on a real repository in a directory. A transaction's number is also its commit time, in days. */
import assert from "node:assert/strict";
import { count, parse } from "../../mysql/gtid.ts";
import { fakeBinaryLog } from "../../tests/fakes/binary_log.ts";
import { Archiver } from "../archive/archiver.ts";
import { noDamage } from "../repository/catalog.ts";
import { readCatalog } from "../repository/catalog_reader.ts";
import { backup, day, upTo, uuid } from "../../tests/fakes/catalog.ts";
import { type Drill, keys } from "../repository/records.ts";
import { Repository } from "../repository/repository.ts";
import { type PlanRequest, planRestore } from "./plan.ts";
import { listedRanges } from "./ranges.ts";
import { stagesOf } from "./replay_server.ts";

const firstTerm = { forcedTerm: 0, leaseMs: 0 };

/** Transactions 2 to 12, a backup by MySQL 8.0 after 2 and one by 8.4 after 8. The time zone is set before 5. */
async function archived({ purged = "", newest = {} } = {}) {
  const path = await Deno.makeTempDir();
  const settings = {
    location: { kind: "directory", path },
    keyFile: null,
    bytesPerSecond: 0,
  } as const;
  const repository = await Repository.open(settings, { create: true });
  const transactions = Array.from(
    { length: 12 },
    (
      _,
      index,
    ) => ({ gtid: `${uuid}:${index + 1}`, at: (index + 1) * day, ends: "innodb" } as const),
  );
  await Deno.writeFile(`${path}/log`, fakeBinaryLog({ transactions }));
  const archiver = new Archiver(repository);
  for (const last of [1, 3, 7, 12]) {
    const variables = { time_zone: last < 5 ? "SYSTEM" : "+08:00" };
    const server = {
      settings: { variables, persisted: {}, plugins: [], systemTimeZone: "0:0" },
      startedAt: 0,
      setAt: { time_zone: 4.5 * day },
    };
    const log = { paths: [`${path}/log`], executed: upTo(last), purged, server };
    const round = {
      cluster: "c",
      ...firstTerm,
      committed: upTo(last),
      log,
      damage: noDamage,
      refresh: true,
    };
    while ((await archiver.round(round))?.behind !== false);
  }
  for (const one of [backup(2, { serverVersion: "8.0.40" }), backup(8, newest)]) {
    await repository.write(keys.backup(one.name), {
      ...one,
      gtids: upTo(one.takenAt / day),
      parts: [],
    });
  }
  const plan = (request: Partial<PlanRequest>) =>
    planRestore(repository, {
      target: { kind: "latest" },
      history: null,
      backup: null,
      ...request,
    });
  let drills = 0;
  return {
    plan,
    route: (request: Partial<PlanRequest>) =>
      plan(request).then(({ backup, gtids }) => `${backup.name} to ${count(gtids)}`),
    ranges: async () =>
      listedRanges(await readCatalog(repository)).map(({ from, to, series }) =>
        `${from / day}-${to / day} ${series}`
      ),
    drill: (result: Partial<Drill>) =>
      repository.write(keys.drill(`d${++drills}`), {
        endedAt: drills,
        node: "a",
        ok: false,
        seconds: 1,
        message: "",
        ...result,
      }),
    [Symbol.asyncDispose]: () => Deno.remove(path, { recursive: true }),
  };
}

const time = (days: number) => ({ target: { kind: "time", at: days * day } } as const);
const before = (
  number: number,
) => ({ target: { kind: "before", gtid: `${uuid}:${number}` } } as const);

Deno.test("each time and GTID gives an exact set, from the newest backup before it", async () => {
  await using archive = await archived();
  for (let last = 2; last < 12; last++) {
    for (const request of [time(last), time(last + 0.9), before(last + 1)]) {
      assert.equal(await archive.route(request), `b${last < 8 ? 2 : 8} to ${last}`);
    }
  }
  const { lastKept, firstLeftOut, transactions } = await archive.plan(before(7));
  assert.deepEqual([lastKept?.gtid, firstLeftOut?.gtid, transactions], [
    `${uuid}:6`,
    `${uuid}:7`,
    4,
  ]);
  await assert.rejects(archive.plan(time(1)), /is not covered/);
  await assert.rejects(archive.plan(before(13)), /is not in the archive/);
  await assert.rejects(archive.plan({ ...time(5), backup: "b8" }), /earlier than the backup b8/);
});

Deno.test("a time after the last write is accepted only if the primary has committed nothing else", async () => {
  await using archive = await archived();
  assert.equal(await archive.route({ ...time(20), committed: parse(upTo(12)) }), "b8 to 12");
  await assert.rejects(archive.plan({ ...time(20), committed: parse(upTo(13)) }), /not covered/);
  await assert.rejects(archive.plan(time(20)), /not covered/);
});

Deno.test("a gap ends a range, and the next backup starts one", async () => {
  await using archive = await archived({ purged: `${uuid}:4` });
  assert.deepEqual(await archive.ranges(), ["2-3 8.0", "8-12 8.4"]);
  await assert.rejects(archive.plan(before(7)), /has a gap: \S+:4\./);
});

Deno.test("each range names its MySQL series, and the plan prefers a backup of the installed one", async () => {
  await using archive = await archived();
  assert.deepEqual(await archive.ranges(), ["2-8 8.0", "8-12 8.4"]);
  assert.equal(await archive.route({ ...time(8), serverVersion: "8.0.41" }), "b2 to 8");
  assert.equal(await archive.route({ ...time(8), serverVersion: "8.4.1" }), "b8 to 8");
});

Deno.test("--skip starts from a backup that lacks the transaction", async () => {
  await using archive = await archived();
  const skip = (number: number) => archive.route({ skip: parse(`${uuid}:${number}`) });
  assert.deepEqual([await skip(8), await skip(9)], ["b2 to 12", "b8 to 12"]);
  await assert.rejects(skip(2), /b2 already has transactions of --skip/);
  await assert.rejects(skip(13), /is not before the target/);
});

Deno.test("a failed drill shortens the ranges until one from the same backup passes", async () => {
  await using archive = await archived();
  await archive.drill({ backup: "b2", limit: { gtids: `${uuid}:6`, at: 5.5 * day } });
  await archive.drill({ backup: "b8", ok: true });
  assert.deepEqual(await archive.ranges(), ["2-5.5 8.0", "8-12 8.4"]);
  assert.match((await archive.plan(time(7))).warnings.join(), /a drill failed/);
  assert.doesNotMatch((await archive.plan(time(5))).warnings.join(), /a drill failed/);
  await archive.drill({ backup: "b2", ok: true });
  await archive.drill({ backup: "b8", unreadable: true });
  assert.deepEqual(await archive.ranges(), ["2-12 8.0"]);
  assert.equal(await archive.route({}), "b2 to 12");
});

Deno.test("a failed drill is a defect of the restores that replay its transactions", async () => {
  const limit = { gtids: `${uuid}:10`, at: 9.5 * day };
  const cases = [
    [{ limit }, ["drillFailed"]],
    [{ limit, differs: true }, ["drillDiffered"]],
    [{ limit, applier: true }, []],
    [{}, []],
  ] as const;
  for (const [drill, defects] of cases) {
    await using archive = await archived();
    await archive.drill({ backup: "b8", ...drill });
    assert.deepEqual((await archive.plan({})).defects, defects);
    assert.deepEqual((await archive.plan(time(9))).defects, []);
    assert.deepEqual((await archive.plan({ skip: parse(limit.gtids) })).defects, []);
  }
});

Deno.test("other rows in a drill that replayed nothing are a defect of its backup", async () => {
  await using archive = await archived();
  await archive.drill({ backup: "b8", differs: true, limit: { gtids: "", at: 8 * day } });
  assert.deepEqual((await archive.plan({})).defects, ["drillDiffered"]);
  assert.deepEqual((await archive.plan({ backup: "b2" })).defects, []);
});

Deno.test("a partial backup is a defect only if the restore includes such a table", async () => {
  const excluded = [{ schema: "shop", name: "audit", engine: "ARCHIVE" }];
  await using archive = await archived({ newest: { excluded } });
  const defects = async (request: Partial<PlanRequest>) => (await archive.plan(request)).defects;
  const shop = [{ schema: "shop", name: null }];
  assert.deepEqual(await defects({}), ["emptyTables"]);
  assert.deepEqual(await defects({ tables: { only: shop, exclude: [] } }), ["emptyTables"]);
  assert.deepEqual(await defects({ tables: { only: [], exclude: shop } }), []);
  assert.deepEqual(await defects({ backup: "b2" }), []);
});

Deno.test("settings change at the right transaction, and an older backup gets those of the host", async () => {
  await using archive = await archived();
  const stages = async (days: number) =>
    stagesOf(await archive.plan(time(days)), new Map([["default_time_zone", "-05:00"]]))
      .map(({ settings, gtids }) => `${settings.variables["time_zone"]} to ${count(gtids)}`);
  assert.deepEqual(await stages(7), ["SYSTEM to 4", "+08:00 to 7"]);
  assert.deepEqual(await stages(2), ["-05:00 to 2"]);
  assert.match((await archive.plan(time(2))).warnings.join(), /this host's option file/);
});

Deno.test("the plan for a partial backup calls a table empty only if a clone has emptied it", async () => {
  const excluded = [{ schema: "shop", name: "audit", engine: "ARCHIVE" }];
  for (const [method, state] of [["clone", "EMPTY"], ["xtrabackup", "INCOMPLETE"]]) {
    await using archive = await archived({ newest: { method, excluded } });
    const { warnings } = await archive.plan({});
    assert.match(warnings.join(), new RegExp(`restored ${state}, .* shop.audit .* --backup b2`));
  }
});
