/** A new primary takes over the variables that change results, unless they were changed on purpose. */
import assert from "node:assert/strict";
import { pause } from "../../lib/real_clock.ts";
import { type AssembledCluster, clusterTest } from "./cluster.ts";
import type { Member } from "./member.ts";

const name = "div_precision_increment";
/** Longer than the agents take to read the variables. */
const readMs = 2_500;

async function set(members: readonly Member[], value: number): Promise<void> {
  for (const member of members) await member.sql(`SET GLOBAL ${name} = ${value}`);
}

async function valueOn(member: Member): Promise<number> {
  return Number((await member.sql(`SELECT @@GLOBAL.${name} AS value`))[0]?.value);
}

function configure(members: readonly Member[], value: number): void {
  for (const { mysql: { paths } } of members) {
    Deno.writeTextFileSync(paths.defaultsFile, `${name} = ${value}\n`, { append: true });
  }
}

async function restart(members: readonly Member[]): Promise<void> {
  for (const member of members) {
    await member.xenon("mysql stop");
    await member.xenon("mysql start");
    await member.waitForStatus(({ mysql }) => mysql.state === "ALIVE");
    await pause(readMs);
    await member.waitForStatus(({ unfit }) => !unfit);
  }
}

/** `test` ends with the primary that must have `value`. */
function inheritanceTest(
  title: string,
  { value, history }: { readonly value: number; readonly history: RegExp },
  test: (cluster: AssembledCluster) => Promise<Member>,
): void {
  clusterTest(`inherited variables: ${title}`, async (cluster) => {
    await pause(readMs);
    const primary = await test(cluster);
    assert.equal(await valueOn(primary), value);
    assert.match((await primary.run("history")).stdout.replace(/\s+/g, " "), history);
    for (const member of cluster.members) {
      if (!member.agent.isAlive) await member.startAgent();
      await member.waitForStatus(({ mysql }) => mysql.state === "ALIVE");
    }
    await set(cluster.members, value);
  });
}

async function switchOver({ primary, replica }: AssembledCluster): Promise<Member> {
  await primary.xenon(`switchover --yes --to ${replica.id}`);
  return replica;
}

const taken = { value: 8, history: /Took over .* div_precision_increment = "8" \(was "\d"\)/ };
const kept = { value: 6, history: /Kept div_precision_increment = "6"/ };

inheritanceTest("a switchover right after the change", taken, async (cluster) => {
  await using older = await cluster.replica.connect();
  await set([cluster.primary], 8);
  const successor = await switchOver(cluster);
  await assert.rejects(older.query("SELECT 1", { deadlineMs: 1_000 }));
  return successor;
});

inheritanceTest("the primary's host is lost, and the agents restart", taken, async (cluster) => {
  const { primary, replicas, writable } = cluster;
  await set([primary], 8);
  await pause(readMs);
  for (const replica of replicas) await replica.stopAgent("SIGKILL");
  primary.host.losePower();
  for (const replica of replicas) await replica.startAgent();
  return await writable(replicas);
});

inheritanceTest("a crashed primary returns, and is promoted again", taken, async (cluster) => {
  const { primary, replicas, writable } = cluster;
  await set([primary], 8);
  await pause(readMs);
  primary.signalServer("SIGKILL");
  await writable(replicas);
  await cluster.advised(primary, "setting_differs");
  await primary.xenon(`switchover --yes --to ${primary.id}`);
  return primary;
});

inheritanceTest("all hosts lose power", taken, async ({ primary, members, writable }) => {
  await set([primary], 8);
  await pause(readMs);
  for (const { host } of members) host.losePower();
  await Promise.all(members.map((member) => member.startAgent()));
  return await writable();
});

inheritanceTest("restarts discard a SET GLOBAL on the replicas", taken, async (cluster) => {
  await set(cluster.members, 8);
  await pause(readMs);
  await restart(cluster.replicas);
  return await switchOver(cluster);
});

inheritanceTest("only the successor was changed", taken, async (cluster) => {
  await set(cluster.members, 8);
  await pause(readMs);
  await set([cluster.replica], 6);
  return await switchOver(cluster);
});

inheritanceTest("the primary was changed after all replicas", taken, async (cluster) => {
  await set(cluster.replicas, 6);
  await pause(readMs);
  await set([cluster.primary], 8);
  return await switchOver(cluster);
});

inheritanceTest("all replicas were changed before a switchover", kept, async (cluster) => {
  await set(cluster.replicas, 6);
  return await switchOver(cluster);
});

inheritanceTest("all replicas were restarted with a new option", kept, async (cluster) => {
  configure(cluster.replicas, 6);
  await restart(cluster.replicas);
  return await switchOver(cluster);
});

inheritanceTest("a crash right after cluster set", { value: 6, history: /./ }, async (cluster) => {
  await cluster.primary.xenon(`cluster set ${name}=6`);
  cluster.primary.signalServer("SIGKILL");
  return await cluster.writable(cluster.replicas);
});

clusterTest("inherited variables: an equal successor keeps its sessions", async (cluster) => {
  await using older = await cluster.replica.connect();
  await switchOver(cluster);
  await older.query("SELECT 1", { deadlineMs: 1_000 });
  assert.doesNotMatch(await cluster.replica.xenon("history"), /Took over|Kept/);
});
