/** Commits on a primary that no replica receives. */
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import type { Connection } from "../../../mysql/client/client.ts";
import { killSessions } from "../../../mysql/client/kill.ts";
import { ownedOf } from "../../../mysql/facts/poll.ts";
import { count, ofSource, parse } from "../../../mysql/gtid.ts";

const patienceMs = 60_000;
const quick = { deadlineMs: 10_000 } as const;

/** Sessions whose commits wait forever, because the replicas are disconnected. */
export async function waitingCommits(
  node: ClusterNode,
  statements: readonly string[],
): Promise<AsyncDisposable & { readonly told: () => number }> {
  await using root = await node.root();
  const uuid = await uuidOf(node);
  let told = 0;
  const sessions = await Promise.all(statements.map(() => node.root()));
  await disconnectReplicas(node);
  for (const [index, sql] of statements.entries()) {
    // Usually the server exits before it responds.
    sessions[index]?.query(sql, { deadlineMs: patienceMs }).then(() => told++, () => {});
  }
  await waitFor(async () => {
    const [row] = await root.query("SELECT @@GLOBAL.gtid_owned AS owned", quick);
    const owned = parse(ownedOf(String(row?.["owned"])));
    // The agent's no-op commits wait too, under another UUID.
    return count(ofSource(owned, uuid)) >= statements.length;
  }, "all commits are waiting");
  // A commit gets its GTID before it is written. This statement waits for that write.
  await root.query("SHOW BINARY LOGS", quick);
  return {
    told: () => told,
    async [Symbol.asyncDispose]() {
      for (const session of sessions) session.destroy();
      await Promise.all(sessions.map((session: Connection) => session.closed));
    },
  };
}

/**
 * Locks the accounts of some or all replicas on this server only, and ends their sessions. A running
 * agent unlocks them after 4 s; `overridingAccounts` last longer.
 */
export async function disconnectReplicas(
  primary: ClusterNode,
  only?: readonly ClusterNode[],
): Promise<void> {
  const users = await (only ? Promise.all(only.map(sourceUserOf)) : replicationUsers(primary));
  await using root = await primary.root();
  await root.query("SET sql_log_bin = 0", quick);
  await root.query(`ALTER USER ${accountsOf(users)} ACCOUNT LOCK`, quick);
  await waitFor(async () => {
    const ids = (await root.query("SHOW PROCESSLIST", quick))
      .filter(({ User }) => users.includes(String(User))).map(({ Id }) => Number(Id));
    await killSessions(root, ids, quick);
    return ids.length === 0;
  }, "a replica is still connected");
}

export async function replicationAccounts(node: ClusterNode): Promise<string> {
  return accountsOf(await replicationUsers(node));
}

function accountsOf(users: readonly string[]): string {
  return users.map((user) => `'${user}'@'%'`).join(", ");
}

async function replicationUsers(node: ClusterNode): Promise<readonly string[]> {
  const rows = await node.sql(
    "SELECT DISTINCT user AS user FROM mysql.user WHERE user LIKE 'repl%'",
  );
  return rows.map(({ user }) => String(user));
}

async function sourceUserOf(replica: ClusterNode): Promise<string> {
  const [status] = await replica.sql("SHOW REPLICA STATUS");
  return String(status?.["Source_User"]);
}

export async function uuidOf(node: ClusterNode): Promise<string> {
  await using root = await node.root();
  const [row] = await root.query("SELECT @@server_uuid AS uuid", quick);
  return String(row?.["uuid"]);
}

/**
 * Accounts that take precedence over those of the replicas, whose host is "%". Unlike a change of those,
 * the agent leaves them in place.
 */
export async function overridingAccounts(node: ClusterNode): Promise<string> {
  return (await replicationAccounts(node)).replaceAll("@'%'", "@'_%'");
}
