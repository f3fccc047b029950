/**
 * `cluster add`: bootstraps a new cluster, or hands the request to admission.ts or to an existing
 * member. Everything is checked before anything changes, and the command can be repeated.
 */
import { describeNodes, describeStart, readPlan, startAsPlanned } from "./start_cluster.ts";
import type { StartOptions } from "./start_plan.ts";
import {
  abortRivalBootstraps,
  bootstrapCluster,
  type BootstrapConflict,
  finishBootstrap,
} from "./bootstrap_steps.ts";
import { bootstrapBlockers, electionBlockers, firstCandidate, refusal } from "./blockers.ts";
import { checkJoin } from "./admission.ts";
import { type AddOptions, type AddResult, fetchNodeInfos } from "./add_request.ts";
import { isMember } from "../../monitoring/status/node_info.ts";
import type { NodeInfo } from "../../../schemas/cluster.ts";
import { wait } from "../../../../lib/clock.ts";
import { callPeer, reasonsOf } from "../../../transport/rpc/calls.ts";
import { callSlow } from "../../../transport/rpc/slow_calls.ts";

/** Attempts while another bootstrap involves some of the same nodes. */
const turnsMax = 5;
/** A bootstrap normally takes less than this. */
const turnMs = 200;
/** The member runs the preflight before it answers. */
const joinMs = 28_000;

export interface AddRequest extends StartOptions {
  /** The operator wants a single-node cluster. */
  readonly alone: boolean;
  /** Only describes what would be done. */
  readonly dryRun?: boolean;
  /** See `planAddParams`. */
  readonly leaving?: readonly string[] | undefined;
}

/**
 * Bootstraps a cluster of this node and `others`, or returns the nodes that must join the existing
 * one. Concurrent bootstraps back off in order of node ID, so the lowest wins.
 */
export async function addMembers(
  options: AddOptions,
  others: readonly string[],
  request: AddRequest = { alone: false },
): Promise<AddResult> {
  const place = others.filter((id) => id < options.self).length;
  let proven = false;
  for (let turn = 1;;) {
    const formed = await attempt(options, others, {
      ...request,
      proven,
      begins: turn === 1 && !proven,
    });
    if (formed.kind === "proven") {
      // The preflight takes a while, so the node info is fetched again.
      proven = true;
      continue;
    }
    if (formed.kind !== "contested") return formed;
    if (turn === turnsMax) return { kind: "refused", reason: formed.reason };
    await wait(options.clock, turnMs * (1 + place));
    // The other bootstrap seems to be abandoned.
    if (turn === turnsMax - 1) await abortRivalBootstraps(options, formed);
    turn++;
  }
}

/** `proven`: the preflight has passed. `begins`: this is the first attempt. */
type Turn = AddRequest & { readonly proven: boolean; readonly begins: boolean };
type TurnResult = AddResult | BootstrapConflict | { readonly kind: "proven" };

async function attempt(
  options: AddOptions,
  others: readonly string[],
  turn: Turn,
): Promise<TurnResult> {
  const { self, nodes, unreachable } = await fetchNodeInfos(options, others);
  const hadList = self?.cluster !== null;
  if (isMember(self)) {
    if (!turn.dryRun) await finishBootstrap(options, self, nodes);
    return await checkJoin(options, self, { ...turn, nodes, unreachable, idle: false });
  }
  const begun = nodes.some((node) => node.founding);
  const mistake = begun ? null : checkAlone(options.self, others, turn.alone);
  if (mistake !== null) return { kind: "refused", reason: [mistake] };
  // Do not join a cluster that another command bootstrapped in the meantime.
  const member = turn.begins ? namedMember(options.self, nodes) : null;
  if (member !== null && unreachable.length === 0) return await joinThrough(options, member, turn);
  const reason = [
    ...unreachable.map((node) => node.reason),
    ...bootstrapBlockers(options.self, nodes),
  ];
  if (reason.length > 0) {
    const report = turn.dryRun ? await describeNodes(options, nodes) : null;
    return { ...refusal(nodes, reason), ...report && { report } };
  }
  const started = await start(options, nodes, turn);
  const failed = started.kind === "refused" || started.kind === "interrupted";
  // Another command may have reserved this node and fenced the servers while they were being read.
  const { cluster, founding } = options.nodeInfo();
  const overtaken = failed && !hadList && (cluster !== null || (founding && !turn.dryRun));
  return overtaken ? { kind: "contested", reason: started.reason, rivals: [] } : started;
}

async function start(
  options: AddOptions,
  nodes: readonly NodeInfo[],
  turn: Turn,
): Promise<TurnResult> {
  const stored = nodes.find((node) => node.founding && node.cluster !== null);
  // The servers were prepared before the list was stored. An adoption is checked again until its
  // primary is the leader.
  const onlyCompletes = stored !== undefined &&
    (stored.adoptedPrimary === undefined || nodes.some(isMember));
  const plan = onlyCompletes ? null : await readPlan(options, nodes, turn);
  const first = plan === null ? firstCandidate(nodes) : null;
  const reason = plan === null ? electionBlockers(nodes, first) : [];
  if (plan?.kind === "refused") return turn.dryRun ? plan : refusal(nodes, plan.reason);
  if (reason.length > 0) return refusal(nodes, reason);
  if (turn.dryRun) {
    const messages = [`${first?.id} would run for election first`];
    return plan === null ? { kind: "done", messages } : describeStart(plan, nodes);
  }
  // A bootstrap in progress is completed without a preflight, because its nodes are reserved.
  if (!turn.proven && !nodes.some((node) => node.founding)) {
    const problems = await options.checkNodes({ members: [], newNodes: nodes });
    return problems.length > 0 ? refusal(nodes, problems) : { kind: "proven" };
  }
  if (plan !== null) return await startAsPlanned(options, nodes, plan);
  return await bootstrapCluster(options, nodes, { first: first ?? { id: options.self } });
}

/**
 * A single-node cluster accepts writes and takes the virtual IP, so it must be requested
 * explicitly.
 */
function checkAlone(self: string, others: readonly string[], alone: boolean): string | null {
  const isOne = others.every((id) => id === self);
  if (alone === isOne) return null;
  if (alone) {
    return `--alone bootstraps a cluster of ${self} only: omit either the other nodes or --alone`;
  }
  return `${self} is this node, and would become a new cluster of its own: to join a cluster, name ` +
    `one of its members instead; for a single-node cluster, add --alone`;
}

/** The member named in "cluster add MEMBER" on a new node; null for any other kind of request. */
function namedMember(self: string, nodes: readonly NodeInfo[]): NodeInfo | null {
  const others = nodes.filter(({ id }) => id !== self);
  const [first] = others;
  if (first === undefined) return null;
  const sameCluster = others.every((node) => isMember(node) && node.cluster === first.cluster);
  return sameCluster ? first : null;
}

/** Forwards the request to a member, which runs all checks. */
async function joinThrough(
  options: AddOptions,
  member: NodeInfo,
  { dryRun }: AddRequest,
): Promise<AddResult> {
  const { peers, waiter } = options;
  const call = { params: { nodes: [options.self] }, deadlineMs: joinMs };
  const answer = dryRun
    ? await callPeer(peers, member.id, { ...call, method: "cluster.planAdd" })
    : await callSlow(peers, member.id, { ...call, method: "cluster.add", ...waiter });
  const where = `${member.id} belongs to cluster ${member.cluster}`;
  if ("failed" in answer) {
    const { message } = answer.failed;
    const [first = message, ...others] = reasonsOf(answer.failed);
    return {
      kind: "refused",
      reason: [`${where}, which ${options.self} cannot join: ${first}`, ...others],
    };
  }
  const { messages, report, obstacles } = { report: [], obstacles: [], ...answer.ok };
  if (obstacles.length > 0) return { kind: "refused", reason: obstacles, report };
  return { kind: "done", messages: [`${where}: this node joins it`, ...messages], report };
}
