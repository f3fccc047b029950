/** A member that backs itself up uses CLONE LOCAL only where that is safe, and never leaves it running. */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import {
  cloneLocally,
  endLocalClone,
  type LocalServer,
} from "../../../backup/physical/clone/local_clone.ts";
import { startOnce } from "../../../backup/physical/start_once.ts";
import { killSandbox } from "../../../sandbox/sandbox.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { startDetached } from "../../../lib/process.ts";
import type { Connection } from "../../../mysql/client/client.ts";
import { ArchivedServer } from "../../lab/archived_server.ts";
import { cacheDirectory, findMysqld } from "../../lab/checkout.ts";
import { must } from "../../lab/hosts/cleanup.ts";
import { skippable, whyNoNamespaces } from "../../programs.ts";
import { connectAsXenon, TemporaryDirectory } from "../support/lab.ts";

const owner = { uid: Deno.uid()!, gid: Deno.gid()! };

async function startServer(
  prepare: (dataDirectory: string) => Promise<void>,
  lines: readonly string[] = [],
): Promise<ArchivedServer> {
  const extraLines = [
    "plugin-load-add=mysql_clone.so",
    "plugin-load-add=semisync_source.so",
    ...lines,
  ];
  const options = { mysqld: await findMysqld(), cacheDirectory, serverId: 1, extraLines };
  return await ArchivedServer.start(options, prepare);
}

function localServer({ sandbox }: ArchivedServer): LocalServer {
  return {
    id: "self",
    connect: () => connectAsXenon(sandbox),
    process: () => sandbox.server.identify(),
  };
}

/** Starts a clone into a new directory below `parent`. */
function startClone(
  server: ArchivedServer,
  { local = localServer(server), parent = server.sandbox.directory } = {},
) {
  const { port, version } = server.sandbox;
  const workDirectory = Deno.makeTempDirSync({ dir: parent, prefix: ".xenon-backup" });
  const target = `${workDirectory}/data`;
  const donor = {
    id: "self",
    mysql: { host: "127.0.0.1", port },
    version: version.text,
    dataBytes: 0,
  };
  const limits = { parallel: 1, iopsMax: 0, useMemory: "" };
  const messages: string[] = [];
  const cancel = new AbortController();
  const control = {
    signal: cancel.signal,
    report: (line: string) => messages.push(line),
    progress() {},
  };
  const result = cloneLocally(local, { donor, target, workDirectory, owner, limits }, control);
  result.catch(() => {});
  return { result, messages, cancel, target, workDirectory };
}

async function assertFallsBack(
  { result, messages, target }: ReturnType<typeof startClone>,
  reason: RegExp,
) {
  assert.equal(await result, null);
  assert.match(messages.join("\n"), reason);
  assert.equal(existsSync(target), false);
}

async function cloneState(server: ArchivedServer) {
  const [row] = await server.sql("SELECT STATE AS state FROM performance_schema.clone_status");
  return row?.["state"];
}

async function untilCloning(server: ArchivedServer): Promise<void> {
  await waitFor(async () => await cloneState(server) === "In Progress");
}

/** No clone finishes while a commit waits for an acknowledgement. This one waits until the server is killed. */
async function holdClones(server: ArchivedServer): Promise<void> {
  await server.sql(
    "SET GLOBAL read_only = OFF",
    "CREATE DATABASE held",
    "CREATE TABLE held.t (n INT PRIMARY KEY)",
    "SET GLOBAL rpl_semi_sync_source_timeout = 3600000, rpl_semi_sync_source_enabled = ON",
  );
  server.sql("INSERT INTO held.t VALUES (1)").catch(() => {});
  await waitFor(async () =>
    /semi-sync ACK/.test(JSON.stringify(await server.sql("SHOW PROCESSLIST")))
  );
}

Deno.test("a local clone ends with its job", async (t) => {
  // The copy must have its own system tablespace and logs, wherever the server keeps them.
  using outside = new TemporaryDirectory();
  const move = 'cd "$0"; mv ibdata1 undo_* "#innodb_redo" "$1"';
  const variables = ["innodb_data_home_dir", "innodb_undo_directory", "innodb_log_group_home_dir"];
  await using server = await startServer(
    async (data) => void await must(["sh", "-ec", move, data, outside.path]),
    variables.map((name) => `${name}=${outside.path}`),
  );
  await server.sql("CREATE DATABASE shop", "SET GLOBAL super_read_only = ON");

  await t.step("the copy has the server's transactions, and no session remains", async () => {
    const { result, messages, target: dataDirectory, workDirectory } = startClone(server);
    assert.notEqual(await result, null, messages.join());
    const start = { mysqld: server.sandbox.mysqld, options: [], owner, memoryBytes: 2 ** 26 };
    const { executed } = await startOnce({ ...start, dataDirectory, workDirectory });
    assert.equal(executed, await server.executed());
    await waitFor(async () => !/KILL/.test(JSON.stringify(await server.sql("SHOW PROCESSLIST"))));
    await Deno.remove(workDirectory, { recursive: true });
  });
  await holdClones(server);

  await t.step("a second clone leaves the first running, and a cancel ends it", async () => {
    const { result, cancel } = startClone(server);
    await untilCloning(server);
    await assertFallsBack(startClone(server), /concurrent clone/);
    assert.equal(await cloneState(server), "In Progress");
    cancel.abort(new Error("cancelled"));
    await assert.rejects(result, /cancelled/);
    assert.equal(await cloneState(server), "Failed");
  });

  await t.step("the next agent ends the clone", async () => {
    const clone = startClone(server);
    await untilCloning(server);
    await endLocalClone(localServer(server), clone.target);
    assert.equal(await cloneState(server), "Failed");
    await assertFallsBack(clone, /Continuing without/);
  });

  await t.step("the server ends the clone if the agent is gone", async () => {
    const connections: Connection[] = [];
    let returned = Promise.resolve();
    const connect = async () => {
      await returned;
      const connection = await connectAsXenon(server.sandbox);
      connections.push(connection);
      return connection;
    };
    const { result } = startClone(server, { local: { ...localServer(server), connect } });
    await untilCloning(server);
    returned = waitFor(async () => await cloneState(server) === "Failed").then(() => {});
    for (const connection of connections) connection.destroy();
    await returned;
    await result;
  });
});

Deno.test(
  skippable("no disk problem of a local clone stops the server", whyNoNamespaces()),
  async (t) => {
    await using mounts = new AsyncDisposableStack();
    const mountDisk = async () => {
      const path = mounts.adopt(Deno.makeTempDirSync(), (path) => Deno.remove(path));
      await must(["mount", "-t", "tmpfs", "-o", "size=2g", "xenon", path]);
      mounts.defer(async () => void await must(["umount", path]));
      return path;
    };
    const disk = await mountDisk();
    await using server = await startServer(async (dataDirectory) => {
      await must(["mv", dataDirectory, `${disk}/data`]);
      await Deno.symlink(`${disk}/data`, dataDirectory);
    });

    await t.step("another file system is not written by the server", async () => {
      await assertFallsBack(
        startClone(server, { parent: await mountDisk() }),
        /another file system/,
      );
    });

    await t.step("a disk that fills up ends the clone", async () => {
      await holdClones(server);
      const { result } = startClone(server, { parent: disk });
      await untilCloning(server);
      await must(["mount", "-o", "remount,size=500m", disk]);
      await assert.rejects(result, /nearly full/);
      assert.equal(await cloneState(server), "Failed");
      await must(["mount", "-o", "remount,size=2g", disk]);
    });

    await t.step("PrivateTmp and ProtectSystem lead to the fallback", async () => {
      const { mysqld, myCnfPath, errorLog } = server.sandbox;
      await killSandbox(server.sandbox);
      const script = 'cd "$0"; mkdir private protected; mount -t tmpfs xenon private; ' +
        'mount -o bind,ro protected protected; exec "$@"';
      const command = [
        "unshare",
        "--mount",
        "sh",
        "-ec",
        script,
        disk,
        mysqld,
        `--defaults-file=${myCnfPath}`,
      ];
      await startDetached(command, { outputFile: errorLog });
      await waitFor(() => server.sql("SELECT 1").catch(() => null));
      await assertFallsBack(startClone(server, { parent: `${disk}/private` }), /may not see/);
      await assertFallsBack(
        startClone(server, { parent: `${disk}/protected` }),
        /Read-only file system/,
      );
      await server.sql("CREATE DATABASE still_running");
    });
  },
);
