/** Decides whether a joining server keeps its data or gets a copy, and runs that copy. */
import { chooseDonor } from "../../backup/physical/donor.ts";
import { contains, parse } from "../../mysql/gtid.ts";
import { callEach } from "../../agent/transport/rpc/calls.ts";
import { encodeSubmitParams } from "../../agent/schemas/jobs.ts";
import type { NodeReplication } from "../../agent/schemas/replication.ts";
import { Refusal } from "../../agent/transport/rpc/agents.ts";
import { candidateOf } from "../../agent/diagnosis/cluster/donor_candidate.ts";
import type { Gathered } from "../../agent/diagnosis/cluster/gather.ts";
import { topologyOf } from "../../agent/diagnosis/cluster/topology.ts";
import { askJobs, valuesIn } from "../calls.ts";
import type { Host, Joining } from "./ports.ts";

/** Omits the nodes that do not respond. */
export async function readServers(host: Host, ids: readonly string[]) {
  const deadlineMs = host.limits.callMs;
  const call = { method: "node.replication", params: {}, deadlineMs } as const;
  return valuesIn(await callEach(host.cluster, ids, call));
}

export function isEmptyServer(node: NodeReplication): boolean {
  return topologyOf([node]).servers[0]?.empty === true;
}

/** `source` is the primary or, before there is a cluster, the issuer. Throws if the data is unrelated. */
export function needsCopy(own: NodeReplication, source: NodeReplication, discard = false): boolean {
  const { server } = own;
  if (server === null) return false;
  if (discard && server.readers.length > 0) {
    throw new Refusal("Cannot discard the data of this server, because it has replicas", {
      next: "check that this is the right host; to keep the data, omit --discard-data",
    });
  }
  if (discard || isEmptyServer(own) && !isEmptyServer(source)) {
    if (source.server?.gtidMode === "ON") return true;
    throw new Refusal(
      `${source.id} does not use GTIDs, so a copy would miss its later writes`,
      {
        next:
          "run xenon cluster add NODES --enable-gtid on the existing servers (for one server, " +
          "with --alone), and then repeat xenon join",
      },
    );
  }
  if (isEmptyServer(own)) return false;
  // `cluster add` examines a server that takes part in replication.
  if (server.channels.length + server.readers.length > 0) return false;
  const known = contains(parse(source.server?.gtidExecuted ?? ""), parse(server.gtidExecuted));
  if (known && server.gtidExecuted !== "") return false;
  const what = server.hasData ? "data" : `transactions (${server.gtidExecuted})`;
  throw new Refusal(`MySQL on this host has ${what} that did not come from ${source.id}`, {
    next: "the data is unchanged; to replace it, run xenon join --discard-data",
  });
}

/** Starts a rebuild, or follows the one that an interrupted command has started. */
export async function copyData(
  host: Pick<Joining, "cluster" | "limits" | "steps">,
  members: Gathered,
  { after, force }: {
    /** A rebuild that started after this time belongs to this join. */
    readonly after: number;
    readonly force: boolean;
  },
) {
  const { cluster, steps } = host;
  const deadlineMs = host.limits.callMs;
  // A job's start time has whole seconds.
  const since = after - after % 1_000;
  const list = async () =>
    (await askJobs(cluster, { method: "jobs.list", params: {}, deadlineMs })).jobs;
  const earlier = (await list()).find(({ kind, startedAt }) =>
    kind === "rebuild" && Date.parse(startedAt) >= since
  );
  if (earlier?.state === "done") return;
  const from = donorOf(members, cluster.local);
  const request = { from, method: "auto", force, dryRun: false, joining: true };
  const params = encodeSubmitParams("rebuild", request);
  const { number } = earlier?.state === "running"
    ? earlier
    : await askJobs(cluster, { method: "jobs.submit", params, deadlineMs });
  await steps.followJob(number);
  const job = (await list()).find((candidate) => candidate.number === number);
  if (job?.state === "done") return;
  const state = job?.state === "running" ? "is still running" : `failed: ${job?.message}`;
  throw new Refusal(`This host has not joined yet, because the copy of the data ${state}`, {
    next: `see xenon jobs follow ${number}, and repeat xenon join`,
  });
}

/** If no member qualifies, the rebuild reports why. */
function donorOf({ nodes, view }: Gathered, self: string): string {
  const candidates = nodes.map((node) => candidateOf(node.id, "ok" in node ? node.ok : null));
  const choice = chooseDonor(candidates, { self, from: null });
  return choice.kind === "donor" ? choice.donor.id : view.id;
}
