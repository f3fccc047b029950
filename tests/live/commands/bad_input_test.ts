/** Mistakes that stop an agent: each gives a clear error, changes nothing and loses nothing. */
import assert from "node:assert/strict";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { describeResult, type ProcessResult } from "../../../lib/process.ts";
import { naming } from "../support/reports.ts";

Deno.test("an agent refuses to start", async (test) => {
  await using cluster = await startCluster({ size: 0 });
  await test.step("xenon agent lists every config error with its line, and exits with 1", () =>
    configErrors(cluster));
  await test.step("xenon agent names the line of two conflicting settings", () =>
    conflict(cluster));
  await test.step("a damaged state file stops the agent and is left unchanged", () =>
    damagedState(cluster));
  await test.step("two agents cannot share a directory or a port", () => sharing(cluster));
  await test.step("secrets that others can read are refused, and every such file is named", () =>
    readableSecrets(cluster));
});

async function configErrors(cluster: Cluster): Promise<void> {
  const node = await cluster.addNode({
    witness: true,
    edit: (config) =>
      config
        .replace("witness = true", "witnes = true")
        .replace('host = "localhost"', "host = 5")
        .replace("[replication]", "[replicaton]"),
  });
  const result = await node.xenon(["agent"]);
  const problems = problemsOf(result, node.configPath);
  assert.match(
    lineOf(node, "witnes ", problems),
    /raft\.witnes: .*\bwitness\b/,
  );
  assert.match(lineOf(node, "host = 5", problems), /mysql\.host: Expected .*, found 5$/);
  assert.match(lineOf(node, "[replicaton]", problems), /replicaton.*\breplication\b/);
  assert.equal(problems.length, 3, result.stderrTail);
  assert.throws(() => node.state(), Deno.errors.NotFound);
}

async function conflict(cluster: Cluster): Promise<void> {
  const node = await cluster.addNode({
    witness: true,
    edit: (config) => config.replace(/election-timeout = .*/, "election-timeout = 300"),
  });
  const problems = problemsOf(await node.xenon(["agent"]), node.configPath);
  assert.match(
    lineOf(node, "election-timeout", problems),
    /raft\.election-timeout: .*heartbeat-timeout.*election-timeout to \d+/,
  );
}

async function damagedState(cluster: Cluster): Promise<void> {
  const node = await cluster.startNode({ witness: true });
  await node.stopAgent("SIGKILL");
  const intact = node.state();
  for (const damaged of ["", intact.slice(0, -20), intact.replace('"term": 0', '"term": 7')]) {
    assert.notEqual(damaged, intact);
    Deno.writeTextFileSync(node.statePath, damaged);
    const result = await node.xenon(["agent"]);
    assert.deepEqual(result.ended, { how: "exit", code: 1 }, describeResult(result));
    assert.ok(result.stderrTail.includes(`"${node.statePath}"`));
    assert.match(result.stderrTail, /join --replace/);
    assert.equal(node.state(), damaged);
  }
}

async function sharing(cluster: Cluster): Promise<void> {
  await using first = await cluster.startNode({ witness: true });
  const sameDirectory = await cluster.addNode({
    witness: true,
    edit: (config) =>
      config.replace(/meta-datadir = .*/, `meta-datadir = "${first.stateDirectory}"`),
  });
  const samePort = await cluster.addNode({
    witness: true,
    edit: (config) => config.replace(/endpoint = .*/, `endpoint = "${first.id}"`),
  });
  const before = first.state();
  const directory = await sameDirectory.xenon(["agent"]);
  assert.deepEqual(directory.ended, { how: "exit", code: 1 });
  assert.match(directory.stderrTail, naming("(pid ", `"${first.stateDirectory}"`));
  const port = await samePort.xenon(["agent"]);
  assert.deepEqual(port.ended, { how: "exit", code: 1 });
  assert.match(port.stderrTail, new RegExp(`Cannot listen on .*${first.id}`));
  assert.equal(first.state(), before);
  assert.equal((await first.status())?.id, first.id, "the first agent is unaffected");
}

/** No agent can start afterwards. */
async function readableSecrets(cluster: Cluster): Promise<void> {
  const node = await cluster.addNode({ witness: true });
  const names = ["secret", "replication.password"];
  for (const name of names) Deno.chmodSync(`${cluster.directory}/${name}`, 0o644);
  const result = await node.xenon(["agent"]);
  assert.deepEqual(result.ended, { how: "exit", code: 1 }, describeResult(result));
  for (const name of names) {
    const path = `${cluster.directory}/${name}`;
    assert.match(result.stderrTail, naming(`"${path}"`, "0644"));
    assert.ok(result.stderrTail.includes(`chmod 600 ${path}`), result.stderrTail);
  }
  assert.ok(!result.stderrTail.includes(cluster.secrets.secret));
}

/** The problem lines above the final error of an agent that rejected its config. */
function problemsOf(result: ProcessResult, configPath: string): readonly string[] {
  assert.deepEqual(result.ended, { how: "exit", code: 1 }, describeResult(result));
  const lines = result.stderrTail.trimEnd().split("\n");
  assert.match(lines.at(-1) ?? "", naming(`"${configPath}"`, "next: ", "xenon config example"));
  const problems = lines.slice(0, -1);
  for (const line of problems) assert.ok(line.startsWith(`${configPath}:`), line);
  return problems;
}

/** The problem reported for the config line that contains this text. */
function lineOf(node: ClusterNode, text: string, problems: readonly string[]): string {
  const lines = Deno.readTextFileSync(node.configPath).split("\n");
  const number = lines.findIndex((line) => line.includes(text)) + 1;
  const found = problems.find((line) => line.startsWith(`${node.configPath}:${number}:`));
  return found ?? `no problem in line ${number}: ${problems.join("; ")}`;
}
