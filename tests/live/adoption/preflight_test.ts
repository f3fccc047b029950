/**
 * Common host mistakes: one MySQL keeps the package's bind-address, and one host is a clone of
 * another. A bootstrap reports each before it changes anything.
 */
import assert from "node:assert/strict";
import { poll } from "../../../lab/lab.ts";
import { describeResult, type ProcessResult } from "../../../lib/process.ts";
import { HostNetwork, testWithHosts } from "../support/hosts.ts";
import { HostNode } from "../support/hosts_lab_node.ts";
import { findMysqld, TemporaryDirectory } from "../support/lab.ts";

const commandMs = 40_000;
const upMs = 30_000;
const statementMs = 5_000;
const uuid = "3e11fa47-71ca-11e1-9e33-c80aa9429562";
const secrets = {
  root: "root password of this test",
  replication: "replica password of this test",
  rpc: "one secret for all of these nodes",
};

await testWithHosts(
  "a bootstrap changes nothing until every node reaches every other one",
  async (test) => {
    const network = await HostNetwork.open(3);
    using directory = new TemporaryDirectory();
    await using lab = new Hosts(network, { directory: directory.path, mysqld: await findMysqld() });
    const [first, packaged, copy] = lab.nodes;
    assert.ok(first !== undefined && packaged !== undefined && copy !== undefined);
    await lab.start({ packaged, copies: [first, copy] });
    const ids = `${packaged.id},${copy.id}`;
    const add = (...words: string[]) => first.xenon(["cluster", "add", ...words], commandMs);

    await test.step("one auto.cnf and one server_id on two hosts", async () => {
      const said = refusal(await add(ids));
      assert.match(said, new RegExp(`${first.id} and ${copy.id} both have server_uuid ${uuid}`));
      const file = `${copy.dataDirectory}/auto.cnf`;
      assert.ok(
        said.includes(`stop MySQL on ${copy.id}, delete ${file} and start MySQL again`),
        said,
      );
      assert.match(
        said,
        new RegExp(`${first.id} and ${copy.id} both have server_id 1: set a unique`),
      );
      copy.configureServer("server_id=3");
      Deno.removeSync(file);
      await restart(copy);
    });
    await test.step("the package's bind-address admits only local connections", async () => {
      const said = refusal(await add(ids));
      const who = `${first.id} and ${copy.id} cannot log in to MySQL on ${packaged.id}`;
      assert.ok(said.includes(`${who}: connect ECONNREFUSED ${packaged.host.address}:3306`), said);
      const line = 'change "bind-address = 127.0.0.1" to "bind-address = *"';
      assert.ok(said.includes(`${line} in ${packaged.optionFile} on ${packaged.id}`), said);
    });
    await test.step("a cluster of one node is not created by accident", async () => {
      assert.match(refusal(await add(first.id)), /would become a new cluster of its own.*--alone/);
    });
    await test.step("nothing was changed, and nothing is left behind", async () => {
      for (const node of lab.nodes) {
        assert.equal((await node.status())?.cluster, null);
        assert.deepEqual(await trialAccounts(node), []);
      }
      packaged.configureServer("bind_address=*");
      await restart(packaged);
    });
    await test.step("the corrected nodes bootstrap a cluster", async () => {
      const result = await add(ids);
      assert.match(result.stdoutTail, /^Bootstrapped cluster /, describeResult(result));
      const open = await poll(
        upMs,
        async () =>
          (await Promise.all(lab.nodes.map((node) => node.open()))).includes(true) || null,
      );
      assert.ok(open, "there is no primary");
      for (const node of lab.nodes) assert.deepEqual(await trialAccounts(node), []);
    });
  },
);

function refusal(result: ProcessResult): string {
  assert.deepEqual(result.ended, { how: "exit", code: 1 }, describeResult(result));
  assert.match(result.stderrTail, /Nothing was changed: /);
  return result.stderrTail;
}

/** Outside a cluster the agent does not restart a server that it found running. */
async function restart(node: HostNode): Promise<void> {
  await node.signalServer("SIGTERM");
  assert.ok(await node.serverGone());
  await node.startServer();
  await known(node);
}

/** Waits until the agent has polled its server. */
async function known(node: HostNode): Promise<void> {
  const seen = await poll(upMs, async () => {
    const sentence = (await node.status())?.sentence ?? "MySQL is unknown";
    return sentence.includes("MySQL is") ? null : true;
  });
  assert.ok(seen, node.lastWords());
}

async function trialAccounts(node: HostNode): Promise<readonly unknown[]> {
  await using connection = await node.root(statementMs);
  const sql = "SELECT User FROM mysql.user WHERE User LIKE 'xenon%trial%'";
  return await connection.query(sql, { deadlineMs: statementMs });
}

interface Place {
  readonly directory: string;
  readonly mysqld: string;
}

/** Three hosts that belong to no cluster. */
class Hosts implements AsyncDisposable {
  readonly nodes: readonly HostNode[];
  readonly #network: HostNetwork;

  constructor(network: HostNetwork, { directory, mysqld }: Place) {
    this.#network = network;
    for (const [name, secret] of Object.entries(secrets)) {
      Deno.writeTextFileSync(`${directory}/${name}.secret`, `${secret}\n`, { mode: 0o600 });
    }
    this.nodes = network.hosts.map((host, index) => {
      const address = network.virtual.four;
      const own = { host, number: index + 1, disk: null, address };
      return new HostNode({ ...own, directory, mysqld, rootPassword: secrets.root });
    });
  }

  async start(
    { packaged, copies }: { readonly packaged: HostNode; readonly copies: readonly HostNode[] },
  ): Promise<void> {
    await this.#network.join();
    for (const node of this.nodes) await node.createServer();
    packaged.configureServer("bind_address=127.0.0.1");
    for (const node of copies) {
      node.configureServer("server_id=1");
      Deno.writeTextFileSync(`${node.dataDirectory}/auto.cnf`, `[auto]\nserver-uuid=${uuid}\n`);
    }
    await Promise.all(this.nodes.map((node) => node.startServer()));
    await Promise.all(this.nodes.map((node) => node.startAgent()));
    await Promise.all(this.nodes.map(known));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const node of this.nodes) node.signalAgent("SIGKILL");
    await this.#network[Symbol.asyncDispose]();
    for (const node of this.nodes) {
      await node.agentGone();
      node.removeSocketDirectory();
    }
  }
}
