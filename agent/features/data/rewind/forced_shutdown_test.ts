import assert from "node:assert/strict";
import { gzipSync } from "node:zlib";
import {
  checkForcedShutdown,
  forcedShutdown,
  type LastRun,
  loggedRecovery,
} from "./forced_shutdown.ts";
import { run as runProgram } from "../../../../lib/process.ts";

const forced =
  "2026-11-23T15:00:00Z 9 [Warning] [MY-011145] [Repl] Semi-sync source: Forced shutdown.";
const ready = "2026-11-23T14:00:00Z 0 [System] [MY-010931] [Server] mysqld: ready for connections.";
const begun = "2026-11-23T15:01:00Z 0 [System] [MY-010116] [Server] mysqld starting as process 7";
const told = /MY-011145 at 2026-11-23T15:00:00Z: the server was stopped while commits waited/;
const unknown = /the error log cannot rule that out/;

async function inDirectory(test: (directory: string) => Promise<void>): Promise<void> {
  const directory = Deno.makeTempDirSync({ prefix: "xenon-error-log-" });
  try {
    await test(directory);
  } finally {
    Deno.removeSync(directory, { recursive: true });
  }
}

function lastRun(directory: string, changes: Partial<LastRun> = {}): LastRun {
  return {
    killed: false,
    errorLog: `${directory}/error.log`,
    output: `${directory}/host.err`,
    pid: 7,
    journal: () => Promise.resolve(""),
    options: new Map(),
    ...changes,
  };
}

const written = (path: string, lines: readonly string[]) =>
  Deno.writeTextFileSync(path, lines.map((line) => `${line}\n`).join(""));

Deno.test("checkForcedShutdown() ignores earlier runs, and starts that accepted no connection", () =>
  inDirectory(async (directory) => {
    const cases = [
      [[ready, forced], true],
      [[ready, forced, begun], true],
      [[ready, forced, begun, ready], false],
      [[ready], false],
      // The beginning of a long log is not read.
      [[forced], true],
    ] as const;
    const run = lastRun(directory);
    for (const [lines, found] of cases) {
      written(`${directory}/error.log`, lines);
      const said = await checkForcedShutdown(run);
      assert.equal(said !== null, found, lines.join("\n"));
      if (said !== null) assert.match(said, told);
      const ever = await forcedShutdown(`${directory}/error.log`);
      assert.equal(ever !== null, lines.some((line) => line === forced));
    }
  }));

Deno.test("checkForcedShutdown() does not accept a missing or unreadable log as proof", () =>
  inDirectory(async (directory) => {
    assert.match(
      await checkForcedShutdown(lastRun(directory)) ?? "",
      /cannot rule that out: .*error\.log" is missing/,
    );
    Deno.mkdirSync(`${directory}/error.log`);
    assert.match(await checkForcedShutdown(lastRun(directory)) ?? "", unknown);
    assert.equal(await forcedShutdown(`${directory}/none`), null);
  }));

Deno.test("checkForcedShutdown() needs no log after an observed crash, but reads one that exists", () =>
  inDirectory(async (directory) => {
    const killed = lastRun(directory, { killed: true });
    assert.equal(await checkForcedShutdown(killed), null);
    written(`${directory}/error.log`, [ready, forced]);
    assert.match(await checkForcedShutdown(killed) ?? "", told);
  }));

Deno.test("checkForcedShutdown() reads a log that was rotated after the shutdown", () =>
  inDirectory(async (directory) => {
    written(`${directory}/error.log`, []);
    assert.equal(
      await checkForcedShutdown(lastRun(directory)),
      null,
      "rotated while the server ran",
    );
    written(`${directory}/error.log-20261123`, [ready, forced]);
    assert.match(await checkForcedShutdown(lastRun(directory)) ?? "", told);
    Deno.removeSync(`${directory}/error.log-20261123`);
    const packed = new Blob([`${ready}\n${forced}\n`]).stream()
      .pipeThrough(new CompressionStream("gzip"));
    await Deno.writeFile(`${directory}/error.log.1.gz`, packed);
    assert.match(await checkForcedShutdown(lastRun(directory)) ?? "", told);
    written(`${directory}/error.log`, [ready]);
    assert.equal(await checkForcedShutdown(lastRun(directory)), null, "a later run");
  }));

Deno.test("checkForcedShutdown() uses standard error only if it is from the last run", () =>
  inDirectory(async (directory) => {
    const run = lastRun(directory, { errorLog: null });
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
  inDirectory(async (directory) => {
    written(`${directory}/error.log`, [ready]);
    const withOption = (name: string, value: string) =>
      checkForcedShutdown(lastRun(directory, { options: new Map([[name, value]]) }));
    const list = "log_error_suppression_list";
    assert.match(await withOption(list, "MY-010068,MY-011145") ?? "", /remove it from my\.cnf/);
    assert.equal(await withOption(list, "MY-010068"), null);
    const services = "log_error_services";
    assert.equal(await withOption(services, "log_filter_internal; log_sink_internal"), null);
    assert.match(await withOption(services, "log_sink_syseventlog") ?? "", /add log_sink_internal/);
  }));

Deno.test("loggedRecovery() finds a start that reached crash recovery and accepted no connection", () =>
  inDirectory(async (directory) => {
    const innodb =
      "2026-11-23T15:01:01Z 1 [System] [MY-013577] [InnoDB] InnoDB initialization has ended.";
    const cases = [
      [[begun, innodb, ready], false],
      [[begun, innodb, ready, begun], false],
      [[begun, innodb, ready, begun, innodb], true],
    ] as const;
    for (const [lines, found] of cases) {
      written(`${directory}/error.log`, lines);
      assert.equal(await loggedRecovery(lastRun(directory)) !== null, found, lines.join("\n"));
    }
  }));

Deno.test("a rotated log of 200 MB is searched within a heap of 48 MB", () =>
  inDirectory(async (directory) => {
    const path = `${directory}/error.log.1.gz`;
    const megabyte = gzipSync(`${"Aborted connection".padEnd(999)}\n`.repeat(1_000));
    for (const part of [gzipSync(`${ready}\n`), ...Array(200).fill(megabyte), gzipSync(forced)]) {
      Deno.writeFileSync(path, part, { append: true });
    }
    const moduleUrl = import.meta.resolve("./forced_shutdown.ts");
    const script = `import { checkForcedShutdown } from "${moduleUrl}";
      console.log(await checkForcedShutdown({ errorLog: "${directory}/error.log", options: new Map() }));`;
    const command = [Deno.execPath(), "eval", "--v8-flags=--max-old-space-size=48", script];
    const { stdoutTail, stderrTail } = await runProgram(command, { deadlineMs: 120_000 });
    assert.match(stdoutTail, told, stderrTail);
    Deno.truncateSync(path, 1_000);
    assert.match(await checkForcedShutdown(lastRun(directory)) ?? "", unknown);
  }));
