/** Compares a joining server's data with the cluster's, and runs the copy and its dry run. */
import { chooseDonor } from "../../backup/physical/donor.ts";
import { callEach } from "../../agent/transport/rpc/calls.ts";
import { failureOf, isProblem, isShortProblem } from "../../agent/operations/job_pages.ts";
import { encodeSubmitParams } from "../../agent/schemas/jobs.ts";
import { gtidPositions, position } from "../../agent/schemas/positions.ts";
import type { NodeReplication } from "../../agent/schemas/replication.ts";
import type { NodeStatus } from "../../agent/schemas/status.ts";
import { Refusal } from "../../agent/transport/rpc/agents.ts";
import { candidateOf } from "../../agent/diagnosis/cluster/donor_candidate.ts";
import type { Gathered } from "../../agent/diagnosis/cluster/gather.ts";
import { dataOfMember, type OwnData } from "../../agent/diagnosis/cluster/join_facts.ts";
import { topologyOf } from "../../agent/diagnosis/cluster/topology.ts";
import { askJobs, refuseOtherVersions, valuesIn } from "../calls.ts";
import type { Host, Joining } from "./ports.ts";

const { union, subtract, ofOrigin } = gtidPositions;

type Server = NonNullable<NodeReplication["server"]>;

/** Omits the nodes that do not respond. */
export async function readServers(host: Host, ids: readonly string[]) {
  const deadlineMs = host.limits.callMs;
  const call = { method: "node.replication", params: {}, deadlineMs } as const;
  const results = await callEach(host.cluster, ids, call);
  refuseOtherVersions(results);
  return valuesIn(results);
}

export function isEmptyServer(node: NodeReplication): boolean {
  return topologyOf([node]).servers[0]?.empty === true;
}

/** `source` is the primary or, before there is a cluster, the issuer. It must be read after `own`. */
export function compareData(
  own: NodeReplication,
  source: NodeReplication | undefined,
  { status, hasCluster, isListed = false }: {
    readonly status: NodeStatus | null;
    readonly hasCluster: boolean;
    /** The member list has this host's address. */
    readonly isListed?: boolean;
  },
): OwnData {
  const { server } = own;
  if (!source?.server) return { kind: "uncompared", detail: source?.error || "no server responds" };
  if (own.witness) return { kind: "usable" };
  if (server === null) {
    const isStopped = status !== null && status.mysqld.running !== "RUNNING";
    return { kind: isStopped ? "stopped" : "unreadable", detail: own.error };
  }
  const traits = {
    hasReplicas: server.readers.length > 0,
    sourceLacksGtids: source.server.gtidMode !== "ON",
  };
  const purged = hasCluster ? subtract(position(source.server.gtidPurged), held(server)) : "";
  if (isEmptyServer(own)) {
    return { kind: isEmptyServer(source) ? "usable" : "empty", detail: purged, ...traits };
  }
  const former = status?.cluster ? status : null;
  const known = former && dataOfMember(former);
  if (known?.kind === "foreign") return { ...known, ...traits };
  // `cluster add` examines a new server that takes part in replication. At a member's address, that
  // may be only after the removal.
  if (
    former !== null || hasCluster && isListed ||
    server.channels.length + server.readers.length === 0
  ) {
    const detail = subtract(extraOver(server, source.server), position(former?.errant ?? ""));
    const lacksGtids = server.gtidExecuted === "" && server.hasData;
    if (detail !== "" || lacksGtids) return { kind: "foreign", detail, ...traits };
  }
  const isOutdated = purged !== "" || known?.kind === "outdated";
  return { kind: isOutdated ? "outdated" : "usable", detail: purged, ...traits };
}

/** Executed, received, or about to commit. */
function held({ gtidExecuted, gtidOwned, channels }: Server) {
  return [gtidExecuted, gtidOwned, ...channels.map(({ retrieved }) => retrieved)]
    .map(position).reduce(union);
}

/** A running receiver can have commits that the primary does not list yet. */
function extraOver(own: Server, source: Server) {
  const extra = subtract(position(own.gtidExecuted), held(source));
  const receives = own.channels.some(({ receiver }) => receiver === "running");
  return receives ? subtract(extra, ofOrigin(extra, source.serverUuid)) : extra;
}

type Copying = Pick<Joining, "cluster" | "limits" | "operator" | "request">;

/** Starts a rebuild, or follows the one that an interrupted command has started after `after`. */
export async function copyData(host: Copying, members: Gathered, after: number): Promise<void> {
  // A job's start time has whole seconds, and a dry run has no step.
  const since = after - after % 1_000;
  const earlier = (await listJobs(host)).find(({ kind, step, startedAt }) =>
    kind === "rebuild" && step !== "" && Date.parse(startedAt) >= since
  );
  if (earlier?.state === "done") return;
  const number = earlier?.state === "running" ? earlier.number : await submit(host, members, false);
  const failure = await follow(host, number, { quiet: false });
  if (failure === null) return;
  throw new Refusal(
    `This host has not joined yet, because the copy of the data ${failure.reason}`,
    {
      details: failure.details,
      next: `see xenon jobs follow ${number}, and repeat xenon join`,
    },
  );
}

/** Throws if the rebuild would be refused. */
export async function checkCopy(host: Copying, members: Gathered): Promise<void> {
  const failure = await follow(host, await submit(host, members, true), { quiet: true });
  if (failure === null) return;
  throw new Refusal(`The check before the copy of the data ${failure.reason}`, {
    details: failure.details,
    next: "correct that, and repeat xenon join, whose option for --force is --discard-data",
  });
}

async function listJobs({ cluster, limits }: Copying) {
  const call = { method: "jobs.list", params: {}, deadlineMs: limits.callMs } as const;
  return (await askJobs(cluster, call)).jobs;
}

async function submit(host: Copying, { nodes, view }: Gathered, dryRun: boolean): Promise<number> {
  const { cluster, limits, request: { discardData: force = false } } = host;
  const candidates = nodes.map((node) => candidateOf(node.id, "ok" in node ? node.ok : null));
  const choice = chooseDonor(candidates, { self: cluster.local, from: null });
  // If no member qualifies, the rebuild reports why.
  const from = choice.kind === "donor" ? choice.donor.id : view.id;
  const request = { from, method: "auto", force, dryRun, joining: true };
  const params = encodeSubmitParams("rebuild", request);
  return (await askJobs(cluster, { method: "jobs.submit", params, deadlineMs: limits.callMs }))
    .number;
}

/** Returns how the job has failed; null if it has not. */
async function follow(host: Copying, number: number, how: { readonly quiet: boolean }) {
  await host.operator.followJob(number, how);
  const job = (await listJobs(host)).find((candidate) => candidate.number === number);
  if (job?.state === "done") return null;
  if (job?.state === "running") return { reason: "is still running", details: [] };
  const { lines } = await askJobs(host.cluster, {
    method: "jobs.read",
    params: { number, from: 0 },
    deadlineMs: host.limits.callMs,
  });
  const problems = lines.filter(how.quiet ? isProblem : isShortProblem);
  const { reason, details } = failureOf(job?.message ?? "", problems);
  return { reason: `failed: ${reason}`, details };
}
