/**
 * "cluster add": the founding of a cluster by one of its nodes, and the joining of further ones
 * through the leader. Everything is checked before anything changes; asking again is harmless.
 */
import { EMPTY_POSITION, type Position } from "../../raft/types.ts";
import { type Joiner, readJoiners, withCurrentSet } from "../adoption/joining.ts";
import { describeNodes, describePlan, readPlan, startCluster } from "../adoption/start_cluster.ts";
import type { StartOptions } from "../adoption/start_plan.ts";
import {
  abortRivalBootstraps,
  bootstrapCluster,
  type BootstrapConflict,
  finishBootstrap,
} from "./bootstrap_steps.ts";
import {
  fetchNodeInfos,
  type FormationOptions,
  type Formed,
  leaveFirst,
  type NodeInfo,
  type NodeUnreachable,
  ofLeader,
} from "./node_info.ts";
import { gtidPositions } from "../positions.ts";
import { wait } from "../../lib/clock.ts";
import { callPeer } from "../rpc/call_peer.ts";

/** How often a founding is tried while others found a cluster of some of the same nodes. */
const turnsMax = 5;
/** A founding takes less, where nothing is slow. */
const turnMs = 200;
/** A member proves first that the new node can work with all the others. */
const joinMs = 28_000;

/** What the operator said beside the names. */
export interface AddRequest extends StartOptions {
  /** A cluster of this node only is what is wanted. */
  readonly alone: boolean;
  /** Only describes what would be done. */
  readonly dryRun?: boolean;
}

/**
 * Founds a cluster of this node and `others`, or finds that only a join is left to do. Of several that
 * found the same cluster at once, all give way to the one with the lowest id, and then find it founded.
 */
export async function addMembers(
  options: FormationOptions,
  others: readonly string[],
  wish: AddRequest = { alone: false },
): Promise<Formed> {
  const place = others.filter((id) => id < options.self).length;
  let proven = false;
  for (let turn = 1;;) {
    const formed = await formOnce(options, others, {
      ...wish,
      proven,
      begins: turn === 1 && !proven,
    });
    if (formed.kind === "proven") {
      // That took a while: all are asked again.
      proven = true;
      continue;
    }
    if (formed.kind !== "contested") return formed;
    if (turn === turnsMax) return { kind: "refused", because: formed.because };
    await wait(options.clock, turnMs * (1 + place));
    // Nobody went on with it for so long.
    if (turn === turnsMax - 1) await abortRivalBootstraps(options, formed);
    turn++;
  }
}

type Turn = AddRequest & { readonly proven: boolean; readonly begins: boolean };
type TurnResult = Formed | BootstrapConflict | { readonly kind: "proven" };

async function formOnce(
  options: FormationOptions,
  others: readonly string[],
  turn: Turn,
): Promise<TurnResult> {
  const { self, nodes, silent } = await fetchNodeInfos(options, others);
  const hadList = self?.cluster !== null;
  if (settled(self)) {
    if (!turn.dryRun) await finishBootstrap(options, self, nodes);
    return await joiningProven(options, self, { ...turn, nodes, silent, idle: false });
  }
  const begun = nodes.some((node) => node.founding);
  const slip = begun ? null : slipOf(options.self, others, turn.alone);
  if (slip !== null) return { kind: "refused", because: [slip] };
  // A cluster that others founded meanwhile is not what was meant.
  const home = turn.begins ? homeOf(options.self, nodes) : null;
  if (home !== null && silent.length === 0) return await joinThere(options, home, turn);
  const because = [...silent.map((one) => one.because), ...obstacles(options, nodes)];
  if (because.length > 0) {
    const report = turn.dryRun ? await describeNodes(options, nodes) : null;
    return { ...refused(nodes, because), ...report && { report } };
  }
  const started = await start(options, nodes, turn);
  const failed = started.kind === "refused" || started.kind === "interrupted";
  // Another command may have started the same cluster while the servers were being read.
  const overtaken = failed && !hadList && options.introduce().cluster !== null;
  return overtaken ? { kind: "contested", because: started.because, rivals: [] } : started;
}

async function start(
  options: FormationOptions,
  nodes: readonly NodeInfo[],
  turn: Turn,
): Promise<TurnResult> {
  const stored = nodes.find((node) => node.founding && node.cluster !== null);
  // The servers were prepared before the list was stored. An adoption is checked again until its primary leads.
  const onlyCompletes = stored !== undefined &&
    (stored.adoptedPrimary === undefined || nodes.some(settled));
  const plan = onlyCompletes ? null : await readPlan(options, nodes, turn);
  const first = plan === null ? firstOf(nodes) : null;
  const because = plan === null ? againstElection(nodes, first) : [];
  if (plan?.kind === "refused") return turn.dryRun ? plan : refused(nodes, plan.because);
  if (because.length > 0) return refused(nodes, because);
  if (turn.dryRun) {
    const sentences = [`${first?.id} would run for election first`];
    return plan === null ? { kind: "done", sentences } : describePlan(plan, nodes);
  }
  // What was begun is completed, as its nodes are promised to it.
  if (!turn.proven && !nodes.some((node) => node.founding)) {
    const unproven = await options.prove({ members: [], strangers: nodes });
    return unproven.length > 0 ? refused(nodes, unproven) : { kind: "proven" };
  }
  if (plan !== null) return await startCluster(options, nodes, plan);
  return await bootstrapCluster(options, nodes, first ?? { id: options.self });
}

/** By the GTID sets alone. */
function againstElection(
  nodes: readonly NodeInfo[],
  first: NodeInfo | null,
): readonly string[] {
  if (nodes.some(settled)) return [];
  if (first === null) return [diverged(nodes)];
  return [...problems(nodes), ...nodes.flatMap((node) => tooOld(first, node))];
}

/** A cluster of one takes writes and a virtual address: nobody founds it without having meant to. */
function slipOf(self: string, others: readonly string[], alone: boolean): string | null {
  const isOne = others.every((id) => id === self);
  if (alone === isOne) return null;
  if (alone) {
    return `--alone founds a cluster of ${self} only: leave the other nodes out, or --alone`;
  }
  return `${self} is this node, and would become a new cluster of its own: to join a cluster, name ` +
    `one of its members instead; to found one of this node only, add --alone`;
}

/** The member that was meant by "cluster add MEMBER" on a new node; null where it was something else. */
function homeOf(self: string, nodes: readonly NodeInfo[]): NodeInfo | null {
  const others = nodes.filter(({ id }) => id !== self);
  const [first] = others;
  if (first === undefined) return null;
  const isHome = others.every((node) => settled(node) && node.cluster === first.cluster);
  return isHome ? first : null;
}

/** A node joins through a member, which proves and decides everything. */
async function joinThere(
  options: FormationOptions,
  home: NodeInfo,
  { dryRun }: AddRequest,
): Promise<Formed> {
  const method = dryRun ? "cluster.planAdd" : "cluster.add";
  const params = { nodes: [options.self] };
  const answer = await callPeer(options.peers, home.id, { method, params, deadlineMs: joinMs });
  const where = `${home.id} belongs to cluster ${home.cluster}`;
  if ("failed" in answer) {
    const { because, reasons = [because] } = answer.failed;
    if (answer.failed.name === "busy") return { kind: "pending", because: [because] };
    const [first = because, ...others] = reasons;
    return {
      kind: "refused",
      because: [`${where}, which ${options.self} cannot join: ${first}`, ...others],
    };
  }
  const { sentences, report, obstacles } = { report: [], obstacles: [], ...answer.ok };
  if (obstacles.length > 0) return { kind: "refused", because: obstacles, report };
  return { kind: "done", sentences: [`${where}: this node joins that one`, ...sentences], report };
}

/** With those whose agents do not know yet what their operators corrected. */
function refused(nodes: readonly NodeInfo[], because: readonly string[]): Formed {
  const outdated = nodes.filter(({ config }) => config?.outdated === true).map(({ id }) =>
    `${id} does not use all that its configuration says: run xenon config reload there, which names ` +
    "what waits for a restart"
  );
  return { kind: "refused", because: [...because, ...outdated] };
}

/** Looks whether `others` may join the cluster of this node as idle ones; founds nothing. */
export async function joinIdle(
  options: FormationOptions,
  others: readonly string[],
): Promise<Formed> {
  const { self, nodes, silent } = await fetchNodeInfos(options, others);
  if (settled(self)) {
    return await joiningProven(options, self, { nodes, silent, idle: true });
  }
  const because = `${options.self} is in no cluster yet: found one first with "xenon cluster add"`;
  return { kind: "refused", because: [because] };
}

function settled(self: NodeInfo | undefined): self is NodeInfo {
  return self !== undefined && self.cluster !== null && !self.founding;
}

interface Asked extends Pick<AddRequest, "dryRun" | "primary"> {
  readonly nodes: readonly NodeInfo[];
  readonly silent: readonly NodeUnreachable[];
  readonly idle: boolean;
}

/** Lets nobody join who cannot work with the members that answer. */
async function joiningProven(
  options: FormationOptions,
  self: NodeInfo,
  asked: Asked,
): Promise<Formed> {
  const leader = await withCurrentSet(options, await ofLeader(options) ?? self);
  const formed = joining(leader, asked);
  if (formed.kind !== "join") return formed;
  const { strangers } = formed;
  const { joiners, report } = await readJoiners(options, leader, strangers);
  const against = [
    ...strangers.flatMap((node) => unlikeData(leader, node, joiners)),
    ...problems(strangers),
    ...asked.primary === undefined || asked.primary === leader.id ? [] : [
      `the cluster has a primary already: leave --primary out, and run "xenon cluster switchover --to ${asked.primary}" afterwards`,
    ],
  ];
  if (against.length > 0) return { ...refused(strangers, against), ...asked.dryRun && { report } };
  const isStranger = (id: string) => strangers.some((node) => node.id === id);
  const present = await fetchNodeInfos(options, leader.members);
  const members = present.nodes.filter(({ id }) => leader.members.includes(id) && !isStranger(id));
  const useless = uselessWitnesses(leader, { members, strangers, idle: asked.idle });
  if (useless.length > 0) return { kind: "refused", because: useless };
  if (asked.dryRun) return { ...formed, joiners, report };
  const unproven = await options.prove({ members, strangers, leader: options.leader() });
  if (unproven.length > 0) return refused(strangers, unproven);
  return joiners.length === 0 ? formed : { ...formed, joiners };
}

/**
 * Who of the named nodes is still to be added through the leader, as voters to be or as idle. `self` is
 * the leader, or this node where nobody leads.
 */
function joining(self: NodeInfo, asked: Asked): Formed {
  const { nodes, silent, idle } = asked;
  // A member that is down may be named all the same.
  const unknown = silent.filter(({ id }) => !self.members.includes(id));
  if (unknown.length > 0) return { kind: "refused", because: unknown.map((one) => one.because) };
  const isSettled = (node: NodeInfo) =>
    node.id === self.id || self.members.includes(node.id) && idle === self.idle.includes(node.id);
  const strangers = nodes.filter((node) => !isSettled(node));
  if (strangers.length === 0) {
    const kind = idle ? "idle members" : "members";
    const sentence = `Nothing to change: all of them are ${kind} of cluster ${self.cluster}`;
    return { kind: "done", sentences: [sentence] };
  }
  // A member that was removed keeps the cluster in its state file and may come back.
  const elsewhere = strangers.filter((node) =>
    node.cluster !== null && node.cluster !== self.cluster && !node.founding
  );
  const because = [
    ...elsewhere.map((node) =>
      `${node.id} belongs to another cluster, ${node.cluster}; ${leaveFirst}`
    ),
    ...(idle ? [] : stayingIdle(strangers)),
  ];
  return because.length > 0 ? refused(strangers, because) : { kind: "join", strangers };
}

/** A witness only has its vote to give, and that counts where a second server holds what the leader writes. */
function uselessWitnesses(
  leader: NodeInfo,
  { members, strangers, idle }: {
    readonly members: readonly NodeInfo[];
    readonly strangers: readonly NodeInfo[];
    readonly idle: boolean;
  },
): readonly string[] {
  const witnesses = strangers.filter(({ witness }) => witness);
  const [first] = witnesses;
  if (first === undefined) return [];
  if (idle) return [`${first.id} is a witness: it has no MySQL that could replicate`];
  if (witnesses.length > 1) return ["only one witness is allowed"];
  // A member that does not answer has a server, as far as anybody here knows.
  const isServer = (id: string) =>
    !leader.idle.includes(id) && !members.some((node) => node.id === id && node.witness);
  const servers = leader.members.filter(isServer).length + strangers.length - witnesses.length;
  if (servers > 1) return [];
  return [
    `${first.id} is a witness, which helps two servers or more: add the second server first, or with it`,
  ];
}

/** A node that its configuration keeps idle gets no vote, however it is added. */
function stayingIdle(nodes: readonly NodeInfo[]): readonly string[] {
  return nodes.filter(({ superIdle }) => superIdle).map(({ id }) =>
    `${id} stays idle ([raft] super-idle = true): leave it out here, ` +
    `then run "xenon cluster addidle ${id}"`
  );
}

/** A server with other data than the cluster's could only become INVALID, so it is refused before it joins. */
function unlikeData(
  leader: NodeInfo,
  node: NodeInfo,
  joiners: readonly Joiner[],
): readonly string[] {
  const joiner = joiners.find(({ id }) => id === node.id);
  const extra = joiner?.extra ??
    gtidPositions.subtract(node.held as Position, leader.held as Position);
  const foreign = extra === EMPTY_POSITION || joiner?.isReplica ? [] : [
    `${node.id} has transactions that this cluster lacks: ${extra}; where they are not wanted, copy a ` +
    'server to it first, with "xenon mysql rebuildme"',
  ];
  return [
    ...foreign,
    ...joiner === undefined ? tooOld(leader, node) : [joiner.obstacle ?? []].flat(),
  ];
}

/** A copy that lacks what the binary logs have no more can never catch up by replication. */
function tooOld(source: NodeInfo, node: NodeInfo): readonly string[] {
  if (node.witness) return [];
  const lacks = gtidPositions.subtract(source.purged as Position, node.held as Position);
  if (lacks === EMPTY_POSITION) return [];
  const because =
    `${node.id} lacks ${lacks}, which the binary logs of ${source.id} have no more: ` +
    'copy a server to it first, with "xenon mysql rebuildme"';
  return [because];
}

/** All that stands against a founding, at once. */
function obstacles(options: FormationOptions, nodes: readonly NodeInfo[]): readonly string[] {
  // Somebody who heard the last word of the same founding already is no obstacle to its end.
  const begunAs = nodes.find((node) => node.founding && node.cluster !== null)?.cluster;
  const settled = nodes.filter((node) =>
    node.cluster !== null && !node.founding && node.cluster !== begunAs
  );
  const because = settled.map((node) =>
    `${node.id} belongs to cluster ${node.cluster} already: ` +
    `run "xenon cluster add ${options.self}" there`
  );
  // What some nodes stored is completed as it is, or not at all.
  const ids = nodes.map(({ id }) => id).sort();
  for (const { id, members } of nodes.filter((node) => node.cluster !== null && node.founding)) {
    const begun = [...members].sort();
    if (begun.join() === ids.join()) continue;
    because.push(`${id} stored the unfinished founding of ${begun.join(", ")}: add exactly these`);
  }
  const witnesses = nodes.filter((node) => node.witness);
  if (witnesses.length > 1) because.push("only one witness is allowed");
  if (witnesses.length === nodes.length) because.push("a cluster needs a node with a server");
  else if (nodes.every(({ witness, takesNoWrites }) => witness || takesNoWrites)) {
    because.push(
      "none of them would take writes: set [raft] priority above 0 on one and restart its agent",
    );
  }
  // The plan decides about those that a running primary may keep.
  const urgent = nodes.map((node) => ({
    ...node,
    problems: node.problems.filter((one) => !node.needRestart?.includes(one)),
  }));
  return [...because, ...stayingIdle(nodes), ...problems(urgent)];
}

function problems(nodes: readonly NodeInfo[]): readonly string[] {
  return nodes.flatMap((node) => node.problems.map((problem) => `${node.id}: ${problem}`));
}

/** The node that holds everything that the others hold, rather one that takes writes, ties by id; null for none. */
function firstOf(nodes: readonly NodeInfo[]): NodeInfo | null {
  const servers = nodes.filter((node) => !node.witness);
  const whole = servers.filter((node) => servers.every((other) => holds(node, other)));
  return whole.find((node) => !node.takesNoWrites) ?? whole[0] ?? null;
}

function holds(node: NodeInfo, other: NodeInfo): boolean {
  return gtidPositions.contains(node.held as Position, other.held as Position);
}

function diverged(nodes: readonly NodeInfo[]): string {
  const [one, two] =
    nodes.flatMap((node) =>
      nodes.filter((other) => !holds(node, other) && !holds(other, node)).map((other) =>
        [node, other] as const
      )
    )[0] ?? [];
  if (one === undefined || two === undefined) return "no node holds what all the others hold";
  const onlyOne = gtidPositions.subtract(one.held as Position, two.held as Position);
  const onlyTwo = gtidPositions.subtract(two.held as Position, one.held as Position);
  return `the data differs: only ${one.id} has ${onlyOne}, only ${two.id} has ${onlyTwo}`;
}
