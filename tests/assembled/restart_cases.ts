/** The order and the refusals of `cluster restart`, under writes. */
import assert from "node:assert/strict";
import { type AssembledCluster, clusterTest, layoutTest } from "./cluster.ts";
import type { Member } from "./member.ts";
import { waitFor } from "./wait.ts";

layoutTest(
  "2",
  "two servers are restarted only if forced, or with a minimum of 0",
  async (cluster) => {
    const { primary } = cluster;
    await cluster.startWorkload();
    const { term } = await primary.waitForStatus(Boolean);
    assert.match(await xenon(primary, "cluster restart", 1), /Writes stop .*acknowledgements 0/);
    await xenon(primary, "config set raft.min-acknowledgements 0 --cluster --yes");
    await xenon(primary, "cluster restart");
    assert.equal((await primary.status())?.term, term + 1);
    await xenon(primary, "config set raft.min-acknowledgements 1 --cluster --yes");
    await cluster.healthy();
    assert.match(await xenon(primary, "cluster restart --force"), /Restarted 2 servers/);
    const witness = await cluster.startHost({ "raft.witness": true });
    await primary.xenon(`cluster add ${witness.id} --wait`);
    assert.match(await xenon(witness, "cluster restart", 1), /Writes stop .* --force/);
    assert.match(await xenon(primary, "mysql restart", 1), /Writes stop .* --force/);
    const before = processes(cluster);
    assert.match(await xenon(witness, "cluster restart --force"), /Restarted 2 servers/);
    assert.ok(processes(cluster).every((one) => one !== null && !before.includes(one)));
  },
);

clusterTest("a read-only cluster stays read-only in a restart", async (cluster) => {
  const { primary, members } = cluster;
  await cluster.startWorkload();
  await xenon(primary, "cluster read-only");
  assert.match(await xenon(primary, "cluster restart"), /Switchover complete[^]*Restarted 3/);
  for (const member of members) assert.equal(await member.isWritable(), false);
  assert.match(await xenon(primary, "history"), /Stopping MySQL for a restart/);
  await xenon(primary, "cluster read-write");
});

clusterTest("a failed upgrade command leaves MySQL running", async (cluster) => {
  const { replica } = cluster;
  await cluster.startWorkload();
  assert.match(await xenon(replica, "mysql restart --upgrade", 1), /code 100.*running again/);
  const output = Deno.readTextFileSync(`${replica.stateDirectory}/upgrade/output`);
  assert.equal(output, "no such package\n");
}, () => ({ "mysql.upgrade-command": "echo no such package; exit 100" }));

clusterTest("a restart does not begin beside a diverged member", async (cluster) => {
  const { primary, replica } = cluster;
  await diverge(replica);
  const before = processes(cluster);
  assert.match(await xenon(primary, "cluster restart", 1), /has errant .* --skip/s);
  assert.deepEqual(processes(cluster), before);
  await evict(cluster, replica);
});

clusterTest("a restart stops when a member diverges that it has not restarted", async (cluster) => {
  const { primary, replica, other } = cluster;
  const [first, second, third] = processes(cluster);
  const restart = xenon(primary, "cluster restart", 1);
  await waitFor(() => replica.mysql.process !== second, "the restart does not begin");
  await diverge(other);
  assert.match(await restart, /has errant transactions, so it cannot replace the primary/);
  assert.deepEqual([primary.mysql.process, other.mysql.process], [first, third]);
  await evict(cluster, other);
});

layoutTest(
  "2+2+witness",
  "a stop right after another lowers the wait count first, and raising it is safe",
  async (cluster) => {
    const { primary, replica, other } = cluster;
    await replica.xenon("mysql stop");
    assert.match(await xenon(other, "mysql stop"), /waits for only 1 ack/);
    await other.xenon("mysql start");
    const output = await xenon(primary, `cluster restart --skip ${replica.id}`);
    assert.match(output, /Restarted 3 servers/);
    assert.doesNotMatch(output, /NOT SAFE/);
    await replica.xenon("mysql start");
  },
);

async function diverge(member: Member): Promise<void> {
  const readOnly = (value: string) => `SET GLOBAL super_read_only = ${value}`;
  await member.sql(readOnly("OFF"), "INSERT shop.t VALUES ('errant')", readOnly("ON"));
  await member.waitForStatus(({ mayHaveDiverged }) => mayHaveDiverged);
}

/** The fake server cannot be rebuilt. */
async function evict({ primary, retire }: AssembledCluster, member: Member): Promise<void> {
  await primary.xenon(`cluster remove ${member.id} --yes`);
  retire(member);
}

/** Returns standard output, followed by standard error. */
async function xenon(member: Member, line: string, expectedCode = 0): Promise<string> {
  const { code, stdout, stderr } = await member.run(line);
  assert.equal(code, expectedCode, `${line}: ${stdout}${stderr}`);
  return stdout + stderr;
}

function processes({ servers }: AssembledCluster) {
  return servers.map(({ mysql }) => mysql.process);
}
