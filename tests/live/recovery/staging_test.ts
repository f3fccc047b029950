/** A staging copy neither replicates nor runs production's events, and leaves the repository unchanged. */
import assert from "node:assert/strict";
import type { Repository } from "../../../backup/repository/repository.ts";
import { createEnvironment, writePrivate } from "../../../cmd/host/environment.ts";
import type { CommandContext } from "../../../cmd/ports.ts";
import type { RestoreOptions } from "../../../cmd/restore/options.ts";
import { prepareInit } from "../../../cmd/restore/prepare_init.ts";
import { Connection } from "../../../mysql/client/client.ts";
import { datadirLines } from "../../../cmd/restore/next_steps.ts";
import { outputOf } from "../../../sandbox/cluster_node.ts";
import { killSandbox } from "../../../sandbox/sandbox.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { run, startDetached } from "../../../lib/process.ts";
import { notesQuery, writeNote } from "../../../mysql/plans/events.ts";
import { type ArchivedServer, labRestoreHost } from "../../lab/archived_server.ts";
import { findMysqld, program } from "../../lab/checkout.ts";
import { codeBlocks } from "../../lab/code_blocks.ts";
import { createTable, inserts, latest, RecoveryLab, requestFor } from "./recovery_lab.ts";
import { patienceMs, shell } from "./repository_steps.ts";

const limits = { deadlineMs: patienceMs };
const everySecond = "ON SCHEDULE EVERY 1 SECOND DO INSERT INTO shop.orders (note) VALUES ('event')";
const eventRows = "SELECT 1 FROM shop.orders WHERE note = 'event'";
const secret = "Of-Production-1";
const accounts = [
  "admin@localhost",
  "xenon_admin@localhost",
  "repl",
  "repl_0123456789",
  "xenon_agent_0123456789ab",
  "xenon_clone",
  "app",
];

Deno.test("a staging copy is independent of production", async (t) => {
  await using lab = new RecoveryLab(await findMysqld());
  const repository = await lab.repository();
  const server = await lab.server();
  const { directory: home, dataDirectory: directory, socket } = server.sandbox;
  await backUpProduction(server, repository);
  const gtids = await server.executed();
  // A restore's temporary reservation changes the time of its backup's directory.
  const listRepository = () =>
    shell(`find ${lab.directory} -type d -path '*/backups/*' -print -o -printf '%p %T@\\n'`, "");
  const objects = await listRepository();
  // The second file is already where the restore would copy it.
  const given = { keyFile: `${home}/own.key`, s3CredentialsFile: `${home}/s3-credentials` };
  for (const path of Object.values(given)) await Deno.writeTextFile(path, path, { mode: 0o600 });
  const options = { repository: repository.location, ...given } as RestoreOptions;
  const context = {
    config: `${home}/xenon.toml`,
    env: createEnvironment("test"),
    services: { writePrivate },
  } as CommandContext;
  const host = await labRestoreHost(lab.mysqld);
  const restore = async () => {
    await killSandbox(server.sandbox);
    await Deno.remove(directory, { recursive: true });
    await lab.run({
      repository,
      request: requestFor(latest),
      result: "datadir",
      directory,
      host: { ...host, variables: new Map([...host.variables, ["datadir", directory]]) },
      onHostData: (data) => prepareInit(context, options, { ...data, repository, report() {} }),
    });
    await restartPlainly(server);
    await assert.rejects(server.sql(...inserts(1)), /super-read-only/);
    assert.deepEqual(await server.sql("SELECT Host FROM mysql.slave_master_info"), []);
  };

  await t.step(
    "the statements for a single server allow writes, also after a restart",
    async () => {
      await restore();
      const statements = codeBlocks("staging.md", "Use a single server", "sql")[0]!.trim().split(
        "\n",
      );
      assert.deepEqual(datadirLines("", true).slice(-2).map((line) => line.trim()), statements);
      await server.sql(...statements, ...inserts(1));
      await restartPlainly(server);
      const [row] = await server.sql(...inserts(1), "SELECT @@event_scheduler AS scheduler");
      assert.equal(row?.["scheduler"], "OFF");
      assert.deepEqual(await server.sql(eventRows), []);
    },
  );

  await t.step(
    "init --staging disables the events, and removes production's record of them",
    async () => {
      await restore();
      assert.doesNotMatch(await initStaging(server), /repository/);
      const events = await server.sql("SELECT STATUS, DEFINER FROM information_schema.EVENTS");
      assert.deepEqual(events.map(Object.values), Array(2).fill(["DISABLED", "root@localhost"]));
      assert.deepEqual(await server.sql(eventRows), []);
      assert.deepEqual(await server.sql(notesQuery(server.sandbox.version)!), []);
      assert.equal(await server.executed(), gtids);
      await assert.rejects(server.sql(...inserts(1)), /super-read-only/);
    },
  );

  await t.step("the copy of the key is deleted, and the user's files are not", async () => {
    await assert.rejects(Deno.stat(`${home}/backup.key`), Deno.errors.NotFound);
    for (const path of Object.values(given)) assert.equal(await Deno.readTextFile(path), path);
  });

  await t.step("production's password opens none of xenon's accounts", async () => {
    assert.deepEqual(await usersWithSecret(socket), ["app"]);
  });

  await t.step("no file has production's replication password", async () => {
    assert.equal(await shell(`grep -rlaF ${secret} ${directory} || test $? = 1`, ""), "");
  });
  assert.equal(await listRepository(), objects);
});

async function backUpProduction(server: ArchivedServer, repository: Repository): Promise<void> {
  await server.archive(repository);
  await server.sql(
    "SET PERSIST event_scheduler = OFF",
    ...createTable,
    `CREATE EVENT shop.in_backup ${everySecond}`,
    ...accounts.flatMap((account) => [
      `CREATE USER ${account} IDENTIFIED BY '${secret}'`,
      `ALTER USER ${account} IDENTIFIED BY '${secret}' RETAIN CURRENT PASSWORD`,
    ]),
    "GRANT REPLICATION SLAVE ON *.* TO repl, repl_0123456789",
    writeNote("repl", { term: 1, number: 1, on: [["shop", "in_backup", 0]], off: [] }).sql,
    `CHANGE REPLICATION SOURCE TO SOURCE_HOST = '127.0.0.1', SOURCE_PORT = ${server.sandbox.port}, ` +
      `SOURCE_USER = 'repl', SOURCE_PASSWORD = '${secret}' FOR CHANNEL 'feed'`,
  );
  // A clone has no old redo log, but this backup would copy it.
  await server.sandbox.server.shutdown({ termMs: patienceMs });
  await shell(`rm -f '${server.sandbox.dataDirectory}'/{'#innodb_redo/',ib_logfile}*`, "");
  await server.restart();
  await server.backUp(repository);
  await server.sql("SET NAMES latin1", `CREATE EVENT shop.\`replayed é\` ${everySecond}`);
  const settings = { "mysql.admin": "admin", "replication.user": "repl" };
  await server.archive(repository, { settings });
}

async function usersWithSecret(socketPath: string): Promise<readonly string[]> {
  const opened = [];
  for (const account of accounts) {
    const user = account.replace(/@.*/, "");
    const login = {
      socketPath,
      user,
      password: secret,
      connectMs: patienceMs,
      asApplication: true,
    };
    await using connection = await Connection.connect(login).catch(() => null);
    if (connection !== null) opened.push(user);
  }
  return opened;
}

/** As systemd does, without the read-only options that xenon adds. */
async function restartPlainly(server: ArchivedServer): Promise<void> {
  const { mysqld, myCnfPath, errorLog } = server.sandbox;
  await server.sandbox.server.shutdown({ termMs: patienceMs });
  await startDetached([mysqld, `--defaults-file=${myCnfPath}`], { outputFile: errorLog });
  await waitFor(() => server.sql("SELECT 1").catch(() => null));
}

/** Returns the configuration. */
async function initStaging({ sandbox }: ArchivedServer): Promise<string> {
  const { directory, socket } = sandbox;
  const password = `${directory}/password`;
  await Deno.writeTextFile(password, "of-staging\n", { mode: 0o600 });
  const options = [
    `--config=${directory}/xenon.toml`,
    `--secret-file=${directory}/secret`,
    `--mysql-socket=${socket}`,
    `--replpwd-file=${password}`,
    "--address=127.0.0.1",
  ];
  outputOf(await run([...program, "init", "--staging", ...options], limits));
  return await Deno.readTextFile(`${directory}/xenon.toml`);
}
