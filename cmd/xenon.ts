/** `xenon xenon ping`, the name in radondb/xenon, and its short form `xenon ping`. */
import { type Outcome, success } from "./exit.ts";
import { refusedBy, unreachableAgent } from "./calls/gather.ts";
import { openCluster } from "./calls/open.ts";
import type { CommandContext } from "./ports.ts";
import type { CommonOptions } from "./options.ts";
import { commonOf, examples, type Found, type Tree } from "./arguments.ts";
import { callPeer, isUnreachable } from "../agent/base/schemas/calls.ts";

export interface XenonCommand {
  readonly group: "xenon";
  readonly kind: "ping";
  readonly common: CommonOptions;
}

/** Adds `xenon` with its command, and `ping`. */
export function addXenon(tree: Tree, found: Found<XenonCommand>): void {
  const group = tree.command("xenon").description("Commands for compatibility with radondb/xenon")
    .addHelpText("after", examples("xenon xenon ping"));
  for (const parent of [group, tree]) {
    const words = parent === tree ? "xenon ping" : "xenon xenon ping";
    parent.command("ping")
      .description("Check that the local agent responds; prints nothing on success")
      .addHelpText("after", examples(`${words} && echo the agent is up`))
      .action((_options, self) => found({ group: "xenon", kind: "ping", common: commonOf(self) }));
  }
}

const defaultPingMs = 1000;

/** Prints nothing if the local agent responds. */
export async function runXenon({ common }: XenonCommand, around: CommandContext): Promise<Outcome> {
  const cluster = await openCluster(common, around);
  const deadlineMs = common.timeoutMs ?? defaultPingMs;
  const answer = await callPeer(cluster, cluster.local, {
    method: "node.ping",
    params: {},
    deadlineMs,
  });
  if ("failed" in answer && !isUnreachable(answer.failed)) {
    throw refusedBy(cluster.local, answer.failed.because);
  }
  if ("failed" in answer && isUnreachable(answer.failed)) {
    throw unreachableAgent(cluster.local, answer.failed);
  }
  return success("");
}
