/** A shutdown that bypasses xenon must not confirm commits that no replica has received. */
import assert from "node:assert/strict";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { assertSafe } from "../../../sandbox/safety.ts";
import { limit, type Scene, type Steps } from "../remedies/steps.ts";

export const shutdownSteps: Steps = {
  "a shutdown with stopped receivers confirms no commit": (scene) => shutDown(scene, {}),
  "nor does one with lost hosts": (scene) => shutDown(scene, { lost: true }),
  "nor one with stopped receivers in a pause": (scene) => shutDown(scene, { paused: true }),
  async "nor one after the agent's login over TCP was refused"(scene) {
    await scene.primary.xenonOk("cluster", "pause");
    await refuseTcpLogin(scene.primary);
    await shutDown(scene, { paused: true });
  },
};

async function shutDown(
  { cluster, primary, replicas }: Scene,
  { lost, paused }: { readonly lost?: true; readonly paused?: true },
): Promise<void> {
  const guards = async () =>
    (await primary.sql("SHOW PROCESSLIST")).filter((row) => row.Command === "Binlog Dump");
  await cluster.waitFor(async () => (await guards()).length === 0);
  if (paused) await primary.xenonOk("cluster", "pause");
  await Promise.all(
    replicas.map((one) => lost ? one.kill() : one.sql("STOP REPLICA IO_THREAD")),
  );
  const commits = Promise.allSettled(
    [1, 2, 3, 4].map(() => primary.sql("INSERT shop.t () VALUES ()")),
  );
  await cluster.waitFor(async () => (await guards()).length === 1);
  const { troubles } = await primary.waitForStatus(({ mysql }) => mysql.semiSync.clients === 0);
  assert.ok(troubles.every(({ name }) => name !== "outsider_acknowledges"));

  await (paused ? primary.signalServer("SIGTERM") : primary.sendShutdown());
  const confirmed = (await commits).filter(({ status }) => status === "fulfilled");
  assertSafe(confirmed.length === 0, `${confirmed.length} commits were confirmed`);

  await Promise.all(
    replicas.map((one) => lost ? one.startAgent() : one.xenonOk("mysql", "release")),
  );
  if (paused) await primary.xenonOk("cluster", "resume");
  await cluster.waitHealthy();
  assert.match(await primary.xenonOk("history"), /was\s+shut\s+down/);
}

/** This also happens by chance, when MySQL starts to listen between the agent's two attempts. */
async function refuseTcpLogin(node: ClusterNode): Promise<void> {
  await using root = await node.root();
  const { socket } = node.sandbox;
  Deno.renameSync(socket, `${socket}.moved`);
  for (const { Id, User } of await root.query("SHOW PROCESSLIST", limit)) {
    if (User === "root" && Number(Id) !== root.id) await root.query(`KILL ${Id}`, limit);
  }
  await node.waitForStatus(({ sentence }) => /Access denied/.test(sentence));
  Deno.renameSync(`${socket}.moved`, socket);
  await node.waitForStatus(({ mysql }) => mysql.state === "ALIVE");
}
