/** The part of `xenon doctor --fix` that creates missing objects on the replicas. */
import { gatherAnywhere } from "../../procedures/gather.ts";
import { describeObjects, manualRemedy } from "../../agent/diagnosis/checks/objects.ts";
import { Refusal } from "../../agent/transport/rpc/agents.ts";
import { statusesOf } from "../../agent/diagnosis/cluster/gather.ts";
import { compareObjects, planCopies, runCopies } from "../../agent/operations/objects.ts";
import { oneLine } from "../../agent/diagnosis/cluster/text.ts";
import { readDeadlineMs } from "../calls/connect.ts";
import { hasMixedVersions } from "./cluster.ts";
import { requireConfirmation } from "../confirm.ts";
import type { CommandContext, FoundConfig } from "../ports.ts";
import { memberNamesOf } from "../../agent/diagnosis/cluster/names.ts";

const compareMs = 300_000;

/** The checks that follow compare again, and so verify the result. */
export async function fixObjects(
  found: FoundConfig,
  { yes }: { readonly yes: boolean },
  context: CommandContext,
): Promise<void> {
  const { env } = context;
  const reached = await reachCluster(found, context);
  if (reached === null) return;
  const { cluster, nodes, names } = reached;
  if (hasMixedVersions(nodes, env.version)) return;
  const answering = statusesOf(nodes).map(({ id }) => id);
  const report = (line: string) => env.report(names.inText(line));
  const copies = planCopies(
    await compareObjects(cluster, answering, context.timeoutMs ?? compareMs, { report }),
  );
  if (copies.length === 0) return;
  report("Objects to create:");
  for (const copy of copies) {
    const { kind, from, to } = copy;
    const where = kind === "account" ? "all replicas, through the binary log" : to;
    report(
      `  from ${from} on ${where}: ${describeObjects(copy, kind === "time_zone" ? 5 : Infinity)}`,
    );
  }
  if (!yes && !await isConfirmed(context)) return;
  const failures = await runCopies(cluster, nodes.map(({ id }) => id), copies);
  for (const alike of Map.groupBy(failures, ({ kind, from, to }) => kind + from + to).values()) {
    const failure = { ...alike[0]!, keys: alike.flatMap(({ keys }) => keys) };
    report(
      `Failed on ${failure.to} for ${describeObjects(failure)}: ${oneLine(failure.message)}`,
    );
    const remedy = manualRemedy(failure.from, failure);
    report(`  If the cause cannot be removed: ${remedy}`);
  }
}

/** A refusal does not end the command, which may have changed settings and has yet to print its findings. */
async function isConfirmed(context: CommandContext): Promise<boolean> {
  const question = "Create these objects?";
  const next = "confirm in a terminal, or pass --yes";
  try {
    await requireConfirmation(context, { question, withoutTerminal: "refuse", next });
    return true;
  } catch (error) {
    if (!(error instanceof Refusal)) throw error;
    context.env.report(`No object was created. To create them, ${next}.`);
    return false;
  }
}

/** Null if there is no cluster, or doctor's own findings explain why it cannot be reached. */
async function reachCluster(found: FoundConfig, context: CommandContext) {
  try {
    const cluster = await context.services.openCluster(found);
    const gathered = await gatherAnywhere(cluster, readDeadlineMs(context));
    if (!gathered.view?.cluster) return null;
    return { cluster, nodes: gathered.nodes, names: memberNamesOf(gathered) };
  } catch (error) {
    if (error instanceof Refusal) return null;
    throw error;
  }
}
