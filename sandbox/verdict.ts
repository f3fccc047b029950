/** Verifies that every acknowledged write is on the primary and on every replica. */
import type { ClusterNode } from "./cluster_node.ts";
import type { Ledger } from "./ledger.ts";
import { tableName } from "./workload.ts";

interface Cluster {
  readonly nodes: readonly ClusterNode[];
  waitForPrimary(): Promise<ClusterNode>;
}

export interface Verdict {
  readonly acknowledged: number;
  readonly failed: number;
  readonly unknown: number;
  /** Acknowledged, but missing on the primary or on a replica that has caught up. */
  readonly lost: number;
  /** One line with examples for each server that lacks writes. */
  readonly missing: readonly string[];
  /** Rejected by the server, yet present. */
  readonly ghosts: number;
  /** The servers that were checked. */
  readonly checked: readonly string[];
  /** Replicas that did not catch up in time and were not checked. */
  readonly behind: readonly string[];
}

export interface VerifyOptions {
  /** Default: the primary and every follower. */
  readonly nodes?: readonly ClusterNode[];
  /** Smaller integers are not checked. */
  readonly first?: number;
}

const rowsMax = 20_000;
const examplesMax = 5;

/** Call this after all writers have stopped. */
export async function verifyWrites(
  cluster: Cluster,
  ledger: Ledger,
  { nodes, first = 0 }: VerifyOptions = {},
): Promise<Verdict> {
  const primary = await cluster.waitForPrimary();
  const executed = await primary.executed();
  const expected = ledger.acknowledged.map(({ integer }) => integer).filter((one) => one >= first);
  const lost = new Set<number>();
  const ghosts = new Set<number>();
  const servers = { missing: [] as string[], checked: [] as string[], behind: [] as string[] };
  for (const node of nodes ?? [primary, ...await followers(cluster)]) {
    const caughtUp = await node.catchUp(executed);
    (caughtUp ? servers.checked : servers.behind).push(node.id);
    if (!caughtUp) continue;
    const present = await writtenIntegers(node, first);
    const absent = expected.filter((integer) => !present.has(integer));
    for (const integer of absent) lost.add(integer);
    for (const integer of ledger.failed) if (present.has(integer)) ghosts.add(integer);
    if (absent.length === 0) continue;
    const examples = absent.slice(0, examplesMax).join(", ");
    servers.missing.push(`${node.id} lacks ${absent.length}, for example ${examples}`);
  }
  return {
    acknowledged: ledger.acknowledged.length,
    failed: ledger.failed.length,
    unknown: ledger.unknown.length,
    lost: lost.size,
    ghosts: ghosts.size,
    ...servers,
  };
}

/** The workload's integers on a server from `first` on, read in batches. */
export async function writtenIntegers(
  node: Pick<ClusterNode, "sql">,
  first = 0,
): Promise<ReadonlySet<number>> {
  const all = new Set<number>();
  let last = first - 1;
  while (true) {
    const rows = await node.sql(
      `SELECT number FROM ${tableName} WHERE number > ${last} ORDER BY number LIMIT ${rowsMax}`,
    );
    for (const row of rows) all.add(last = Number(row["number"]));
    if (rows.length < rowsMax) return all;
  }
}

async function followers({ nodes }: Cluster): Promise<readonly ClusterNode[]> {
  const statuses = await Promise.all(nodes.map((node) => node.status()));
  return nodes.filter((_, index) => statuses[index]?.role === "FOLLOWER");
}
