/** Readers at `[vip] read-address`. `make bench-readers` measures the same faults. */
import assert from "node:assert/strict";
import { assertSameData, catchUp } from "../../../sandbox/safety.ts";
import { AddressSampler } from "../../lab/hosts/address_sampler.ts";
import { must } from "../../lab/hosts/cleanup.ts";
import { Stamps } from "../../lab/stamps.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { testWithHosts, whyNoBreaking } from "../support/hosts.ts";
import { writeUnnoticed } from "../support/replica_writes.ts";
import {
  check,
  holderAmong,
  readAddressBeside,
  readFaults,
  type Scene,
  setScene,
  withReadAddress,
} from "../../lab/read_faults.ts";
import { hostInterface } from "../../lab/hosts/network.ts";
import type { ReleasedStatus } from "../../../agent/schemas/status.ts";

async function excludes({ cluster, primary, holder, other }: Scene): Promise<void> {
  async function serveReads(node: Scene["holder"], value: string): Promise<void> {
    const [rest] = Deno.readTextFileSync(node.configPath).split("[clients]");
    Deno.writeTextFileSync(node.configPath, `${rest}[clients]\nserve-reads = ${value}\n`);
    await node.xenonOk("config", "reload");
  }
  await serveReads(holder, "false");
  await holderAmong(cluster, [other]);
  assert.equal(await check(holder, "/replica"), 503);
  await serveReads(other, "false");
  await holderAmong(cluster, [primary]);
  assert.match(await other.xenonOk("status"), /\(the primary\)\n.*serve-reads/);
  for (const node of [holder, other]) await serveReads(node, "true");
}

async function killsAgent({ cluster, holder, other }: Scene): Promise<void> {
  await holder.stopAgent("SIGKILL");
  await holderAmong(cluster, [other]);
  await holder.startAgent();
}

async function diverges({ cluster, stamps, primary, holder, other }: Scene): Promise<void> {
  const session = stamps.reads.at(-1)?.session;
  await writeUnnoticed(holder, "FLUSH PRIVILEGES");
  await catchUp(holder, [primary], 90);
  await stamps.progress();
  assert.equal(stamps.reads.at(-1)?.session, session);
  await writeUnnoticed(holder, "CREATE DATABASE only_here");
  await holderAmong(cluster, [other]);
  await primary.xenonOk("errant", "rebuild", holder.id);
}

async function findsDuplicate({ cluster, holder }: Scene): Promise<void> {
  const address = `${readAddressBeside(cluster.vip)}/24`;
  const change = (verb: string) =>
    must(cluster.network.client.command(["ip", "addr", verb, address, "dev", hostInterface]));
  const warns = ({ troubles }: ReleasedStatus) =>
    troubles.some(({ name }) => name === "read_address");
  await change("add");
  await holder.waitForStatus(warns);
  await change("del");
  await holder.waitForStatus((status) => !warns(status));
}

async function releases({ cluster, stamps, primary, holder }: Scene): Promise<void> {
  const address = readAddressBeside(cluster.vip);
  const session = stamps.reads.at(-1)?.session;
  const output = await primary.xenonOk("cluster", "release", "--yes");
  assert.ok(output.includes(`${address}/24`), output);
  for (const node of cluster.nodes) await node.stopAgent("SIGTERM");
  assert.match(await must(holder.host.command(["ip", "addr", "show", "to", address])), /forever/);
  await stamps.progress();
  assert.equal(stamps.reads.at(-1)?.session, session);
}

const steps = {
  ...readFaults,
  "a killed agent loses the address": killsAgent,
  "an errant transaction moves the address, unless it is harmless": diverges,
  "another host with the address is reported": findsDuplicate,
  "excluded replicas leave the address to the primary": excludes,
  "it returns to a replica, where a release leaves it": releases,
};

await testWithHosts("the read address stays on a replica with recent data", async (test) => {
  await using cluster = await startCluster({
    hosts: "namespace",
    ownDisks: true,
    edit: withReadAddress,
  });
  const address = readAddressBeside(cluster.vip);
  await using sampler = await AddressSampler.start(cluster.network.hosts, address);
  await using stamps = await Stamps.start(cluster, address);
  for (const [name, step] of Object.entries(steps)) {
    await test.step(name, async () => {
      await step(await setScene(cluster, stamps));
      await stamps.progress();
    });
  }
  assert.equal(sampler.overlapMs(0), 0, sampler.describe(0));
  await stamps[Symbol.asyncDispose]();
  await assertSameData(cluster.nodes);
}, await whyNoBreaking());
