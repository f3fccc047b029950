/** `rebuildme` without options on a host that is not a member, and members with a relative state directory. */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { basename } from "node:path";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { assertSameData } from "../../../sandbox/safety.ts";
import { succeeded } from "../../../lib/process.ts";
import { program } from "../../lab/checkout.ts";
import { startCluster } from "../../lab/start_cluster.ts";

const dataDirectories: Readonly<Record<string, (node: ClusterNode) => Promise<void>>> = {
  empty: (node) => node.erase(),
  absent: (node) => Deno.remove(node.sandbox.dataDirectory, { recursive: true }),
  async initialized(node) {
    await node.startServer();
    await node.sql("SET GLOBAL super_read_only = OFF", "CREATE USER early");
  },
  /** The agent cannot log in to it. */
  "initialized without the password": () => Promise.resolve(),
};

/** Runs `rebuildme`, and then at most the one command that it prints. Returns that command. */
async function rebuild(node: ClusterNode, member: ClusterNode): Promise<string> {
  const first = await node.xenon(["mysql", "rebuildme"]);
  const output = first.stdoutTail + first.stderrTail;
  assert.doesNotMatch(output, /no primary|systemctl/);
  if (succeeded(first)) return "";
  const command = /"xenon (mysql rebuildme[^"]*)"/.exec(output)?.[1] ?? assert.fail(output);
  await node.xenonOk(...command.replace("MEMBER", member.id).split(" "));
  return command;
}

async function addHost(cluster: Cluster, state: string, isAddedFirst: boolean): Promise<void> {
  const { primary, replica } = await cluster.roles();
  await using node = await cluster.addNode();
  await dataDirectories[state]!(node);
  await node.startAgent();
  await node.waitForAgent();
  if (isAddedFirst) {
    const { stderrTail } = await primary.xenon(["cluster", "add", node.id]);
    assert.match(stderrTail, /xenon mysql rebuildme/);
  }
  const from = isAddedFirst ? "" : " --from=MEMBER";
  const options = from + (state.startsWith("initialized") ? " --force" : "");
  assert.equal(await rebuild(node, replica), options && `mysql rebuildme${options}`);
  await node.xenonOk("cluster", "add", replica.id, "--wait");
  await assertSameData([primary, node]);
  await primary.xenonOk("cluster", "remove", node.id, "--wait");
}

Deno.test("rebuildme on a new host works, or prints the command that does", async (test) => {
  await using cluster = await startCluster();
  const { primary } = await cluster.roles();
  await primary.sql("CREATE DATABASE shop", "CREATE TABLE shop.t (id INT PRIMARY KEY)");
  await primary.sql("INSERT INTO shop.t VALUES (1)");
  for (const state of Object.keys(dataDirectories)) {
    for (const isAddedFirst of [false, true]) {
      const name = `${state}, ${isAddedFirst ? "after" : "before"} cluster add`;
      if (!new RegExp(Deno.env.get("XENON_ONLY") ?? "").test(name)) continue;
      await test.step(name, () => addHost(cluster, state, isAddedFirst));
    }
  }
  await test.step("a member keeps the state in a relative directory", () => moveStart(cluster));
});

async function moveStart(cluster: Cluster): Promise<void> {
  const { replica: node } = await cluster.roles();
  const [earlier, other] = ["earlier", "other"].map((name) => `${cluster.directory}/${name}`);
  const relative = basename(node.stateDirectory);
  const start = (directory = "") => node.startAgent(["env", "-C", directory, ...program]);
  const isMember = async () => {
    await node.waitForStatus(({ role, mysql }) => role === "FOLLOWER" && mysql.receiverRunning);
    await cluster.waitHealthy();
    assert.ok(!existsSync(`${other}/${relative}/state.json`));
    await node.stopAgent("SIGTERM");
  };
  await node.stopAgent("SIGTERM");
  for (const directory of [earlier, other]) Deno.mkdirSync(directory!);
  Deno.renameSync(node.stateDirectory, `${earlier}/${relative}`);
  const config = Deno.readTextFileSync(node.configPath);
  Deno.writeTextFileSync(node.configPath, config.replace(node.stateDirectory, relative));

  // Nothing on the host leads to that directory yet.
  await start(other);
  assert.ok(await node.agentGone(), node.logTail());
  assert.match(node.logTail(), /raft\.meta-datadir.*state\.json/);
  for (const directory of [earlier, other]) {
    await start(directory);
    await isMember();
  }
}
