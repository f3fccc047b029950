/** The remedies for mistakes in xenon's configuration, and for hook commands that fail. */
import assert from "node:assert/strict";
import { mysqlPort } from "../fakes/mysqld/installation.ts";
import { clusterTest } from "./cluster.ts";

clusterTest("command_missing", async ({ primary, replica, advised, healthy }) => {
  await replica.configure({ "raft.leader-start-command": `${replica.host.root}/start.sh s3cret` });
  assert.doesNotMatch((await advised(replica, "command_missing")).message, /s3cret/);
  await primary.waitForStatus(({ margin }) => margin.losses === 0);
  const switchover = `switchover --to ${replica.id}`;
  for (const command of ["doctor --here", "raft trytoleader", `${switchover} --dry-run`]) {
    assert.match(await replica.refusal(command), /needs \S+start.sh/);
  }
  assert.match(await primary.xenon("why"), /not eligible: raft.leader-start-command/);
  replica.writeFile("start.sh", "echo no route; exit 1", 0o700);
  await healthy();
  assert.match(await replica.refusal(switchover), /failed: no route/);
  replica.writeFile("start.sh", "", 0o700);
});

clusterTest("the predicted member is elected", async (cluster) => {
  const { primary, replica, other, replicas, advised, writable } = cluster;
  const script = replica.writeFile("start.sh", "", 0o700);
  const undo = await replica.configure({ "raft.leader-start-command": script });
  for (const _ of [1, 2]) {
    other.signalServer("SIGSEGV");
    await other.waitForStatus(({ mysql }) => mysql.state !== "ALIVE");
    await other.waitForStatus(({ mysql, unfit }) => mysql.receiverRunning && unfit === null);
  }
  Deno.removeSync(script);
  await advised(replica, "command_missing");
  await cluster.leaderKnowsOf(replicas);
  assert.equal((await primary.json("why")).next.winner, other.id);
  primary.signalServer("SIGKILL");
  assert.equal((await writable(replicas)).id, other.id);
  assert.doesNotMatch(replica.log(), /leader-start-command failed/);
  await other.waitForStatus(({ margin }) => margin.sentence.startsWith("1/3 voters healthy;"));
  await undo();
  await other.restartAgent();
});

clusterTest("a dry run asks the check command", async ({ replica, healthy }) => {
  await replica.configure({ "raft.leader-check-command": "echo not now; false" });
  await healthy();
  assert.match(await replica.refusal(`switchover --dry-run --to ${replica.id}`), /not now/);
});

clusterTest("sysvars_unsafe, config_doubtful and settings_differ", async ({ replica, advised }) => {
  const undo = await replica.configure({
    "mysql.master-sysvars": "sync_binlog=0",
    "raft.heartbeat-timeout": 150,
    "raft.switchover-check-command": "/no/x",
  });
  await advised(replica, "sysvars_unsafe");
  await advised(replica, "config_doubtful");
  await advised(replica, "settings_differ");
  await undo();
});

clusterTest("config_wrong, agent_port and timing", async ({ replica }) => {
  const misspelled = replica.editConfig({ "raft.election-timeuot": 3000 });
  await replica.repair("config_wrong", /election-timeout/, misspelled);
  const taken = replica.editConfig({ "rpc.bind-port": mysqlPort });
  await replica.repair("agent_port", /rpc.bind-port/, taken);
  const short = replica.editConfig({ "raft.election-timeout": 2900 });
  await replica.repair("timing", /raft.election-timeout = 3000/, short);
});

clusterTest("zone_loses_writes", async ({ primary, replica, advised }) => {
  const undo = await replica.configure({ "raft.zone": primary.host.name });
  await advised(primary, "zone_loses_writes");
  await undo();
}, ({ host }) => ({ "raft.zone": host.name }));

clusterTest("agent_refuses", async ({ primary, replica }) => {
  const another = replica.writeFile("another", crypto.randomUUID());
  const undo = await replica.configure({ "rpc.secret-file": another });
  await primary.repair("agent_refuses", /secret/, undo);
});
