import assert from "node:assert/strict";
import {
  checkForcedShutdown,
  forcedShutdown,
  type LastRun,
  loggedRecovery,
} from "./forced_shutdown.ts";

const forced =
  "2026-11-23T15:00:00Z 9 [Warning] [MY-011145] [Repl] Semi-sync source: Forced shutdown.";
const ready = "2026-11-23T14:00:00Z 0 [System] [MY-010931] [Server] mysqld: ready for connections.";
const begun = "2026-11-23T15:01:00Z 0 [System] [MY-010116] [Server] mysqld starting as process 7";
const told = /MY-011145 at 2026-11-23T15:00:00Z: the server was stopped while commits waited/;
const unknown = /the error log cannot rule that out/;

async function inFolder(test: (folder: string) => Promise<void>): Promise<void> {
  const folder = Deno.makeTempDirSync({ prefix: "xenon-error-log-" });
  try {
    await test(folder);
  } finally {
    Deno.removeSync(folder, { recursive: true });
  }
}

function lastRun(folder: string, changes: Partial<LastRun> = {}): LastRun {
  return {
    killed: false,
    errorLog: `${folder}/error.log`,
    output: `${folder}/host.err`,
    pid: 7,
    journal: () => Promise.resolve(""),
    options: new Map(),
    ...changes,
  };
}

const written = (path: string, lines: readonly string[]) =>
  Deno.writeTextFileSync(path, lines.map((line) => `${line}\n`).join(""));

Deno.test("checkForcedShutdown() ignores earlier runs, and starts that accepted no connection", () =>
  inFolder(async (folder) => {
    const cases = [
      [[ready, forced], true],
      [[ready, forced, begun], true],
      [[ready, forced, begun, ready], false],
      [[ready], false],
      // The beginning of a long log is not read.
      [[forced], true],
    ] as const;
    const run = lastRun(folder);
    for (const [lines, found] of cases) {
      written(`${folder}/error.log`, lines);
      const said = await checkForcedShutdown(run);
      assert.equal(said !== null, found, lines.join("\n"));
      if (said !== null) assert.match(said, told);
      const ever = await forcedShutdown(`${folder}/error.log`);
      assert.equal(ever !== null, lines.some((line) => line === forced));
    }
  }));

Deno.test("checkForcedShutdown() does not accept a missing or unreadable log as proof", () =>
  inFolder(async (folder) => {
    assert.match(
      await checkForcedShutdown(lastRun(folder)) ?? "",
      /cannot rule that out: .*error\.log" is missing/,
    );
    Deno.mkdirSync(`${folder}/error.log`);
    assert.match(await checkForcedShutdown(lastRun(folder)) ?? "", unknown);
    assert.equal(await forcedShutdown(`${folder}/none`), null);
  }));

Deno.test("checkForcedShutdown() needs no log after an observed crash, but reads one that exists", () =>
  inFolder(async (folder) => {
    const killed = lastRun(folder, { killed: true });
    assert.equal(await checkForcedShutdown(killed), null);
    written(`${folder}/error.log`, [ready, forced]);
    assert.match(await checkForcedShutdown(killed) ?? "", told);
  }));

Deno.test("checkForcedShutdown() reads a log that was rotated after the shutdown", () =>
  inFolder(async (folder) => {
    written(`${folder}/error.log`, []);
    assert.equal(await checkForcedShutdown(lastRun(folder)), null, "rotated while the server ran");
    written(`${folder}/error.log-20261123`, [ready, forced]);
    assert.match(await checkForcedShutdown(lastRun(folder)) ?? "", told);
    Deno.removeSync(`${folder}/error.log-20261123`);
    const packed = new Blob([`${ready}\n${forced}\n`]).stream()
      .pipeThrough(new CompressionStream("gzip"));
    await Deno.writeFile(`${folder}/error.log.1.gz`, packed);
    assert.match(await checkForcedShutdown(lastRun(folder)) ?? "", told);
    written(`${folder}/error.log`, [ready]);
    assert.equal(await checkForcedShutdown(lastRun(folder)), null, "a later run");
  }));

Deno.test("checkForcedShutdown() uses standard error only if it is from the last run", () =>
  inFolder(async (folder) => {
    const run = lastRun(folder, { errorLog: null });
    assert.match(
      await checkForcedShutdown(run) ?? "",
      /log_error names no file; add log_error = /,
    );
    written(run.output, [begun, ready]);
    assert.equal(await checkForcedShutdown(run), null);
    assert.match(await checkForcedShutdown({ ...run, pid: 8 }) ?? "", unknown, "of another start");
    assert.match(
      await checkForcedShutdown({ ...run, pid: 0 }) ?? "",
      unknown,
      "nobody knows of which",
    );
    written(run.output, [begun, ready, forced]);
    assert.match(await checkForcedShutdown(run) ?? "", told);
    const journal = (lines: readonly string[]) => () => Promise.resolve(lines.join("\n"));
    const service = { ...run, pid: 8 };
    assert.equal(await checkForcedShutdown({ ...service, journal: journal([ready]) }), null);
    assert.match(
      await checkForcedShutdown({ ...service, journal: journal([ready, forced]) }) ?? "",
      told,
    );
    assert.match(
      await checkForcedShutdown({ ...service, journal: journal([begun]) }) ?? "",
      unknown,
    );
  }));

Deno.test("checkForcedShutdown() detects settings that suppress the warning", () =>
  inFolder(async (folder) => {
    written(`${folder}/error.log`, [ready]);
    const withOption = (name: string, value: string) =>
      checkForcedShutdown(lastRun(folder, { options: new Map([[name, value]]) }));
    const list = "log_error_suppression_list";
    assert.match(await withOption(list, "MY-010068,MY-011145") ?? "", /remove it from my\.cnf/);
    assert.equal(await withOption(list, "MY-010068"), null);
    const services = "log_error_services";
    assert.equal(await withOption(services, "log_filter_internal; log_sink_internal"), null);
    assert.match(await withOption(services, "log_sink_syseventlog") ?? "", /add log_sink_internal/);
  }));

Deno.test("loggedRecovery() finds a start that reached crash recovery and accepted no connection", () =>
  inFolder(async (folder) => {
    const innodb =
      "2026-11-23T15:01:01Z 1 [System] [MY-013577] [InnoDB] InnoDB initialization has ended.";
    const cases = [
      [[begun, innodb, ready], false],
      [[begun, innodb, ready, begun], false],
      [[begun, innodb, ready, begun, innodb], true],
    ] as const;
    for (const [lines, found] of cases) {
      written(`${folder}/error.log`, lines);
      assert.equal(await loggedRecovery(lastRun(folder)) !== null, found, lines.join("\n"));
    }
  }));
