/** Changed passwords and login rules, and blocked logins, do not break a change of the primary. */
import assert from "node:assert/strict";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { pause } from "../../../lib/real_clock.ts";
import { runSteps, type Scene } from "../remedies/steps.ts";
import { deadlockWithoutSuccessor, deadlockWithSuccessor } from "./login_deadlock.ts";

const password = "an entirely new one";

Deno.test("a cluster changes its primary although logins are changed or blocked", async (test) => {
  await using cluster = await startCluster();
  await runSteps(test, cluster, {
    "a new replication password survives every leader change": changeReplicationPassword,
    "a login deadlock ends if no replica can become the primary": deadlockWithoutSuccessor,
    "insecure connections are forbidden before a failover": forbidInsecureConnections,
    "the agent's password is changed, and its file is corrected without a restart":
      changeAgentPassword,
  });
  // The former primary may need a rebuild afterwards.
  await test.step("replicas that disconnect during a CREATE USER cause a failover", () =>
    deadlockWithSuccessor(cluster));
});

/** The agents are restarted one after the other, the leader's last. */
async function changeReplicationPassword({ cluster, primary, replicas }: Scene): Promise<void> {
  cluster.writeSecret("replication.password", password);
  for (const node of replicas) {
    await node.stopAgent("SIGTERM");
    await node.startAgent();
    await cluster.waitHealthy();
  }
  await primary.stopAgent("SIGTERM");
  await cluster.waitForPrimary({ except: primary });
  await primary.startAgent();
  await cluster.waitHealthy();

  for (const node of [...replicas, primary]) {
    if (await cluster.primary() === node) continue;
    await node.xenonOk("raft", "trytoleader");
    await cluster.waitHealthy();
    assert.equal(await cluster.primary(), node);
  }
}

async function forbidInsecureConnections({ cluster }: Scene): Promise<void> {
  for (const node of cluster.nodes) await node.sql("SET PERSIST require_secure_transport = ON");
  await failOver(cluster);
  for (const node of cluster.nodes) {
    const [row] = await node.sql("SHOW REPLICA STATUS");
    if (row !== undefined) assert.equal(row.Source_SSL_Allowed, "Yes");
  }
  for (const node of cluster.nodes) await node.sql("SET PERSIST require_secure_transport = OFF");
}

/** Too many wrong passwords would lock the account. */
async function changeAgentPassword({ cluster, primary, replica }: Scene): Promise<void> {
  const process = await replica.serverProcess();
  const policy = "FAILED_LOGIN_ATTEMPTS 4 PASSWORD_LOCK_TIME 1";
  await primary.sql(`ALTER USER root@localhost IDENTIFIED BY '${password}' ${policy}`);
  for (const { sandbox } of cluster.nodes) Object.assign(sandbox, { rootPassword: password });
  // New logins fail everywhere while existing sessions still work.
  const named = (node: ClusterNode) =>
    cluster.waitFor(async () => {
      const warnings = (await node.status())?.troubles ?? [];
      return warnings.some(({ name }) => name === "agent_login_failed");
    });
  await Promise.all(cluster.nodes.map(named));
  assert.equal((await cluster.primary())?.id, primary.id);
  await replica.stopAgent("SIGKILL");
  await replica.startAgent();
  await cluster.waitFor(async () => /1045/.test((await replica.status())?.sentence ?? ""));
  // Long enough for repeated logins to lock the account, and for the agent to kill the server.
  await pause(6_000);
  assert.deepEqual(await replica.serverProcess(), process, "the server is not killed");
  assert.equal((await replica.sql("SELECT 1")).length, 1, "the account is not locked");

  cluster.writeSecret("root.password", password);
  await cluster.waitHealthy();
  const next = await failOver(cluster);
  await next.sql("ALTER USER root@localhost FAILED_LOGIN_ATTEMPTS 0 PASSWORD_LOCK_TIME 0");
}

/** Returns the new primary. */
async function failOver(cluster: Cluster): Promise<ClusterNode> {
  const former = await cluster.waitForPrimary();
  await former.signalServer("SIGKILL");
  await cluster.waitForPrimary({ except: former });
  return await cluster.waitHealthy();
}
