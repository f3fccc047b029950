/** The fake server of tests/assembled/ and MySQL give the same errors and states for the same statements. */
import assert from "node:assert/strict";
import { isDeepStrictEqual } from "node:util";
import { pause } from "../../../lib/real_clock.ts";
import { accountRows, accountsQuery } from "../../../mysql/accounts/replication_account.ts";
import { readPreviousGtids } from "../../../mysql/binary_log/previous_gtids.ts";
import { Connection } from "../../../mysql/client/client.ts";
import type { DatabaseError } from "../../../mysql/client/client_error.ts";
import { findLocalCommits } from "../../../mysql/errant/local_commits.ts";
import { firstPoll } from "../../../mysql/facts/read_facts.ts";
import { count, parse } from "../../../mysql/gtid.ts";
import { acknowledgersQuery } from "../../../mysql/replication/acknowledgers.ts";
import { readReaders } from "../../../mysql/replication/state.ts";
import { killSandbox, runStatements, startSandbox } from "../../../sandbox/sandbox.ts";
import { nullOnTimeout, waitFor } from "../../../sandbox/wait.ts";
import { FakeHost } from "../../fakes/hosts/host.ts";
import type { FakeNetwork } from "../../fakes/hosts/network.ts";
import { withFakeHosts } from "../../fakes/hosts/runtime.ts";
import { FakeInstallation, mysqlPort } from "../../fakes/mysqld/installation.ts";
import { connectAsXenon, LabServer } from "../support/lab.ts";

const limit = { deadlineMs: 120_000 };
const insert = "INSERT shop.t VALUES ()";
const change = "CHANGE REPLICATION SOURCE TO";
const marker = "SET gtid_next = 'cccccccc-0000-4000-8000-000000000000:1'; BEGIN; COMMIT";
const crash = "(crash and restart)";

/** Each runs in its own session, and may still wait while the next ones run. */
const operations: readonly (readonly ["source" | "replica", string])[] = [
  ["source", insert],
  ["source", marker],
  ["source", marker],
  ["source", "SET GLOBAL read_only = OFF"],
  ["source", "CREATE USER 'repl'@'%' IDENTIFIED BY 'right'"],
  ["source", "CREATE USER 'repl'@'%'"],
  ["source", "GRANT REPLICATION SLAVE ON *.* TO 'repl'@'%'"],
  ["source", `SET sql_log_bin = 0; ${insert}`],
  ["source", "SET GLOBAL sync_relay_log = 7, SESSION max_allowed_packet = 1048576"],
  ["source", "KILL 999999"],
  ["replica", "START REPLICA"],
  ["replica", `${change} $ADDRESS, SOURCE_USER = 'repl', SOURCE_PASSWORD = 'wrong'`],
  ["replica", `${change} SOURCE_AUTO_POSITION = 1, SOURCE_SSL = 1, SOURCE_CONNECT_RETRY = 1`],
  ["replica", "START REPLICA"],
  ["replica", `${change} SOURCE_PASSWORD = 'right'`],
  ["replica", `STOP REPLICA IO_THREAD; ${change} SOURCE_AUTO_POSITION = 1`],
  ["replica", `${change} SOURCE_PASSWORD = 'right'; START REPLICA`],
  ["source", `SET GLOBAL rpl_semi_sync_source_enabled = ON; ${insert}`],
  ["replica", "SET GLOBAL rpl_semi_sync_replica_enabled = ON"],
  ["replica", "STOP REPLICA; START REPLICA IO_THREAD"],
  ["source", insert],
  ["replica", "RESET REPLICA"],
  ["replica", "SET PERSIST_ONLY sync_relay_log = 5; SET GLOBAL init_connect = 'DO 1'"],
  ["replica", crash],
  ["replica", `${change} SOURCE_CONNECT_RETRY = 1`],
  ["source", insert],
  ["source", "SET GLOBAL super_read_only = ON"],
  ["source", "SET GLOBAL rpl_semi_sync_source_enabled = OFF"],
  ["source", "SET GLOBAL read_only = OFF"],
  ["source", `SET GLOBAL rpl_semi_sync_source_enabled = ON; ${insert}`],
  ["source", crash],
  ["replica", "START REPLICA"],
  ["source", "SET GLOBAL read_only = OFF; ALTER USER 'repl'@'%' ACCOUNT LOCK"],
  ["replica", "STOP REPLICA; START REPLICA"],
  ["replica", "STOP REPLICA; RESET REPLICA ALL"],
  ["source", `${change} SOURCE_HOST = '127.0.0.1' FOR CHANNEL 'old'`],
  ["source", "RESET REPLICA ALL FOR CHANNEL 'old'"],
];

interface Server {
  readonly host: string;
  readonly port: number;
  connect(): Promise<Connection>;
  crashAndRestart(): Promise<unknown>;
}

Deno.test("the fake server behaves like MySQL", async (test) => {
  const expected: unknown[] = [];
  const expectedLogins = await withFakeHosts(async (network) => {
    for await (const { read } of perform(await fake(network, 1), await fake(network, 2))) {
      await pause(2_000);
      expected.push(await read());
    }
    return await refusedLogins(await fake(network, 3));
  });
  await using first = await LabServer.start(1);
  await using second = await LabServer.start(2);
  const source = await real(first);
  await test.step("logins that a variable prevents", async () => {
    assert.deepEqual(await refusedLogins(source), expectedLogins);
  });
  for await (const { name, read } of perform(source, await real(second))) {
    const state = expected.shift();
    const isSame = await test.step(name, async () => {
      await nullOnTimeout(
        waitFor(async () => isDeepStrictEqual(await read(), state), name, 30_000),
      );
      assert.deepEqual(await read(), state);
    });
    if (!isSame) break;
  }
});

/** Starts one operation at a time. */
async function* perform(source: Server, replica: Server) {
  const outcomes: unknown[] = [];
  const read = async () => ({
    outcomes: [...outcomes],
    source: await stateOf(source),
    replica: await stateOf(replica),
  });
  const address = `SOURCE_HOST = '${source.host}', SOURCE_PORT = ${source.port}`;
  for (const [role, sql] of operations) {
    const server = { source, replica }[role];
    if (sql === crash) await server.crashAndRestart();
    else {
      const at = outcomes.push("waits") - 1;
      runStatements(server.connect(), ...sql.replace("$ADDRESS", address).split("; "))
        .then(() => outcomes[at] = "done", ({ errno, kind }) => outcomes[at] = errno || kind);
    }
    yield { name: `${role}: ${sql}`, read };
  }
}

/** For each setting, how many logins succeed beside one session, and the error of the next. */
async function refusedLogins(server: Server) {
  await using admin = await server.connect();
  const query = (sql: string) => admin.query(sql, limit);
  const refusals = [];
  for (
    const [name, value] of [["protocol_compression_algorithms", "'zstd'"], ["max_connections", 3]]
  ) {
    await waitFor(async () =>
      Number((await query("SHOW GLOBAL STATUS LIKE 'Threads_connected'"))[0]?.Value) === 1
    );
    const before = (await query(`SELECT @@GLOBAL.${name} AS v`))[0]?.v;
    await query(`SET GLOBAL ${name} = ${value}`);
    await using sessions = new AsyncDisposableStack();
    let logins = 0;
    try {
      for (; logins < 9; logins++) sessions.use(await server.connect());
    } catch (error) {
      refusals.push({ name, logins, errno: (error as DatabaseError).errno });
    }
    await query(`SET GLOBAL ${name} = ${Number(before) || `'${before}'`}`);
  }
  return refusals;
}

/** What an agent reads, without paths, positions and UUIDs. */
async function stateOf(server: Server) {
  await using connection = await server.connect();
  const query = (sql: string) => connection.query(sql, limit);
  const facts = await firstPoll(connection, limit.deadlineMs);
  const { executed, owned, received, serverId, replication } = facts;
  const from = { file: "binlog.000001", position: 4 };
  return {
    ...pick(facts, "readOnly", "superReadOnly", "offlineMode", "gtidMode", "initConnect"),
    ...pick(
      facts,
      "durability",
      "variables",
      "filters",
      "skipSettings",
      "otherChannels",
      "semiSyncReplica",
    ),
    ...pick(facts.semiSyncSource, "enabled", "status", "clients", "waitSessions", "waitForCount"),
    channel: replication &&
      pick(replication, "user", "autoPosition", "receiver", "applier", "receiverErrorNumber"),
    transactions: [executed, owned, received].map((gtids) => count(parse(gtids))),
    localCommits: count((await findLocalCommits(query, { from, serverId })).gtids),
    netVariables: await query("SHOW GLOBAL VARIABLES LIKE 'net_re%'").then((rows) =>
      rows.map(({ Value }) => Value)
    ),
    previousGtids: await readPreviousGtids(query, from.file),
    accounts: accountRows(await query(accountsQuery(["repl"]))),
    acknowledgers: (await query(acknowledgersQuery)).map(({ user }) => user),
    readers: (await readReaders(query, facts.version)).map((reader) =>
      pick(reader, "user", "byGtid", "semiSync")
    ),
  };
}

function pick<T>(object: T, ...keys: readonly (keyof T)[]) {
  return Object.fromEntries(keys.map((key) => [key, object[key]]));
}

async function fake(network: FakeNetwork, number: number): Promise<Server> {
  const host = new FakeHost(network, `db${number}`, `192.0.2.${number}`);
  const mysql = new FakeInstallation(host, number);
  // The real servers load them with start options.
  mysql.storage.plugins.add("rpl_semi_sync_source").add("rpl_semi_sync_replica");
  const login = { user: "root", password: "", socketPath: mysql.paths.socket, connectMs: 1_000 };
  const crashAndRestart = () => {
    host.killAll();
    mysql.start();
    return waitFor(() => network.find({ path: login.socketPath }));
  };
  await crashAndRestart();
  return {
    host: host.address,
    port: mysqlPort,
    connect: () => Connection.connect(login),
    crashAndRestart,
  };
}

async function real({ sandbox }: LabServer): Promise<Server> {
  const connect = () => connectAsXenon(sandbox);
  await runStatements(
    connect(),
    "SET sql_log_bin = 0, GLOBAL super_read_only = OFF",
    "CREATE DATABASE shop",
    "CREATE TABLE shop.t (id SERIAL)",
    "SET GLOBAL super_read_only = ON",
  );
  const crashAndRestart = () => killSandbox(sandbox).then(() => startSandbox(sandbox, limit));
  return { host: "127.0.0.1", port: sandbox.port, connect, crashAndRestart };
}
