/** The `errant.*` calls of a command, with decoded answers. */
import * as v from "valibot";
import { type Report, reportSchema } from "../../agent/errant/wire_errant.ts";
import { CommandError } from "../exit.ts";
import type { Cluster } from "../ports.ts";

/** An agent answers every call within 30 s. */
const deadlineMs = 35_000;

export interface Call<Schema> {
  readonly method: string;
  readonly params: Readonly<Record<string, unknown>>;
  readonly schema: Schema;
  /** Follows "Cannot". */
  readonly what: string;
}

/** Throws if the agent is unreachable, refuses, or is of a version without the method. */
export async function ask<Schema extends v.GenericSchema>(
  cluster: Cluster,
  node: string,
  { method, params, schema, what }: Call<Schema>,
): Promise<v.InferOutput<Schema>> {
  const answer = await cluster.call(node, { method, params, deadlineMs });
  const result = answer.kind === "answered" ? v.safeParse(schema, answer.result) : null;
  if (result?.success) return result.output;
  const because = answer.kind === "answered" ? "its answer cannot be read" : answer.because;
  throw new CommandError(`Cannot ${what} on ${node}: ${because}`, {
    next:
      "check with xenon cluster status that it is healthy and runs this version, then repeat the command",
  });
}

/** What a node knows about its errant transactions, or what its binary log says about `gtids`. */
export function askReport(cluster: Cluster, node: string, gtids?: string): Promise<Report> {
  const params = gtids === undefined ? {} : { gtids };
  const what = "read the errant transactions";
  return ask(cluster, node, { method: "errant.report", params, schema: reportSchema, what });
}
