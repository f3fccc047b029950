/** Membership changes: `cluster add`, `addidle`, `remove` and `removeidle`. */
import {
  type Condition,
  nodesAreGone,
  nodesAreIdle,
  nodesVote,
} from "../../agent/features/cluster/conditions.ts";
import { CommandError, type Outcome, success } from "../exit.ts";
import { changeDeadlineMs, roundDeadlineMs, waitMs } from "../calls/open.ts";
import type { CommonOptions } from "../options.ts";
import type { Cluster, CommandContext, World } from "../ports.ts";
import { printReport } from "../calls/ask.ts";
import { waitUntil, withFailure } from "../calls/wait.ts";
import { showAddPlan } from "./add_plan.ts";
import { unreachableAgent } from "../calls/gather.ts";
import { enableGtid } from "./enable_gtid.ts";
import { callPeer, isError, isUnreachable, reasonsOf } from "../../agent/base/schemas/calls.ts";

/** The options of `add`. Only those that were given are sent to the agent. */
export interface AddOptions {
  /** Bootstrap a single-node cluster. */
  readonly alone?: boolean;
  readonly primary?: string;
  readonly ignoreManagers?: boolean;
}

export interface ChangeRequest extends AddOptions {
  /** The agents to add or to remove, as `host:port`. */
  readonly nodes: readonly string[];
  readonly deadlineMs: number;
}

export type ChangeVerb = "add" | "addidle" | "remove" | "removeidle";

export interface ChangeCommand<Kind extends ChangeVerb = ChangeVerb> extends AddOptions {
  readonly kind: Kind;
  readonly nodes: readonly string[];
  /** Wait until the change has taken effect, not only until it is stored. */
  readonly wait: boolean;
  readonly dryRun?: boolean;
  readonly enableGtid?: boolean;
  readonly yes?: boolean;
  readonly common: CommonOptions;
}

interface Change {
  readonly method: `cluster.${"add" | "addIdle" | "remove" | "removeIdle"}`;
  /** Completes "Cannot ..." in the error message. */
  readonly cannot: (nodes: string) => string;
  readonly next: string;
  readonly complete: (nodes: readonly string[]) => Condition;
}

const retryMs = 500;
const addAgain =
  "fix the reported problem (config changes need xenon config reload or a restart), " +
  "then retry; the command is safe to repeat";
const checkStatus = "check each node's message in xenon cluster status";

const changes: Readonly<Record<ChangeVerb, Change>> = {
  add: {
    method: "cluster.add",
    cannot: (nodes) => `add ${nodes} to the cluster`,
    next: addAgain,
    complete: nodesVote,
  },
  addidle: {
    method: "cluster.addIdle",
    cannot: (nodes) => `add ${nodes} to the cluster as idle`,
    next: addAgain,
    complete: nodesAreIdle,
  },
  remove: {
    method: "cluster.remove",
    cannot: (nodes) => `remove ${nodes} from the cluster`,
    next: checkStatus,
    complete: nodesAreGone,
  },
  removeidle: {
    method: "cluster.removeIdle",
    cannot: (nodes) => `remove the idle member ${nodes} from the cluster`,
    next: checkStatus,
    complete: nodesAreGone,
  },
};

/** Makes the change and, with `--wait`, waits until it has taken effect. */
export async function runChange(
  cluster: Cluster,
  command: ChangeCommand,
  around: CommandContext,
): Promise<Outcome> {
  const { world } = around;
  const { kind, nodes, wait, dryRun = false, common } = command;
  if (command.enableGtid) {
    const stopped = await enableGtid(cluster, command, around);
    if (stopped !== null) return stopped;
  }
  const request = { ...command, deadlineMs: changeDeadlineMs(common) };
  // An older agent would silently ignore --primary, but it rejects the dry run, so ask that first.
  if (dryRun || command.primary !== undefined) {
    const plan = await showAddPlan(cluster, { ...request, params: paramsOf(request) });
    if (dryRun) return plan;
  }
  const change = () => changeCluster(cluster, kind, request);
  const outcome = await whileCatchingUp(change, waitMs(common), world);
  if (!wait) return outcome;
  const { failed, tookMs } = await waitUntil(cluster, {
    condition: changes[kind].complete(nodes),
    wanted: `the membership change of ${nodes.join(", ")}`,
    limitMs: waitMs(common),
    deadlineMs: roundDeadlineMs,
  }, world);
  if (failed !== null) return withFailure(outcome, failed);
  return success(`${outcome.stdout}Complete after ${(tookMs / 1000).toFixed(1)} s\n`);
}

/**
 * The agent waits only a few seconds for a replica to catch up, so the request must be repeated.
 */
class CatchingUp extends CommandError {}

async function whileCatchingUp(
  change: () => Promise<Outcome>,
  limitMs: number,
  world: World,
): Promise<Outcome> {
  const endsAt = world.now() + limitMs;
  while (true) {
    try {
      return await change();
    } catch (error) {
      if (!(error instanceof CatchingUp) || world.now() >= endsAt) throw error;
      world.report(`Waiting: ${error.details.join("; ")}`);
      await world.sleep(retryMs);
    }
  }
}

function paramsOf({ nodes, alone, primary, ignoreManagers }: ChangeRequest) {
  return {
    nodes,
    ...alone && { alone },
    ...primary !== undefined && { primary },
    ...ignoreManagers && { ignoreManagers },
  };
}

/** The local agent bootstraps the cluster or forwards the request to the leader. */
export async function changeCluster(
  cluster: Cluster,
  verb: ChangeVerb,
  request: ChangeRequest,
): Promise<Outcome> {
  const { nodes, deadlineMs } = request;
  const { method, cannot, next } = changes[verb];
  const params = paramsOf(request);
  const answer = await callPeer(cluster, cluster.local, { method, params, deadlineMs });
  if ("ok" in answer) return printReport(answer.ok);
  if ("failed" in answer && isUnreachable(answer.failed)) {
    throw unreachableAgent(cluster.local, answer.failed);
  }
  const quoted = nodes.map((node) => `"${node}"`).join(", ");
  const { because } = answer.failed;
  const reasons = reasonsOf(answer.failed);
  if (isError(answer.failed, "busy")) {
    throw new CatchingUp(`Cannot ${cannot(quoted)} yet`, {
      next: "retry later, or wait longer with --timeout SECONDS",
      details: [because],
    });
  }
  if (reasons.length < 2) throw new CommandError(`Cannot ${cannot(quoted)}: ${because}`, { next });
  const above = `Nothing was changed: see the ${reasons.length} reasons above`;
  throw new CommandError(`Cannot ${cannot(quoted)}: ${above}`, {
    next,
    details: reasons.map((reason) => `- ${reason}`),
  });
}
