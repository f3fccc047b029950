/** The order and the refusals of `cluster restart`, under writes. */
import assert from "node:assert/strict";
import { type AssembledCluster, clusterTest, layoutTest } from "./cluster.ts";
import type { Member } from "./member.ts";

layoutTest("2", "two servers are restarted, and with a witness only if forced", async (cluster) => {
  const { primary } = cluster;
  await cluster.startWorkload();
  const { term } = await primary.waitForStatus(Boolean);
  await xenon(primary, "cluster restart");
  assert.equal((await primary.status())?.term, term + 1);
  const witness = await cluster.startHost({ "raft.witness": true });
  await primary.xenon(`cluster add ${witness.id} --wait`);
  assert.match(await xenon(witness, "cluster restart", 1), /Writes stop .* --force/);
  assert.match(await xenon(primary, "mysql restart", 1), /Writes stop .* --force/);
  const before = processes(cluster);
  assert.match(await xenon(witness, "cluster restart --force"), /Restarted 2 servers/);
  assert.ok(processes(cluster).every((one) => one !== null && !before.includes(one)));
});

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

/** Returns standard output, followed by standard error. */
async function xenon(member: Member, line: string, expectedCode = 0): Promise<string> {
  const { code, stdout, stderr } = await member.run(line);
  assert.equal(code, expectedCode, `${line}: ${stdout}${stderr}`);
  return stdout + stderr;
}

function processes({ servers }: AssembledCluster) {
  return servers.map(({ mysql }) => mysql.process);
}
