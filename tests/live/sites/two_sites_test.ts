/** Two clusters of three under writes: failures on both sides, site switches and forced promotions. */
import assert from "node:assert/strict";
import manifest from "../../../package.json" with { type: "json" };
import { sitePeers } from "../../../agent/features/cluster/sites/site_peers.ts";
import { call } from "../../../agent/features/cluster/sites/source.ts";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { mysqlPort } from "../../lab/hosts/namespace_node.ts";
import { HostNetwork } from "../../lab/hosts/network.ts";
import { parted } from "../../lab/hosts/network_faults.ts";
import { assertSafe } from "../../../sandbox/safety.ts";
import {
  assertSitesAgree,
  followArguments,
  standbyAccount,
  startSites,
  waitForLeader,
  writeEverywhere,
} from "../../lab/sites.ts";
import { tlsDirectory } from "../../lab/tls.ts";
import { tableName } from "../../../sandbox/workload.ts";
import { contains, parse } from "../../../mysql/gtid.ts";
import { testWithHosts } from "../support/hosts.ts";
import { expectCommand, waitForWriteOn } from "./steps.ts";

interface Sites {
  readonly east: Cluster;
  readonly west: Cluster;
  readonly network: HostNetwork;
}

/** It starts under writes, and returns the site that is writable afterwards. */
type Step = (sites: Sites) => Promise<Cluster>;

const promote = ["cluster", "promote"];
const switched = { output: /has every transaction/ };
const follows = { output: /read-only standby of/ };

const steps: Readonly<Record<string, Step>> = {
  "both primaries are killed in turn": killPrimaries,
  "the upstream rewinds a transaction that the standby has received": rewindUpstream,
  "the link breaks until the standby reports a failure": breakLink,
  "the sites switch and switch back": switchTwice,
  "an interrupted switch is repeated, also on both sites at once": interruptSwitch,
  "after a forced promotion, an old site without extra transactions follows": forceWithoutLoss,
  "the extra transactions of an old site are saved before it is replaced": forceWithLoss,
};

await testWithHosts("a standby survives failures on both sites, and is promoted", async (test) => {
  await using network = await HostNetwork.open(6);
  await network.join();
  await using sites = await startSites({ network });
  const { east, west } = sites;
  const nodes = [...east.nodes, ...west.nodes];
  writeEverywhere(east, east.nodes);
  await expectCommand(west, await followArguments(west, east), follows);
  await assertSitesAgree(east, east, nodes);
  for (const [title, step] of Object.entries(steps)) {
    const passed = await test.step(title, async () => {
      writeEverywhere(east, nodes);
      const writable = await step({ east, west, network });
      await waitForWriteOn(writable, east);
      for (const node of nodes) await node.waitForServer();
      await assertSitesAgree(east, writable, nodes);
    });
    if (!passed) return;
  }
});

async function killPrimaries({ east, west }: Sites): Promise<Cluster> {
  for (const site of [east, west]) {
    await waitForWriteOn(east, east);
    const leader = await waitForLeader(site);
    await leader.signalServer("SIGKILL");
    await waitForLeader(site, leader);
  }
  return east;
}

async function rewindUpstream({ east, west, network }: Sites): Promise<Cluster> {
  await east.stopWorkloads();
  const { primary, replicas } = await east.roles();
  const standby = await waitForLeader(west);
  await network.fault(
    replicas.map((node) => ({ from: hostOf(primary), to: hostOf(node), fromTcpPort: mysqlPort })),
  );
  const insert = assert.rejects(primary.sql(`INSERT INTO ${tableName} VALUES (-1)`), {
    kind: "lost",
  });
  await west.waitFor(async () => {
    const [channel] = await standby.sql("SHOW REPLICA STATUS FOR CHANNEL 'xenon_upstream'");
    return !contains(
      parse(await primary.executed()),
      parse(String(channel?.["Retrieved_Gtid_Set"])),
    );
  }, "the waiting commit does not reach the standby");
  await primary.signalServer("SIGKILL");
  await insert;
  const next = await east.waitForPrimary({ except: primary });
  await network.heal();
  await east.waitHealthy();
  // A standby that had kept the row would stop with a duplicate key.
  await next.sql(`INSERT INTO ${tableName} VALUES (-1)`);
  writeEverywhere(east, east.nodes);
  return east;
}

async function breakLink(sites: Sites): Promise<Cluster> {
  const { east, west, network } = sites;
  await partition(sites);
  const leader = await waitForLeader(west);
  await leader.waitForStatus(({ upstream }) => upstream?.channel?.state === "failed");
  await waitForWriteOn(east, east);
  await expectCommand(west, promote, { code: 1, output: /interrupted[^]*--force/ });
  await network.heal();
  await (await waitForLeader(west)).waitForStatus(({ upstream }) =>
    upstream?.channel?.state === "replicating"
  );
  return east;
}

async function switchTwice({ east, west }: Sites): Promise<Cluster> {
  await expectCommand(east, await followArguments(east, west), {
    code: 1,
    output: /follows this cluster/,
  });
  await expectCommand(west, [...promote, "--dry-run"], { output: /^Would make/m });
  await waitForWriteOn(east, east);
  await expectCommand(west, promote, switched);
  await waitForWriteOn(west, east);
  await expectCommand(west, promote, { output: /writable already/ });
  await expectCommand(east, promote, switched);
  return east;
}

async function interruptSwitch({ east, west }: Sites): Promise<Cluster> {
  await demoteOnly(east, west);
  await expectCommand(east, ["cluster", "read-write"], { code: 1, output: /promote/ });
  for (const site of [east, west]) {
    const leader = await waitForLeader(site);
    await leader.signalServer("SIGKILL");
    await waitForLeader(site, leader);
    assertSafe(await site.primary() === null, "A site is writable during an interrupted switch");
  }
  await expectCommand(west, promote, switched);
  await waitForWriteOn(west, east);
  await demoteOnly(west, east);
  await Promise.all(
    [east, west].map(async (site) => await (await waitForLeader(site)).xenon(promote)),
  );
  assertSafe(
    await east.primary() === null || await west.primary() === null,
    "Both sites are writable",
  );
  await expectCommand(east, promote, { output: /is writable/ });
  return east;
}

/** Makes the calls of a promotion of `standby` to the other site, and nothing after them. */
async function demoteOnly(upstream: Cluster, standby: Cluster): Promise<void> {
  const old = await waitForLeader(upstream);
  const next = await waitForLeader(standby);
  const accessTo = async (node: ClusterNode) =>
    JSON.stringify({
      token: (await node.xenonOk("token", "create", crypto.randomUUID(), "--role", "site")).trim(),
      ca: Deno.readTextFileSync(`${tlsDirectory(node)}/ca.pem`),
    });
  using peers = sitePeers(
    { version: manifest.version, config: { tls: { mode: "require" } } },
    await accessTo(old),
  );
  const follow = {
    ...standbyAccount,
    addresses: standby.nodes.map(({ id }) => id),
    transport: { mode: "REQUIRED", caFile: null } as const,
    site: await accessTo(next),
  };
  const cluster = (await next.waitForStatus(() => true)).cluster ?? "";
  const { ticket } = await call(peers, old.id, {
    method: "site.prepare",
    params: { cluster, skip: "" },
  });
  await call(peers, old.id, { method: "site.demote", params: { cluster, follow, ticket } });
}

async function forceWithoutLoss({ east, west }: Sites): Promise<Cluster> {
  await waitForWriteOn(east, east);
  await assertSitesAgree(east, east, west.nodes);
  await Promise.all(east.nodes.map((node) => node.kill()));
  const output = await expectCommand(west, [...promote, "--force"], {
    output: /[\da-f-]{36}:\d+, .* ago/,
  });
  // deno-lint-ignore xenon/no-prose-pattern -- the command must give this warning in words
  assert.match(output, /Keep all clients away/);
  writeEverywhere(east, west.nodes);
  // The next primary must stop the old site too.
  await expectCommand(west, ["cluster", "switchover"], { output: /complete/ });
  await east.startAgents();
  await (await waitForLeader(east)).waitForStatus(({ readOnly }) => readOnly);
  writeEverywhere(east, east.nodes);
  assert.doesNotMatch(
    await expectCommand(east, await followArguments(east, west), follows),
    /clone|rebuild/,
  );
  return west;
}

async function forceWithLoss(sites: Sites): Promise<Cluster> {
  const { east, west, network } = sites;
  await assertSitesAgree(east, west, east.nodes);
  await partition(sites);
  const old = await west.waitForPrimary();
  await old.sql("CREATE TABLE xenon_demo.only_west (id INT PRIMARY KEY)");
  await expectCommand(east, [...promote, "--force"], { output: /Promoted by force/ });
  await (await waitForLeader(east)).waitForStatus(({ troubles }) =>
    troubles.some(({ name }) => name === "old_site_writable")
  );
  // The new site stays idle, so that the old one has all of its transactions.
  await network.heal();
  await old.waitForStatus(({ readOnly }) => readOnly);
  await expectCommand(west, ["cluster", "read-write"], {
    code: 1,
    output: /"xenon cluster follow", or --force/,
  });
  const follow = await followArguments(west, east);
  await expectCommand(west, follow, {
    code: 1,
    output: /has 1 transaction \([\da-f-]{36}:\d+\).*--replace/,
  });
  const [, saved] =
    /to (\S+saved-job-\d+)/.exec(await expectCommand(west, [...follow, "--replace"], follows)) ??
      [];
  const texts = [...Deno.readDirSync(saved ?? "")].map(({ name }) =>
    Deno.readTextFileSync(`${saved}/${name}`)
  );
  assert.match(texts.join(), /only_west/);
  writeEverywhere(east, west.nodes);
  await expectCommand(west, promote, switched);
  return west;
}

function partition({ east, west, network }: Sites): Promise<void> {
  return network.fault(parted(east.nodes.map(hostOf), west.nodes.map(hostOf)));
}

function hostOf({ setup }: ClusterNode): string {
  return `h${setup.number}`;
}
