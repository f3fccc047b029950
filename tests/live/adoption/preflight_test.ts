/**
 * Common host mistakes: one MySQL keeps the package's bind-address, and one host is a clone of
 * another. A bootstrap reports each before it changes anything.
 */
import assert from "node:assert/strict";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { NamespaceNode } from "../../lab/hosts/namespace_node.ts";
import { testWithHosts } from "../support/hosts.ts";
import { describeResult, type ProcessResult } from "../../../lib/process.ts";
import { naming } from "../support/reports.ts";

const uuid = "3e11fa47-71ca-11e1-9e33-c80aa9429562";

await testWithHosts(
  "a bootstrap changes nothing until every node reaches every other one",
  async (test) => {
    await using cluster = await startCluster({
      hosts: "namespace",
      bootstrap: false,
      editServer: misconfigure,
    });
    const [first, packaged, copy] = cluster.nodes;
    assert.ok(first !== undefined && packaged !== undefined && copy !== undefined);
    await cluster.startAgents();
    const ids = `${packaged.id},${copy.id}`;
    const add = (...words: string[]) => first.xenon(["cluster", "add", ...words]);

    await test.step("one auto.cnf and one server_id on two hosts", async () => {
      const said = refusal(await add(ids));
      assert.match(said, naming(first.id, copy.id, `server_uuid ${uuid}`));
      const file = `${copy.sandbox.dataDirectory}/auto.cnf`;
      assert.match(said, naming(copy.id, file));
      assert.match(said, naming(first.id, copy.id, "server_id 1:", "my.cnf"));
      copy.configureServer("server_id=3");
      Deno.removeSync(file);
      await restart(copy);
    });
    await test.step("the package's bind-address admits only local connections", async () => {
      const said = refusal(await add(ids));
      const error = `${packaged.id}: connect ECONNREFUSED ${packaged.host.address}:3306`;
      assert.match(said, naming(first.id, copy.id, error));
      const line = 'change "bind-address = 127.0.0.1" to "bind-address = *"';
      assert.match(said, naming(line, packaged.sandbox.myCnfPath, packaged.id));
    });
    await test.step("a cluster of one node is not created by accident", async () => {
      assert.match(refusal(await add(first.id)), /add --alone/);
    });
    await test.step("nothing was changed, and nothing is left behind", async () => {
      for (const node of cluster.nodes) {
        assert.equal((await node.status())?.cluster, null);
        assert.deepEqual(await trialAccounts(node), []);
      }
      packaged.configureServer("bind_address=*");
      await restart(packaged);
    });
    await test.step("the corrected nodes bootstrap a cluster", async () => {
      const result = await add(ids);
      assert.match(result.stdoutTail, /^Bootstrapped cluster /, describeResult(result));
      await cluster.waitForPrimary();
      for (const node of cluster.nodes) assert.deepEqual(await trialAccounts(node), []);
    });
  },
);

function refusal(result: ProcessResult): string {
  assert.deepEqual(result.ended, { how: "exit", code: 1 }, describeResult(result));
  assert.match(result.stderrTail, /Nothing was changed: /);
  return result.stderrTail;
}

/** Outside a cluster the agent does not restart a server that it found running. */
async function restart(node: NamespaceNode): Promise<void> {
  await node.signalServer("SIGTERM");
  assert.ok(await node.serverGone());
  await node.waitForStatus(({ mysql }) => mysql.state !== "ALIVE");
  await node.sandbox.server.start();
  await node.waitUntilReady();
}

function trialAccounts(node: NamespaceNode): Promise<readonly unknown[]> {
  return node.sql("SELECT User FROM mysql.user WHERE User LIKE 'xenon%trial%'");
}

/** The second server listens only on loopback, and the third is a copy of the first. */
function misconfigure(optionFile: string, { setup, sandbox }: ClusterNode): string {
  if (setup.number === 2) return `${optionFile}bind_address=127.0.0.1\n`;
  Deno.writeTextFileSync(`${sandbox.dataDirectory}/auto.cnf`, `[auto]\nserver-uuid=${uuid}\n`);
  return `${optionFile}server_id=1\n`;
}
