/** What connected applications see in a switchover, in a pause and in a failover, on separate hosts. */
import assert from "node:assert/strict";
import { outputOf } from "../../../sandbox/cluster_node.ts";
import type { NamespaceCluster } from "../../lab/hosts/namespace_cluster.ts";
import { mysqlPort, type NamespaceNode } from "../../lab/hosts/namespace_node.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { defaultDeadlineMs, waitFor } from "../../../sandbox/wait.ts";
import { testWithHosts } from "../support/hosts.ts";
import { mysql2Load, type Target } from "../../../bench/clients/loads.ts";
import { tableName } from "../../../sandbox/workload.ts";
import { describeResult, succeeded } from "../../../lib/process.ts";
import { pause } from "../../../lib/real_clock.ts";
import { Connection } from "../../../mysql/client/client.ts";
import { DatabaseError } from "../../../mysql/client/client_error.ts";
import { openConnections } from "../../lab/profile/idle_connections.ts";
import { editConfig } from "../remedies/steps.ts";
import { skippable, whyMissing } from "../../programs.ts";
import {
  connect,
  haproxyOnClient,
  holdsConnections,
  limit,
  serverBehind,
  serverIdOf,
  switchesUnderLoad,
  written,
} from "./client_steps.ts";
import { assertSafe, assertSameData } from "../../../sandbox/safety.ts";

const switchover = ["cluster", "switchover", "--yes"];
const longDrain = "[clients]\ndrain-timeout = 2000\n";
const longLimit = { deadlineMs: defaultDeadlineMs };
/** Longer than the address's lease without a pause, and longer than an election. */
const withoutAgentMs = 6_500;

/** Sleeps past the deadline, so a client that is not disconnected gets a timeout instead. */
function errorOfSleep(connection: Connection): Promise<unknown> {
  return connection.query("SELECT SLEEP(600)", longLimit).then(() => null, (error) => error);
}

await testWithHosts("applications connect through the virtual IP", async (test) => {
  await using cluster = await startCluster({
    hosts: "namespace",
    ownDisks: true,
    serverLines: ["max_connections=1000"],
    edit: (config) => config + longDrain,
  });
  await test.step("a transaction finishes and a new connection waits", () => drains(cluster));
  await test.step("idle transactions and long reads are closed", () => closesTheRest(cluster));
  await test.step("a procedure that has committed gets its reply", () => sparesProcedure(cluster));
  await test.step("an XA transaction prepared in the drain can commit", () => sparesXa(cluster));
  await test.step("no committed write gets an error", () =>
    switchesUnderLoad(cluster, targetOf(cluster), 3));
  await test.step("a failover closes the sessions of a running mysqld", () => failsOver(cluster));
  await test.step({
    ...skippable("HAProxy closes the sessions of a dead host", whyMissing("haproxy")),
    fn: () => losesHost(cluster),
  });

  await restoreDefaults(cluster);
  await test.step("a switchover disconnects waiting clients", (test) => disconnects(test, cluster));
  await test.step("a large pool leaves no socket on the former primary", () =>
    leavesNoSocket(cluster));
  await test.step("during a pause, the virtual IP and its connections outlive the agent", () =>
    outlivesAgent(cluster));
  await test.step("history includes the time without the address", () => losesAgent(cluster));
});

/** Restores the default drain timeout, and empties the table, whose numbers the ledger uses again. */
async function restoreDefaults(cluster: NamespaceCluster): Promise<void> {
  await (await cluster.waitHealthy()).sql(`DELETE FROM ${tableName}`);
  for (const node of cluster.nodes) {
    editConfig(node, (config) => config.replace(longDrain, ""));
    await node.call("node.reload");
  }
  await assertSameData(cluster.nodes);
}

async function drains(cluster: NamespaceCluster): Promise<void> {
  const old = await cluster.waitHealthy();
  await using running = await connect(targetOf(cluster));
  await running.query("BEGIN", limit);
  await running.query(`INSERT INTO ${tableName} VALUES (1)`, limit);
  const switched = old.xenon(switchover);
  await holdsConnections(old);
  const connecting = connect(targetOf(cluster));
  const held = ["nft", "list", "set", "inet", `xenon_moved_${cluster.vip}`, "held"];
  await waitFor(async () => (await old.host.run(held, limit)).stdoutTail.includes(". 3306"));
  await running.query("COMMIT", limit);
  await using waited = await connecting;
  await waited.query(`INSERT INTO ${tableName} VALUES (2)`, limit);
  outputOf(await switched);
  assert.notEqual(await serverBehind(waited), await serverIdOf(old));
}

/** These sessions use the host's own address, so only the agent can close them. */
async function closesTheRest(cluster: NamespaceCluster): Promise<void> {
  const old = await cluster.waitHealthy();
  await using idle = await connect(targetOf(cluster, old));
  await idle.query("BEGIN", limit);
  await idle.query(`INSERT INTO ${tableName} VALUES (3)`, limit);
  await using reader = await connect(targetOf(cluster, old));
  const read = assert.rejects(
    reader.query("/* report */ SELECT SLEEP(60)", { deadlineMs: 90_000 }),
    { kind: "lost" },
  );
  outputOf(await old.xenon(switchover));
  assert.equal(await sessionCount(cluster, old), 0);
  await read;
  await assert.rejects(idle.query("COMMIT", limit), { kind: "lost" });

  // A pool whose host name has not moved yet reconnects to the former primary.
  await using late = await connect(targetOf(cluster, old));
  await using replicaReader = await connect(targetOf(cluster, old));
  await assert.rejects(late.query(`INSERT INTO ${tableName} VALUES (3)`, limit), /read-only/);
  await waitFor(() => isClosed(late));
  assert.equal(await serverBehind(replicaReader), await serverIdOf(old));
}

async function sparesProcedure(cluster: NamespaceCluster): Promise<void> {
  const old = await cluster.waitHealthy();
  await using admin = await old.root();
  const body = `BEGIN INSERT INTO ${tableName} VALUES (4); DO GET_LOCK('reply', 90); END`;
  await admin.query(`CREATE PROCEDURE xenon_demo.slow() ${body}`, limit);
  await admin.query(`GRANT EXECUTE ON xenon_demo.* TO ${cluster.account.user}`, limit);
  await admin.query("DO GET_LOCK('reply', 0)", limit);
  await using caller = await connect(targetOf(cluster));
  const called = caller.query("CALL xenon_demo.slow()", { deadlineMs: 90_000 });
  called.catch(() => {});
  await using idle = await connect(targetOf(cluster, old));
  // xenon refuses, rather than cut off the reply to the commit.
  const refused = await old.xenon(switchover);
  await admin.query("DO RELEASE_LOCK('reply')", limit);
  assertSafe(await called.then(() => true, () => false), "A committed write got an error");
  assert.ok(!succeeded(refused));
  assert.match(refused.stderrTail, /may have committed.*KILL \d+/s);
  assert.equal(await cluster.waitHealthy(), old);
  await using next = await connect(targetOf(cluster));
  await next.query(`INSERT INTO ${tableName} VALUES (5)`, limit);
  await idle.query(`INSERT INTO ${tableName} VALUES (7)`, limit);
}

async function sparesXa(cluster: NamespaceCluster): Promise<void> {
  const old = await cluster.waitHealthy();
  await using xa = await connect(targetOf(cluster, old));
  for (const sql of ["XA START 'x'", `INSERT INTO ${tableName} VALUES (8)`, "XA END 'x'"]) {
    await xa.query(sql, limit);
  }
  const switched = old.xenon(switchover);
  await holdsConnections(old);
  await xa.query("XA PREPARE 'x'", limit);
  assert.match((await switched).stderrTail, /prepared XA transaction is pending/);
  await xa.query("XA COMMIT 'x'", limit);
  assert.equal(await cluster.waitHealthy(), old);
}

async function failsOver(cluster: NamespaceCluster): Promise<void> {
  const old = await cluster.waitHealthy();
  await using admin = await old.root();
  await using locker = await connect(targetOf(cluster, old));
  await locker.query("DO GET_LOCK('job', 0)", limit);
  await admin.query("SET GLOBAL super_read_only = ON", limit).catch(() => {});
  await cluster.waitForPrimary({ except: old });
  await cluster.waitHealthy();
  assert.equal(await sessionCount(cluster, old), 0);

  const second = await cluster.waitHealthy();
  await using _idle = await connect(targetOf(cluster, second));
  second.signalAgent("SIGKILL");
  await cluster.waitForPrimary({ except: second });
  await second.startAgent();
  await cluster.waitHealthy();
  assert.equal(await sessionCount(cluster, second), 0);
  await using late = await connect(targetOf(cluster, second));
  await assert.rejects(late.query(`INSERT INTO ${tableName} VALUES (6)`, limit), /read-only/);
  await waitFor(() => isClosed(late));
}

async function losesHost(cluster: NamespaceCluster): Promise<void> {
  await using proxy = await haproxyOnClient(cluster);
  const old = await cluster.waitHealthy();
  await using idle = await connect(proxy.target);
  await using load = mysql2Load(proxy.target);
  await written(load);
  await old.losePower();
  await cluster.waitForPrimary({ except: old });
  await written(load);
  await waitFor(() => isClosed(idle));
  await old.returnPower();
}

function targetOf(cluster: NamespaceCluster, node?: NamespaceNode): Target {
  return { ...cluster.account, host: node?.host.address ?? cluster.vip, port: 3306 };
}

function isClosed(connection: Connection): Promise<true | null> {
  return Promise.resolve(!connection.usable || null);
}

async function sessionCount(cluster: NamespaceCluster, node: NamespaceNode): Promise<number> {
  await using admin = await node.root();
  const rows = await admin.query("SHOW PROCESSLIST", limit);
  return rows.filter((row) => row["User"] === cluster.account.user && row["Command"] !== "Killed")
    .length;
}

async function disconnects(test: Deno.TestContext, cluster: NamespaceCluster): Promise<void> {
  const before = await cluster.waitHealthy();
  const connectTo = (host: string) =>
    Connection.connect({ ...cluster.account, host, port: mysqlPort, connectMs: defaultDeadlineMs });
  await using idle = await connectTo(cluster.vip);
  await using direct = await connectTo(before.host.address);
  const waiting = await Promise.all(Array.from({ length: 20 }, () => connectTo(cluster.vip)));
  const ends = waiting.map(errorOfSleep);
  const directEnd = errorOfSleep(direct);

  const next = cluster.nodes.find((node) => node !== before);
  assert.ok(next !== undefined);
  const result = await next.xenon(["cluster", "switchover", "--yes", "--to", next.id]);
  assert.ok(succeeded(result), describeResult(result));

  await test.step("a client that waits for a response gets an error", async () => {
    for (const error of await Promise.all(ends)) {
      assert.ok(error instanceof DatabaseError && error.kind === "lost", String(error));
    }
  });
  await test.step("an idle client gets an error with its next statement", async () => {
    await assert.rejects(
      idle.query("SELECT 1", longLimit),
      (error: DatabaseError) => error.kind === "lost",
    );
  });
  await test.step("a client of the host's own address is disconnected too", async () => {
    const error = await directEnd;
    assert.ok(error instanceof DatabaseError && error.kind === "lost", String(error));
  });
}

/** After a switchover back, such a socket would keep a connection with the same ports from being reset. */
async function leavesNoSocket(cluster: NamespaceCluster): Promise<void> {
  const former = await cluster.waitHealthy();
  const pool = await openConnections(
    { ...cluster.account, host: cluster.vip, port: mysqlPort },
    400,
  );
  const idle = "SELECT COUNT(*) AS n FROM information_schema.PROCESSLIST " +
    `WHERE USER = '${cluster.account.user}' AND TIME > 2`;
  await cluster.waitFor(async () => Number((await former.sql(idle))[0]?.["n"]) >= pool.length);
  await former.xenonOk("cluster", "switchover", "--yes");
  await Promise.all(pool.map(({ closed }) => closed));
  const sockets = ["ss", "-Hnt", "state", "established", "state", "fin-wait-1", "src", cluster.vip];
  // A closed socket would expire by itself after about 100 s.
  await waitFor(
    async () => (await former.host.run(sockets, longLimit)).stdoutTail === "",
    "sockets remain",
    30_000,
  );
}

async function outlivesAgent(cluster: NamespaceCluster): Promise<void> {
  const leader = await cluster.waitHealthy();
  const place = { host: cluster.vip, port: mysqlPort, connectMs: defaultDeadlineMs };
  await using client = await Connection.connect({ ...cluster.account, ...place });
  const write = () =>
    client.change(`INSERT INTO ${tableName} VALUES (?)`, {
      ...longLimit,
      values: [cluster.ledger.draw()],
    });
  await write();
  await leader.xenonOk("cluster", "pause", "--for", "10m");
  // The first signal follows the command immediately, as in a script.
  for (const signal of ["SIGTERM", "SIGKILL"] as const) {
    leader.signalAgent(signal);
    await pause(withoutAgentMs);
    await write();
    await leader.startAgent();
    assert.equal(await cluster.waitForPrimary(), leader);
    await pause(withoutAgentMs);
    await write();
  }
  await leader.xenonOk("cluster", "resume");
  // The address keeps the long lifetime of the pause until its next renewal.
  await cluster.waitFor(async () => {
    const listed = await leader.host.run(
      ["ip", "-o", "addr", "show", "to", cluster.vip],
      longLimit,
    );
    return /valid_lft [12]sec/.test(listed.stdoutTail);
  });
}

/** The server keeps running, and its direct clients commit until the election. */
async function losesAgent(cluster: NamespaceCluster): Promise<void> {
  const former = await cluster.waitHealthy();
  await cluster.startWorkload({ endpoint: `${former.host.address}:${mysqlPort}`, everyMs: 50 })
    .waitForWrites();
  former.signalAgent("SIGKILL");
  await cluster.waitFor(async () => !await former.host.has(cluster.vip));
  const expiredAt = performance.now();
  const next = await cluster.waitForPrimary({ except: former });
  assert.ok(await next.host.has(cluster.vip));
  const absentMs = performance.now() - expiredAt;
  const { changes } = JSON.parse((await next.xenon(["history", "-o", "json"])).stdoutTail);
  const reportedMs = changes[0].writesAway.ms;
  assert.ok(Math.abs(reportedMs - absentMs) < 2_000, `${reportedMs} ms instead of ${absentMs}`);
}
