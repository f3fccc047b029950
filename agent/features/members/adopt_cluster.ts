/**
 * Adopts a running primary and its replicas, from the agent that runs `cluster add`. Until the last step all agents
 * only observe and the semi-sync timeout is finite, so a failure leaves working asynchronous replication.
 */
import { messageOf } from "../../../lib/text.ts";
import { type BootstrapConflict, reserveAndStore } from "./bootstrap_steps.ts";
import type { AddOptions, AddResult } from "./add_request.ts";
import type { NodeInfo } from "../../base/schemas/cluster.ts";
import {
  NotCaughtUp,
  readTopology,
  runAdoptionStep,
  untilCaughtUp,
  verifyTables,
} from "./node_calls.ts";
import type { StartPlan } from "./start_plan.ts";
import type { NodeId } from "../../../raft/types.ts";
import { parseEndpoint } from "../../base/config/endpoint.ts";
import { transactionsBeyond } from "./choose_primary.ts";

export async function adopt(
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
    'Equal GTID sets do not prove equal data: run "xenon cluster verify" to find earlier drift',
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
