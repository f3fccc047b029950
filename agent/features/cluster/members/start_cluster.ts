/** Starts a cluster from new nodes: adopts their running primary, or elects the first one. */
import { messageOf } from "../../../../lib/text.ts";
import { bootstrapCluster, type BootstrapConflict, reserveAndStore } from "./bootstrap_steps.ts";
import type { AddOptions, AddResult } from "./add_request.ts";
import type { NodeInfo } from "../../../schemas/cluster.ts";
import {
  comparisonOf,
  NotCaughtUp,
  readTopology,
  requireComparison,
  runAdoptionStep,
  untilCaughtUp,
  verifyTables,
} from "./node_calls.ts";
import { changeLines, warningLines } from "./plan_text.ts";
import { planStart, type StartOptions, type StartPlan } from "./start_plan.ts";
import { topologyLines } from "../../../diagnosis/cluster/topology_text.ts";
import type { NodeId } from "../../../../raft/model/types.ts";
import { parseEndpoint } from "../../../config/endpoint.ts";
import { transactionsBeyond } from "./choose_primary.ts";

export type PlannedStart =
  /** The topology, as lines for a terminal. */
  & { readonly report: readonly string[] }
  & (StartPlan | { readonly kind: "refused"; readonly reason: readonly string[] });

/** Changes nothing. */
export async function readPlan(
  options: AddOptions,
  nodes: readonly NodeInfo[],
  given: StartOptions,
): Promise<PlannedStart> {
  const topology = await readTopology(options, nodes.map(({ id }) => id));
  const report = topologyLines(topology);
  const unread = topology.withoutServer.filter(({ id }) =>
    nodes.some((node) => node.id === id && !node.witness)
  );
  const reason = unread.map(({ id, error }) => `${id}: ${error}`);
  if (reason.length > 0) return { report, kind: "refused", reason };
  const plan = planStart(topology, nodes, { ...given, minimum: options.minimum() });
  const begun = nodes.find((node) => node.adoptedPrimary !== undefined)?.adoptedPrimary;
  const differs = plan.kind !== "refused" && (plan.kind !== "adopt" || plan.primary.id !== begun);
  if (begun === undefined || !differs) return { report, ...plan };
  const changed = `an adoption of ${begun} is unfinished, and it is no longer the writable ` +
    'primary: stop all agents, run "xenon cluster leave --force" on each node, and start them again';
  return { report, kind: "refused", reason: [changed] };
}

/** The topology alone, for a dry run that is refused before there is a plan. */
export async function describeNodes(
  options: AddOptions,
  nodes: readonly NodeInfo[],
): Promise<readonly string[]> {
  return topologyLines(await readTopology(options, nodes.map(({ id }) => id)));
}

/** The answer to `--dry-run`. */
export function describeStart(
  plan: PlannedStart & StartPlan,
  nodes: readonly NodeInfo[],
): AddResult {
  const changes = changeLines(plan).map((line) => `  ${line}`);
  const verdict = plan.kind === "adopt"
    ? `${plan.primary.id} would stay the primary and writable`
    : `No server is writable; ${plan.primary.id} would become the primary`;
  return {
    kind: "done",
    report: [...plan.report, "", "Changes:", ...changes, ""],
    messages: [...warningLines(plan, nodes), verdict],
  };
}

export async function startAsPlanned(
  options: AddOptions,
  nodes: readonly NodeInfo[],
  plan: PlannedStart & StartPlan,
): Promise<AddResult | BootstrapConflict> {
  const formed = await (plan.kind === "adopt" ? adopt : bootstrap)(options, nodes, plan);
  if (formed.kind !== "done") return formed;
  return { ...formed, messages: [...formed.messages, ...warningLines(plan, nodes)] };
}

/** The servers are fenced only when all nodes are reserved, so a concurrent command knows what interrupted it. */
async function bootstrap(
  options: AddOptions,
  nodes: readonly NodeInfo[],
  { primary, replicas }: StartPlan,
): Promise<AddResult | BootstrapConflict> {
  const before = () =>
    Promise.all([{ node: primary, errant: "" }, ...replicas].map(async ({ node, errant }) => {
      await runAdoptionStep(options, node.id, { step: "fence" });
      await requireComparison(options, node.id, comparisonOf(node, primary));
      if (errant !== "") await runAdoptionStep(options, node.id, { step: "errant", gtids: errant });
    }));
  try {
    return await bootstrapCluster(options, nodes, { first: primary, before });
  } catch (error) {
    return { kind: "interrupted", reason: [messageOf(error)] };
  }
}

// Adopts a running primary and its replicas, from the agent that runs `cluster add`. Until the last step all agents
// only observe and the semi-sync timeout is finite, so a failure leaves working asynchronous replication.

async function adopt(
  options: AddOptions,
  nodes: readonly NodeInfo[],
  plan: StartPlan,
): Promise<AddResult | BootstrapConflict> {
  const formed = await attachAndLead(options, nodes, plan).catch((error): AddResult => {
    const kind = error instanceof NotCaughtUp ? "pending" : "interrupted";
    return { kind, reason: [messageOf(error)] };
  });
  if (formed.kind !== "done") {
    // An unreachable agent restores its own settings after a timeout.
    await Promise.allSettled(
      nodes.map(({ id }) => runAdoptionStep(options, id, { step: "restore" })),
    );
  }
  return formed;
}

async function attachAndLead(
  options: AddOptions,
  nodes: readonly NodeInfo[],
  plan: StartPlan,
): Promise<AddResult | BootstrapConflict> {
  const { primary: { id: primary }, k } = plan;
  for (const { node } of plan.replicas) {
    await requireComparison(options, node.id, comparisonOf(node, plan.primary));
  }
  await attach(options, plan);
  await recordErrant(options, plan);
  const stored = await reserveAndStore(options, nodes, {
    adoptedPrimary: primary as NodeId,
    before: (cluster) => runAdoptionStep(options, primary, { step: "mark", k, cluster }),
  });
  if (stored.kind !== "stored") return stored;
  const { cluster } = stored;
  await runAdoptionStep(options, primary, { step: "lead", k, cluster });
  const messages = [
    `Adopted ${nodes.map(({ id }) => id).join(", ")} as cluster ${cluster}`,
    `${primary} is still the primary and was writable throughout`,
    ...plan.replicas.length > 0 && plan.primary.server.hasData
      ? ['The rows are compared in the background: see "xenon cluster verify --last"']
      : [],
  ];
  return { kind: "done", messages };
}

/** One replica at a time, so that existing semi-sync keeps its acknowledgements. */
async function attach(options: AddOptions, plan: StartPlan): Promise<void> {
  const { primary: { id: primary, mysql }, replicas, k } = plan;
  const servers = [primary, ...replicas.map(({ node }) => node.id)];
  await runAdoptionStep(options, primary, { step: "primary", k, servers });
  const unverified: string[] = [];
  for (const { node: { id }, stopped } of replicas) {
    const source = stopped ? null : parseEndpoint(mysql);
    const step = { step: "replica", source, acknowledge: k > 0, keepStopped: stopped } as const;
    if ((await runAdoptionStep(options, id, step)).unverified) unverified.push(id);
  }
  for (const id of unverified) await verifyTables(options, primary, id);
  const attached = replicas.filter(({ stopped }) => !stopped).map(({ node }) => node.id);
  await untilCaughtUp(options, { primary, replicas: attached, needed: k, applied: false });
}

/** Read again, now that the replicas are read-only. */
async function recordErrant(options: AddOptions, plan: StartPlan): Promise<void> {
  const ids = [plan.primary.id, ...plan.replicas.map(({ node }) => node.id)];
  const { servers, withoutServer: [unread] } = await readTopology(options, ids);
  if (unread !== undefined) throw new Error(`${unread.id}: ${unread.error}`);
  const [primary = plan.primary, ...replicas] = servers;
  for (const node of replicas) {
    await runAdoptionStep(options, node.id, {
      step: "errant",
      gtids: transactionsBeyond(node, primary),
    });
  }
}
