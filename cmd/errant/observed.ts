/**
 * Finds errant transactions on servers that are not in a cluster yet. Nothing is stored or changed.
 */
import { collectTopology } from "../../agent/features/cluster/topology.ts";
import type { NodeReplication } from "../../agent/base/schemas/replication.ts";
import type { Cluster } from "../ports.ts";
import { ask, askReport } from "./ask.ts";
import type { NodeReport } from "./show.ts";

/** The findings, with a note for each node that could not be fully examined. */
export interface Collected {
  readonly reports: readonly NodeReport[];
  readonly notes: readonly string[];
}

/** Compares this host's server and the named ones. Each replica is read before its source. */
export async function collectObserved(
  cluster: Cluster,
  others: readonly string[],
  only: string | null,
): Promise<Collected> {
  const call = { method: "node.replication", params: {} } as const;
  const ids = [...new Set([cluster.local, ...others, ...only === null ? [] : [only]])];
  const { servers, withoutServer, primaries } = await collectTopology(
    ids,
    (id): Promise<NodeReplication> => ask(cluster, id, { ...call, what: "read the replication" }),
  );
  const notes = withoutServer.filter(({ witness }) => !witness)
    .map(({ id, error }) => `the server of ${id} cannot be read: ${error}`);
  const reports: NodeReport[] = [];
  for (const { id, errant, sources } of servers.filter(({ id }) => only === null || id === only)) {
    const unknown = primaries.length === 0 && sources.some(({ node }) => node === null);
    if (unknown) {
      notes.push(
        `${id} was not compared with its source, so only GTIDs of its own UUID are listed, and the ` +
          "source may have them: specify the source's agent with --with",
      );
    }
    reports.push({ node: id, report: await askReport(cluster, id, errant), member: false });
  }
  if (ids.length === 1 && notes.length === 0) {
    notes.push("no replica was examined: specify the replicas' agents with --with");
  }
  return { reports, notes };
}
