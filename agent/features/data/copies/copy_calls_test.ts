import assert from "node:assert/strict";
import { copyCallMethods, type DonorServer } from "./copy_calls.ts";
import { FakeClock } from "../../../../tests/fakes/clock.ts";
import { wait } from "../../../../lib/clock.ts";
import { previousRelease } from "../../../schemas/previous_release.ts";

/** A donor of the given version that records the queried tables. */
function donor(version: string, hasUncheckedRedo = () => false) {
  const clock = new FakeClock();
  const asked: string[] = [];
  const server: DonorServer = {
    loadPlugin: () => Promise.resolve(true),
    admit: () => Promise.resolve(),
    awaitsReplica: () => Promise.resolve(false),
    commitsAreBlocked: () => Promise.resolve(false),
    ask: (sql) => {
      asked.push(...sql.match(/information_schema\.\w+/g) ?? []);
      const settings = { page_size: 16_384, data_file_path: "ibdata1", character_set: "latin1" };
      const row = { ...settings, version, collation: "latin1_bin", bytes: 4_096 };
      return Promise.resolve(sql.includes("PLUGINS") ? [] : [row]);
    },
  };
  const nobody = () => Promise.reject(new Error("nobody is asked"));
  const calls = {
    size: nobody,
    settings: nobody,
    inventory: nobody,
    tables: nobody,
    position: nobody,
    bound: nobody,
    offer: nobody,
    admit: nobody,
    checked: nobody,
  };
  const account = { user: "xenon_clone", password: "p" };
  const node = { self: "a:1", leader: () => "", hasUncheckedRedo };
  const confirm = () => Promise.resolve(null);
  const methods = copyCallMethods({ ...node, server, clock, account, calls, confirm });
  return { methods, asked, server, clock };
}

const { signal } = new AbortController();
const context = { from: null, cluster: null, remote: "", signal };

for (
  const [version, tables] of [
    ["5.7.44-log", ["FILES", "INNODB_SYS_TABLESPACES"]],
    ["8.0.40", ["INNODB_TABLESPACES"]],
  ] as const
) {
  Deno.test(`copy.size of MySQL ${version} reads tables that it has`, async () => {
    const { methods, asked } = donor(version);
    const answer = await methods["copy.size"]?.({}, context);
    assert.deepEqual(answer, { bytes: 4_096 });
    const wanted = tables.map((name) => `information_schema.${name}`);
    assert.deepEqual(asked, wanted);
  });
}

Deno.test("a long scan says so, and is shared with the caller after one that has gone", async () => {
  const { methods, asked, server, clock } = donor("8.0.40");
  const { ask } = server;
  server.ask = (sql) => sql.includes("SUM") ? wait(clock, 30_000).then(() => ask(sql)) : ask(sql);
  const gone = { ...context, signal: AbortSignal.abort(new Error("gone")) };
  await assert.rejects(async () => await methods["copy.size"]?.({}, gone), /gone/);
  const said: string[] = [];
  const size = methods["copy.size"]?.({}, { ...context, report: (line) => said.push(line) });
  await clock.advance(60_000);
  assert.deepEqual([await size, asked.length], [{ bytes: 4_096 }, 1]);
  assert.deepEqual(said, ["a:1 has been measuring its data for 20 s"]);
});

Deno.test("an offer waits for the applier until its caller has gone", async () => {
  const { methods, server, clock } = donor("8.0.40");
  server.loadPlugin = () => Promise.resolve(false);
  const caller = new AbortController();
  const said: string[] = [];
  const run = { ...context, signal: caller.signal, report: (line: string) => said.push(line) };
  const refused = assert.rejects(async () => await methods["copy.offer"]?.({}, run), /gone/);
  await clock.advance(80_000);
  caller.abort(new Error("gone"));
  await refused;
  assert.match(said.at(-1) ?? "", /^Waited 80 s for a:1 to apply a long transaction/);
  assert.equal(clock.waiting, 0);
});

Deno.test("the previous release is told after 5 s to ask for the offer again", async () => {
  const { methods, server, clock } = donor("8.0.40");
  server.loadPlugin = () => Promise.resolve(false);
  let failure = {};
  Promise.resolve(methods["copy.offer"]?.({}, { ...context, version: previousRelease }))
    .catch(({ kind, reasons }) => failure = { kind, reasons });
  await clock.advance(7_000);
  const reason = "The donor loads the clone plugin after a long transaction that it is applying";
  assert.deepEqual(failure, { kind: "busy", reasons: [reason] });
});

Deno.test("no copy begins while the donor's redo log has blocks without checksums", async () => {
  const { methods } = donor("8.0.40", () => true);
  for (const name of ["copy.inventory", "copy.offer"]) {
    await assert.rejects(async () => await methods[name]?.({}, context), /innodb_log_checksums/);
  }
});
