/** Replicas that share one replication account move to one account per member. */
import { Connection } from "../../../mysql/client/client.ts";
import assert from "node:assert/strict";
import { waitFor } from "../../../sandbox/wait.ts";
import type { ServerFacts } from "../../../mysql/facts/facts.ts";
import { replicationAccount } from "../../../mysql/accounts/replication_account.ts";
import { DatabaseNode } from "../support/database_node.ts";
import { LabServer } from "../support/lab.ts";

const quick = { deadlineMs: 20_000 } as const;
const endless = { signal: new AbortController().signal, isElectedProcess: () => true };
const clusterUuid = "c1c1c1c1-0000-4000-8000-000000000001";
const shared = "repl";

Deno.test("replicas move from the shared account to their own, and unused accounts are locked", async (test) => {
  const labs = await Promise.all([1, 2, 3].map((id) => LabServer.start(id)));
  await using a = new DatabaseNode(labs[0]!);
  await using b = new DatabaseNode(labs[1]!);
  await using c = new DatabaseNode(labs[2]!);
  for (const node of [a, b, c]) await node.database.prepare();
  const members = [a, b, c].map(({ replica }) => replica);
  const userOf = (node: DatabaseNode) => replicationAccount(shared, node.replica);

  await test.step("the replicas begin on the shared account", async () => {
    const promotion = {
      clusterUuid,
      term: 1,
      k: 0,
      promised: "",
      replicas: members,
      progress: () => {},
    };
    await a.database.promote(promotion, endless);
    await using root = await a.client();
    await root.query("CREATE USER IF NOT EXISTS repl@'%' IDENTIFIED BY 'geheim''1'", quick);
    await root.query("GRANT REPLICATION SLAVE ON *.* TO repl@'%'", quick);
    for (const node of [b, c]) {
      await node.followUntilSettled(a);
      await useSharedAccount(node);
      await reads(node, shared);
    }
  });

  await test.step("a replica switches to its own account", async () => {
    const upkeep = { clusterUuid, term: 1, k: 0, replicas: members };
    await a.database.reconcilePrimary(upkeep, await a.facts());
    assert.ok((await a.database.reconcilePrimary(upkeep, await a.facts())).settled);
    await usableOn(b, userOf(b));
    await b.followUntilSettled(a);
    await reads(b, userOf(b));
  });

  await test.step("a removal keeps an account of that name with another password, and its sessions", async () => {
    await using root = await a.client();
    await b.until("it acknowledges", (seen) => seen.semiSyncReplica.status);
    await using rootOfC = await c.client();
    await rootOfC.query("STOP REPLICA IO_THREAD", quick);
    const dumps = `SELECT ID AS id FROM information_schema.PROCESSLIST WHERE USER = '${shared}'`;
    for (const { id } of await root.query(dumps, quick)) await root.query(`KILL ${id}`, quick);
    await waitFor(async () => (await root.query(dumps, quick)).length === 0);
    await root.query("ALTER USER repl@'%' IDENTIFIED BY 'operator'", quick);
    const { port } = labs[0]!.sandbox;
    const login = { host: "127.0.0.1", port, user: shared, password: "operator", connectMs: 5_000 };
    await using program = await Connection.connect(login);
    const revoked = { replica: { id: "gone:8801", since: 0 }, staying: [b.replica] };
    await a.database.setWaitCount({ k: 1, revoked }, endless);
    await program.query("SELECT 1", quick);
    await using _again = await Connection.connect(login);
    await root.query("ALTER USER repl@'%' IDENTIFIED BY 'geheim''1'", quick);
    await rootOfC.query("START REPLICA IO_THREAD", quick);
    await reads(c, shared);
  });

  await test.step("a removal waits for replicas on the shared account, then locks both accounts", async () => {
    const revoked = { replica: c.replica, staying: [b.replica] };
    await b.until("it acknowledges", (seen) => seen.semiSyncReplica.status);
    await a.database.reconcilePrimary(
      { clusterUuid, term: 1, k: 1, replicas: members },
      await a.facts(),
    );
    const { serverUuid } = await b.facts();
    const theirs = await a.database.administration.readers();
    const ofB = theirs.find((one) => one.serverUuid === serverUuid);
    assert.deepEqual([ofB?.user, ofB?.ofCluster], [userOf(b), true], JSON.stringify(theirs));
    const stranger = { replica: b.replica, staying: [c.replica] };
    await assert.rejects(
      a.database.setWaitCount({ k: 1, revoked: stranger }, endless),
      /"repl"/,
    );
    await a.database.setWaitCount({ k: 1, revoked }, endless);
    await c.until("it is refused", (seen) => seen.replication?.receiverErrorNumber === 3118);
    await using root = await a.client();
    const sql =
      "SELECT User AS user FROM mysql.user WHERE account_locked = 'Y' AND User LIKE 'repl%'";
    const rows = await root.query(sql, quick);
    assert.deepEqual(rows.map((row) => row["user"]).sort(), [shared, userOf(c)].sort());
    assert.equal((await a.facts()).semiSyncSource.clients, 1);
  });
});

async function useSharedAccount(node: DatabaseNode): Promise<void> {
  await using root = await node.client();
  await root.query("STOP REPLICA IO_THREAD", quick);
  await root.query(`CHANGE REPLICATION SOURCE TO SOURCE_USER = '${shared}'`, quick);
  await root.query("START REPLICA IO_THREAD", quick);
}

async function reads(node: DatabaseNode, user: string): Promise<void> {
  const isSo = ({ replication }: ServerFacts) =>
    replication?.user === user && replication.receiver === "running";
  await node.until(`it reads as ${user}`, isSo);
}

async function usableOn(node: DatabaseNode, user: string): Promise<void> {
  await using root = await node.client();
  const sql = `SELECT COUNT(*) AS n FROM mysql.user WHERE User = '${user}'`;
  const came = async () => Number((await root.query(sql, quick))[0]?.["n"]) > 0 || null;
  await waitFor(came, () => `${user} never connected`);
}

Deno.test("a new member gets its account from a leader that never takes writes", async () => {
  await using a = new DatabaseNode(await LabServer.start(1));
  await a.database.prepare();
  const added = { ...a.replica, since: 2 };
  const user = replicationAccount(shared, added);
  const replicas = [a.replica];
  const request = {
    clusterUuid,
    term: 1,
    k: 0,
    promised: "",
    staysReadOnly: true,
    progress: () => {},
  };
  await a.database.promote({ ...request, replicas }, endless);
  await using root = await a.client();
  const sql = `SELECT User AS user FROM mysql.user WHERE User = '${user}'`;
  assert.deepEqual(await root.query(sql, quick), []);
  const upkeep = {
    clusterUuid,
    term: 1,
    k: 0,
    replicas: [...replicas, added],
    staysReadOnly: true,
  };
  const { settled, reason } = await a.database.reconcilePrimary(upkeep, await a.facts());
  assert.deepEqual([settled, reason], [true, null]);
  assert.equal((await root.query(sql, quick)).length, 1);
  assert.ok((await a.facts()).readOnly);
});
