/** What applications see when the primary changes, through the virtual IP and on separate hosts. */
import assert from "node:assert/strict";
import { mysql2Load, type Target } from "../../../bench/clients/loads.ts";
import { poll } from "../../../lab/lab.ts";
import { tableName } from "../../../lab/workload.ts";
import { succeeded } from "../../../lib/process.ts";
import type { Connection } from "../../../mysql/client/client.ts";
import { whyMissing } from "../../programs.ts";
import {
  connect,
  haproxyOnClient,
  limit,
  outputOf,
  patienceMs,
  primaryOf,
  serverBehind,
  serverIdOf,
  switchesUnderLoad,
  written,
} from "./clients_lab.ts";
import { testWithHosts } from "../support/hosts.ts";
import { HostsLab } from "../support/hosts_lab.ts";
import type { HostNode } from "../support/hosts_lab_node.ts";
import { assertSafe } from "../support/safety.ts";

const switchover = ["cluster", "switchover", "--yes"];

await testWithHosts("applications connect through the virtual IP", async (test) => {
  const moreConfig = () => "[clients]\ndrain-timeout = 2000\n";
  await using lab = await HostsLab.open(3, { ownDisks: false, moreConfig });
  await test.step("a transaction finishes and a new connection waits", () => drains(lab));
  await test.step("idle transactions and long reads are closed", () => closesTheRest(lab));
  await test.step("a procedure that has committed gets its reply", () => sparesProcedure(lab));
  await test.step("an XA transaction prepared in the drain can commit", () => sparesXa(lab));
  await test.step("no committed write gets an error", () =>
    switchesUnderLoad(lab, targetOf(lab), 3));
  await test.step("a failover closes the sessions of a running mysqld", () => failsOver(lab));
  await test.step("HAProxy closes the sessions of a dead host", () => losesHost(lab));
}, whyMissing("haproxy"));

async function drains(lab: HostsLab): Promise<void> {
  const old = await primaryOf(lab);
  await using running = await connect(targetOf(lab));
  await running.query("BEGIN", limit);
  await running.query(`INSERT INTO ${tableName} VALUES (1)`, limit);
  const switched = old.xenon(switchover, patienceMs);
  await holdsConnections(old);
  const connecting = connect(targetOf(lab));
  await running.query("COMMIT", limit);
  await using waited = await connecting;
  await waited.query(`INSERT INTO ${tableName} VALUES (2)`, limit);
  outputOf(await switched);
  assert.notEqual(await serverBehind(waited), await serverIdOf(old));
}

/** These sessions use the host's own address, so only the agent can close them. */
async function closesTheRest(lab: HostsLab): Promise<void> {
  const old = await primaryOf(lab);
  await using idle = await connect(targetOf(lab, old));
  await idle.query("BEGIN", limit);
  await idle.query(`INSERT INTO ${tableName} VALUES (3)`, limit);
  await using reader = await connect(targetOf(lab, old));
  const read = assert.rejects(
    reader.query("/* report */ SELECT SLEEP(60)", { deadlineMs: 90_000 }),
  );
  outputOf(await old.xenon(switchover, patienceMs));
  assert.equal(await sessionCount(lab, old), 0);
  await read;
  await assert.rejects(idle.query("COMMIT", limit));

  // A pool whose host name has not moved yet reconnects to the former primary.
  await using late = await connect(targetOf(lab, old));
  await using replicaReader = await connect(targetOf(lab, old));
  await assert.rejects(late.query(`INSERT INTO ${tableName} VALUES (3)`, limit), /read-only/);
  assert.ok(await poll(patienceMs, () => isClosed(late)));
  assert.equal(await serverBehind(replicaReader), await serverIdOf(old));
}

async function sparesProcedure(lab: HostsLab): Promise<void> {
  const old = await primaryOf(lab);
  await using admin = await old.root(limit.deadlineMs);
  const body = `BEGIN INSERT INTO ${tableName} VALUES (4); DO GET_LOCK('reply', 90); END`;
  await admin.query(`CREATE PROCEDURE xenon_demo.slow() ${body}`, limit);
  await admin.query(`GRANT EXECUTE ON xenon_demo.* TO ${lab.account.user}`, limit);
  await admin.query("DO GET_LOCK('reply', 0)", limit);
  await using caller = await connect(targetOf(lab));
  const called = caller.query("CALL xenon_demo.slow()", { deadlineMs: 90_000 });
  called.catch(() => {});
  await using idle = await connect(targetOf(lab, old));
  // xenon refuses, rather than cut off the reply to the commit.
  const refused = await old.xenon(switchover, patienceMs);
  await admin.query("DO RELEASE_LOCK('reply')", limit);
  assertSafe(await called.then(() => true, () => false), "A committed write got an error");
  assert.ok(!succeeded(refused));
  assert.match(refused.stderrTail, /may have committed.*KILL \d+/s);
  assert.equal(await primaryOf(lab), old);
  await using next = await connect(targetOf(lab));
  await next.query(`INSERT INTO ${tableName} VALUES (5)`, limit);
  await idle.query(`INSERT INTO ${tableName} VALUES (7)`, limit);
}

async function sparesXa(lab: HostsLab): Promise<void> {
  const old = await primaryOf(lab);
  await using xa = await connect(targetOf(lab, old));
  for (const sql of ["XA START 'x'", `INSERT INTO ${tableName} VALUES (8)`, "XA END 'x'"]) {
    await xa.query(sql, limit);
  }
  const switched = old.xenon(switchover, patienceMs);
  await holdsConnections(old);
  await xa.query("XA PREPARE 'x'", limit);
  assert.match((await switched).stderrTail, /prepared XA transaction is pending/);
  await xa.query("XA COMMIT 'x'", limit);
  assert.equal(await primaryOf(lab), old);
}

async function holdsConnections(node: HostNode): Promise<void> {
  const held = await poll(patienceMs, async () => {
    const { stdoutTail } = await node.host.run(["nft", "list", "ruleset"], limit);
    return stdoutTail.includes("drop") || null;
  });
  assert.ok(held);
}

async function failsOver(lab: HostsLab): Promise<void> {
  const old = await primaryOf(lab);
  await using admin = await old.root(limit.deadlineMs);
  await using locker = await connect(targetOf(lab, old));
  await locker.query("DO GET_LOCK('job', 0)", limit);
  await admin.query("SET GLOBAL super_read_only = ON", limit).catch(() => {});
  await lab.leader(patienceMs, old);
  await primaryOf(lab);
  assert.equal(await sessionCount(lab, old), 0);

  const second = await primaryOf(lab);
  await using _idle = await connect(targetOf(lab, second));
  second.signalAgent("SIGKILL");
  await lab.leader(patienceMs, second);
  await second.startAgent();
  await primaryOf(lab);
  assert.equal(await sessionCount(lab, second), 0);
  await using late = await connect(targetOf(lab, second));
  await assert.rejects(late.query(`INSERT INTO ${tableName} VALUES (6)`, limit), /read-only/);
  assert.ok(await poll(patienceMs, () => isClosed(late)));
}

async function losesHost(lab: HostsLab): Promise<void> {
  await using proxy = await haproxyOnClient(lab);
  const old = await primaryOf(lab);
  await using idle = await connect(proxy.target);
  await using load = mysql2Load(proxy.target);
  await written(load);
  await old.losePower();
  await lab.leader(patienceMs, old);
  await written(load);
  assert.ok(await poll(limit.deadlineMs, () => isClosed(idle)));
}

function targetOf(lab: HostsLab, node?: HostNode): Target {
  return { ...lab.account, host: node?.host.address ?? lab.address, port: 3306 };
}

function isClosed(connection: Connection): Promise<true | null> {
  return Promise.resolve(!connection.usable || null);
}

async function sessionCount(lab: HostsLab, node: HostNode): Promise<number> {
  await using admin = await node.root(limit.deadlineMs);
  const rows = await admin.query("SHOW PROCESSLIST", limit);
  return rows.filter((row) => row["User"] === lab.account.user && row["Command"] !== "Killed")
    .length;
}
