/** Calls to any agent whose answers are decoded, for commands that change several nodes in turn. */
import * as v from "valibot";
import type { ChangeReport } from "../../agent/adoption/wire_release.ts";
import type { Cluster, Question } from "../ports.ts";

export type Reply<T> =
  | { readonly id: string; readonly value: T; readonly failure?: undefined }
  /** "NODE: reason". */
  | { readonly id: string; readonly failure: string };

/** Never rejects. */
export async function callTyped<Schema extends v.GenericSchema>(
  cluster: Cluster,
  id: string,
  { schema, ...question }: Question & { readonly schema: Schema },
): Promise<Reply<v.InferOutput<Schema>>> {
  const answer = await cluster.call(id, question);
  if (answer.kind !== "answered") return { id, failure: `${id}: ${answer.because}` };
  const result = v.safeParse(schema, answer.result);
  if (result.success) return { id, value: result.output };
  return { id, failure: `${id}: its answer cannot be read; run the same version of xenon there` };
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
