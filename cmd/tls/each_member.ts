/** One step of a change that every member must complete before the next step starts. */
import { type AgentCall, callPeer } from "../../agent/base/schemas/calls.ts";
import type { MethodName } from "../../agent/base/schemas/methods.ts";
import { CommandError } from "../exit.ts";
import type { Cluster } from "../ports.ts";

export interface MemberStep<M extends MethodName> {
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
): Promise<void> {
  for (const id of ids.toSorted()) {
    const answer = await callPeer(cluster, id, call);
    if ("ok" in answer) continue;
    throw new CommandError(`${failure} on ${id}: ${answer.failed.because}`, {
      next: `the cluster keeps working; every agent must be running and newer than 0.2.0. ` +
        `Correct the cause, then run ${retry} again`,
    });
  }
}
