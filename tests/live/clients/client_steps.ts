/** What the tests of client connections share: HAProxy, switchovers and verdicts. */
import { outputOf } from "../../../sandbox/cluster_node.ts";
import type { NamespaceCluster } from "../../lab/hosts/namespace_cluster.ts";
import type { NamespaceNode } from "../../lab/hosts/namespace_node.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import {
  ambiguousCommits,
  type Load,
  mysql2Load,
  type Target,
} from "../../../bench/clients/loads.ts";
import { Connection } from "../../../mysql/client/client.ts";
import { type Haproxy, haproxyUserFlags, startHaproxy } from "../../lab/clients/haproxy.ts";
import { assertSafe, assertSameData } from "../../../sandbox/safety.ts";

export const patienceMs = 60_000;
export const limit = { deadlineMs: 20_000 } as const;

/** Runs HAProxy on the client host, by default with the output of `xenon config haproxy`. */
export async function haproxyOnClient(
  cluster: NamespaceCluster,
): Promise<Haproxy & { readonly target: Target }> {
  const { client } = cluster.network;
  const leader = await cluster.waitForPrimary();
  const words = ["config", "haproxy", ...haproxyUserFlags()];
  const text = outputOf(await leader.xenon(words));
  const proxy = startHaproxy(text, client);
  const target = { ...cluster.account, host: client.address, port: 3306 };
  await reaches(target, [await serverIdOf(leader)]);
  return { ...proxy, target };
}

export async function switchOver(primary: NamespaceNode): Promise<void> {
  await primary.xenonOk("cluster", "switchover", "--yes");
}

/** Waits until a switchover makes new connections to the virtual IP wait. */
export async function holdsConnections({ host }: NamespaceNode): Promise<void> {
  const rules = async () => (await host.run(["nft", "list", "ruleset"], limit)).stdoutTail;
  await waitFor(async () => (await rules()).includes("drop"));
}

/** Switches over under four times the benchmark's load, so that commits are in progress. */
export async function switchesUnderLoad(
  cluster: NamespaceCluster,
  target: Target,
  count: number,
): Promise<void> {
  const load = mysql2Load(target, 5);
  try {
    for (let done = 0; done < count; done++) {
      await written(load);
      await switchOver(await cluster.waitHealthy());
    }
    await written(load);
  } finally {
    await load[Symbol.asyncDispose]();
  }
  const primary = await cluster.waitHealthy();
  const ambiguous = await ambiguousCommits(primary, load.results);
  assertSafe(ambiguous.length === 0, `Committed writes got errors: ${JSON.stringify(ambiguous)}`);
  await assertSameData([primary, ...cluster.nodes.filter((node) => node !== primary)]);
}

export function connect(target: Target): Promise<Connection> {
  return Connection.connect({ ...target, connectMs: limit.deadlineMs });
}

export async function serverIdOf(node: Pick<NamespaceNode, "root">): Promise<number> {
  await using connection = await node.root();
  return await serverBehind(connection);
}

export async function serverBehind(connection: Connection): Promise<number> {
  const [row] = await connection.query("SELECT @@server_id AS id", limit);
  return Number(row?.["id"]);
}

/** Waits until six new connections in a row reach one of these servers. */
export async function reaches(target: Target, serverIds: readonly number[]): Promise<void> {
  let streak = 0;
  let last: unknown;
  await waitFor(async () => {
    try {
      await using connection = await connect(target);
      last = await serverBehind(connection);
    } catch (error) {
      last = error;
    }
    streak = serverIds.includes(last as number) ? streak + 1 : 0;
    return streak >= 6;
  }, () => `port ${target.port} leads to ${last}, not to server ${serverIds}`);
}

/** Waits until the load has written `count` more rows. */
export async function written({ results }: Load, count = 25): Promise<void> {
  const wanted = results.succeeded.length + count;
  await waitFor(
    () => results.succeeded.length >= wanted,
    () => `the application does not write: ${results.failed.at(-1)?.error}`,
  );
}
