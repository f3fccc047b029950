/** The status and the history name the cause, and only while it lasts. */
import assert from "node:assert/strict";
import { pause } from "../../lib/real_clock.ts";
import { clusterTest, layoutTest } from "./cluster.ts";
import type { Member } from "./member.ts";

async function printed(member: Member, line: string): Promise<string> {
  return (await member.run(line)).stdout.replaceAll(/\s+/g, " ");
}

clusterTest("a replaced primary does not claim to wait for a new one", async (cluster) => {
  const { primary, replica, other, partition, heal, writable } = cluster;
  primary.host.losePower();
  await writable([replica]);
  // The third host reaches all agents, but no heartbeat reaches the former primary.
  partition([primary], [replica]);
  await primary.startAgent({ waitsForServer: false });
  await primary.waitForStatus(({ mysqld }) => mysqld.awaitsLeader);
  for (const line of ["status", "why"]) {
    const output = await printed(other, line);
    assert.match(output, /db2 is the primary.*keeps MySQL stopped/);
    assert.doesNotMatch(output, /there is a new one|a new leader is known/);
  }
  heal();
}, ({ number }) => ({ "raft.priority": number === 3 ? 0 : 50 }));

clusterTest("innodb_force_recovery is the first problem of a replica", async (cluster) => {
  const { primary, replica } = cluster;
  const { defaultsFile } = replica.mysql.paths;
  const options = Deno.readTextFileSync(defaultsFile);
  const restartWith = async (text: string) => {
    await replica.xenon("mysql stop");
    Deno.writeTextFileSync(defaultsFile, text);
    await replica.xenon("mysql start");
  };
  await restartWith(`${options}[mysqld]\ninnodb_force_recovery=1\n`);
  await pause(20_000);
  const status = await printed(primary, "status");
  assert.match(status, /worst first 1\. db2: [^-]* - innodb_force_recovery is 1/);
  assert.doesNotMatch(status, /the agent restarts it/);
  const { replicaStarts } = replica.mysql.server!;
  assert.ok(replicaStarts < 10, `${replicaStarts} attempts`);
  await restartWith(options);
});

clusterTest("a shutdown of all hosts at once is no lost contact", async (cluster) => {
  const { primary, members, healthy } = cluster;
  await Promise.all(members.map((member) => member.stopAgent()));
  for (const { host } of members) host.losePower();
  await Promise.all(members.map((member) => member.startAgent()));
  await healthy();
  const history = await printed(primary, "history");
  assert.match(history, /db1 was being stopped/);
  assert.doesNotMatch(history, /lost contact/);
});

for (const layout of ["2", "3", "1+1+witness"] as const) {
  layoutTest(layout, "the manual's shutdown of all hosts", async (cluster) => {
    const { primary, members, servers } = cluster;
    await cluster.startWorkload();
    await primary.xenon("cluster read-only --reason shutdown");
    for (const server of servers.toReversed()) await server.xenon("mysql stop --force");
    await Promise.all(members.map((member) => member.stopAgent()));
    for (const { host } of members) host.losePower();

    await Promise.all(members.map((member) => member.startAgent({ waitsForServer: false })));
    for (const server of servers) await server.xenon("mysql start");
    await primary.xenon("status --wait");
    await primary.xenon("cluster read-write");
    const history = await printed(primary, "history");
    assert.match(history, /a stop was requested/);
    assert.doesNotMatch(history, /lost contact/);
  });
}
