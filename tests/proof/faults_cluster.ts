/** Consecutive faults, faults during an operation, and planned operations. */
import assert from "node:assert/strict";
import type { NamespaceNode } from "../lab/hosts/namespace_node.ts";
import { tableName } from "../../sandbox/workload.ts";
import { describeResult, type ProcessResult, succeeded } from "../../lib/process.ts";
import { pause } from "../../lib/real_clock.ts";
import { isolated } from "../lab/hosts/network_faults.ts";
import { withPatientSessions } from "./patient.ts";
import { type Fault, nothing, pairOf, type Scene } from "./fault.ts";

const patienceMs = 30_000;
const statementMs = 5_000;
/** A membership change may be rejected until a concurrent fault is over. */
const changeMs = 60_000;
const againMs = 500;
/** Time for the leader to detect a dead member. */
const deadMs = 4_000;

const switchover: Fault = {
  name: "switchover",
  title: "a switchover",
  made: "xenon raft trytoleader on a follower",
  healed: "-",
  hosts: 3,
  lasts: "a moment",
  expect: { leader: "another", writes: "return" },
  make: (scene) => {
    const [candidate] = pairOf(scene);
    return withPatientSessions(scene.cluster, () => candidate.xenonOk("raft", "trytoleader"));
  },
  heal: nothing,
};

export const clusterFaults: readonly Fault[] = [
  switchover,
  {
    ...switchover,
    name: "switchover-five",
    title:
      "a switchover among five hosts, which needs a vote from a follower that still hears the leader",
    hosts: 5,
    expect: { leader: "another", writes: "return", handoversMax: 1 },
  },
  {
    name: "switchover-last",
    title: "a switchover to the only follower, while the other is down",
    made: "SIGKILL to a follower's mysqld and agent, xenon raft trytoleader on the other one",
    healed: "the agent is started again, and starts mysqld",
    hosts: 3,
    lasts: "a moment",
    expect: { leader: "another", writes: "return", handoversMax: 1 },
    make: async (scene) => {
      const [candidate, dead] = pairOf(scene);
      dead.signalAgent("SIGKILL");
      await dead.signalServer("SIGKILL");
      await pause(deadMs);
      await withPatientSessions(scene.cluster, () => candidate.xenonOk("raft", "trytoleader"));
    },
    heal: (scene) => pairOf(scene)[1].startAgent(),
  },
  {
    name: "agent-restart",
    title: "the leader's agent is restarted",
    made: "SIGTERM to the agent",
    healed: "started again",
    hosts: 3,
    lasts: "a moment",
    expect: { leader: "another", writes: "return", handoversMax: 1 },
    make: ({ leader }) => restartAgent(leader),
    heal: nothing,
  },
  {
    name: "rolling-upgrade",
    title: "a rolling restart of all agents, the leader's last",
    made: "SIGTERM and restart for each agent, waiting for a healthy cluster in between",
    healed: "-",
    hosts: 3,
    lasts: "a moment",
    expect: { leader: "another", writes: "return", handoversMax: 1 },
    make: async ({ cluster, leader, followers }) => {
      for (const node of [...followers, leader]) {
        await restartAgent(node);
        await cluster.waitHealthy();
      }
    },
    heal: nothing,
  },
  {
    name: "two-in-a-row",
    title: "the leader's mysqld dies, and so does its successor's within a second of promotion",
    made: "SIGKILL, twice",
    healed: "the agents start them again",
    hosts: 3,
    lasts: "a moment",
    expect: { leader: "any", writes: "return" },
    make: async ({ cluster, leader }) => {
      await leader.signalServer("SIGKILL");
      await (await cluster.waitForPrimary({ except: leader })).signalServer("SIGKILL");
    },
    heal: nothing,
  },
  {
    name: "extra",
    title: "an old leader returns with errant transactions",
    made:
      "agent killed, host partitioned, clients disconnected, semi-sync disabled, one row written",
    healed: "rule removed, agent started",
    hosts: 3,
    lasts: "a while",
    expect: { leader: "another", writes: "return", extra: true },
    make: writeExtra,
    heal: async ({ cluster, leader }) => {
      await cluster.network.heal();
      await leader.startAgent();
    },
  },
  {
    name: "member-change",
    title: "a partitioned member is removed while the leader's mysqld dies, then added again",
    made: "nftables rule, xenon cluster remove, SIGKILL",
    healed: "rule removed, xenon cluster add",
    hosts: 5,
    lasts: "a moment",
    expect: { leader: "any", writes: "return" },
    make: removeUnderFault,
    heal: async ({ cluster, followers: [member] }) => {
      await cluster.network.heal();
      if (member !== undefined) await changeMember(cluster.nodes, ["cluster", "add", member.id]);
    },
  },
];

async function restartAgent(node: NamespaceNode): Promise<void> {
  node.signalAgent("SIGTERM");
  assert.ok(await node.agentGone(patienceMs), `the agent of ${node.id} ends`);
  await node.startAgent();
}

/** Simulates a careless operator who writes on a partitioned primary. */
async function writeExtra({ cluster, leader }: Scene): Promise<void> {
  leader.signalAgent("SIGKILL");
  await cluster.network.fault(isolated(leader.host.name));
  await using connection = await leader.root();
  const statements = [
    // Disconnect the clients first, so that none of their commits is acknowledged without a
    // replica.
    "SET GLOBAL offline_mode=ON",
    "SET GLOBAL rpl_semi_sync_source_enabled=OFF",
    `INSERT INTO ${tableName} (number) VALUES (-1)`,
  ];
  for (const sql of statements) await connection.query(sql, { deadlineMs: statementMs });
}

async function removeUnderFault({ cluster, leader, followers: [member] }: Scene): Promise<void> {
  if (member === undefined) return;
  await cluster.network.fault(isolated(member.host.name));
  const removed = changeMember(cluster.nodes, ["cluster", "remove", member.id]);
  await pause(againMs);
  await leader.signalServer("SIGKILL");
  await removed;
}

/**
 * The first command's response was lost with the leader, and the next leader finished the change.
 */
function removedBefore(words: readonly string[], result: ProcessResult): boolean {
  return words.includes("remove") && describeResult(result).includes("is not a member");
}

/** Retries a command on different members until it succeeds. */
async function changeMember(
  nodes: readonly NamespaceNode[],
  words: readonly string[],
): Promise<void> {
  const endsAt = performance.now() + changeMs;
  const id = words.at(-1) ?? "";
  for (let tries = 0;; tries++) {
    const node = nodes.filter((one) => one.id !== id)[tries % (nodes.length - 1)];
    const result = await node?.xenon(words);
    if (result !== undefined && (succeeded(result) || removedBefore(words, result))) return;
    if (performance.now() > endsAt) assert.fail(result && describeResult(result));
    await pause(againMs);
  }
}
