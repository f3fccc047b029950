/** What changes the cluster: `cluster add`, `addidle`, `remove` and `removeidle`. */
import {
  type Condition,
  nodesAreGone,
  nodesAreIdle,
  nodesVote,
} from "../../agent/cluster/conditions.ts";
import { CommandError, type Outcome, success } from "../exit.ts";
import { changeDeadlineMs, roundDeadlineMs, waitMs } from "../calls/open.ts";
import type { CommonOptions } from "../options.ts";
import type { Cluster, Surroundings, World } from "../ports.ts";
import { printReport } from "../calls/ask.ts";
import { waitUntil, withFailure } from "../calls/wait.ts";
import { showAddPlan } from "./add_plan.ts";
import { callAgent } from "../../agent/cluster/agents.ts";
import { unreachableAgent } from "../calls/gather.ts";
import { enableGtid } from "./enable_gtid.ts";

/** The options of `add`. The agent gets those that were given. */
export interface AddOptions {
  /** A cluster of this node only is wanted. */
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

/** Such a change as it was typed. */
export interface ChangeCommand<Kind extends ChangeVerb = ChangeVerb> extends AddOptions {
  readonly kind: Kind;
  readonly nodes: readonly string[];
  /** Until the change is complete, not only stored. */
  readonly wait: boolean;
  readonly dryRun?: boolean;
  readonly enableGtid?: boolean;
  readonly yes?: boolean;
  readonly common: CommonOptions;
}

interface Change {
  readonly method: `cluster.${"add" | "addIdle" | "remove" | "removeIdle"}`;
  /** What failed, in front of the reason. */
  readonly cannot: (nodes: string) => string;
  readonly next: string;
  readonly complete: (nodes: readonly string[]) => Condition;
}

const askAgainMs = 500;
const addAgain = "correct what it names (an agent takes its configuration after xenon config " +
  "reload, or a restart), then add again; it is safe to repeat";
const lookAround = "see every node's own sentence with xenon cluster status";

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
    next: lookAround,
    complete: nodesAreGone,
  },
  removeidle: {
    method: "cluster.removeIdle",
    cannot: (nodes) => `remove the idle ${nodes} from the cluster`,
    next: lookAround,
    complete: nodesAreGone,
  },
};

/** Makes the change and, where the operator wants that, waits until it is complete. */
export async function runChange(
  cluster: Cluster,
  command: ChangeCommand,
  around: Surroundings,
): Promise<Outcome> {
  const { world } = around;
  const { kind, nodes, wait, dryRun = false, common } = command;
  if (command.enableGtid) {
    const stopped = await enableGtid(cluster, command, around);
    if (stopped !== null) return stopped;
  }
  const request = { ...command, deadlineMs: changeDeadlineMs(common) };
  // An older agent would ignore --primary. It does not know the dry run either, and says so.
  if (dryRun || command.primary !== undefined) {
    const plan = await showAddPlan(cluster, { ...request, params: paramsOf(request) });
    if (dryRun) return plan;
  }
  const change = () => changeCluster(cluster, kind, request);
  const told = await whileCatchingUp(change, waitMs(common), world);
  if (!wait) return told;
  const { failed, tookMs } = await waitUntil(cluster, {
    condition: changes[kind].complete(nodes),
    wanted: `the change of ${nodes.join(", ")} complete`,
    limitMs: waitMs(common),
    deadlineMs: roundDeadlineMs,
  }, world);
  if (failed !== null) return withFailure(told, failed);
  return success(`${told.stdout}Complete after ${(tookMs / 1000).toFixed(1)} s\n`);
}

/** The agent waits some seconds for a replica to catch up, and then has to be asked again. */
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
      world.say(`Waiting: ${error.details.join("; ")}`);
      await world.sleep(askAgainMs);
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

/** The local agent forms the cluster, or brings the wish to the leader and tells what happened. */
export async function changeCluster(
  cluster: Cluster,
  word: ChangeVerb,
  request: ChangeRequest,
): Promise<Outcome> {
  const { nodes, deadlineMs } = request;
  const { method, cannot, next } = changes[word];
  const params = paramsOf(request);
  const answer = await callAgent(cluster, cluster.local, { method, params, deadlineMs });
  if (answer.kind === "answered") return printReport(answer.result);
  if (answer.kind === "silent") throw unreachableAgent(cluster.local, answer);
  const quoted = nodes.map((node) => `"${node}"`).join(", ");
  const { because, reasons = [] } = answer;
  if (answer.busy) {
    throw new CatchingUp(`Cannot ${cannot(quoted)} yet`, {
      next: "repeat the command later, or let it wait longer with --timeout SECONDS",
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
