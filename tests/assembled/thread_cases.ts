/** Stops of the replication threads that are not an operator's, and must not become holds. */
import assert from "node:assert/strict";
import { relative } from "node:path";
import { pause } from "../../lib/real_clock.ts";
import { clusterTest, layoutTest } from "./cluster.ts";
import type { Member } from "./member.ts";
import { waitFor } from "./wait.ts";

function channelOf({ mysql }: Member) {
  return mysql.server?.channels.get("") ?? assert.fail("There is no channel");
}

function isStateWrite(directory: string, path: string | URL): boolean {
  return String(path).startsWith(`${directory}/state.json.`) && String(path).endsWith(".new");
}

/** Each state write of this agent process takes this long, and is lost if the process dies first. */
function slowStateDisk(member: Member, ms: number): void {
  // The fake runtime restores `Deno.open`.
  const { open } = Deno;
  const { agent, stateDirectory } = member;
  Deno.open = async (path, options) => {
    if (isStateWrite(stateDirectory, path) && member.agent === agent) {
      await Promise.race([pause(ms), agent.exitCode]);
      if (!agent.isAlive) throw new Error("The agent has died");
    }
    return await open(path, options);
  };
}

/** Kills the agent as soon as the next such change of a thread has taken effect. */
async function killAgentAfter(member: Member, change: "stopReceiver" | "startReceiver") {
  const channel = channelOf(member);
  const apply = channel[change].bind(channel);
  channel[change] = () => {
    channel[change] = apply;
    apply();
    member.agent.signal("SIGKILL");
  };
  await waitFor(() => !member.agent.isAlive, `the agent does not reach ${change}`);
}

clusterTest(
  "an agent that refuses its state directory changes nothing in MySQL",
  async (cluster) => {
    const { replica, partition, heal } = cluster;
    await replica.stopAgent();
    const empty = relative(Deno.cwd(), `${replica.host.root}/empty`);
    const undo = replica.editConfig({ "raft.meta-datadir": empty });
    const server = replica.mysql.server!;
    const settings = () => [{ ...server.counters }, server.isOn("rpl_semi_sync_replica_enabled")];
    const before = settings();
    // The first heartbeat must arrive after the first poll.
    partition([replica]);
    await replica.startAgent();
    heal();
    assert.notEqual(await replica.agent.exitCode, 0);
    assert.match(replica.log(), /its state is not in \S+empty/);
    assert.deepEqual(settings(), before);
    undo();
    await replica.startAgent();
  },
);

clusterTest(
  "an agent that dies after it has stopped the receiver leaves no hold",
  async (cluster) => {
    const { primary, replica, other } = cluster;
    slowStateDisk(replica, 100);
    const killed = killAgentAfter(replica, "stopReceiver");
    const switchover = primary.run(`switchover --to ${other.id}`);
    await killed;
    await switchover;
    await replica.startAgent();
  },
);

clusterTest(
  "an agent that dies between starting the two threads leaves no hold",
  async (cluster) => {
    const { replica } = cluster;
    const crashed = replica.mysql.server;
    await pause(1_000);
    slowStateDisk(replica, 400);
    replica.signalServer("SIGKILL");
    while (replica.mysql.server === crashed) await pause(1);
    await killAgentAfter(replica, "startReceiver");
    await replica.startAgent();
  },
);

layoutTest(
  "2+2+witness",
  "two starts of MySQL within one second leave no hold",
  async (cluster) => {
    const { replica } = cluster;
    await replica.xenon("mysql stop");
    // The server is then up early in a second, because a fake start takes 200 ms.
    await pause(1_850 - Date.now() % 1_000);
    await replica.xenon("mysql start");
    const { startedAt } = replica.mysql.server!;
    // The agent can take 750 ms to begin the second start, which must end in the same second.
    replica.mysql.startMs = 50;
    await replica.xenon("mysql restart");
    assert.equal(replica.mysql.server!.startedAt, startedAt);
  },
);

clusterTest(
  "an operator's stop outlasts two starts of MySQL within one second",
  async (cluster) => {
    const { replica, advised, follow } = cluster;
    await replica.sql("STOP REPLICA");
    await advised(replica, "replication_held");
    for (const command of ["stop", "start", "stop", "start"]) {
      await replica.xenon(
        `mysql ${command}`,
      );
    }
    await pause(5_000);
    assert.deepEqual([channelOf(replica).receives, channelOf(replica).applies], [false, false]);
    await follow(replica, "replication_held");
  },
);
