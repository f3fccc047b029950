/** An address that hooks move stays on a host whose agent is killed, and the status says so. */
import assert from "node:assert/strict";
import type { ReleasedStatus } from "../../../agent/schemas/status.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { must } from "../../lab/hosts/cleanup.ts";
import { hostInterface } from "../../lab/hosts/network.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { testWithHosts } from "../support/hosts.ts";
import { naming } from "../support/reports.ts";
import { says } from "./reach_steps.ts";

/** The agent cannot read the address from this text, as it could not from a script. */
function addHooks(config: string, { address: { host } }: ClusterNode): string {
  const move = (verb: string) => `ip a ${verb} $a/24 dev ${hostInterface}`;
  const start = `${move("replace")} && arping -c 1 -A -I ${hostInterface} $a`;
  const hook = (key: string, text: string) => `${key} = "a=${addressBeside(host)}; ${text}"\n`;
  const hooks = hook("leader-start-command", start) + hook("leader-stop-command", move("del"));
  return config.replace("[raft]\n", () => `[raft]\n${hooks}`);
}

function addressBeside(host: string): string {
  return host.replace(/\d+$/, "77");
}

await testWithHosts("the status names the host that has kept a hook's address", async () => {
  await using cluster = await startCluster({ hosts: "namespace", vip: false, edit: addHooks });
  const { primary: former } = await cluster.roles();
  const address = addressBeside(former.address.host);
  const workload = cluster.startWorkload({ endpoint: `${address}:3306`, everyMs: 50 });
  await workload.waitForWrites();
  await former.stopAgent("SIGKILL");
  await former.signalServer("SIGKILL");
  const primary = await cluster.waitForPrimary({ except: former });
  const duplicate = ({ troubles }: ReleasedStatus) =>
    troubles.find(({ name }) => name === "virtual_address_duplicate")?.sentence;
  const sentence = duplicate(await primary.waitForStatus(duplicate)) ?? "";
  assert.match(sentence, naming(address, former.id));
  for (const node of cluster.nodes.filter((node) => node !== former)) {
    const [, advice = ""] = await says(node, ["status"], /VIRTUAL IP TOO.*"(ip addr del [^"]+)"/);
    assert.ok(sentence.includes(advice));
  }

  await must(former.host.command(["sh", "-c", /"(ip addr del [^"]+)"/.exec(sentence)?.[1] ?? ""]));
  await primary.waitForStatus((status) => duplicate(status) === undefined);
  await workload.waitForWrites();
  await former.startAgent();
  assert.equal(await cluster.waitHealthy(), primary);
  await cluster.assertNothingLost();
});
