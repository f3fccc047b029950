/**
 * A cluster as in containers: every agent and server is behind a port forward, and clients find the
 * primary through a name in a real DNS server.
 */
import assert from "node:assert/strict";
import { Lab, poll } from "../../../lab/lab.ts";
import type { LabNode } from "../../../lab/lab_node.ts";
import { findFreePorts } from "../../../lab/sandbox.ts";
import { tableName } from "../../../lab/workload.ts";
import { describeResult, run, succeeded } from "../../../lib/process.ts";
import { Connection } from "../../../mysql/client/client.ts";
import { skippable, whyMissing } from "../../programs.ts";
import { DnsServer, whyNoDns } from "../support/dns_server.ts";
import { cacheDirectory, findMysqld, program } from "../support/lab.ts";
import { assertSameData } from "../support/safety.ts";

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
    await using lab = await createLab(dns);
    await using forwards = new AsyncDisposableStack();
    const agentForwards = lab.nodes.map((node, index) => {
      forwards.use(forward(`${publicHost(index)}:${publicPort}`, node.mysql));
      return forwards.use(forward(node.id, `127.0.0.1:${bindPorts[index]}`));
    });
    await lab.open();

    await test.step("replicas and clients use the advertised address", async () => {
      const leader = await writeThroughDns(lab, dns, 1);
      const address = `${publicHost(lab.nodes.indexOf(leader))}:${publicPort}`;
      assert.equal((await leader.status())?.mysql.endpoint, address);
      assert.ok(await lab.waitHealthy(deadlineMs));
      for (const node of lab.nodes.filter((node) => node !== leader)) {
        await using root = await node.root(deadlineMs);
        const sql = "SELECT CONCAT(HOST, ':', PORT) AS source FROM " +
          "performance_schema.replication_connection_configuration";
        assert.equal((await root.query(sql, { deadlineMs }))[0]?.source, address);
      }
      const { stdoutTail } = await lab.xenon(leader, ["doctor", "-o", "json"]);
      assert.match(stdoutTail, /server_unreachable|agent_port/);
      assert.doesNotMatch(stdoutTail, /other nodes connect to port|another program listens/);
    });

    await test.step("the name follows a failover", async () => {
      const former = await lab.leader() as LabNode;
      await former.signalServer("SIGKILL");
      assert.ok(await lab.waitForLeader(deadlineMs, [former]));
      await writeThroughDns(lab, dns, 2);
      assert.equal((await former.status())?.publish, undefined);
      assert.ok(await lab.waitHealthy(deadlineMs));
    });

    await test.step("a DNS outage is reported, and does not stop a switchover", () =>
      switchOverWithoutDns(lab, dns));

    await test.step("local commands do not need the forward", async () => {
      const leader = await lab.leader() as LabNode;
      await assertSameData([leader, ...lab.nodes].map(({ sandbox }) => sandbox));
      const index = lab.nodes.findIndex((node) => node !== leader);
      await agentForwards[index]?.[Symbol.asyncDispose]();
      const node = lab.nodes[index] as LabNode;
      assert.equal(await node.status(), null);
      const result = await lab.xenon(node, ["raft", "status"]);
      assert.ok(succeeded(result), describeResult(result));
    });
  },
});

async function createLab(dns: DnsServer): Promise<Lab> {
  const edit = (config: string) => {
    const index = Number(/\/meta(\d)"/.exec(config)?.[1]) - 1;
    return config.replace("[rpc]", `$&\nbind = "127.0.0.1"\nbind-port = ${bindPorts[index]}`)
      .replace("[mysql]", `$&\nadvertise = "${publicHost(index)}:${publicPort}"`) +
      `[publish]\ncommand = "${dns.recipe("db").join(" ")}"\n`;
  };
  const mysqld = await findMysqld();
  return new Lab({ mysqld, cacheDirectory, program, timing: "guide", edit, report: () => {} });
}

async function switchOverWithoutDns(lab: Lab, dns: DnsServer): Promise<void> {
  await dns.stop();
  const former = await lab.leader() as LabNode;
  const result = await lab.xenon(former, ["cluster", "switchover", "--yes"]);
  assert.ok(succeeded(result), describeResult(result));
  const leader = await lab.waitForLeader(deadlineMs, [former]) as LabNode;
  const status = await poll(deadlineMs, async () => {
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
  assert.equal(await writeThroughDns(lab, dns, 3), leader);
  assert.match(await metrics(leader), /^xenon_published 1$/m);
  assert.doesNotMatch(await metrics(leader), /publish_failed/);
}

/** Waits until a primary reports success, then inserts a row at the address that DNS returns. */
async function writeThroughDns(lab: Lab, dns: DnsServer, number: number): Promise<LabNode> {
  const leader = await poll(deadlineMs, async () => {
    const leader = await lab.leader();
    return (await leader?.status())?.publish?.state === "published" ? leader : null;
  });
  assert.ok(leader, "no primary has published its address");
  const host = await dns.lookup("db");
  assert.equal(host, publicHost(lab.nodes.indexOf(leader)));
  const login = { ...lab.account, host, port: publicPort, connectMs: deadlineMs };
  await using client = await Connection.connect(login);
  await client.change(`INSERT INTO ${tableName} VALUES (?)`, { deadlineMs, values: [number] });
  return leader;
}

async function metrics({ id }: LabNode): Promise<string> {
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
