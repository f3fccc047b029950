/**
 * `xenon cluster failover`: promotes a node when the cluster has no primary. If a quorum is
 * reachable, it holds a normal election. If a majority is permanently lost, it evicts the lost
 * members, after the operator has confirmed the possible data loss.
 */
import { callPeer } from "../../agent/base/schemas/calls.ts";
import type { FailoverInventory } from "../../agent/base/schemas/cluster.ts";
import type { MethodCall } from "../../agent/base/schemas/methods.ts";
import type { NodeStatus } from "../../agent/base/schemas/status.ts";
import { assessCluster, pauseOf } from "../../agent/shared/cluster/verdict.ts";
import type { ClusterView, Gathered } from "../../agent/shared/cluster/gather.ts";
import {
  isFailingPromotion,
  lacksAcknowledgers,
} from "../../agent/shared/cluster/outage_advice.ts";
import { type Line, listed, oneLine, type Section } from "../../agent/shared/cluster/text.ts";
import { nextLeader } from "../../agent/shared/cluster/prediction.ts";
import {
  leaderReaches,
  mayAcceptWrites,
  primaryServesClients,
} from "../../agent/shared/cluster/conditions.ts";
import { seconds } from "../../agent/shared/cluster/changes.ts";
import { type CommandLine, type OptionsOf, outputOption, parseNode } from "../arguments.ts";
import { changeDeadlineMs, openCluster, roundDeadlineMs } from "../calls/connect.ts";
import { gatherAnywhere } from "../calls/gather.ts";
import { callOrThrow } from "../calls/request.ts";
import { command } from "../command.ts";
import { requireConfirmation } from "../confirm.ts";
import { CommandError } from "../exit.ts";
import { renderSections } from "../output/blocks.ts";
import type { Output } from "../output/formats.ts";
import type { Cluster, CommandContext, Environment } from "../ports.ts";
import { failoverRemedy, primaryMayRun, repair } from "./failover_remedies.ts";
import { fetchMissing, startServers } from "./survivors.ts";

/** Long, because the agent waits for unreachable members before it responds. */
const inventoryMs = 10_000;
const pauseMs = 250;
/** Shortest prefix of the cluster ID that is accepted as confirmation. */
const nameLength = 8;

export const failoverCommand = command({
  name: "failover",
  description: "Promote a node when there is no primary, even without a quorum",
  examples: [
    "xenon cluster failover --to 10.0.0.3",
    "xenon cluster failover --to 10.0.0.3 --allow-data-loss --dry-run",
  ],
  options: failoverOptions,
  run: failOver,
});

function failoverOptions(line: CommandLine) {
  return line.requiredOption("--to <node>", "The new primary", parseNode)
    .option(
      "--allow-data-loss",
      "Evict unreachable members to force a new quorum; first shows what may be lost",
      false,
    )
    .option("--cluster <id>", "Confirm with the cluster ID (at least its first 8 characters)")
    .option("--dry-run", "Show the plan; change nothing", false)
    .addOption(outputOption());
}

type FailoverRequest = OptionsOf<typeof failoverOptions>;

/** Promotes the given node, or reports what prevents that and what forcing it may lose. */
export async function failOver(context: CommandContext, request: FailoverRequest): Promise<Output> {
  const { env } = context;
  const { to, dryRun, allowDataLoss } = request;
  const cluster = await openCluster(context);
  const limitMs = changeDeadlineMs(context);
  const before = await afterFailingPromotion(cluster, to, { limitMs, env });
  refuseIfLed(before, to);
  const ask = () => inventoryFrom(cluster, to, before.view !== null && !mayAcceptWrites(before));
  let inventory = dryRun ? await ask() : await startServers(cluster, { ask, limitMs, env });
  const fetching = inventory.fetch;
  if (dryRun && fetching?.suffices) return elected(to, false, fetching.from);
  if (!dryRun && fetching !== undefined) {
    env.report(`Reading the logs of ${listed(fetching.from, "and")}`);
    await fetchMissing(cluster, to, { limitMs, env });
    const { fetch: _, ...after } = await ask();
    inventory = after;
  }
  const gathered = await gatherAnywhere(cluster, roundDeadlineMs);
  const leads = isLedBy(gathered, to);
  const forces = allowDataLoss && inventory.refused === null;
  if (
    inventory.electable.length > 0 && !forces &&
    !(leads && gathered.view && lacksAcknowledgers(gathered))
  ) {
    refuseIfUnnecessary(inventory, { ...request, allowDataLoss: allowDataLoss && !fetching });
    if (dryRun) return elected(to, false);
    const leader = await promote(cluster, to, {
      method: "raft.tryToLeader",
      params: {},
      limitMs,
      env,
    });
    return elected(leader.id, true);
  }
  if (!allowDataLoss) throw dataLossError(inventory, to, gathered);
  if (inventory.refused !== null) {
    throw new CommandError(
      `Nothing was changed: cannot force a failover to ${to}: ${
        oneLine(inventory.refused.message)
      }`,
      { next: failoverRemedy(inventory, to, gathered) },
    );
  }
  if (dryRun) return planned(inventory, to, env.columns);
  await confirmClusterId(inventory, request, context);
  const params = {
    without: inventory.silent.map(({ id }) => id),
    ...inventory.lost !== "" && { lost: inventory.lost },
  };
  const call = { method: "cluster.failover", params, limitMs, env } as const;
  if (leads) {
    await promoteAgain(cluster, to, call);
    return done(inventory, to);
  }
  const leader = await promote(cluster, to, call);
  // The unreachable members returned in time, so the election was a normal one.
  if (leader.members.some((id) => params.without.includes(id))) {
    return elected(leader.id, true);
  }
  return done(inventory, leader.id);
}

function isLedBy({ view }: ClusterView, id: string): boolean {
  return view?.role === "LEADER" && view.id === id;
}

/** The cluster's state, once no other member whose server keeps crashing is being promoted. */
async function afterFailingPromotion(
  cluster: Cluster,
  to: string,
  { limitMs, env }: Pick<PromoteCall, "limitMs" | "env">,
): Promise<ClusterView> {
  const endsAt = env.now() + limitMs;
  while (true) {
    const gathered = await gatherAnywhere(cluster, roundDeadlineMs);
    const { view } = gathered;
    const isFailing = view !== null && view.id !== to && isFailingPromotion(view);
    if (!isFailing || env.now() >= endsAt) return gathered;
    await env.sleep(pauseMs);
  }
}

/**
 * Throws if there is a leader, because the operator then needs a switchover, which loses nothing. The
 * exception is `to` itself, if too few servers are left to acknowledge its commits.
 */
function refuseIfLed(cluster: ClusterView, to: string): void {
  if (cluster.view === null || cluster.view.role !== "LEADER") return;
  const next = insteadOfFailover(cluster, to);
  if (next === null) return;
  throw new CommandError(`Nothing was changed: ${cluster.view.id} is the primary`, { next });
}

/** Null if a forced failover to the leader itself is what restores writes. */
function insteadOfFailover(cluster: Gathered, to: string): string | null {
  const { nodes, view } = cluster;
  const answering = nodes.filter((node) =>
    "ok" in node ? view.voters.includes(node.id) : leaderReaches(cluster, node.id)
  );
  // During a pause, a leader keeps its role even without a majority.
  if (pauseOf(nodes) !== null && answering.length < view.quorum.q) {
    return "failovers are paused; run xenon cluster resume first";
  }
  if (lacksAcknowledgers(cluster)) {
    if (view.id === to) return null;
    if (mayAcceptWrites(cluster)) return primaryMayRun;
    return `to continue without the unreachable members: xenon cluster failover --to ${view.id}`;
  }
  if (view.promotion !== "") return `its promotion is still in progress: ${oneLine(view.message)}`;
  if (["writes_wait", "leader_opening"].includes(assessCluster(cluster).name)) {
    return repair(cluster, view.id);
  }
  if (view.id === to) return "check xenon cluster status";
  return `switch over without data loss: xenon cluster switchover --to ${to}`;
}

/** Only the candidate itself knows which members it can reach. */
async function inventoryFrom(
  cluster: Cluster,
  to: string,
  isOutage: boolean,
): Promise<FailoverInventory> {
  const giveUp = ", or give up its data with systemctl stop xenon there";
  return await callOrThrow(cluster, {
    node: to,
    method: "cluster.survey",
    params: {},
    deadlineMs: inventoryMs,
    action: `get a failover plan from ${to}`,
    next:
      "check that it is a member and runs this version of xenon, then retry. If the error names " +
      `another member, correct that one${isOutage ? giveUp : ""}`,
  });
}

function refuseIfUnnecessary(
  { electable }: FailoverInventory,
  { to, allowDataLoss }: FailoverRequest,
): void {
  const able = electable.includes(to);
  if (able && !allowDataLoss) return;
  const nodeList = able ? to : listed(electable, "or");
  throw new CommandError(
    `Nothing was changed: the reachable members can elect ${nodeList} without data loss`,
    { next: `xenon cluster failover --to ${able ? to : electable[0]}` },
  );
}

function dataLossError(
  inventory: FailoverInventory,
  to: string,
  gathered: ClusterView,
): CommandError {
  const leads = isLedBy(gathered, to);
  const { silent, refused } = inventory;
  const nodeList = listed(silent.map(({ id }) => id), "and");
  const reason = silent.length === 0
    ? "the reachable members cannot elect it"
    : `no ${leads ? "acknowledgement" : "election"} is possible without ${nodeList}, which ${
      silent.length === 1 ? "is" : "are"
    } unavailable`;
  const message = `Cannot promote ${to} without risking data loss: ${reason}`;
  const details = [...possibleLoss(inventory, to), ...unreachableLines(inventory)].map((
    { node, message },
  ) => `${node}: ${message}`);
  const back = silent.length === 0 ? "run xenon why" : "bring those members back";
  const forced = `${back}; to accept the risk: xenon cluster failover --to ${to} --allow-data-loss`;
  const possible = mayAcceptWrites(gathered) ? primaryMayRun : forced;
  const next = refused === null ? possible : failoverRemedy(inventory, to, gathered);
  return new CommandError(message, { details, next });
}

/** What is known about the transactions that the new primary may lack. */
function possibleLoss(inventory: FailoverInventory, to: string): readonly Line[] {
  const { lastLeader, silentMs, held, lost } = inventory;
  const ago = silentMs === null ? "" : `, last contact ${seconds(silentMs)} ago`;
  const known = lastLeader === null
    ? [{ node: to, message: `does not know the last primary${ago}` }]
    : lastLeader.id === to
    ? [{
      node: to,
      message: `was the last primary (term ${lastLeader.term}); it can lack only transactions ` +
        "that other nodes committed since",
    }]
    : [{
      node: lastLeader.id,
      message: `was the last primary (term ${lastLeader.term}${ago}); its transactions that ` +
        `${to} did not receive will be lost`,
    }];
  const gone = lost === ""
    ? []
    : [{ node: to, message: `lacks ${oneLine(lost)}, which clients may have seen committed` }];
  const fetched = (inventory.fetch?.from ?? []).map((node) => ({
    node,
    message: `${to} first fetches what it lacks from this member's logs; that is lost only if ` +
      "they cannot be read or applied",
  }));
  return [
    ...known,
    { node: to, message: `has ${oneLine(held) || "no transactions"}` },
    ...gone,
    ...fetched,
  ];
}

function unreachableLines({ silent }: FailoverInventory): readonly Line[] {
  return silent.map(({ id, because }) => ({ node: id, message: oneLine(because) }));
}

function sectionsOf(inventory: FailoverInventory, to: string): readonly Section[] {
  const { members, n, q, k } = inventory.next;
  const waits = k === 0
    ? "commits will not wait for a replica (ASYNC), so another failure can lose more data"
    : "";
  const after = [`members: ${members.join(", ")}; n=${n}, q=${q}, k=${k}`, waits];
  const partitionWarning =
    "An unreachable host may only be partitioned. A primary there could still accept writes, " +
    "which would be lost too: power these hosts off first";
  return [
    { title: "Possible data loss", lines: possibleLoss(inventory, to) },
    {
      title: "Members to evict",
      lines: [
        ...unreachableLines(inventory),
        ...(inventory.stopped ?? []).map((node) => ({
          node,
          message: "stays a member if its MySQL can be started",
        })),
        { node: "", message: partitionWarning },
      ],
    },
    {
      title: "Resulting cluster",
      lines: after.filter((line) => line !== "").map((message) => ({
        node: "",
        message,
      })),
    },
  ];
}

function without({ silent }: FailoverInventory): string {
  return silent.length === 0 ? "" : ` without ${listed(silent.map(({ id }) => id), "and")}`;
}

/** Requires the cluster ID, because "yes" is too easy to type without reading. */
async function confirmClusterId(
  inventory: FailoverInventory,
  { to, cluster: given }: FailoverRequest,
  context: CommandContext,
): Promise<void> {
  const { cluster } = inventory;
  const name = cluster.slice(0, nameLength);
  const accepts = (text: string) =>
    text.length >= nameLength && cluster.startsWith(text.toLowerCase());
  if (given === undefined) {
    const { env } = context;
    for (const line of planOf(inventory, to, env.columns).trimEnd().split("\n")) env.report(line);
    return await requireConfirmation(context, {
      question: `Type the cluster ID ${name} to confirm`,
      withoutTerminal: "refuse",
      accepts,
      declined: `the cluster ID ${cluster} was not entered`,
      next: `review the output of --dry-run, then add --cluster ${name}`,
    });
  }
  if (accepts(given)) return;
  throw new CommandError(
    `Nothing was changed: ${JSON.stringify(given)} does not match the cluster ID ${cluster}`,
    { next: `confirm with ${name} or the full ID` },
  );
}

interface PromoteCall extends MethodCall<"raft.tryToLeader" | "cluster.failover"> {
  /** Limit for the election, including retries. */
  readonly limitMs: number;
  readonly env: Pick<Environment, "now" | "sleep" | "report">;
}

/** Returns the resulting primary. That is another node if the candidate has priority 0. */
async function promote(
  cluster: Cluster,
  to: string,
  call: PromoteCall,
): Promise<Pick<NodeStatus, "id" | "members">> {
  const { method, params, limitMs, env } = call;
  const endsAt = env.now() + limitMs;
  const answer = await callPeer(cluster, to, { method, params, deadlineMs: limitMs });
  if ("ok" in answer) return { id: to, members: [] };
  const poll = () => gatherAnywhere(cluster, roundDeadlineMs).catch(() => null);
  let gathered = await poll();
  if (isPending(gathered)) {
    const what = gathered?.view?.role === "LEADER" ? "a writable primary" : "the next election";
    env.report(`Waiting for ${what}: ${oneLine(answer.failed.message)}`);
  }
  while (isPending(gathered) && env.now() < endsAt) {
    await env.sleep(pauseMs);
    gathered = await poll();
  }
  if (gathered !== null && gathered.view !== null && gathered.view.role === "LEADER") {
    const { view } = gathered;
    const awaitsSuccessor = view.reasons[0]?.name === "successor_awaited";
    // A promotion that is still in progress counts as success.
    if (primaryServesClients(gathered) === null || (view.id === to && !awaitsSuccessor)) {
      return view;
    }
    if (awaitsSuccessor) {
      const next = repair(gathered, view.id);
      throw new CommandError(`${view.id}: ${oneLine(view.message)}`, { next });
    }
  }
  const now = gathered === null ? "" : `; now: ${assessCluster(gathered).message}`;
  throw new CommandError(`Failover to ${to} failed: ${oneLine(answer.failed.message)}${now}`, {
    next: "retry, or find the cause with xenon why",
  });
}

/** The leader gives up its term, and is elected under the new member list. */
async function promoteAgain(cluster: Cluster, to: string, call: PromoteCall): Promise<void> {
  const { method, params, limitMs, env } = call;
  const endsAt = env.now() + limitMs;
  const next = "check xenon cluster status";
  const answer = await callPeer(cluster, to, { method, params, deadlineMs: limitMs });
  if ("failed" in answer) {
    throw new CommandError(`Failover to ${to} failed: ${oneLine(answer.failed.message)}`, { next });
  }
  env.report(`Waiting for ${to}: MySQL restarts if commits were waiting`);
  for (; env.now() < endsAt; await env.sleep(pauseMs)) {
    const gathered = await gatherAnywhere(cluster, roundDeadlineMs);
    if (gathered.view !== null && primaryServesClients(gathered) === null) return;
  }
  throw new CommandError("The lost members are evicted, but no primary is writable yet", { next });
}

/**
 * True if a primary will emerge by waiting. A receiver thread that is still connected to a dead
 * host can take a minute to stop.
 */
function isPending(gathered: ClusterView | null): boolean {
  if (gathered === null || gathered.view === null) return false;
  if (gathered.view.role === "LEADER") return primaryServesClients(gathered) !== null;
  return nextLeader(gathered).winner !== null;
}

function planOf(inventory: FailoverInventory, to: string, columns: number | null): string {
  return renderSections(
    `${to} would become the primary${without(inventory)}`,
    sectionsOf(inventory, to),
    columns,
  );
}

function planned(inventory: FailoverInventory, to: string, columns: number | null): Output {
  const message = `Dry run: ${to} would become the primary${
    without(inventory)
  }. Nothing was changed`;
  return {
    ...outputOf(message, { to, inventory, done: false }),
    text: renderSections(message, sectionsOf(inventory, to), columns),
  };
}

function done(inventory: FailoverInventory, to: string): Output {
  const { n, q, k } = inventory.next;
  const message = `Forced failover complete: ${to} is the primary${
    without(inventory)
  } (n=${n}, q=${q}, k=${k})`;
  const output = outputOf(message, { to, inventory, done: true });
  const later =
    "An evicted host that returns stays read-only; its status shows how to add it again";
  const lost = inventory.lost === "" ? "" : `Given up: ${oneLine(inventory.lost)}\n`;
  return {
    ...output,
    text: `${message}\n${lost}${inventory.silent.length === 0 ? "" : `${later}\n`}`,
  };
}

function elected(to: string, isDone: boolean, sources: readonly string[] = []): Output {
  const first = sources.length === 0
    ? ""
    : `fetch what it lacks from ${listed(sources, "and")}, and `;
  const message = isDone
    ? `Failover complete: ${to} is the primary. No data was lost.`
    : `Dry run: ${to} would ${first}be elected without data loss. Nothing was changed`;
  return outputOf(message, { to, inventory: null, done: isDone });
}

/** `inventory` is null if no member has to be evicted. */
function outputOf(message: string, { to, inventory, done }: {
  readonly to: string;
  readonly inventory: FailoverInventory | null;
  readonly done: boolean;
}): Output {
  const { silent = [], lastLeader = null, silentMs = null, held = null, lost = null, next = null } =
    inventory ?? {};
  const known = { lastLeader, silentMs, held, lost, next };
  const ids = silent.map(({ id }) => id);
  return {
    text: `${message}\n`,
    table: { header: ["Leader", "Without", "Sentence"], rows: [[to, ids.join(","), message]] },
    value: { to, done, lossless: inventory === null, without: ids, ...known },
  };
}
