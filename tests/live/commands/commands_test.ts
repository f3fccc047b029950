/** Runs the commands of dist/xenon against three real nodes, healthy and degraded. */
import assert from "node:assert/strict";
import { startCluster } from "../../lab/start_cluster.ts";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { type ProcessResult, run as runProgram } from "../../../lib/process.ts";
import { stackPrograms } from "../../../cmd/host/stacks.ts";
import { naming } from "../support/reports.ts";
import { reportsWithoutSecrets } from "./report_steps.ts";

const program = new URL("../../../dist/xenon", import.meta.url).pathname;
const waitMs = 60_000;

interface Ended {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

/** Runs a space-separated command line with a node's config. */
async function run(node: ClusterNode, line: string): Promise<Ended> {
  return codeOf(await node.xenon(line.split(" ")));
}

function codeOf(result: ProcessResult): Ended {
  const { ended, stdoutTail: stdout, stderrTail: stderr } = result;
  assert.equal(ended.how, "exit", JSON.stringify(ended));
  return { code: ended.how === "exit" ? ended.code : -1, stdout, stderr };
}

/** Runs commands that must succeed, on the leader's host. */
function operator(leader: ClusterNode) {
  const well = async (line: string) => {
    const { code, stdout, stderr } = await run(leader, `${line} --timeout 60`);
    assert.deepEqual([code, stderr], [0, ""], `${line}: ${stdout}${stderr}`);
    return stdout;
  };
  /** One column of a table of nodes. */
  const column = async (line: string, title: string) => {
    const lines = (await well(`${line} -o tsv`)).trimEnd().split("\n");
    const [header = [], ...rows] = lines.map((row) => row.split("\t"));
    return rows.map((row) => row[header.indexOf(title)] ?? "");
  };
  return { well, column };
}

Deno.test("the commands of the executable show the state of a cluster", async (test) => {
  await using cluster = await startCluster({ program: [program] });
  const steps = {
    "a healthy cluster": showsCluster,
    "its log": showsLog,
    "the host": showsHost,
    "every command reports the problem of a degraded cluster in time": showsProblems,
  };
  for (const [name, step] of Object.entries(steps)) {
    await test.step(name, async () => step(cluster, await cluster.waitHealthy()));
  }
  await test.step("xenon report has no secret or row value, and needs no quorum", () =>
    reportsWithoutSecrets(cluster));
});

async function showsCluster(cluster: Cluster, leader: ClusterNode): Promise<void> {
  const { well, column } = operator(leader);
  await well("cluster status --wait");
  await well("cluster status --wait-primary");
  const table = await well("cluster status");
  assert.match(table, /\(3 rows\)\n3\/3 voters healthy/);
  for (const { id } of cluster.nodes) assert.ok(table.includes(`| ${id} `), table);
  assert.match(await well("cluster status -o yaml"), /^status:\n {2}- id: "127/);
  const exact = JSON.parse(await well("cluster status json"));
  assert.equal(
    Object.keys(exact.status[0]).join(" "),
    "id raft mysqld-info monitor-info backup-info mysql-info slave-info myleader",
  );
  assert.equal((await column("cluster gtid", "ID")).at(-1), leader.id, "the leader comes last");
  const options = (await column("cluster mysql", "Option")).sort();
  assert.deepEqual(options, ["READONLY", "READONLY", "READWRITE"]);
  assert.deepEqual(await column("cluster mysql", "Mysql"), ["ALIVE", "ALIVE", "ALIVE"]);
  assert.ok((await column("cluster raft", "LPromotes")).some((count) => Number(count) >= 1));
  assert.deepEqual(await column("cluster raft", "Leader"), [leader.id, leader.id, leader.id]);
  const [settings = ""] = await column("cluster xenon", "Config");
  assert.match(settings, /LogLevel:\[INFO\].*RaftHeartbeatTimeout:\[200\]/);
  assert.equal((await column("version --all", "Xenon")).length, 3);
}

async function showsLog(cluster: Cluster, leader: ClusterNode): Promise<void> {
  const log = await run(leader, "cluster log --start-datetime 1h");
  assert.equal(log.code, 0);
  for (const { id } of cluster.nodes) {
    assert.match(log.stdout, new RegExp(`^${id} \\d{4}-.*\\[INFO\\]`, "m"));
  }
  assert.match(log.stdout, /Leading term \d+/);
  const early = await run(leader, "cluster log --stop-datetime 2001-01-01");
  assert.deepEqual([early.code, early.stdout], [0, ""]);
}

async function showsHost(cluster: Cluster, leader: ClusterNode): Promise<void> {
  const { well, column } = operator(leader);
  assert.equal(await well("ping"), "");
  assert.equal(await well("xenon ping"), "");
  assert.match(await well("version"), /^xenon \d/);
  assert.match(await well("config check"), /is valid\n$/);
  assert.match(await well("config show -o tsv"), /^server\.endpoint\t127\.0\.0\.1:\d+\tfile$/m);
  // Members are stored in the order of their names.
  const nodes = cluster.nodes.map(({ id }) => id).sort();
  const state = { state: "LEADER", leader: leader.id, nodes };
  assert.deepEqual(JSON.parse(await well("raft status")), state);
  assert.deepEqual(await column("raft nodes", "Nodes"), nodes);
  assert.equal(JSON.parse(await well("mysql status")).mysql_working, true);
  const [follower = leader] = cluster.nodes.filter((node) => node !== leader);
  const stacks = await run(follower, "perf quickstack");
  // The installed tool depends on the machine, and gdb may time out on a busy one.
  if (stacks.code === 0) {
    assert.match(stacks.stderr, /^xenon: .*process \d+ /);
  } else if (!await hasStackProgram()) assert.match(stacks.stderr, /: none of .* is installed/);
  else {assert.match(
      stacks.stderr,
      /^xenon: Cannot capture .* still running after \d+ ms.*; next: /,
    );}
}

async function hasStackProgram(): Promise<boolean> {
  const found = await Promise.all(stackPrograms.map(async ({ name }) => {
    const { ended } = await runProgram([name, "--version"], { deadlineMs: waitMs });
    return ended.how !== "notStarted";
  }));
  return found.includes(true);
}

/** Invalid command lines. */
const wrongLines = [
  "cluster stats",
  "cluster status xml",
  "cluster status -o xml",
  "cluster status --timeout soon",
  "cluster add",
  "cluster add 10.0.0.1:",
  "cluster remove a:1 b:1",
  "cluster mysql json",
  "cluster log --start-datetime never",
  "raft trytoleader now",
  "perf quickstack xml",
  "completion tcsh",
  "config convert one two",
  "init --port 0",
  "help nothing",
];

async function showsProblems(cluster: Cluster, leader: ClusterNode): Promise<void> {
  const [frozen, dead] = cluster.nodes.filter((node) => node !== leader) as [
    ClusterNode,
    ClusterNode,
  ];
  const seen = ["status", "gtid", "mysql", "raft", "xenon", "log"].map((kind) => `cluster ${kind}`)
    .concat("version --all");

  for (const line of wrongLines) {
    const { code, stdout, stderr } = await run(leader, line);
    assert.deepEqual([code, stdout], [2, ""], `${line}: ${stdout}${stderr}`);
    assert.match(stderr, /^xenon: (Invalid|Unknown) command.*; next: xenon help.*\n$/, line);
  }

  // The kernel still accepts connections for a frozen agent.
  frozen.signalAgent("SIGSTOP");
  dead.signalAgent("SIGKILL");
  for (const line of seen) {
    const { code, stdout, stderr } = await run(leader, `${line} --timeout 1`);
    assert.equal(code, 3, `${line}: ${stdout}${stderr}`);
    if (line !== "cluster log") assert.match(stdout, /UNKNOW/, line);
  }
  const status = await run(leader, "cluster status --timeout 1");
  assert.match(status.stdout, naming(`${frozen.id}: no status`, "1000 ms"));
  assert.match(status.stdout, naming(`${dead.id}: no status`, "refused"));

  // Without a quorum, the leader fences its server and steps down.
  await waitFor(async () => (await leader.status())?.role !== "LEADER");
  const vain = await run(leader, "cluster status --wait-primary --timeout 2");
  assert.equal(vain.code, 1);
  const away = cluster.nodes.filter((node) => node !== leader).map(({ id }) => id).sort().join(
    " or ",
  );
  const verdict = `. 1/3 voters reachable; bring back ${away}.\n`;
  assert.ok(vain.stdout.includes(verdict), vain.stdout);
  assert.match(vain.stderr, /^xenon: Timed out after 2 s waiting for .*: .*; next: /m);
  for (const line of ["cluster add 127.0.0.1:9", "raft trytoleader"]) {
    const { code, stdout, stderr } = await run(leader, `${line} --timeout 20`);
    assert.deepEqual([code, stdout], [1, ""], `${line}: ${stdout}${stderr}`);
    assert.match(stderr, /^xenon: Cannot .*; next: .*\n$/, line);
  }

  // Cluster-wide commands need no local agent, because the local files list the other members.
  for (const line of seen) {
    const { code, stdout, stderr } = await run(dead, `${line} --timeout 1`);
    assert.equal(code, 3, `${line}: ${stdout}${stderr}`);
  }
  const own = ["raft status", "raft nodes", "raft trytoleader", "mysql status", "ping"];
  for (const line of [...own, "cluster add 127.0.0.1:9", "cluster remove 127.0.0.1:9"]) {
    const { code, stdout, stderr } = await run(dead, `${line} --timeout 1`);
    assert.deepEqual([code, stdout], [1, ""], line);
    assert.match(stderr, naming(`"${dead.id}"`, "refused", "next: start"), line);
  }
  frozen.signalAgent("SIGCONT");
  await dead.startAgent();
  await cluster.waitHealthy();
}
