/** Calls agents, and turns a failed call into a refusal with the next step. */
import { agentControl } from "../agent/config/agent_control.ts";
import {
  type AgentCall,
  type CallFailure,
  callPeer,
  isError,
  isUnreachable,
  type NodeResult,
} from "../agent/transport/rpc/calls.ts";
import type { MethodName, Result } from "../agent/schemas/methods.ts";
import { type Cluster, Refusal } from "../agent/transport/rpc/agents.ts";

/** How an error response is reported. */
export interface ErrorWording {
  /** Completes "Cannot ...". Omitted if the agent's own messages state what failed. */
  readonly action?: string;
  readonly next: string;
  /** The step after an unreachable agent is back, if no other member can take its place. */
  readonly afterOutage?: string;
}

/** Calls one agent, by default the local one. Throws a `Refusal` with the next step if that fails. */
export async function callOrRefuse<M extends MethodName>(
  cluster: Cluster,
  { node = cluster.local, ...call }: AgentCall<M> & ErrorWording & { readonly node?: string },
): Promise<Result<M>> {
  const result = await callPeer(cluster, node, call);
  if ("ok" in result) return result.ok;
  throw callError(node, result.failed, call);
}

/** An unreachable agent and a wrong secret have the same remedy in every command. */
export function callError(
  node: string,
  failure: CallFailure,
  wording?: ErrorWording,
): Refusal {
  const { kind, message } = failure;
  if (isUnreachable(failure)) {
    const then = wording?.afterOutage ? `and then ${wording.afterOutage}` : `or ${elsewhere}`;
    const first = kind === "refused" ? `start it with ${agentControl(node).start}` : lateNext;
    return new Refusal(`Cannot reach the agent at "${node}": ${message}`, {
      next: `${first}, ${then}`,
    });
  }
  if (kind === "denied" || wording === undefined) {
    return new Refusal(`The agent at "${node}" refused the request: ${message}`, {
      next:
        "check that this command and the agent use the same rpc.secret-file, then read the agent's log",
    });
  }
  const { action, next } = wording;
  return new Refusal(action === undefined ? message : `Cannot ${action}: ${message}`, {
    next,
  });
}

const elsewhere = "run the command on another member";
const lateNext = "check that its host is reachable and its agent is not frozen or overloaded, " +
  "allow more time with --timeout";

/** "NODE: reason" for each failed call. */
export function failuresIn(results: readonly NodeResult<unknown>[]): readonly string[] {
  return results.flatMap((result) =>
    "failed" in result ? `${result.id}: ${result.failed.message}` : []
  );
}

/** For a command that would otherwise treat an agent of another version like one that is down. */
export function refuseOtherVersions(results: readonly NodeResult<unknown>[]): void {
  const refused = results.filter((one) => "failed" in one && isError(one.failed, "version"));
  if (refused.length === 0) return;
  throw new Refusal(`Another version of xenon runs on ${refused.map(({ id }) => id).join(", ")}`, {
    next: "finish the upgrade",
  });
}

export function valuesIn<T>(
  results: readonly NodeResult<T>[],
): readonly (T & { readonly id: string })[] {
  return results.flatMap((result) => "ok" in result ? [{ ...result.ok, id: result.id }] : []);
}

/** One step of a change that every member must complete before the next step starts. */
interface MemberStep<M extends MethodName> {
  readonly call: AgentCall<M>;
  /** The start of the error message. */
  readonly failure: string;
  /** The command that continues the change. */
  readonly retry: string;
}

/** Calls the members one at a time, always in the same order, and stops at the first failure. */
export async function callEachMember<M extends MethodName>(
  cluster: Cluster,
  ids: readonly string[],
  { call, failure, retry }: MemberStep<M>,
): Promise<readonly (Result<M> & { readonly id: string })[]> {
  const answers: NodeResult<Result<M>>[] = [];
  for (const id of ids.toSorted()) {
    const answer = await callPeer(cluster, id, call);
    answers.push({ id, ...answer });
    if ("ok" in answer) continue;
    throw new Refusal(`${failure} on ${id}: ${answer.failed.message}`, {
      next: `the cluster keeps working; every agent must be running. ` +
        `Correct the cause, then run ${retry} again`,
    });
  }
  return valuesIn(answers);
}

export const jobsAdvice = "list this node's jobs with xenon jobs";

/** Calls a `jobs.*` method on the local agent. */
export async function askJobs<M extends MethodName>(
  cluster: Cluster,
  call: AgentCall<M>,
): Promise<Result<M>> {
  return await callOrRefuse(cluster, { ...call, next: jobsAdvice });
}
