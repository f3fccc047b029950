/**
 * The join preflight. Before anything changes, it verifies that the nodes are compatible, and that
 * each one can reach the agent and the MySQL of every other.
 */
import { messageOf } from "../../../../lib/text.ts";
import { checkConnectivity, type ProbedNode } from "../../../diagnosis/checks/logins.ts";
import { findConflicts } from "../../../diagnosis/checks/members.ts";
import { describe } from "../../../diagnosis/registry/finding.ts";
import { callPeer, type Peers } from "../../../transport/rpc/calls.ts";
import type { MethodCall, MethodName, Result } from "../../../schemas/methods.ts";
import type { Fingerprint } from "../../../schemas/cluster.ts";
import { loginProbeMs, type PreflightCalls } from "./preflight_node.ts";

export interface PreflightParts {
  readonly self: string;
  readonly peers: Peers;
  /** The local node's handlers, which are called without RPC. */
  readonly own: Pick<PreflightCalls, "admit" | "visit" | "dismiss">;
}

export interface PreflightNodes {
  readonly members: readonly Fingerprint[];
  /** The nodes that are to join. */
  readonly newNodes: readonly Fingerprint[];
  /** The node that will create their accounts; absent at a bootstrap. */
  readonly leader?: string;
  /** Test the existing accounts, and create no temporary ones. */
  readonly existing?: boolean;
}

/** Creating an account takes milliseconds, but may queue behind other work on a busy server. */
const admitMs = 5_000;
const callMs = 2_000;

/** Every reason against the join, each with its fix. */
export async function runPreflight(
  parts: PreflightParts,
  nodes: PreflightNodes,
): Promise<readonly string[]> {
  const { unlike, unreached } = await examine(parts, nodes);
  return [...unlike.map(({ sentence }) => sentence), ...unreached];
}

/** Conflicts (`unlike`), or else connectivity problems (`unreached`). */
export type PreflightResult = Result<"cluster.examine">;

/** Problems between existing members do not block a new one. */
export function conflictsOf({ members, newNodes }: PreflightNodes): PreflightResult["unlike"] {
  return findConflicts([...members, ...newNodes])
    .filter(({ nodes }) => newNodes.some(({ id }) => nodes.includes(id)))
    .map((conflict) => ({
      name: conflict.name,
      setting: conflict.about,
      sentence: describe(conflict),
    }));
}

export async function examine(
  parts: PreflightParts,
  request: PreflightNodes,
): Promise<PreflightResult> {
  const { members, newNodes, leader, existing = false } = request;
  const isNew = (id: string) => newNodes.some((node) => node.id === id);
  const all = [...members, ...newNodes];
  const unlike = conflictsOf(request);
  // With a duplicate UUID or address, the probes would give misleading results.
  if (unlike.length > 0) return { unlike, unreached: [] };
  const errors: (readonly [id: string, message: string])[] = [];
  const context = { ...parts, errors };
  const admitted = await Promise.all(all.map(async ({ id, server }) => {
    const call = { id, method: "node.admit", params: { existing }, deadlineMs: admitMs } as const;
    const admission = await ask(context, call, () => parts.own.admit({ existing }));
    if (admission === null) return [];
    return [{ id, serverUuid: server?.uuid ?? "", ...admission }];
  }));
  const open: readonly (ProbedNode & { readonly user: string | null })[] = admitted.flat();
  try {
    const nodes = open.map(({ id, host, port, user }) => ({ id, host, port, user }));
    const probes = await Promise.all(all.map(async ({ id }) => {
      const deadlineMs = loginProbeMs + callMs;
      const call = { id, method: "node.visit", params: { nodes }, deadlineMs } as const;
      return (await ask(context, call, () => parts.own.visit(nodes)))?.sights ?? [];
    }));
    const failedCalls = errors.filter(([id]) => id === leader || isNew(id))
      .map(([node, error]) => ({ node, message: `${node}: ${error}` }));
    const failed = failedCalls.map(({ message }) => message);
    // If an existing member cannot reach a node either, the new one is not at fault.
    const problems = checkConnectivity(open, probes.flat())
      .filter(({ from, to }) => isNew(to) || from.every(isNew));
    return { unlike, unreached: [...failed.sort(), ...problems.map(describe)], failedCalls };
  } finally {
    // If this fails, the agent drops its temporary account a little later.
    await Promise.all(open.map(({ id, user }) => {
      if (user === null) return null;
      const call = { id, method: "node.dismiss", params: { user }, deadlineMs: callMs } as const;
      return ask(context, call, () => parts.own.dismiss(user));
    }));
  }
}

/** Null on failure, which is added to `errors`. */
async function ask<M extends MethodName, Own>(
  { self, peers, errors }: PreflightParts & { readonly errors: (readonly [string, string])[] },
  { id, ...call }: MethodCall<M> & { readonly id: string; readonly deadlineMs: number },
  own: () => Promise<Own>,
): Promise<Own | Result<M> | null> {
  try {
    if (id === self) return await own();
    const answer = await callPeer(peers, id, call);
    if ("ok" in answer) return answer.ok;
    errors.push([id, answer.failed.message]);
  } catch (error) {
    errors.push([id, messageOf(error)]);
  }
  return null;
}
