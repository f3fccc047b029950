/** Reasons to refuse a bootstrap or a join that follow from the node info alone. Pure. */
import { EMPTY_POSITION } from "../../../../raft/model/types.ts";
import { gtidPositions, position } from "../../../schemas/positions.ts";
import type { AddResult } from "./add_request.ts";
import { isMember } from "../../monitoring/status/node_info.ts";
import type { NodeInfo } from "../../../schemas/cluster.ts";

export const oneWitness = "only one witness is allowed";
export const rebuildFirst = 'rebuild it first with "xenon mysql rebuildme"';

/** Also names the nodes whose operators may have corrected the configuration without a reload. */
export function refusal(nodes: readonly NodeInfo[], reason: readonly string[]): AddResult {
  const outdated = nodes.filter(({ config }) => config.outdated).map(({ id }) =>
    `${id} has configuration changes that are not in effect: run xenon config reload there`
  );
  return { kind: "refused", reason: [...reason, ...outdated] };
}

export function* bootstrapBlockers(self: string, nodes: readonly NodeInfo[]): Iterable<string> {
  const incomplete = nodes.filter((node) => node.founding && node.cluster !== null);
  // A node that has finished the same bootstrap does not block its completion.
  for (const { id, cluster } of nodes.filter(isMember)) {
    if (cluster === incomplete[0]?.cluster) continue;
    yield `${id} already belongs to cluster ${cluster}: run "xenon cluster add ${self}" there`;
  }
  // A stored member list is completed as it is, or not at all.
  const ids = nodes.map(({ id }) => id).sort().join(", ");
  for (const { id, members } of incomplete) {
    const stored = members.toSorted().join(", ");
    if (stored !== ids) yield `${id} has an incomplete bootstrap of ${stored}: add exactly these`;
  }
  const servers = nodes.filter(({ witness }) => !witness);
  if (nodes.length - servers.length > 1) yield oneWitness;
  if (servers.length === 0) yield "a cluster needs a node with a server";
  else if (servers.every(({ takesNoWrites }) => takesNoWrites)) {
    yield "no node would accept writes: set [raft] priority above 0 on one and restart its agent";
  }
  yield* superIdleNodes(nodes);
  // The adoption plan decides about the problems that a running primary may keep.
  yield* serverProblems(nodes.map((node) => {
    return {
      ...node,
      problems: node.problems.filter((problem) => !node.needRestart.includes(problem)),
    };
  }));
}

export function superIdleNodes(nodes: readonly NodeInfo[]): readonly string[] {
  return nodes.filter(({ superIdle }) => superIdle).map(({ id }) =>
    `${id} cannot vote ([raft] super-idle = true): omit it here, then run "xenon cluster addidle ${id}"`
  );
}

export function serverProblems(nodes: readonly NodeInfo[]): readonly string[] {
  return nodes.flatMap(({ id, problems }) => problems.map((problem) => `${id}: ${problem}`));
}

/** A node that lacks purged transactions can never catch up by replication. */
export function lacksPurged(source: NodeInfo, node: NodeInfo): readonly string[] {
  const missing = gtidPositions.subtract(position(source.purged), position(node.held));
  if (node.witness || missing === EMPTY_POSITION) return [];
  return [`${node.id} lacks ${missing}, which ${source.id} has purged: ${rebuildFirst}`];
}

/** The GTIDs that `node` has and `other` lacks. */
export function extraOver(node: NodeInfo, other: NodeInfo): string {
  return gtidPositions.subtract(position(node.held), position(other.held));
}

/** The first node that has every transaction of the others, preferring one that accepts writes. */
export function firstCandidate(nodes: readonly NodeInfo[]): NodeInfo | null {
  const servers = nodes.filter((node) => !node.witness);
  const complete = servers.filter((node) => servers.every((other) => !extraOver(other, node)));
  return complete.find((node) => !node.takesNoWrites) ?? complete[0] ?? null;
}

/** Why `first` could not be elected and followed by the others. */
export function electionBlockers(nodes: readonly NodeInfo[], first: NodeInfo | null): string[] {
  if (nodes.some(isMember)) return [];
  if (first !== null) {
    return [...serverProblems(nodes), ...nodes.flatMap((node) => lacksPurged(first, node))];
  }
  for (const one of nodes) {
    const two = nodes.find((other) => extraOver(one, other) && extraOver(other, one));
    if (two === undefined) continue;
    const only = (node: NodeInfo, other: NodeInfo) =>
      `only ${node.id} has ${extraOver(node, other)}`;
    return [`the data differs: ${only(one, two)}, ${only(two, one)}`];
  }
  return ["no node has every transaction of the others"];
}
