/** Every way to start a switchover passes over a replica that cannot take over. */
import assert from "node:assert/strict";
import { pause } from "../../lib/real_clock.ts";
import { type AssembledCluster, clusterTest } from "./cluster.ts";
import type { Member } from "./member.ts";
import { waitFor } from "./wait.ts";

/** The second member is the one that the leader prefers. */
const vetoes = ({ number }: Member) =>
  number === 2 ? { "raft.leader-check-command": "echo not now; false" } : {};

/** Each command, and the one that undoes its other effects. */
const commands: readonly (readonly [string, string?])[] = [
  ["switchover --yes"],
  ["switchover --at 2s"],
  ["mysql stop", "mysql start"],
  ["raft disable", "raft enable"],
  ["cluster restart"],
];

for (const [command, undo] of commands) {
  clusterTest(`${command} passes over a replica whose check hook vetoes`, async (cluster) => {
    const { primary, replica, other, replicas, writable } = cluster;
    await assertPreferred(cluster, replica);
    await primary.xenon(command);
    assert.equal((await writable(replicas)).id, other.id);
    if (undo !== undefined) await primary.xenon(undo);
  }, vetoes);

  if (command === "cluster restart") continue;
  clusterTest(`${command} passes over a replica whose agent has just died`, async (cluster) => {
    const { primary, replica, other, replicas, writable } = cluster;
    await assertPreferred(cluster, replica);
    await replica.stopAgent("SIGKILL");
    // The former primary is the only replica that its successor can have.
    await primary.xenon(undo === undefined ? command : `${command} --force`);
    assert.equal((await writable(replicas)).id, other.id);
    await replica.startAgent();
    if (undo !== undefined) await primary.xenon(undo);
  });
}

clusterTest("a veto is shown, and the refusal names the other replica", async (cluster) => {
  const { primary, replica, other } = cluster;
  const { to, successors } = await primary.json("switchover --dry-run");
  assert.equal(to, other.id);
  assert.match(successors[0].refused.sentence, /not now/);
  const refusal = await primary.refusal(`switchover --yes --to ${replica.id}`);
  assert.match(refusal, /not now[^]*switch over to db3/);
}, vetoes);

clusterTest(
  "mysql stop gives the reason of each replica that vetoes",
  async ({ primary }) => {
    assert.match(await primary.refusal("mysql stop"), /not 2.*not 3/);
    assert.match(await primary.refusal("raft disable"), /not 2.*not 3/);
    assert.ok(await primary.isWritable());
  },
  ({ number }) => number === 1 ? {} : { "raft.leader-check-command": `echo not ${number}; false` },
);

clusterTest("--at warns of the missing hook for which --to refuses a replica", async (cluster) => {
  const { primary, replica, other } = cluster;
  const hook = replica.writeFile("start.sh", "#!/bin/sh\n", 0o700);
  await replica.configure({ "raft.leader-start-command": hook });
  await cluster.healthy();
  Deno.removeSync(hook);
  assert.match(await primary.refusal(`switchover --yes --to ${replica.id}`), /start\.sh/);
  for (const target of ["", ` --to ${replica.id}`]) {
    assert.match(await primary.xenon(`switchover --at 1h${target}`), /Warning: .*start\.sh/);
  }
  assert.doesNotMatch(await primary.xenon(`switchover --at 1h --to ${other.id}`), /Warning/);
  await primary.xenon("switchover --cancel");
  replica.writeFile("start.sh", "#!/bin/sh\n", 0o700);
});

/** The leader's core must rank this replica first, or the case would prove nothing. */
async function assertPreferred({ primary }: AssembledCluster, replica: Member): Promise<void> {
  const { successors } = await primary.json("switchover --dry-run");
  assert.equal(successors[0].id, replica.id);
}

clusterTest("a former primary leaves its damaged binary log, and can return", async (cluster) => {
  const { primary, replicas, writable, healthy } = cluster;
  const server = primary.mysql.server!;
  server.isBinlogDamaged = true;
  await primary.xenon("switchover --yes");
  const next = await writable(replicas);
  await pause(500);
  assert.ok(server.isBinlogDamaged, "the rotation competes with the first acknowledgements");
  await waitFor(() => !server.isBinlogDamaged, "the former primary does not rotate");
  await healthy();
  await next.xenon(`switchover --yes --to ${primary.id}`);
  assert.equal((await healthy()).id, primary.id);
});

clusterTest("a new primary's damaged binary log is not blamed on a firewall", async (cluster) => {
  const { primary, replica, other, writable, healthy } = cluster;
  replica.mysql.server!.isBinlogDamaged = true;
  await primary.refusal(`switchover --yes --to ${replica.id}`);
  await writable([primary, other]);
  await replica.waitForStatus(({ mysql }) => mysql.receiverRunning);
  for (const command of ["status", "why", "doctor"]) {
    const text = (await primary.run(command)).stdout.replace(/\s+/g, " ");
    assert.match(text, /could not send its binary log to .*1236/);
    assert.doesNotMatch(text, /firewall/);
  }
  await healthy();
});
