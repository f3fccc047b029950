/** Measures what a disturbance, or the loss of the primary, does to a cluster and its clients. */
import type { NamespaceCluster } from "../../tests/lab/hosts/namespace_cluster.ts";
import type { HostNetwork } from "../../tests/lab/hosts/network.ts";
import { waitFor } from "../../sandbox/wait.ts";
import { pause } from "../../lib/real_clock.ts";
import { Connection } from "../../mysql/client/client.ts";
import type { Load, Target } from "../clients/loads.ts";
import { type Disturbance, kinds, type Member } from "./list.ts";

/** A xenon cluster or a replication group. */
export interface Subject {
  readonly network: HostNetwork;
  /** Waits until it is healthy. `members` starts with the primary; `term` changes in a failover. */
  healthy(): Promise<{ readonly term: unknown; readonly members: readonly Member[] }>;
}

export interface Impact {
  readonly failovers: number;
  readonly killedServers: number;
  readonly errors: readonly string[];
  readonly stallMs: number;
}

/** A failover can still begin this long after a disturbance has ended. */
const observeMs = 3_000;
const clientTimeoutMs = 30_000;

export function xenonSubject(cluster: NamespaceCluster): Subject {
  return {
    network: cluster.network,
    async healthy() {
      const { primary, replicas } = await cluster.roles();
      const members = await Promise.all([primary, ...replicas].map(async (agent) => {
        return { agent, host: agent.host, serverPid: (await agent.serverProcess())?.pid ?? null };
      }));
      return { term: (await primary.waitForStatus(() => true)).term, members };
    },
  };
}

export async function measureImpact(
  subject: Subject,
  disturbance: Disturbance,
  { loads, ms }: { readonly loads: readonly Load[]; readonly ms: number },
): Promise<Impact> {
  const earlierErrors = loads.map(({ results }) => results.failed.length);
  const before = await subject.healthy();
  await waitForSuccess(loads);
  const startedAt = performance.now();
  await disturbance.apply(subject.network, before.members, ms);
  await pause(observeMs);
  await waitForSuccess(loads);
  const after = await subject.healthy();
  const running = after.members.map(({ serverPid }) => serverPid);
  return {
    failovers: Number(after.term !== before.term),
    killedServers: before.members.filter(({ serverPid }) => !running.includes(serverPid)).length,
    errors: loads.flatMap(({ results }, index) => results.failed.slice(earlierErrors[index]))
      .map(({ error }) => error),
    stallMs: Math.max(...loads.map(({ results }) => results.longestStallMs(startedAt))),
  };
}

export function isHarmless({ failovers, killedServers, errors }: Impact): boolean {
  return failovers + killedServers + errors.length === 0;
}

async function waitForSuccess(loads: readonly Load[]): Promise<void> {
  const since = performance.now();
  for (const { results } of loads) {
    const message = () => `no request succeeds: ${results.failed.at(-1)?.error}`;
    await waitFor(() => (results.succeeded.at(-1)?.at ?? 0) > since, message);
  }
}

/** The ways to lose a primary that cannot reset its connections. */
export const primaryLosses = ["suspend", "partition", "agent-crash"] as const;

/**
 * Disturbs the primary until it is replaced, while a client on each target waits for a reply.
 * Returns how long after the failover each client got its error, at the latest from its timeout.
 */
export async function measureHang(
  cluster: NamespaceCluster,
  kind: typeof primaryLosses[number],
  targets: readonly Target[],
): Promise<number[]> {
  const { members } = await xenonSubject(cluster).healthy();
  const except = await cluster.waitForPrimary();
  const failedAt: Promise<number>[] = [];
  await using connections = new AsyncDisposableStack();
  for (const target of targets) {
    const connection = await Connection.connect({ ...target, connectMs: clientTimeoutMs });
    const reply = connections.use(connection).query("DO SLEEP(60)", {
      deadlineMs: clientTimeoutMs,
    });
    failedAt.push(reply.catch(() => {}).then(() => performance.now()));
  }
  // The primary shares its list of connections at intervals.
  if (await Promise.race([pause(observeMs), ...failedAt]) !== undefined) {
    throw new Error("A client failed before the disturbance");
  }
  const end = await kinds[kind](cluster.network, members.slice(0, 1));
  try {
    await cluster.waitForPrimary({ except });
    const replacedAt = performance.now();
    return (await Promise.all(failedAt)).map((at) => Math.max(0, at - replacedAt));
  } finally {
    await end();
  }
}
