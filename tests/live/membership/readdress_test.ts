/** Hosts get new IP addresses, first one and then all, and `cluster readdress` brings the cluster back. */
import assert from "node:assert/strict";
import { AgentClient } from "../../../lab/agent_client.ts";
import { poll } from "../../../lab/lab.ts";
import { ok, refusal, sql } from "../backup/copy_data_lab.ts";
import { hostInterface, testWithHosts } from "../support/hosts.ts";
import { HostsLab } from "../support/hosts_lab.ts";
import type { HostNode } from "../support/hosts_lab_node.ts";
import { agentPort } from "../support/hosts_member.ts";
import { must } from "../support/hosts_sweep.ts";
import { patienceMs } from "../rebuild/rebuild_lab.ts";
import { assertSameData } from "../support/safety.ts";

class Agent extends AgentClient {}

await testWithHosts("cluster readdress gives members new addresses", async (test) => {
  await using lab = await HostsLab.open(3, { ownDisks: false });
  assert.ok(await lab.whole(patienceMs), await lab.sentences());
  const addresses = new Map(lab.nodes.map((node) => [node, node.host.address]));
  let rows = 0;

  /** Replaces the address of a host, and returns OLD=NEW. */
  const move = async (node: HostNode) => {
    const old = addresses.get(node) ?? "";
    const next = old.replace(/\d+$/, (last) => String(Number(last) + 20));
    const ip = ["ip", "-n", node.host.namespace, "addr"];
    await must([...ip, "del", `${old}/24`, "dev", hostInterface]);
    await must([...ip, "add", `${next}/24`, "dev", hostInterface]);
    addresses.set(node, next);
    return `${old}=${next}`;
  };
  const readdress = async (node: HostNode, changes: string) => {
    node.signalAgent("SIGTERM");
    assert.ok(await node.agentGone());
    ok(await node.xenon(["cluster", "readdress", changes], patienceMs));
    await node.startAgent();
  };
  const writesAgain = async () => {
    const agents = lab.nodes.map((node) => new Agent(`${addresses.get(node)}:${agentPort}`));
    const primary = await poll(patienceMs, async () => {
      const statuses = await Promise.all(agents.map((agent) => agent.status()));
      const at = statuses.findIndex((one) => one?.role === "LEADER" && one.margin.losses === 1);
      return at >= 0 && await agents[at]?.open() ? lab.nodes[at] ?? null : null;
    });
    assert.ok(primary !== undefined, lab.nodes.map((node) => node.lastWords()).join("\n"));
    await sql(primary, `INSERT INTO xenon_demo.probes VALUES (${++rows})`);
    await assertSameData([primary, ...lab.nodes.filter((node) => node !== primary)]);
    const [row] = await sql(primary, "SELECT COUNT(*) AS n FROM xenon_demo.probes");
    assert.equal(Number(row?.["n"]), rows);
  };

  await test.step("one replica, host by host", async () => {
    const primary = await lab.leader(patienceMs);
    const [moved, other] = lab.nodes.filter((node) => node !== primary);
    assert.ok(moved !== undefined && other !== undefined);
    const change = await move(moved);
    const early = await other.xenon(["cluster", "readdress", change], patienceMs);
    assert.match(refusal(early), /while the agent runs/);
    for (const node of [moved, other, primary]) await readdress(node, change);
    await writesAgain();
  });

  await test.step("all hosts at once, after their agents have failed to start", async () => {
    for (const node of lab.nodes) node.signalAgent("SIGKILL");
    const changes: string[] = [];
    for (const node of lab.nodes) {
      await node.agentGone();
      changes.push(await move(node));
    }
    const [first] = lab.nodes;
    await first?.startAgent();
    assert.ok(await first?.agentGone());
    assert.match(first?.lastWords() ?? "", /xenon cluster readdress OLD=NEW/);
    for (const node of lab.nodes) await readdress(node, changes.join());
    await writesAgain();
  });
});
