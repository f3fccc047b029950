/** Debian's HAProxy with the output of `xenon config haproxy`, in front of a real cluster. */
import assert from "node:assert/strict";
import { mysql2Load, type Target } from "../../../bench/clients/loads.ts";
import { poll } from "../../../lab/lab.ts";
import { tableName } from "../../../lab/workload.ts";
import { whyMissing } from "../../programs.ts";
import {
  ambiguousCommits,
  connect,
  haproxyOnClient,
  limit,
  outputOf,
  patienceMs,
  primaryOf,
  reaches,
  serverBehind,
  serverIdOf,
  switchesUnderLoad,
  switchOver,
  written,
} from "./clients_lab.ts";
import { testWithHosts } from "../support/hosts.ts";
import { HostsLab } from "../support/hosts_lab.ts";
import type { HostNode } from "../support/hosts_lab_node.ts";

interface Stage {
  readonly lab: HostsLab;
  readonly write: Target;
  readonly read: Target;
}

await testWithHosts("applications connect through HAProxy", async (test) => {
  const moreConfig = () => '[clients]\nkeep-users = "exporter"\ndrain-timeout = 2000\n';
  await using lab = await HostsLab.open(3, {
    ownDisks: false,
    vip: false,
    timing: "patient",
    moreConfig,
  });
  await using proxy = await haproxyOnClient(lab);
  const write = proxy.target;
  const stage = { lab, write, read: { ...write, port: 3307 } };
  await test.step("reads go to replicas, or else to the primary", () => routesReads(stage));
  await test.step("a switchover drains the primary", () => drains(stage));
  await test.step("no committed write gets an error", () => switchesUnderLoad(lab, write, 1));
  await test.step("restarting an agent ends no session", () => restartsAgents(stage));
  await test.step("a pool writes again after a crash", () => survivesCrash(stage));
}, whyMissing("haproxy"));

async function routesReads({ lab, write, read }: Stage): Promise<void> {
  const primary = await primaryOf(lab);
  const replicas = lab.nodes.filter((node) => node !== primary);
  await reaches(write, [await serverIdOf(primary)]);
  await reaches(read, await Promise.all(replicas.map(serverIdOf)));
  await answers(primary, "/reader", 503);
  // The lock blocks the appliers, so the replicas lag while their threads run.
  const locks = await Promise.all(replicas.map((node) => node.root(limit.deadlineMs)));
  for (const lock of locks) await lock.query(`LOCK TABLES ${tableName} READ`, limit);
  await using writer = await connect(write);
  await writer.query(`INSERT INTO ${tableName} VALUES (1)`, limit);
  await reaches(read, [await serverIdOf(primary)]);
  await answers(primary, "/reader?max-lag=2", 200);
  for (const node of replicas) {
    await answers(node, "/reader?max-lag=2", 503);
    await answers(node, "/replica?max-lag=600", 200);
  }
  await Promise.all(locks.map((lock) => lock.close()));
  await reaches(read, await Promise.all(replicas.map(serverIdOf)));
}

async function drains({ lab, write }: Stage): Promise<void> {
  const old = await primaryOf(lab);
  const oldId = await serverIdOf(old);
  await using admin = await old.root(limit.deadlineMs);
  await admin.query(`CREATE USER exporter IDENTIFIED BY '${write.password}'`, limit);
  await using exporter = await connect({ ...write, user: "exporter" });
  await using locker = await connect(write);
  await locker.query("DO GET_LOCK('job', 0)", limit);
  await using running = await connect(write);
  await running.query("BEGIN", limit);
  await running.query(`INSERT INTO ${tableName} VALUES (2)`, limit);

  const switched = switchOver(old);
  // HAProxy has been told once the agent looks for open transactions.
  const draining = await poll(patienceMs, async () => {
    const sql = "SELECT 1 FROM performance_schema.events_statements_history " +
      "WHERE SQL_TEXT LIKE 'SELECT t.PROCESSLIST_ID AS Id%events_transactions_current%'";
    return (await admin.query(sql, limit)).length > 0 || null;
  });
  assert.ok(draining, "the agent waits for the open transaction");
  const connecting = connect(write);
  const checks = await Promise.all(
    ["/primary?drain", "/primary"].map((path) => statusOf(old, path)),
  );
  assert.deepEqual(checks, [503, 200], "the server takes no new clients, but is still writable");
  await running.query("COMMIT", limit);
  await using waited = await connecting;
  await waited.query(`INSERT INTO ${tableName} VALUES (3)`, limit);
  assert.notEqual(await serverBehind(waited), oldId);
  await switched;

  assert.equal(await statusOf(old, "/primary"), 503);
  assert.equal(await serverBehind(exporter), oldId);
  await assert.rejects(serverBehind(locker));
  await assert.rejects(serverBehind(running));
  const [lock] = await admin.query("SELECT IS_FREE_LOCK('job') AS free", limit);
  assert.equal(Number(lock?.["free"]), 1);
}

async function restartsAgents({ lab, write, read }: Stage): Promise<void> {
  const primary = await primaryOf(lab);
  const replicas = lab.nodes.filter((node) => node !== primary);
  await reaches(read, await Promise.all(replicas.map(serverIdOf)));
  await using writer = await connect(write);
  await using reader = await connect(read);
  const readerId = await serverBehind(reader);
  const ids = await Promise.all(replicas.map(serverIdOf));
  outputOf(await primary.xenon(["cluster", "pause", "--for", "10m"], patienceMs));
  for (const node of [replicas[ids.indexOf(readerId)] as HostNode, primary]) {
    node.signalAgent("SIGTERM");
    assert.ok(await node.agentGone());
    await node.startAgent();
    assert.equal(await primaryOf(lab), primary);
  }
  await writer.query(`INSERT INTO ${tableName} VALUES (4)`, limit);
  assert.equal(await serverBehind(reader), readerId);
  outputOf(await primary.xenon(["cluster", "resume"], patienceMs));
}

async function survivesCrash({ lab, write }: Stage): Promise<void> {
  const old = await primaryOf(lab);
  const load = mysql2Load(write);
  try {
    await written(load);
    await old.signalServer("SIGKILL");
    await lab.leader(patienceMs, old);
    await written(load);
  } finally {
    await load[Symbol.asyncDispose]();
  }
  await ambiguousCommits(await lab.leader(patienceMs, old), load.results);
}

async function statusOf(node: HostNode, path: string): Promise<number> {
  const signal = AbortSignal.timeout(limit.deadlineMs);
  return (await fetch(`http://${node.id}${path}`, { method: "HEAD", signal })).status;
}

async function answers(node: HostNode, path: string, status: number): Promise<void> {
  const found = await poll(patienceMs, async () => await statusOf(node, path) === status || null);
  assert.ok(found, `${node.id}${path} does not answer ${status}`);
}
