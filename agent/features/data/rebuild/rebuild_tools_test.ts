import assert from "node:assert/strict";
import { MysqlServer } from "../../../../mysql/server/server.ts";
import { createRebuildTools } from "./rebuild_tools.ts";

const forced = [
  "2026-11-23T15:00:00.123456Z 9 [Warning] [MY-011145] [Repl] Semi-sync source: Forced shutdown.",
  '{ "time": "2026-11-23T15:00:00.123456Z", "err_symbol": "ER_SEMISYNC_FORCED_SHUTDOWN" }',
  "2026-11-23T15:00:00.123456Z 9 [Warning] SEMISYNC: Forced shutdown. " +
  "Some updates might not be replicated.",
];

function temporaryDirectory() {
  const path = Deno.makeTempDirSync({ prefix: "xenon-rebuild-" });
  return { path, [Symbol.dispose]: () => Deno.removeSync(path, { recursive: true }) };
}

function toolsIn(directory: string, mysqld: string) {
  Deno.writeTextFileSync(`${directory}/my.cnf`, `[mysqld]\ndatadir=${directory}/data\n`);
  const place = {
    mysqld,
    defaultsFile: `${directory}/my.cnf`,
    errorLog: `${directory}/error.log`,
  };
  const server = new MysqlServer({ kind: "direct", pidFile: `${directory}/pid`, ...place });
  const endpoint = { user: "root", password: "", socketPath: `${directory}/none` };
  const tools = createRebuildTools({
    ...place,
    server,
    basedir: "/usr",
    endpoint,
    savedDirectory: directory,
  });
  return { server, tools };
}

Deno.test("a forced shutdown is detected in every error log format", async () => {
  using directory = temporaryDirectory();
  const { tools } = toolsIn(directory.path, "/nonexistent");
  assert.equal(await tools.forcedShutdown(), null);
  for (const line of forced) {
    Deno.writeTextFileSync(`${directory.path}/error.log`, `before\n${line}\nafter\n`);
    assert.match(
      await tools.forcedShutdown() ?? "",
      /MY-011145 at 2026-11-23T15:00:00.123456Z: the server was stopped while commits waited/,
    );
  }
  Deno.writeTextFileSync(`${directory.path}/error.log`, "[MY-010116] Starting\n");
  assert.equal(await tools.forcedShutdown(), null);
});

Deno.test("a started server is detected and stopped before its command line is visible", async () => {
  using directory = temporaryDirectory();
  const mysqld = `${directory.path}/mysqld`;
  const script = '#!/bin/sh\n[ "$1" != --version ] || exec echo Ver 9.7.0\nexec sleep 60\n';
  Deno.writeTextFileSync(mysqld, script, { mode: 0o755 });
  const { server, tools } = toolsIn(directory.path, mysqld);
  await tools.startServer();
  assert.equal(await tools.serverRuns(), true);
  await tools.stopServer();
  assert.equal(await tools.serverRuns(), false);
  assert.equal(await server.identify(), null);
  const byMonitor = server.start();
  assert.equal(await tools.serverRuns(), true, "a start in progress counts");
  await byMonitor;
  await tools.stopServer();
});
