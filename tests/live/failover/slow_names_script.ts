/**
 * Two servers that resolve client host names, as MySQL does by default, while DNS does not respond.
 * Runs in its own network; see slow_names_test.ts.
 */
import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { waitFor } from "../../../sandbox/wait.ts";
import { cacheDirectory, findMysqld } from "../../lab/checkout.ts";
import { MysqlDatabase } from "../../../mysql/database.ts";
import type { ServerFacts } from "../../../mysql/facts/facts.ts";
import {
  connectAsRoot,
  createSandbox,
  removeSandbox,
  type Sandbox,
  startSandbox,
} from "../../../sandbox/sandbox.ts";
import { members } from "../../fakes/member_transports.ts";

const patienceMs = 60_000;
const quick = { deadlineMs: patienceMs };
/** An agent that connects over TCP, so that its host name is resolved. */
const visitor = [
  "SET GLOBAL super_read_only = OFF",
  "SET sql_log_bin = 0",
  "CREATE USER root@'%'",
  "GRANT ALL ON *.* TO root@'%' WITH GRANT OPTION",
  "SET GLOBAL super_read_only = ON",
];
const never = new AbortController();
const scope = { signal: never.signal, isElectedProcess: () => true };

const silent = createSocket("udp4");
await new Promise<void>((resolve) => silent.bind(53, "127.0.0.53", resolve));
await using servers = new AsyncDisposableStack();
const [source, replica] = await Promise.all([start(1), start(2)]);
const names = [1, 2].map((number) => ({ id: `10.77.0.${number}:8801`, since: 0 }));
await checkLooks();
await checkReceiver();
await servers.disposeAsync();
silent.close();

async function start(number: number): Promise<Sandbox> {
  const sandbox = await createSandbox({
    mysqld: await findMysqld(),
    directory: Deno.makeTempDirSync({ prefix: "xenon-lab-" }),
    cacheDirectory,
    serverId: number,
    port: 3306,
    bindAddress: `10.77.0.${number}`,
  });
  servers.defer(() => removeSandbox(sandbox));
  await startSandbox(sandbox, { deadlineMs: patienceMs });
  await using root = await connectAsRoot(sandbox, patienceMs);
  for (const sql of visitor) await root.query(sql, quick);
  return sandbox;
}

function agentOf(sandbox: Sandbox, bySocket: boolean): MysqlDatabase {
  const place = bySocket ? { socketPath: sandbox.socket } : { host: sandbox.bindAddress };
  const database = new MysqlDatabase({
    endpoint: { user: "root", password: "", ...place },
    replication: { user: "repl", password: "secret", members },
    leaderSysvars: { settings: [], statements: [], dropped: [] },
    followerSysvars: { settings: [], statements: [], dropped: [] },
    connectMs: 500,
    statementMs: 10_000,
    fenceMs: 10_000,
    now: () => performance.now(),
  });
  return servers.use(database);
}

/** An agent waits for its first login, however long it takes, and then works normally. */
async function checkLooks(): Promise<void> {
  const agent = agentOf(replica, false);
  const reasons = new Set<string>();
  const startedAt = performance.now();
  for (;;) {
    const look = await agent.poll(1_000);
    if (look.kind === "seen") break;
    reasons.add(look.reason);
    assert.ok(performance.now() - startedAt < patienceMs, look.message);
  }
  assert.deepEqual([...reasons], ["loggingIn"]);
  assert.ok(performance.now() - startedAt > 5_000, "DNS was queried");
}

/** A receiver connects despite a short network timeout, and its source sees the pending login. */
async function checkReceiver(): Promise<void> {
  const leader = agentOf(source, true);
  const follower = agentOf(replica, true);
  const promotion = {
    clusterUuid: crypto.randomUUID(),
    term: 1,
    k: 0,
    promised: "",
    replicas: names,
    progress: () => {},
  };
  await until(leader, () => true);
  await leader.promote(promotion, scope);
  await until(follower, () => true);
  await follower.prepare();
  const [, own = { id: "", since: 0 }] = names;
  const request = { source: { host: "10.77.0.1", port: 3306 }, acknowledge: true, replica: own };
  const follows = async (facts: ServerFacts) => {
    await follower.follow(request, facts);
    return facts.replication?.receiver === "running";
  };
  await until(follower, follows);

  await using client = await connectAsRoot(source, patienceMs);
  await using receiver = await connectAsRoot(replica, patienceMs);
  await receiver.query("STOP REPLICA IO_THREAD", quick);
  await client.query("SET GLOBAL rpl_semi_sync_source_enabled = ON", quick);
  const committed = client.query("CREATE DATABASE shop", quick);
  await until(leader, ({ semiSyncSource }) => semiSyncSource.waitSessions > 0);
  await receiver.query("START REPLICA IO_THREAD", quick);
  // A poll returns the count of logins that an earlier one requested.
  await waitFor(async () => {
    const result = await leader.poll(patienceMs);
    return result.kind === "seen" && result.replicasLoggingIn;
  });
  await committed;
}

async function until(
  database: MysqlDatabase,
  holds: (facts: ServerFacts) => boolean | Promise<boolean>,
): Promise<void> {
  await waitFor(async () => {
    const result = await database.poll(patienceMs);
    return result.kind === "seen" && await holds(result.facts);
  }, String(holds));
}
