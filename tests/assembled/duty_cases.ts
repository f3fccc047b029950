/**
 * The commands of docs/duty.md, in order and under writes. The fake hosts have no package manager, and
 * their servers cannot be copied, so `newHost` stands in for the token and the copy of `xenon join`.
 */
import assert from "node:assert/strict";
import { withFakeHosts } from "../fakes/hosts/runtime.ts";
import { codeBlocks } from "../lab/code_blocks.ts";
import { AssembledCluster, layoutTest } from "./cluster.ts";
import type { Member } from "./member.ts";
import { newHost } from "./replace_cases.ts";
import { waitFor } from "./wait.ts";

/** The manual's address of host N is 10.0.0.N. */
const documentedAddress = /\b10\.0\.0\.(\d)\b/g;
/** Enough for a switchover. */
const gapMsMax = 5_000;

const commandsOf = (heading: string) => codeBlocks("duty.md", heading).join("").trim().split("\n");

/** The page is read before the cases start, because they see the files of fake hosts. */
const tasks = {
  patch: commandsOf("Patch and reboot a host"),
  patchPair: commandsOf("Patch one of two servers"),
  replace: commandsOf("Replace a dead host"),
  add: commandsOf("Add a member"),
  move: commandsOf("Move the cluster to new hosts"),
  movePair: commandsOf("Move two servers and a witness"),
  retire: commandsOf("Retire the cluster"),
};

/** Runs each line on the hosts that its comment names by address, or else on `member`. */
async function follow(cluster: AssembledCluster, lines: readonly string[], member: Member) {
  for (const line of lines) {
    const [text = "", comment = ""] = line.split(/ +# /);
    const command = text.replace(documentedAddress, "192.0.2.$1");
    if (command.startsWith("apt-get ")) continue;
    const numbers = [...comment.matchAll(documentedAddress)].map(([, number]) => Number(number));
    for (const number of numbers.length > 0 ? numbers : [member.number]) {
      await enter(cluster, command, number);
    }
  }
}

async function enter(cluster: AssembledCluster, command: string, number: number): Promise<void> {
  const model = command.includes("--witness") ? cluster.other : cluster.replica;
  const host = cluster.hosts[number - 1] ?? await newHost(cluster, model, cluster.members[0]);
  if (command === "reboot") return await reboot(host);
  if (host.isWitness && command.startsWith("xenon mysql ")) return;
  // An operator confirms this at the terminal.
  await host.xenon(command.startsWith("xenon config set") ? `${command} --yes` : command);
}

async function reboot(member: Member): Promise<void> {
  await member.stopAgent();
  member.host.losePower();
  await member.startAgent({ waitsForServer: false });
}

async function underWrites(cluster: AssembledCluster, work: () => Promise<void>): Promise<void> {
  const workload = await cluster.startWorkload();
  const fromAt = performance.now();
  await work();
  await workload.writes();
  const gapMs = workload.longestGapMs(fromAt);
  assert.ok(gapMs < gapMsMax, `No write completed for ${Math.round(gapMs)} ms`);
}

for (const layout of ["3", "2+witness"] as const) {
  const hasWitness = layout === "2+witness";

  layoutTest(layout, "routine duty: patch and reboot every host", async (cluster) => {
    const { primary, replicas } = cluster;
    const setting = hasWitness ? tasks.patchPair : [];
    await underWrites(cluster, async () => {
      await follow(cluster, setting.slice(0, 1), primary);
      for (const member of [...replicas, primary]) {
        await follow(cluster, tasks.patch, member);
      }
      await follow(cluster, setting.slice(1), primary);
    });
    assert.equal(await (await cluster.writable()).waitCount(), 1);
  });

  layoutTest(layout, "routine duty: replace a dead host", async (cluster) => {
    const { primary, replica } = cluster;
    primary.host.losePower();
    cluster.retire(primary);
    await replica.waitForStatus(({ leader }) => ![primary.id, ""].includes(leader));
    await follow(cluster, tasks.replace, replica);
  });

  layoutTest(layout, "routine duty: add a member", async (cluster) => {
    await underWrites(cluster, () => follow(cluster, tasks.add, cluster.primary));
    assert.equal((await cluster.primary.status())?.voters.length, 4);
  });

  layoutTest(layout, "routine duty: move the cluster", async (cluster) => {
    const old = [...cluster.members];
    const lines = hasWitness ? tasks.movePair : tasks.move;
    await underWrites(cluster, () => follow(cluster, lines, cluster.primary));
    for (const member of old) {
      cluster.retire(member);
      member.host.losePower();
    }
    const primary = await cluster.healthy();
    assert.deepEqual((await primary.status())?.members, cluster.members.map(({ id }) => id));
    assert.deepEqual([primary.number, await primary.waitCount()], [4, 1]);
  });

  Deno.test(`${layout}: routine duty: retire the cluster`, () =>
    withFakeHosts(async (network) => {
      const cluster = new AssembledCluster(network, layout);
      const { primary, replica, members, servers } = cluster;
      try {
        await cluster.start();
        await follow(cluster, tasks.retire, replica);
        for (const member of members) await member.stopAgent();
        const sql = "INSERT shop.t VALUES ('released')";
        await primary.sql(sql);
        await waitFor(
          () => servers.every(({ mysql }) => mysql.storage.writes.has(sql)),
          "no replication",
        );
      } finally {
        for (const { host } of members) host.killAll();
      }
    }));
}
