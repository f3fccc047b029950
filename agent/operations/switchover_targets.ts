/**
 * Chooses the target of a switchover, for every command and agent that starts one. The leader's core
 * ranks the replicas and refuses some; each of the others then answers for itself.
 */
import { type Clock, pollUntil } from "../../lib/clock.ts";
import { serialQueue } from "../../lib/serial_queue.ts";
import { chain } from "../../raft/model/reason.ts";
import { reasonMessage } from "../../raft/model/reason_messages.ts";
import type { State } from "../../raft/model/state.ts";
import type { Config } from "../../raft/model/types.ts";
import { successorsOf } from "../../raft/switchover/transfer.ts";
import { oneLine } from "../diagnosis/cluster/text.ts";
import { switchoverBlocker } from "../diagnosis/registry/effects.ts";
import { describe } from "../diagnosis/registry/finding.ts";
import { named } from "../diagnosis/registry/problems.ts";
import type { SuccessorsAnswer } from "../schemas/cluster.ts";
import { fromReleased } from "../schemas/released_keys.ts";
import { callPeer, isError, isUnreachable, type Peers } from "../transport/rpc/calls.ts";
import { compareSuccessor } from "./objects.ts";

export type Successor = SuccessorsAnswer["successors"][number];

export interface SuccessorWarning {
  /** The name of the health warning or doctor finding. */
  readonly name: string;
  readonly message: string;
}

export interface TargetOptions {
  /** Comes first if it is acceptable. */
  readonly preferred?: string | undefined;
  /** Asking runs a member's check hook, so by default it ends with the first one that accepts. */
  readonly asksAll?: boolean;
  /** False omits doctor's checks of each candidate's host, which can take seconds. */
  readonly checksHosts?: boolean;
  /**
   * For a planned switchover: compares each member's objects with the primary's before it is accepted.
   * "warn" only reports what "refuse" would refuse.
   */
  readonly objects?: "refuse" | "warn";
  /** The warnings in a member's status, if the caller has them. They give a refusal its name. */
  readonly reported?: (id: string) => readonly SuccessorWarning[];
}

export interface Targets {
  /** The members that have accepted, the best first. */
  readonly acceptable: readonly string[];
  /** In the leader's order, with the refusals of the members that were asked. */
  readonly successors: readonly Successor[];
  readonly warnings: ReadonlyMap<string, readonly SuccessorWarning[]>;
}

/** Longer than the member's probe of the other voters and its check hook may take. */
const answerMs = 15_000;
const diagnosticsMs = 5_000;
const eligibleMs = 3_000;
const pollMs = 50;

/** `ranked` is the leader's list, from `rankedSuccessors`. Changes nothing. */
export async function switchoverTargets(
  peers: Peers,
  ranked: readonly Successor[],
  options: TargetOptions = {},
): Promise<Targets> {
  const { preferred, asksAll = false } = options;
  const isPreferred = ({ id }: Successor) => Number(id === preferred);
  const order = ranked.toSorted((one, other) => isPreferred(other) - isPreferred(one));
  const assessed: Assessed[] = [];
  // The primary reads its objects for one replica at a time, and each has a time limit.
  const inTurn = serialQueue();
  const compare = (id: string) => inTurn(() => compareSuccessor(peers, id));
  const assessNext = (successor: Successor) => {
    const mayAsk = !assessed.some(({ accepts }) => accepts);
    return assess(peers, successor, { ...options, mayAsk, compare });
  };
  if (asksAll) assessed.push(...await Promise.all(order.map(assessNext)));
  else for (const successor of order) assessed.push(await assessNext(successor));
  return {
    acceptable: assessed.filter(({ accepts }) => accepts).map(({ id }) => id),
    successors: ranked.map((one) => ({
      ...one,
      refused: assessed.find(({ id }) => id === one.id)?.refused ?? null,
    })),
    warnings: new Map(assessed.map(({ id, warnings }) => [id, warnings])),
  };
}

interface Assessed extends Pick<Successor, "id" | "refused"> {
  /** False also for a member that was not asked. */
  readonly accepts: boolean;
  readonly warnings: readonly SuccessorWarning[];
}

async function assess(
  peers: Peers,
  successor: Successor,
  options: TargetOptions & {
    readonly mayAsk: boolean;
    readonly compare: (id: string) => ReturnType<typeof compareSuccessor>;
  },
): Promise<Assessed> {
  const { mayAsk, compare, checksHosts = true, objects, reported = () => [] } = options;
  const { id, refused } = successor;
  const known = reported(id);
  const asks = refused === null && mayAsk && switchoverBlocker(known) === undefined;
  const [ownAnswer, onHost, compared] = asks
    ? await Promise.all([
      ownRefusal(peers, id),
      checksHosts ? hostWarnings(peers, successor) : [],
      objects && compare(id),
    ])
    : [refused, [], null];
  const differs = objects === "refuse" && compared?.refusal;
  const refusal = ownAnswer ??
    (differs ? { message: differs, reasons: [{ name: "objects_differ" }] } : null);
  const warnings = [
    ...known.filter((one) => !compared || !named("objects_differ")(one)),
    ...onHost.filter((own) => !known.some(({ name }) => name === own.name)),
    ...compared?.warnings ?? [],
  ];
  const blocker = switchoverBlocker(warnings);
  const reasons = [...refused?.reasons ?? [], ...blocker ? [{ name: blocker.name }] : []];
  const result = blocker ? { message: blocker.message, reasons } : refusal;
  return { id, refused: result, accepts: asks && result === null, warnings };
}

/** The leader learns of a dead agent only after a timeout, so no answer counts as a refusal. */
async function ownRefusal(peers: Peers, id: string): Promise<Successor["refused"]> {
  const call = { method: "raft.mayLead", params: {}, deadlineMs: answerMs } as const;
  const answer = await callPeer(peers, id, call);
  if ("ok" in answer) return null;
  const { message } = answer.failed;
  if (isUnreachable(answer.failed)) {
    const reasons = [{ name: "successor_silent", node: id, before: false }];
    return { message: `the agent on ${id} does not respond: ${message}`, reasons };
  }
  // A busy member repeats its checks when the switchover begins.
  if (!isError(answer.failed, "refused")) return null;
  return { message, reasons: [{ name: "successor_declined", node: id }] };
}

/** What doctor finds on a candidate's host now. */
async function hostWarnings(
  peers: Peers,
  { id, unapplied }: Successor,
): Promise<readonly SuccessorWarning[]> {
  // The scans take seconds with many tables, and only explain a backlog.
  const params = { scans: unapplied > 0 };
  const call = { method: "node.checkup", params, deadlineMs: diagnosticsMs } as const;
  const answer = await callPeer(peers, id, call);
  return ("ok" in answer ? answer.ok.findings : []).filter(({ name, severity }) =>
    severity === "error" ||
    unapplied > 0 && named("keyless_tables")({ name }) && severity !== "good"
  ).map((finding) => ({ name: finding.name, message: oneLine(describe(fromReleased(finding))) }));
}

/** The parts of the leader's agent that choose a target. */
export interface LeaderParts {
  readonly protocol: Config;
  readonly clock: Clock;
  readonly peers: Peers;
  readonly state: () => State;
}

/** The core's ranking and refusals; empty unless this node is the leader. */
export function rankedSuccessors({ protocol, clock, state }: LeaderParts): readonly Successor[] {
  const now = state();
  if (now.role !== "leader") return [];
  return successorsOf(protocol, now, clock.now()).map(({ refused, ...successor }) => ({
    ...successor,
    refused: refused === null ? null : { message: reasonMessage(refused), reasons: chain(refused) },
  }));
}

interface ChoiceOptions extends Pick<TargetOptions, "preferred" | "checksHosts" | "objects"> {
  /** Limits the choice to some members. */
  readonly among?: (id: string) => boolean;
  /** Waits briefly while the core refuses all of them, as it does right after a failover. */
  readonly waits?: boolean;
}

/** For a switchover that the leader's agent starts: the first acceptable target, or why there is none. */
export async function chooseTarget(
  leader: LeaderParts,
  { among = () => true, waits = false, ...options }: ChoiceOptions = {},
): Promise<{ readonly id: string } | { readonly reason: string }> {
  const ranked = () => rankedSuccessors(leader).filter(({ id }) => among(id));
  const hasEligible = () => ranked().some(({ refused }) => refused === null);
  if (waits) await pollUntil(leader.clock, { everyMs: pollMs, limitMs: eligibleMs }, hasEligible);
  const { acceptable: [id], successors } = await switchoverTargets(leader.peers, ranked(), options);
  if (leader.state().role !== "leader") return { reason: "this node is no longer the leader" };
  if (id !== undefined) return { id };
  // A reason that concerns the primary is the same for all of them.
  const reasons = [...Map.groupBy(successors, ({ refused }) => refused?.message)]
    .map(([message, group]) => `${group.map(({ id }) => id).join(", ")}: ${message}`);
  return { reason: reasons.join("; ") || "no other voter with a MySQL server matches" };
}
