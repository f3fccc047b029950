/**
 * Supervision of a real mysqld: finding it, detecting its death, and never killing the wrong
 * process.
 */

import assert from "node:assert/strict";
import { cacheDirectory, findMysqld } from "../../lab/checkout.ts";
import { nullOnTimeout, waitFor } from "../../../sandbox/wait.ts";
import { Connection } from "../../../mysql/client/client.ts";
import { dialectOf } from "../../../mysql/sql/dialect.ts";
import { describeResult, run, succeeded } from "../../../lib/process.ts";
import {
  connectAsRoot,
  createSandbox,
  findFreePorts,
  type Sandbox,
  startSandbox,
} from "../../../sandbox/sandbox.ts";
import { checkProcess, MysqlServer } from "../../../mysql/server/server.ts";
import { askServer } from "../../../mysql/server/server_finder.ts";
import {
  argumentsOf,
  livingProcess,
  type ServerProcess,
} from "../../../mysql/server/server_process.ts";
import { LabServer, TemporaryDirectory } from "../support/lab.ts";
import { installServiceManager, serviceName } from "../support/service_manager.ts";
import { skippable, whyNoNamespaces } from "../../programs.ts";
import { naming } from "../support/reports.ts";

const startMs = 60_000;

/** A running server can be in an uninterruptible disk wait at any moment. */
function stateOf(process: ServerProcess): string {
  const state = checkProcess(process);
  return state === "uninterruptible" ? "running" : state;
}

/** Returns the state that follows `state`. */
function untilNot(state: string, process: ServerProcess): Promise<string> {
  return waitFor(() => {
    const now = stateOf(process);
    return now !== state && now;
  });
}

Deno.test("a server is seen, stopped, continued, killed, and started again", async (test) => {
  await using lab = await LabServer.start();
  const { server } = lab.sandbox;
  const first = await server.identify();
  assert.ok(first !== null);

  await test.step("a process check finds the running server", () => {
    assert.notEqual(checkProcess(first), "dead");
  });

  await test.step("a second start adopts the server that runs", async () => {
    assert.deepEqual(await server.start(), first);
  });

  await test.step("another agent finds the same incarnation, also without the pid file", async () => {
    const later = serverAnew(lab);
    assert.deepEqual(await later.identify(), first);
    Deno.renameSync(lab.sandbox.pidFile, `${lab.sandbox.pidFile}.away`);
    assert.deepEqual(await later.identify(), first);
    Deno.renameSync(`${lab.sandbox.pidFile}.away`, lab.sandbox.pidFile);
  });

  await test.step("it was started read-only", async () => {
    await using connection = await connectAsRoot(lab.sandbox, 10_000);
    const { variables, semiSyncSource, semiSyncReplica } = dialectOf(lab.sandbox.version);
    const { skipReplicaStart: waits } = variables;
    const sql = `SELECT @@super_read_only AS closed, ${waits ? `@@${waits}` : 1} AS waits,` +
      ` @@${semiSyncSource.enabled} AS source, @@${semiSyncReplica.enabled} AS replica,` +
      ` @@${semiSyncSource.timeout} AS timeout`;
    assert.deepEqual(await connection.query(sql, { deadlineMs: 10_000 }), [
      { closed: "1", waits: "1", source: "0", replica: "0", timeout: "4294967295" },
    ]);
  });

  await test.step("a frozen server is stopped, not dead", async () => {
    Deno.kill(first.pid, "SIGSTOP");
    assert.equal(await untilNot("running", first), "stopped");
    Deno.kill(first.pid, "SIGCONT");
    assert.notEqual(await untilNot("stopped", first), "dead");
  });

  await test.step("kill -9 is detected, and waitGone() sees the exit", async () => {
    server.kill(first);
    assert.equal(await untilNot("running", first), "dead");
    assert.equal(await server.waitGone(first, startMs), true);
    assert.equal(await server.identify(), null);
    // A process that reuses the pid is not affected.
    server.kill(first);
  });

  await test.step("the next start is another incarnation", async () => {
    const second = await startSandbox(lab.sandbox, { deadlineMs: startMs });
    assert.notEqual(second.incarnation, first.incarnation);
    assert.equal(checkProcess(first), "dead");
    const result = await server.shutdown({ termMs: 30_000 });
    assert.equal(result.kind, "stopped");
    assert.equal(checkProcess(second), "dead");
    assert.deepEqual(await server.shutdown({ termMs: 1_000 }), { kind: "notRunning" });
  });

  await forced(test, lab);
});

/** Forced terminations. */
async function forced(test: Deno.TestContext, lab: LabServer): Promise<void> {
  const { server } = lab.sandbox;
  await test.step("a start right after kill -9 waits until the old process has exited", async () => {
    const former = await startSandbox(lab.sandbox, { deadlineMs: startMs });
    server.kill(former);
    const started = await serverAnew(lab).start();
    assert.equal(await server.waitGone(former, 0), true);
    assert.notEqual(started.incarnation, former.incarnation);
    server.kill(started);
    // Otherwise the next step may find it while it is still exiting.
    assert.equal(await server.waitGone(started, startMs), true);
  });

  await test.step("a frozen server is killed without waiting", async () => {
    const third = await startSandbox(lab.sandbox, { deadlineMs: startMs });
    Deno.kill(third.pid, "SIGSTOP");
    const result = await server.shutdown({ termMs: startMs });
    assert.ok(result.kind === "killed" && result.afterMs < startMs, JSON.stringify(result));
  });
}

Deno.test({
  ...skippable(
    "a server of a container with the same command line is neither found nor killed",
    whyNoNamespaces(),
  ),
  async fn() {
    await using lab = await LabServer.start();
    const { server, directory, dataDirectory } = lab.sandbox;
    await server.shutdown({ termMs: 30_000 });
    await using container = await startContainer(lab.sandbox);
    assert.equal(await server.identify(), null);
    const own = await startSandbox(lab.sandbox, { deadlineMs: startMs });
    assert.deepEqual(beginningOf(own), beginningOf(container));
    assert.equal(Deno.readLinkSync(`/proc/${container.pid}/cwd`), dataDirectory, directory);
    assert.deepEqual(await server.identify(), own);
    server.kill(own);
    assert.equal(await server.waitGone(own, startMs), true);
    assert.equal(await server.identify(), null);
    assert.deepEqual(await server.shutdown({ termMs: 0 }), { kind: "notRunning" });
    assert.equal(stateOf(container), "running");
    await leavesAlone(lab.sandbox, container);
  },
});

/** The command-line argument that distinguishes servers. */
function beginningOf({ pid }: ServerProcess): readonly string[] {
  const words = argumentsOf(pid);
  return words.slice(0, 1 + words.findIndex((word) => word.startsWith("--defaults-file=")));
}

/**
 * A foreign server at the configured address is reported. It is not killed, and no server is
 * started.
 */
async function leavesAlone(
  { mysqld, myCnfPath: defaultsFile, pidFile, errorLog }: Sandbox,
  container: ServerProcess & { readonly port: number },
): Promise<void> {
  const address = { host: "127.0.0.1", port: container.port };
  const account = { user: "root", password: "", connectMs: startMs };
  const ask = () =>
    askServer({
      endpoint: address,
      ask: async (sql) => {
        await using connection = await Connection.connect({ ...account, ...address });
        return await connection.query(sql, { deadlineMs: startMs });
      },
    });
  await waitFor(async () => (await ask()).kind === "server");
  const settings = { mysqld, defaultsFile, pidFile, errorLog, ask };
  const server = new MysqlServer({ kind: "direct", ...settings });
  assert.equal(await server.identify(), null);
  const said = naming(`:${container.port} `, "mysql.host", "mysql.socket");
  assert.match(server.foreignServer ?? "", said);
  await assert.rejects(() => server.start(), said);
  assert.deepEqual(await server.shutdown({ termMs: 0 }), { kind: "notRunning" });
  assert.equal(stateOf(container), "running");
}

/** Another server with the same paths, which are different directories in its namespace. */
async function startContainer(
  sandbox: Sandbox,
): Promise<ServerProcess & AsyncDisposable & { readonly port: number }> {
  const { directory, mysqld, myCnfPath, dataDirectory } = sandbox;
  const image = Deno.makeTempDirSync({ prefix: "xenon-container-" });
  const copied = await run(["cp", "-a", `${directory}/.`, image], { deadlineMs: startMs });
  assert.ok(succeeded(copied), describeResult(copied));
  const [port = 0] = findFreePorts(1);
  Deno.writeTextFileSync(`${image}/my.cnf`, `port=${port}\n`, { append: true });
  // It gets its own UUID.
  Deno.removeSync(`${image}/data/auto.cnf`);
  const script = 'mount --bind "$1" "$2" && cd / && shift 2 && exec "$@"';
  const words = [image, directory, mysqld, `--defaults-file=${myCnfPath}`];
  const child = new Deno.Command("unshare", {
    args: ["--mount", "sh", "-c", script, "container", ...words],
    stdout: "null",
    stderr: "null",
  }).spawn();
  const remove = async () => {
    child.kill("SIGKILL");
    await child.status;
    Deno.removeSync(image, { recursive: true });
  };
  const works = () => Deno.readLinkSync(`/proc/${child.pid}/cwd`) === dataDirectory;
  if (!await nullOnTimeout(waitFor(works))) {
    await remove();
    throw new Error("The server of the container does not start");
  }
  const process = livingProcess(child.pid);
  assert.ok(process !== null);
  return { ...process, port, [Symbol.asyncDispose]: remove };
}

Deno.test("concurrent starts launch one server", async () => {
  await using lab = await LabServer.start();
  const { server } = lab.sandbox;
  await server.shutdown({ termMs: 0 });
  const started = await Promise.all([server.start(), server.start(), server.start()]);
  assert.equal(new Set(started.map(({ pid }) => pid)).size, 1);
  assert.equal((await startSandbox(lab.sandbox, { deadlineMs: startMs })).pid, started[0]?.pid);
});

/** A restarted agent: the same settings and no state. */
function serverAnew(lab: LabServer): MysqlServer {
  const { mysqld, myCnfPath, pidFile, errorLog } = lab.sandbox;
  return new MysqlServer({ kind: "direct", mysqld, defaultsFile: myCnfPath, pidFile, errorLog });
}

Deno.test("a server outlives the kill -9 of the agent that started it", async () => {
  using directory = new TemporaryDirectory();
  const mysqld = await findMysqld();
  const [port = 0] = findFreePorts(1);
  const created = { mysqld, directory: directory.path, cacheDirectory, serverId: 1, port };
  const sandbox = await createSandbox(created);
  const settings = {
    kind: "direct",
    mysqld,
    defaultsFile: sandbox.myCnfPath,
    pidFile: sandbox.pidFile,
    errorLog: sandbox.errorLog,
  };
  const agent = startAgent(settings);
  try {
    const started = await firstLine(agent.stdout);
    agent.kill("SIGKILL");
    await agent.status;
    const found = await sandbox.server.identify();
    assert.equal(found?.incarnation, started);
    assert.equal(found === null ? "dead" : stateOf(found), "running");
    await startSandbox(sandbox, { deadlineMs: startMs });
    assert.equal((await sandbox.server.identify())?.incarnation, started);
  } finally {
    await sandbox.server.shutdown({ termMs: 0 });
  }
});

/** A process that starts the server, prints its incarnation, and waits to be killed. */
function startAgent(settings: unknown): Deno.ChildProcess {
  const module = new URL("../../../mysql/server/server.ts", import.meta.url).href;
  const program = `
    import { MysqlServer } from ${JSON.stringify(module)};
    const server = new MysqlServer(${JSON.stringify(settings)});
    console.log((await server.start()).incarnation);
    setInterval(() => {}, 1000);
  `;
  const config = new URL("../../../deno.json", import.meta.url).pathname;
  const args = ["eval", `--config=${config}`, program];
  return new Deno.Command(Deno.execPath(), { args, stdout: "piped" }).spawn();
}

async function firstLine(output: ReadableStream<Uint8Array>): Promise<string> {
  let text = "";
  for await (const part of output.pipeThrough(new TextDecoderStream())) {
    text += part;
    if (text.includes("\n")) break;
  }
  return text.split("\n")[0] ?? "";
}

Deno.test("a failed start is explained by the error log", async () => {
  using directory = new TemporaryDirectory();
  const mysqld = await findMysqld();
  const [port = 0] = findFreePorts(1);
  const extraLines = ["no_such_option_at_all=1"];
  const created = {
    mysqld,
    directory: directory.path,
    cacheDirectory,
    serverId: 1,
    port,
    extraLines,
  };
  const sandbox = await createSandbox(created);
  await assert.rejects(
    () => startSandbox(sandbox, { deadlineMs: startMs }),
    /exited[^]*no_such_option_at_all/,
  );
});

Deno.test("a missing mysqld is reported", async () => {
  using directory = new TemporaryDirectory();
  Deno.writeTextFileSync(`${directory.path}/my.cnf`, `[mysqld]\ndatadir=${directory.path}/data\n`);
  const server = new MysqlServer({
    kind: "direct",
    mysqld: "/nonexistent/mysqld",
    defaultsFile: `${directory.path}/my.cnf`,
    pidFile: `${directory.path}/pid`,
    errorLog: `${directory.path}/error.log`,
  });
  await assert.rejects(() => server.start(), /"\/nonexistent\/mysqld --version" could not be/);
  assert.equal(await server.identify(), null);
});

Deno.test("a server that is a service is managed by systemctl and killed by its process", async (test) => {
  await using lab = await LabServer.start();
  const { sandbox } = lab;
  await sandbox.server.shutdown({ termMs: 30_000 });
  const manager = installServiceManager(sandbox);
  const { pidFile, errorLog } = sandbox;
  const service = serviceName;
  const systemctl = manager.path;
  const server = new MysqlServer({ kind: "service", service, systemctl, pidFile, errorLog });

  await test.step("it is started and found", async () => {
    assert.equal(await server.identify(), null);
    const process = await server.start();
    assert.deepEqual(await server.identify(), process);
    await startSandbox(sandbox, { deadlineMs: startMs });
  });

  await test.step("its main process is killed and nothing else", async () => {
    const process = await server.identify();
    assert.ok(process !== null);
    server.kill(process);
    assert.equal(await server.waitGone(process, startMs), true);
    assert.doesNotMatch(manager.calls(), /stop|kill/);
  });

  await test.step("it is stopped by the service manager", async () => {
    await server.start();
    await startSandbox(sandbox, { deadlineMs: startMs });
    const result = await server.shutdown({ termMs: 30_000 });
    assert.equal(result.kind, "stopped");
    assert.match(manager.calls(), /stop --no-block -- mysql-lab/);
  });

  await test.step("a start waits while the unit is activating, or systemd does not answer", async () => {
    const slow = `${systemctl}-slow`;
    const script = `#!/bin/sh
      [ "$2" != start ] || { (sleep 25; '${systemctl}' "$@"; touch "$0.done") >/dev/null 2>&1 & touch "$0.asked"; exit; }
      [ -e "$0.asked" ] && [ ! -e "$0.done" ] || exec '${systemctl}' "$@"
      [ -e "$0.failed" ] || { touch "$0.failed"; exit 1; }
      echo ActiveState=activating`;
    Deno.writeTextFileSync(slow, script, { mode: 0o755 });
    const busy = new MysqlServer({ kind: "service", service, systemctl: slow, pidFile, errorLog });
    assert.deepEqual(await busy.start(), await server.identify());
    await startSandbox(sandbox, { deadlineMs: startMs });
    assert.equal((await server.shutdown({ termMs: 30_000 })).kind, "stopped");
  });

  await test.step("a failed service start names the command to diagnose it", async () => {
    Deno.renameSync(sandbox.myCnfPath, `${sandbox.myCnfPath}.away`);
    await assert.rejects(() => server.start(), {
      name: "StartError",
      summary: /"failed".*"systemctl status /,
    });
  });

  await test.step("an error of the service manager is quoted", async () => {
    const other = new MysqlServer({ kind: "service", service: "x", systemctl, pidFile, errorLog });
    await assert.rejects(
      () => other.start(),
      /service "x": .* code 5 .* unit x/,
    );
  });
});
