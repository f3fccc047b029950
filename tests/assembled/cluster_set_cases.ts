/** How the agents apply, restore and undo the values of `cluster set`. No write may fail meanwhile. */
import assert from "node:assert/strict";
import { encodeState } from "../../agent/state/codec.ts";
import { type AssembledCluster, clusterTest } from "./cluster.ts";
import type { Member } from "./member.ts";
import { waitFor } from "./wait.ts";

function setTest(name: string, test: (cluster: AssembledCluster) => Promise<void>): void {
  clusterTest(`cluster set: ${name}`, async (cluster) => {
    const { writes, errors } = await cluster.startWorkload([cluster.primary]);
    await test(cluster);
    await writes();
    assert.deepEqual(errors, []);
  });
}

setTest("set, change by hand and reset", async ({ primary, replica, other, members }) => {
  const timeouts = () => valuesOf("net_read_timeout", members);
  await other.sql("SET GLOBAL net_read_timeout = 31");
  await replica.xenon("cluster set net_read_timeout=40");
  await replica.sql("SET GLOBAL net_read_timeout = 41");
  assert.match(await primary.xenon("cluster set"), /is "41" instead of/);
  await followWarning(replica, "variable_not_set");
  assert.deepEqual(await timeouts(), ["40", "40", "40"]);
  await replica.sql("SET GLOBAL net_read_timeout = 42");
  await primary.sql("SET GLOBAL time_zone = '+02:00'");
  await followWarning(replica, "setting_differs");
  await primary.xenon("cluster set --reset net_read_timeout");
  assert.deepEqual(await timeouts(), ["30", "42", "31"]);
  assert.match(await primary.xenon("cluster restart --pending --dry-run"), /No member/);
});

setTest("an absent member follows", async ({ primary, replica }) => {
  await primary.waitForStatus(({ names }) => names?.members?.[replica.id]);
  await replica.stopAgent("SIGKILL");
  assert.match(await primary.xenon("cluster set max_connections=321"), /Follows once/);
  const { stdout } = await primary.run(`why ${replica.host.name}:8801 -o json`);
  assert.ok(stdout.includes(replica.id), stdout);
  await replica.startAgent();
  const follows = async () => (await valuesOf("max_connections", [replica]))[0] === "321";
  await waitFor(follows, "the member lacks the value");
  assert.doesNotMatch(await primary.xenon("cluster set"), /not applied/);
});

setTest("replaced configuration files reset nothing", async ({ primary, members }) => {
  const restoreFiles = members.map((member) => member.editConfig({}));
  await primary.xenon("cluster set max_connections=321");
  for (const restore of restoreFiles) restore();
  await Promise.all(members.map((member) => member.xenon("config reload")));
  await primary.xenon("cluster set net_read_timeout=33");
  assert.deepEqual(await valuesOf("max_connections", members), ["321", "321", "321"]);
});

setTest("a member that returns undoes a value that breaks logins", async (cluster) => {
  const { primary, replica } = cluster;
  await replica.stopAgent("SIGKILL");
  {
    await using sessions = new AsyncDisposableStack();
    for (let count = 0; count < 33; count++) sessions.use(await replica.connect());
    await primary.xenon("cluster set max_connections=32");
    await replica.startAgent();
    await replica.waitForStatus(({ troubles }) =>
      troubles.some(({ name, sentence }) => name === "variable_not_set" && /undone/.test(sentence))
    );
    assert.deepEqual(await valuesOf("max_connections", [primary, replica]), ["32", "200"]);
  }
  await primary.xenon("cluster set --reset max_connections");
  await cluster.healthy();
  await assertUnchanged(cluster);
});

setTest("a trial that its agent does not finish is undone", async (cluster) => {
  const { primary, replica } = cluster;
  await primary.xenon("cluster set net_retry_count=11");
  // This leaves the state of an agent that was killed after its SET GLOBAL, with logins broken.
  await replica.stopAgent("SIGKILL");
  const path = `${replica.stateDirectory}/state.json`;
  const { payload } = JSON.parse(Deno.readTextFileSync(path));
  payload.memory.variables.net_retry_count.incomplete = true;
  Deno.writeTextFileSync(path, encodeState(payload));
  await replica.sql("SET GLOBAL protocol_compression_algorithms = 'zstd'");
  await replica.startAgent({ waitsForServer: false });
  await waitFor(
    () => replica.log().includes("unusable with net_retry_count=11 (logins"),
    "the value is not rejected",
  );
  await replica.waitForStatus(({ mysql }) => mysql.receiverRunning);
  await primary.waitForStatus(({ margin }) => margin.losses === 1);
  assert.equal(await cluster.writable(), primary);
  await primary.xenon("cluster set --reset net_retry_count");
  await assertUnchanged(cluster);
});

function valuesOf(name: string, members: readonly Member[]): Promise<string[]> {
  return Promise.all(
    members.map(async (member) => String((await member.sql(`SELECT @@GLOBAL.${name} AS v`))[0]?.v)),
  );
}

/** Runs the command that the warning recommends. */
async function followWarning(member: Member, warning: string): Promise<void> {
  const isWarning = ({ name }: { readonly name: string }) => name === warning;
  const { troubles } = await member.waitForStatus(({ troubles }) => troubles.some(isWarning));
  await member.xenon(troubles.find(isWarning)?.fix ?? assert.fail(`${warning} has no command`));
  await member.waitForStatus(({ troubles }) => !troubles.some(isWarning));
}

async function assertUnchanged({ members }: AssembledCluster): Promise<void> {
  assert.deepEqual(await valuesOf("max_connections", members), ["200", "200", "200"]);
  assert.deepEqual(await valuesOf("net_retry_count", members), ["10", "10", "10"]);
  for (const member of members) {
    assert.deepEqual((await member.json("cluster set")).variables, []);
    const stored = [...member.mysql.storage.persisted.keys()].join();
    assert.doesNotMatch(stored, /max_connections|net_retry_count|compression/);
  }
}
