/** Nodes that `cluster add` refuses: each gives a clear error, and changes nothing. */
import assert from "node:assert/strict";
import manifest from "../../../package.json" with { type: "json" };
import { type Listener, serveHttp } from "../../../agent/transport/http/server.ts";
import { readSecretFile } from "../../../agent/credentials/secrets.ts";
import { createHandler } from "../../../agent/transport/rpc/handler.ts";
import type { NodeInfo } from "../../../agent/schemas/cluster.ts";
import { RpcError } from "../../../agent/schemas/rpc.ts";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { describeResult } from "../../../lib/process.ts";
import { nodeInfoOf, replicationOf } from "../../fakes/node_info.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { naming } from "../support/reports.ts";

Deno.test("cluster add refuses", async (test) => {
  await using cluster = await startCluster({ size: 0 });
  const other = await cluster.startNode({ prepare: writing("CREATE DATABASE only_on_the_other") });
  await test.step("servers that cannot be members", (test) => servers(test, cluster, other));
  await test.step("agents that cannot participate", (test) => agents(test, cluster, other));
});

/** Leaves `diverged` outside any cluster, and stops all other nodes. */
async function servers(
  test: Deno.TestContext,
  cluster: Cluster,
  diverged: ClusterNode,
): Promise<void> {
  const nodes = await Promise.all([
    cluster.startNode({
      prepare: writing("CREATE DATABASE only_on_the_founder"),
      edit: withUnknownSysvars,
    }),
    cluster.startNode({ edit: withUnknownSysvars }),
    cluster.startNode({ serverLines: ["gtid_mode=OFF", "enforce_gtid_consistency=OFF"] }),
    cluster.startNode({
      serverLines: ["skip_log_bin", "log_replica_updates=OFF", "gtid_mode=OFF"],
    }),
    cluster.startNode({ serverLines: ["log_replica_updates=OFF"] }),
  ]);
  const [founder, fresh, gtidOff, logOff, updatesOff] = nodes;
  for (const node of [...nodes, diverged]) await seen(node);
  const asked = { founder, fresh };

  await test.step("diverged data: both GTID sets are named", async () => {
    const [own, other] = await Promise.all([executed(founder), executed(diverged)]);
    await refused(asked, [diverged], [
      naming(`${founder.id} has ${own}`),
      naming(`${diverged.id} has ${other}`),
    ]);
  });
  await test.step("gtid_mode=OFF", async () => {
    await refused(asked, [gtidOff], [
      new RegExp(`${gtidOff.id}: gtid_mode is OFF and must be ON: set gtid_mode=ON in my\\.cnf`),
      /enforce_gtid_consistency is OFF/,
      /"xenon cluster add --enable-gtid"/,
    ]);
  });
  await test.step("no binary log", async () => {
    await refused(asked, [logOff], [new RegExp(`${logOff.id}: log_bin is OFF and must be ON`)]);
  });
  await test.step("several problems: all are named", async () => {
    await refused(asked, [gtidOff, updatesOff], [
      new RegExp(`${gtidOff.id}: gtid_mode is OFF`),
      new RegExp(`${updatesOff.id}: log_replica_updates is OFF and must be ON`),
    ]);
  });
  await test.step("the two valid nodes then bootstrap a cluster", async () => {
    await foundedOf(founder, fresh);
  });
  await test.step("unknown variables are named before and after the bootstrap", async () => {
    const checked = await founder.xenon(["config", "check"]);
    assert.match(checked.stdoutTail, /no variable sync_binlogg, did you mean sync_binlog\?/);
    assert.match(checked.stdoutTail, /mysql\.slave-sysvars: .* no_such/);
    await fresh.waitForStatus((status) => status.mysql.receiverRunning === true);
    await founder.waitForLog(
      /"WARNING","sentence":"Cannot set sync_binlogg: .*Unknown system variable/,
    );
    await fresh.waitForLog(
      /"WARNING","sentence":"Cannot set no_such_variable: .*Unknown system variable/,
    );
  });
  await Promise.all(nodes.map((node) => node.kill()));
}

function writing(statement: string): (node: ClusterNode) => Promise<unknown> {
  return (node) =>
    node.sql("SET GLOBAL read_only = OFF", statement, "SET GLOBAL super_read_only = ON");
}

function withUnknownSysvars(config: string): string {
  const lists = 'master-sysvars = "sync_binlogg=1"\nslave-sysvars = "no_such_variable=1"';
  return config.replace("[mysql]", `[mysql]\n${lists}`);
}

/** `foreign` bootstraps a cluster of its own. */
async function agents(
  test: Deno.TestContext,
  cluster: Cluster,
  foreign: ClusterNode,
): Promise<void> {
  const otherSecret = cluster.writeSecret("other", "quite another secret of theirs");
  const [founder, fresh, stranger, renamed] = await Promise.all([
    cluster.startNode(),
    cluster.startNode({ witness: true }),
    cluster.startNode({
      witness: true,
      edit: (config) => config.replace(/secret-file = .*/, `secret-file = "${otherSecret}"`),
    }),
    cluster.startNode({
      witness: true,
      edit: (config) => config.replace('endpoint = "127.0.0.1:', 'endpoint = "localhost:'),
    }),
  ]);
  await seen(founder);
  const asked = { founder, fresh };

  await test.step("a different secret", async () => {
    await refused(asked, [stranger], [naming(stranger.id, "rpc.secret-file")]);
  });
  await test.step("a name that is not the agent's own", async () => {
    const own = renamed.id.replace("127.0.0.1", "localhost");
    await refused(asked, [renamed], [naming(renamed.id, own, "server.endpoint")]);
  });
  await test.step("a host that accepts and never answers", async () => {
    using listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
    const frozen = `127.0.0.1:${(listener.addr as Deno.NetAddr).port}`;
    await refused(asked, [frozen], [naming(frozen, "5000 ms")]);
  });
  await test.step("a host where no agent runs", async () => {
    await refused(asked, ["127.0.0.1:1"], [/Node 127\.0\.0\.1:1 refused the connection/]);
  });
  await test.step("an agent with a wrong password leaves its server alone and names the account", () =>
    wrongPassword(cluster, founder));
  await test.step("a member of another cluster", () => foreignMember(asked, foreign));
  await test.step("a bootstrap that one node refuses leaves no node reserved", () =>
    unwillingNode(cluster, asked));
  await test.step("the two valid nodes then bootstrap a cluster", () => foundedOf(founder, fresh));
  await test.step("the other cluster's member is still refused, and can leave its own", async () => {
    await staysForeign(founder, foreign);
    await leavesItsCluster(foreign);
  });
}

async function foreignMember(asked: Asked, foreign: ClusterNode): Promise<void> {
  await seen(foreign);
  const alone = await foreign.xenon(["cluster", "add", foreign.id, "--alone"]);
  assert.match(alone.stdoutTail, /^Bootstrapped cluster /, describeResult(alone));
  const { cluster: uuid } = await foreign.waitForStatus((status) => status.role === "LEADER");
  await refused(asked, [foreign.id], [naming(foreign.id, `${uuid}`, "xenon cluster add")]);
}

async function staysForeign(founder: ClusterNode, foreign: ClusterNode): Promise<void> {
  const { cluster: uuid } = await foreign.waitForStatus(Boolean);
  const before = await founder.status();
  const result = await founder.xenon(["cluster", "add", foreign.id]);
  assert.match(result.stderrTail, naming(foreign.id, `${uuid}`, "xenon cluster leave"));
  const after = await founder.status();
  assert.deepEqual([after?.epoch, after?.members], [before?.epoch, before?.members]);
  assert.equal((await foreign.status())?.cluster, uuid);
}

/** Leaves a cluster that was created by mistake. */
async function leavesItsCluster(node: ClusterNode): Promise<void> {
  const leave = () => node.xenon(["cluster", "leave", "--yes"]);
  assert.match((await leave()).stderrTail, /next: .*kill .*agent\.lock/);
  const data = await executed(node);
  await node.stopAgent("SIGKILL");
  const left = await leave();
  assert.match(left.stdoutTail, /left cluster .*no other members/, describeResult(left));
  await node.startAgent();
  await node.waitForAgent();
  const status = await node.waitForStatus((status) => status.mysql.state === "ALIVE");
  assert.deepEqual([status?.cluster, status?.mysql.executed], [null, data]);
}

async function wrongPassword(cluster: Cluster, founder: ClusterNode): Promise<void> {
  await using node = await cluster.startNode({
    edit: (config) =>
      config.replace(/passwd-file = .*root\.password"/, 'passwd = "nobody knows it"'),
  });
  const server = await node.sandbox.server.identify();
  const status = await node.waitForStatus((status) => /Access denied/.test(status.sentence ?? ""));
  assert.match(
    status?.sentence ?? "",
    /Access denied for user 'root'@.*check mysql\.admin and mysql\.passwd/,
  );
  await node.waitForLog(/Access denied for user 'root'@/);
  const before = [founder.state(), node.state()];
  const result = await founder.xenon(["cluster", "add", node.id]);
  assert.deepEqual(result.ended, { how: "exit", code: 1 });
  assert.match(result.stderrTail, new RegExp(`${node.id}: .*Access denied for user 'root'@`));
  assert.deepEqual([founder.state(), node.state()], before);
  assert.doesNotMatch(`${result.stderrTail}${node.log()}`, /nobody knows it/);
  assert.deepEqual(await node.sandbox.server.identify(), server, "the server still runs");
}

async function unwillingNode(cluster: Cluster, { founder, fresh }: Asked): Promise<void> {
  const before = [founder.state(), fresh.state()].map(bootstrapOf);
  const unwilling = await startUnwilling(cluster.directory, founder);
  const id = `127.0.0.1:${unwilling.endpoint.port}`;
  try {
    const result = await founder.xenon(["cluster", "add", `${fresh.id},${id}`]);
    assert.deepEqual(result.ended, { how: "exit", code: 1 }, describeResult(result));
    assert.match(result.stderrTail, naming(`${id}: not today`));
  } finally {
    await unwilling.close(0);
  }
  assert.deepEqual([founder.state(), fresh.state()].map(bootstrapOf), before);
}

interface Asked {
  readonly founder: ClusterNode;
  /** A valid node, listed before the invalid ones. */
  readonly fresh: ClusterNode;
}

/** Asserts that a bootstrap is refused for all these reasons, and changes no state file. */
async function refused(
  { founder, fresh }: Asked,
  bad: readonly (ClusterNode | string)[],
  reasons: readonly RegExp[],
): Promise<void> {
  const nodes = [founder, fresh, ...bad.filter((node) => typeof node !== "string")];
  const ids = [fresh.id, ...bad.map((node) => typeof node === "string" ? node : node.id)];
  const before = nodes.map((node) => node.state());
  const result = await founder.xenon(["cluster", "add", ids.join(",")]);
  assert.deepEqual(result.ended, { how: "exit", code: 1 }, describeResult(result));
  assert.equal(result.stdoutTail, "");
  for (const reason of reasons) assert.match(result.stderrTail, reason);
  assert.deepEqual(nodes.map((node) => node.state()), before, "no reservation is left behind");
}

/** Waits until the agent has polled its server and stored the server's incarnation and the need for TLS. */
async function seen(node: ClusterNode): Promise<void> {
  await node.waitForStatus((status) =>
    !status.sentence.includes("; MySQL is ") &&
    JSON.parse(node.state()).payload.durable.incarnation !== null &&
    JSON.parse(node.state()).payload.memory.requiresTls === true
  );
}

async function executed(node: ClusterNode): Promise<string> {
  const status = await node.waitForStatus((status) => (status.mysql.executed ?? "") !== "");
  return status?.mysql.executed ?? "";
}

/** Asserts that a bootstrap succeeds after the refusals. */
async function foundedOf(founder: ClusterNode, other: ClusterNode): Promise<void> {
  const result = await founder.xenon(["cluster", "add", other.id]);
  assert.deepEqual(result.ended, { how: "exit", code: 0 }, describeResult(result));
  await founder.waitForStatus((status) => status.role === "LEADER" && status.members.length === 2);
  await other.waitForStatus((status) => status.leader === founder.id);
}

function bootstrapOf(state: string): unknown {
  const { payload: { durable } } = JSON.parse(state);
  return [durable.founding, durable.membership];
}

/** An agent that passes the checks, and then refuses every protocol step. */
async function startUnwilling(directory: string, founder: ClusterNode): Promise<Listener> {
  let self = "127.0.0.1:1";
  const { config } = await founder.call("node.introduce") as NodeInfo;
  const introduce = () => nodeInfoOf(self, { member: crypto.randomUUID(), config });
  const onFault = (error: unknown): never => {
    throw error;
  };
  const handler = createHandler({
    version: manifest.version,
    get self() {
      return self;
    },
    bootId: crypto.randomUUID(),
    secret: await readSecretFile(`${directory}/secret`, "rpc.secret-file"),
    nowMs: () => performance.now(),
    after(afterMs, then) {
      const timer = setTimeout(then, afterMs);
      return () => clearTimeout(timer);
    },
    clusterId: () => null,
    methods: {
      "node.introduce": () => Promise.resolve(introduce()),
      "node.replication": () => Promise.resolve(replicationOf(introduce())),
      "node.ping": () => Promise.resolve({}),
      "node.admit": () => Promise.resolve({ host: "127.0.0.1", port: 1, user: null, door: null }),
      "node.visit": () => Promise.resolve({ sights: [] }),
      "raft.message": () => Promise.reject(new RpcError("refused", "not today")),
    },
    onFault,
    pages: new Map(),
  });
  const server = await serveHttp({ host: "127.0.0.1", port: 0, handler, onFault });
  self = `127.0.0.1:${server.endpoint.port}`;
  return server;
}
