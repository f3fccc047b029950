/** The benchmarked faults, and how to inject and heal each. */
import type { Cluster } from "../lab/cluster.ts";
import type { ClusterNode } from "../lab/cluster_node.ts";
import { openCluster, readConfig } from "../cmd/real/cluster.ts";
import { pause } from "../lib/real_clock.ts";
import { callPeer } from "../agent/base/schemas/calls.ts";

export interface Scene {
  readonly cluster: Cluster;
  readonly leader: ClusterNode;
  readonly freezeMs: number;
}

export interface Fault {
  readonly name: string;
  readonly title: string;
  /** Injects the fault. Timing starts at this call. */
  readonly make: (scene: Scene) => Promise<void>;
  /** Heals the fault. The run lasts until this returns. */
  readonly heal: (scene: Scene) => Promise<void>;
}

const awayMs = 5_000;
const settleMs = 3_000;
const handOverMs = 30_000;
const statementMs = 5_000;

/** How long to observe while the agent restarts the server. */
const justWait = () => pause(settleMs);

const faults: readonly Fault[] = [
  {
    name: "mysqld-kill",
    title: "kill -9 of the primary's mysqld",
    make: ({ leader }) => leader.signalServer("SIGKILL"),
    heal: justWait,
  },
  {
    name: "mysqld-kill-restart",
    title: "kill -9 of the primary's mysqld, which is restarted at once",
    make: async ({ leader }) => {
      const process = await leader.serverProcess();
      await leader.signalServer("SIGKILL");
      if (process !== null) await leader.restartServer(process);
    },
    heal: justWait,
  },
  {
    name: "mysqld-term",
    title: "SIGTERM of the primary's mysqld under load",
    make: ({ leader }) => leader.signalServer("SIGTERM"),
    heal: justWait,
  },
  {
    name: "mysqladmin-shutdown",
    title: "SHUTDOWN (as by mysqladmin shutdown) under load",
    make: async ({ leader }) => {
      await using connection = await leader.root();
      await connection.query("SHUTDOWN", { deadlineMs: statementMs });
    },
    heal: justWait,
  },
  {
    name: "agent-kill",
    title: "kill -9 of the primary's agent alone, started again after 5 s",
    make: ({ leader }) => Promise.resolve(leader.signalAgent("SIGKILL")),
    heal: startAgentLater,
  },
  {
    name: "node-kill",
    title: "kill -9 of the primary's agent and mysqld together",
    make: async ({ leader }) => {
      leader.signalAgent("SIGKILL");
      await leader.signalServer("SIGKILL");
    },
    heal: startAgentLater,
  },
  {
    name: "mysqld-freeze",
    title: "SIGSTOP of the primary's mysqld",
    make: ({ leader }) => leader.signalServer("SIGSTOP"),
    heal: async ({ leader, freezeMs }) => {
      await pause(freezeMs);
      await leader.signalServer("SIGCONT");
      await pause(settleMs);
    },
  },
  {
    name: "agent-freeze",
    title: "SIGSTOP of the primary's agent",
    make: ({ leader }) => Promise.resolve(leader.signalAgent("SIGSTOP")),
    heal: async ({ leader, freezeMs }) => {
      await pause(freezeMs);
      leader.signalAgent("SIGCONT");
      await pause(settleMs);
    },
  },
  {
    name: "trytoleader",
    title: "switchover: raft trytoleader on a replica",
    make: ({ cluster, leader }) => tryToLeader(candidatesOf(cluster, leader)[0]),
    heal: justWait,
  },
  {
    name: "trytoleader-last",
    title: "switchover to the only replica, while the third node is down",
    make: async ({ cluster, leader }) => {
      const [candidate, dead] = candidatesOf(cluster, leader);
      dead?.signalAgent("SIGKILL");
      await dead?.signalServer("SIGKILL");
      await pause(settleMs);
      await tryToLeader(candidate);
    },
    heal: async ({ cluster }) => {
      await pause(awayMs);
      for (const node of cluster.nodes.filter(({ agentAlive }) => !agentAlive)) {
        await node.startAgent();
      }
      await pause(settleMs);
    },
  },
];

export const faultNames: readonly string[] = faults.map(({ name }) => name);

export function faultNamed(name: string): Fault {
  const fault = faults.find((one) => one.name === name);
  if (fault !== undefined) return fault;
  throw new RangeError(`Unknown fault "${name}": expected one of ${faultNames.join(", ")}`);
}

function candidatesOf(cluster: Cluster, leader: ClusterNode): readonly ClusterNode[] {
  return cluster.nodes.filter((node) => node !== leader);
}

/** Calls the RPC method directly, to exclude the command's start time from the measurement. */
async function tryToLeader(candidate: ClusterNode | undefined): Promise<void> {
  if (candidate === undefined) return;
  const found = { path: candidate.configPath, text: Deno.readTextFileSync(candidate.configPath) };
  const cluster = await openCluster(found);
  const question = { method: "raft.tryToLeader", params: {}, deadlineMs: handOverMs } as const;
  const answer = await callPeer(cluster, readConfig(found).server.id, question);
  if ("failed" in answer) throw new Error(`Cannot switch over: ${answer.failed.because}`);
}

async function startAgentLater({ leader }: Scene): Promise<void> {
  await pause(awayMs);
  await leader.startAgent();
  await pause(settleMs);
}
