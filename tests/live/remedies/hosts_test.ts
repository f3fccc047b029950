/** The remedies for faults of a host's disk and network, and for hosts that get new IP addresses. */
import assert from "node:assert/strict";
import type { NamespaceCluster } from "../../lab/hosts/namespace_cluster.ts";
import { agentPort, mysqlPort, type NamespaceNode } from "../../lab/hosts/namespace_node.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { testWithHosts } from "../support/hosts.ts";
import { programName } from "../../../mysql/client/sessions.ts";
import {
  limit,
  reconfigure,
  repaired,
  restartAgent,
  restartServer,
  runSteps,
  type Steps,
  why,
} from "./steps.ts";
import { freeBytes } from "../../../mysql/server/server_directories.ts";
import { outputOf } from "../../../sandbox/cluster_node.ts";
import { run } from "../../../lib/process.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { AgentClient } from "../../../sandbox/agent_client.ts";
import { refusal } from "../backup/copy_steps.ts";
import { hostInterface } from "../../lab/hosts/network.ts";
import { must } from "../../lab/hosts/cleanup.ts";
import { assertSameData } from "../../../sandbox/safety.ts";

class Agent extends AgentClient {}

async function on({ host }: NamespaceNode, command: string): Promise<void> {
  outputOf(await run(host.command(command.split(" ")), { deadlineMs: 60_000 }));
}

/** The agent's account exists only for localhost, so MySQL refuses its TCP fallback. */
async function lockAgentOut(node: NamespaceNode): Promise<void> {
  await using root = await node.root();
  Deno.removeSync(node.socket);
  const sessions = await root.query(
    "SELECT PROCESSLIST_ID AS id FROM performance_schema.session_connect_attrs " +
      `WHERE ATTR_NAME = 'program_name' AND ATTR_VALUE = '${programName}'`,
    limit,
  );
  for (const { id } of sessions) await root.query(`KILL ${id}`, limit);
}

const accessSteps = (cluster: NamespaceCluster): Steps<NamespaceNode> => ({
  async "the primary can neither renew nor remove the virtual IP"({ replica }) {
    const program = replica.agentProgram;
    const directory = `${cluster.directory}/bin`;
    Deno.mkdirSync(directory);
    await restartAgent(replica, ["env", `PATH=${directory}:${Deno.env.get("PATH")}`, ...program]);
    await cluster.waitHealthy();
    await replica.xenonOk("switchover", "--to", replica.id, "--no-warm");
    Deno.symlinkSync("/bin/false", `${directory}/ip`);
    const successor = await cluster.waitForPrimary({ except: replica });
    assert.ok(await successor.host.has(cluster.network.virtual.four));
    await replica.waitForLog(/clients cannot reach/);
    assert.doesNotMatch(replica.log(), /outside xenon/);
    Deno.removeSync(`${directory}/ip`);
    await restartAgent(replica, program);
  },
  async virtual_address_unbound({ replica, advised }) {
    const undo = replica.configureServer(`bind_address=${replica.host.address}`);
    await restartServer(replica);
    await advised(replica, "virtual_address_unbound");
    const expected = { virtual_address_unbound: /to "bind-address = \*"/ };
    await repaired(replica, expected, () => restartServer(replica, undo));
  },
  async "a missing socket file locks the agent out"({ primary, replica, advised }) {
    const lockOut = async (node: NamespaceNode) => {
      await lockAgentOut(node);
      await advised(node, "server_unavailable");
      assert.match((await node.xenon(["why"])).stdoutTail, /socket file/);
      assert.match((await node.xenon(["doctor", "--here"])).stdoutTail, /socket file/);
      assert.match(refusal(await node.xenon(["mysql", "restart"])), /run "xenon mysql stop" and/);
    };
    await lockOut(replica);
    await restartServer(replica);
    await cluster.waitHealthy();
    await lockOut(primary);
    assert.equal((await why(primary)).verdict.name, "leader_silent");
    const said = refusal(await primary.xenon(["mysql", "stop"]));
    assert.match(said, /cannot connect[^]*"xenon mysql stop --force"/);
    assert.equal(await cluster.primary(), primary);
    await primary.xenonOk("mysql", "stop", "--force");
    await primary.xenonOk("mysql", "start");
  },
});

await testWithHosts("the advice repairs a host", async (test) => {
  await using cluster = await startCluster({ hosts: "namespace", ownDisks: true });
  await runSteps(test, cluster, {
    async disk_nearly_full({ primary, follow }) {
      const directory = primary.disk?.directory ?? assert.fail();
      await on(primary, `fallocate -l ${await freeBytes(directory) - 2 ** 23} ${directory}/filler`);
      await follow(primary, "disk_nearly_full");
      Deno.removeSync(`${directory}/filler`);
    },
    async virtual_address({ primary, replica, advised }) {
      const text = Deno.readTextFileSync(replica.configPath);
      const restartWith = async (device: string) => {
        Deno.writeTextFileSync(replica.configPath, text.replace(/(?<=interface = ")\w+/, device));
        await replica.stopAgent("SIGTERM");
        await cluster.startAgents([replica]);
      };
      await on(replica, "ip link add spare type bridge");
      await restartWith("spare");
      await on(replica, "ip link delete spare");
      const { message } = await advised(replica, "virtual_address");
      await primary.waitForStatus(({ margin }) => margin.losses === 0);
      await restartWith(message.split(" ").at(-1) ?? "");
      await cluster.waitHealthy();
      await primary.xenonOk("switchover", "--to", replica.id);
    },
    async "a firewall blocks a receiver"({ primary, replica }) {
      await cluster.network.fault([{ from: replica.host.name, tcpPort: mysqlPort }]);
      await cluster.waitFor(async () => /the firewall/.test(await primary.xenonOk("why")));
      await cluster.network.heal();
    },
    async "the primary cannot renew the virtual IP"() {
      const { four, six } = cluster.network.virtual;
      const useIpv6 = (text: string) => text.replace(four, six).replace(/^prefix = .*/m, "");
      const undos = [];
      for (const node of cluster.nodes) undos.push(await reconfigure(node, useIpv6));
      const primary = await cluster.waitHealthy();
      await cluster.waitFor(() => primary.host.has(six));
      await on(primary, `sysctl -qw net.ipv6.conf.${hostInterface}.disable_ipv6=1`);
      const successor = await cluster.waitForPrimary({ except: primary });
      await cluster.waitFor(() => successor.host.has(six));
      await primary.waitForLog(/IPv6 is disabled/);
      for (const undo of undos) await undo();
    },
    ...accessSteps(cluster),
  });
  // The fixture's clients keep the old addresses, so this step is the last.
  await test.step("cluster readdress gives members new addresses", (test) =>
    newAddresses(test, cluster));
});

/** First one host gets a new address, and then all. */
async function newAddresses(test: Deno.TestContext, cluster: NamespaceCluster): Promise<void> {
  const addresses = new Map(cluster.nodes.map((node) => [node, node.host.address]));
  let rows = 0;

  /** Replaces the address of a host, and returns OLD=NEW. */
  const move = async (node: NamespaceNode) => {
    const old = addresses.get(node) ?? "";
    const next = old.replace(/\d+$/, (last) => String(Number(last) + 20));
    const ip = ["ip", "-n", node.host.namespace, "addr"];
    await must([...ip, "del", `${old}/24`, "dev", hostInterface]);
    await must([...ip, "add", `${next}/24`, "dev", hostInterface]);
    addresses.set(node, next);
    return `${old}=${next}`;
  };
  const readdress = async (node: NamespaceNode, changes: string) => {
    node.signalAgent("SIGTERM");
    assert.ok(await node.agentGone());
    await node.xenonOk("cluster", "readdress", changes);
    await node.startAgent();
  };
  const writesAgain = async () => {
    const agents = cluster.nodes.map((node) => new Agent(`${addresses.get(node)}:${agentPort}`));
    const primary = await waitFor(async () => {
      const statuses = await Promise.all(agents.map((agent) => agent.status()));
      const at = statuses.findIndex((one) => one?.role === "LEADER" && one.margin.losses === 1);
      return at >= 0 && await agents[at]?.isWritable() ? cluster.nodes[at] ?? null : null;
    }, () => cluster.nodes.map((node) => node.logTail()).join("\n"));
    await primary.sql(`INSERT INTO xenon_demo.probes VALUES (${++rows})`);
    await assertSameData(cluster.nodes);
    const [row] = await primary.sql("SELECT COUNT(*) AS n FROM xenon_demo.probes");
    assert.equal(Number(row?.["n"]), rows);
  };

  await test.step("one replica, host by host", async () => {
    const primary = await cluster.waitForPrimary();
    const [moved, other] = cluster.nodes.filter((node) => node !== primary);
    assert.ok(moved !== undefined && other !== undefined);
    const change = await move(moved);
    const early = await other.xenon(["cluster", "readdress", change]);
    assert.match(refusal(early), /agent runs/);
    for (const node of [moved, other, primary]) await readdress(node, change);
    await writesAgain();
  });

  await test.step("all hosts during a pause, while the primary is writable", async () => {
    await cluster.nodes[0]?.xenonOk("cluster", "pause");
    const changes: string[] = [];
    for (const node of cluster.nodes) await node.stopAgent("SIGTERM");
    for (const node of cluster.nodes) changes.push(await move(node));
    for (const node of cluster.nodes) await readdress(node, changes.join());
    await writesAgain();
    await cluster.nodes[0]?.xenonOk("cluster", "resume");
  });

  await test.step("all hosts at once, after their agents have failed to start", async () => {
    for (const node of cluster.nodes) node.signalAgent("SIGKILL");
    const changes: string[] = [];
    for (const node of cluster.nodes) {
      await node.agentGone();
      changes.push(await move(node));
    }
    const [first] = cluster.nodes;
    await first?.startAgent();
    assert.ok(await first?.agentGone());
    assert.match(first?.logTail() ?? "", /xenon cluster readdress OLD=NEW/);
    for (const node of cluster.nodes) await readdress(node, changes.join());
    await writesAgain();
  });
}
