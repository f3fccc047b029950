/**
 * A cluster as in containers: every agent and server is behind a port forward, and clients find the
 * primary through a name in a real DNS server.
 */
import assert from "node:assert/strict";
import { cacheDirectory, findMysqld, program } from "../../lab/checkout.ts";
import { type Cluster, loopbackCluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { findFreePorts } from "../../../sandbox/sandbox.ts";
import { tableName } from "../../../sandbox/workload.ts";
import { run } from "../../../lib/process.ts";
import { Connection } from "../../../mysql/client/client.ts";
import { skippable, whyMissing } from "../../programs.ts";
import { DnsServer, whyNoDns } from "../support/dns_server.ts";
import { assertSameData } from "../../../sandbox/safety.ts";
import { reportOf } from "../support/reports.ts";

const deadlineMs = 60_000;
const [publicPort = 0, ...bindPorts] = findFreePorts(4);
/** Each MySQL is advertised at its own loopback address, with one port for all. */
const publicHost = (index: number) => `127.0.0.${11 + index}`;

Deno.test({
  ...skippable(
    "a cluster behind port forwards publishes its primary",
    whyNoDns ?? whyMissing("socat"),
  ),
  async fn(test) {
    await using dns = new DnsServer();
    await dns.start();
    await using cluster = await createCluster(dns);
    await using forwards = new AsyncDisposableStack();
    const agentForwards = cluster.nodes.map((node, index) => {
      forwards.use(forward(`${publicHost(index)}:${publicPort}`, node.mysql));
      return forwards.use(forward(node.id, `127.0.0.1:${bindPorts[index]}`));
    });
    await cluster.start();

    await test.step("replicas and clients use the advertised address", async () => {
      const leader = await writeThroughDns(cluster, dns, 1);
      const address = `${publicHost(cluster.nodes.indexOf(leader))}:${publicPort}`;
      assert.equal((await leader.status())?.mysql.endpoint, address);
      await cluster.waitHealthy();
      for (const node of cluster.nodes.filter((node) => node !== leader)) {
        await using root = await node.root();
        const sql = "SELECT CONCAT(HOST, ':', PORT) AS source FROM " +
          "performance_schema.replication_connection_configuration";
        assert.equal((await root.query(sql, { deadlineMs }))[0]?.source, address);
      }
      const { findings, checks } = await reportOf(leader, "doctor");
      assert.ok(checks.some(({ name }) => name === "server_unreachable" || name === "agent_port"));
      assert.deepEqual(
        findings.filter(({ name, severity, about }) =>
          name === "agent_port" && severity === "error" || about === "mysql.port"
        ),
        [],
      );
    });

    await test.step("the name follows a failover", async () => {
      const former = await cluster.waitForPrimary();
      await former.signalServer("SIGKILL");
      await cluster.waitForPrimary({ except: former });
      await writeThroughDns(cluster, dns, 2);
      assert.equal((await former.status())?.publish, undefined);
      await cluster.waitHealthy();
    });

    await test.step("a DNS outage is reported, and does not stop a switchover", () =>
      switchOverWithoutDns(cluster, dns));

    await test.step("local commands do not need the forward", async () => {
      const leader = await cluster.waitForPrimary();
      await assertSameData([leader, ...cluster.nodes].map(({ sandbox }) => sandbox));
      const index = cluster.nodes.findIndex((node) => node !== leader);
      await agentForwards[index]?.[Symbol.asyncDispose]();
      const node = cluster.nodes[index] as ClusterNode;
      assert.equal(await node.status(), null);
      await node.xenonOk("raft", "status");
    });
  },
});

async function createCluster(dns: DnsServer): Promise<Cluster> {
  const edit = (config: string) => {
    const index = Number(/\/meta(\d)"/.exec(config)?.[1]) - 1;
    return config.replace("[rpc]", `$&\nbind = "127.0.0.1"\nbind-port = ${bindPorts[index]}`)
      .replace("[mysql]", `$&\nadvertise = "${publicHost(index)}:${publicPort}"`) +
      `[publish]\ncommand = "${dns.recipe("db").join(" ")}"\n`;
  };
  const mysqld = await findMysqld();
  return loopbackCluster({ mysqld, cacheDirectory, program, edit });
}

async function switchOverWithoutDns(cluster: Cluster, dns: DnsServer): Promise<void> {
  await dns.stop();
  const former = await cluster.waitForPrimary();
  await former.xenonOk("cluster", "switchover", "--yes");
  const leader = await cluster.waitForPrimary({ except: former });
  const status = await waitFor(async () => {
    const status = await leader.status();
    return status?.publish?.state === "failing" ? status : null;
  });
  assert.match(status?.publish?.error ?? "", /Cannot look up/);
  assert.ok(status?.troubles.some(({ name }) => name === "publish_failed"));
  assert.match(
    await metrics(leader),
    /^xenon_published 0$[^]*^xenon_publish_failures_total [1-9]/m,
  );
  await dns.start();
  assert.equal(await writeThroughDns(cluster, dns, 3), leader);
  assert.match(await metrics(leader), /^xenon_published 1$/m);
  assert.doesNotMatch(await metrics(leader), /publish_failed/);
}

/** Waits until a primary reports success, then inserts a row at the address that DNS returns. */
async function writeThroughDns(
  cluster: Cluster,
  dns: DnsServer,
  number: number,
): Promise<ClusterNode> {
  const leader = await waitFor(async () => {
    const leader = await cluster.primary();
    return (await leader?.status())?.publish?.state === "published" ? leader : null;
  }, "no primary has published its address");
  const host = await dns.lookup("db");
  assert.equal(host, publicHost(cluster.nodes.indexOf(leader)));
  const login = { ...cluster.account, host, port: publicPort, connectMs: deadlineMs };
  await using client = await Connection.connect(login);
  await client.change(`INSERT INTO ${tableName} VALUES (?)`, { deadlineMs, values: [number] });
  return leader;
}

async function metrics({ id }: ClusterNode): Promise<string> {
  return await (await fetch(`http://${id}/metrics`)).text();
}

/** Disposing of it also closes the forwarded connections. */
function forward(from: string, to: string): AsyncDisposable {
  const [host, port] = from.split(":");
  const listen = `TCP-LISTEN:${port},bind=${host},reuseaddr,fork,nodelay,backlog=64`;
  const stop = new AbortController();
  const options = { deadlineMs: 900_000, ownSession: true, signal: stop.signal };
  const ended = run(["socat", listen, `TCP:${to},nodelay`], options);
  return {
    async [Symbol.asyncDispose]() {
      stop.abort();
      await ended;
    },
  };
}
