/** Decides whether nodes may join an existing cluster. The leader then adds them one at a time. */
import {
  type AddResult,
  fetchLeaderInfo,
  fetchNodeInfos,
  type FormationOptions,
  type Joiner,
} from "./add_request.ts";
import { readJoiners, withCurrentSet } from "./joining.ts";
import {
  extraOver,
  lacksPurged,
  oneWitness,
  rebuildFirst,
  refusal,
  serverProblems,
  superIdleNodes,
} from "./blockers.ts";
import { isMember, leaveFirst, type NodeInfo, type NodeUnreachable } from "../status/node_info.ts";

interface JoinRequest {
  readonly nodes: readonly NodeInfo[];
  readonly silent: readonly NodeUnreachable[];
  readonly idle: boolean;
  readonly dryRun?: boolean;
  readonly primary?: string | undefined;
}

/** `cluster addidle`, which never bootstraps a cluster. */
export async function joinIdle(
  options: FormationOptions,
  others: readonly string[],
): Promise<AddResult> {
  const { self, nodes, silent } = await fetchNodeInfos(options, others);
  if (isMember(self)) return await checkJoin(options, self, { nodes, silent, idle: true });
  return refusal([], [
    `${options.self} is not in a cluster: bootstrap one with "xenon cluster add"`,
  ]);
}

export async function checkJoin(
  options: FormationOptions,
  self: NodeInfo,
  request: JoinRequest,
): Promise<AddResult> {
  const { idle, dryRun, primary } = request;
  const leader = await withCurrentSet(options, await fetchLeaderInfo(options) ?? self);
  const formed = nodesToAdd(leader, request);
  if (formed.kind !== "join") return formed;
  const { strangers } = formed;
  const { joiners, report } = await readJoiners(options, leader, strangers);
  const blockers = [
    ...strangers.flatMap((node) => dataBlockers(leader, node, joiners)),
    ...serverProblems(strangers),
  ];
  if (primary !== undefined && primary !== leader.id) {
    const fix = `omit --primary, and run "xenon cluster switchover --to ${primary}" afterwards`;
    blockers.push(`the cluster already has a primary: ${fix}`);
  }
  if (blockers.length > 0) return { ...refusal(strangers, blockers), ...dryRun && { report } };
  const isNew = (id: string) => strangers.some((node) => node.id === id);
  const { nodes } = await fetchNodeInfos(options, leader.members);
  const members = nodes.filter(({ id }) => leader.members.includes(id) && !isNew(id));
  const witness = witnessBlocker(leader, { members, strangers }, idle);
  if (witness !== null) return refusal([], [witness]);
  if (dryRun) return { ...formed, joiners, report };
  const problems = await options.prove({ members, strangers, leader: options.leader() });
  if (problems.length > 0) return refusal(strangers, problems);
  return joiners.length === 0 ? formed : { ...formed, joiners };
}

/** `leader` is the local node if there is no leader. */
function nodesToAdd(leader: NodeInfo, { nodes, silent, idle }: JoinRequest): AddResult {
  // The command may also name existing members, even ones that are down.
  const unknown = silent.filter(({ id }) => !leader.members.includes(id));
  if (unknown.length > 0) return refusal([], unknown.map((one) => one.because));
  const strangers = nodes.filter(({ id }) =>
    id !== leader.id && !(leader.members.includes(id) && idle === leader.idle.includes(id))
  );
  if (strangers.length === 0) {
    const kind = idle ? "idle members" : "members";
    const sentence = `Nothing to change: all of them are ${kind} of cluster ${leader.cluster}`;
    return { kind: "done", sentences: [sentence] };
  }
  // A removed member still has this cluster in its state file, and may rejoin.
  const blockers = [
    ...strangers.filter((node) => isMember(node) && node.cluster !== leader.cluster)
      .map(({ id, cluster }) => `${id} belongs to another cluster, ${cluster}; ${leaveFirst}`),
    ...idle ? [] : superIdleNodes(strangers),
  ];
  return blockers.length > 0 ? refusal(strangers, blockers) : { kind: "join", strangers };
}

/** A witness only votes, which is useful only if a second server has the data. */
function witnessBlocker(
  leader: NodeInfo,
  { members, strangers }: Record<"members" | "strangers", readonly NodeInfo[]>,
  idle: boolean,
): string | null {
  const [witness, another] = strangers.filter(({ witness }) => witness);
  if (witness === undefined) return null;
  if (idle) return `${witness.id} is a witness: it has no MySQL that could replicate`;
  if (another !== undefined) return oneWitness;
  // An unreachable member is assumed to have a server.
  const isServer = (id: string) =>
    !leader.idle.includes(id) && !members.some((node) => node.id === id && node.witness);
  if (leader.members.filter(isServer).length + strangers.length - 1 > 1) return null;
  return `${witness.id} is a witness, which needs two servers or more: add the second server ` +
    "first, or together with it";
}

/** A server with other data could only become INVALID, so it is refused before it joins. */
function dataBlockers(leader: NodeInfo, node: NodeInfo, joiners: readonly Joiner[]): string[] {
  const joiner = joiners.find(({ id }) => id === node.id);
  const extra = joiner?.extra ?? extraOver(node, leader);
  const errant = `${node.id} has transactions that this cluster lacks: ${extra}; if they are not ` +
    `needed, ${rebuildFirst}`;
  return [
    ...extra === "" || joiner?.isReplica ? [] : [errant],
    ...joiner === undefined ? lacksPurged(leader, node) : [joiner.obstacle ?? []].flat(),
  ];
}
