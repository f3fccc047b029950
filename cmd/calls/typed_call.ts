/** Collects the results and failures of calls, for commands that change several nodes in turn. */
import type { ChangeReport } from "../../agent/base/schemas/release.ts";
import type { Cluster } from "../ports.ts";
import { type AgentCall, callPeer } from "../../agent/base/schemas/calls.ts";
import type { MethodName, Result } from "../../agent/base/schemas/methods.ts";

export type Reply<T> =
  | { readonly id: string; readonly value: T; readonly failure?: undefined }
  /** "NODE: reason". */
  | { readonly id: string; readonly failure: string };

/** Never rejects. */
export async function callTyped<M extends MethodName>(
  cluster: Cluster,
  id: string,
  call: AgentCall<M>,
): Promise<Reply<Result<M>>> {
  const answer = await callPeer(cluster, id, call);
  return "ok" in answer
    ? { id, value: answer.ok }
    : { id, failure: `${id}: ${answer.failed.because}` };
}

export function failuresIn(replies: readonly Reply<unknown>[]): readonly string[] {
  return replies.flatMap(({ failure }) => failure ?? []);
}

export function valuesIn<T>(
  replies: readonly Reply<T>[],
): readonly (T & { readonly id: string })[] {
  return replies.flatMap((one) => one.failure === undefined ? [{ ...one.value, id: one.id }] : []);
}

/** The changes under each node, then what is left to the operator. */
export function reportLines(
  reports: readonly (ChangeReport & { readonly id: string })[],
): readonly string[] {
  const ids = [...new Set(reports.map(({ id }) => id))];
  const section = (part: keyof ChangeReport) =>
    ids.flatMap((id) => {
      const lines = new Set(reports.filter((one) => one.id === id).flatMap((one) => one[part]));
      return lines.size === 0 ? [] : [id, ...[...lines].map((line) => `  ${line}`)];
    });
  const manual = section("manual");
  return [...section("changes"), ...manual.length === 0 ? [] : ["", "Left to do:", ...manual]]
    .map((line) => line.replace(/\p{Cc}/gu, " "));
}
