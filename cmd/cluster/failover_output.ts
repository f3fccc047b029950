/** What `xenon cluster failover` prints: progress, obstacles, the plan and the result. */
import { describeUnlogged } from "../../raft/model/reason_messages.ts";
import type { FailoverInventory } from "../../agent/schemas/cluster.ts";
import {
  type Eviction,
  type FailoverObstacle,
  type FailoverSurvey,
  isLedBy,
  keepsAllWrites,
} from "../../procedures/failover/plan.ts";
import type { FailoverEvent } from "../../procedures/failover/ports.ts";
import {
  failoverRemedy,
  insteadOfFailover,
  primaryMayRun,
} from "../../procedures/failover/remedies.ts";
import { mayAcceptWrites } from "../../agent/diagnosis/cluster/conditions.ts";
import { type Line, listed, oneLine, type Section } from "../../agent/diagnosis/cluster/text.ts";
import { evictionCost, evictionDowntime } from "../../agent/diagnosis/cluster/outage_advice.ts";
import { CommandError } from "../exit.ts";
import { renderSections } from "../output/blocks.ts";
import type { Output } from "../output/formats.ts";
import {
  describeCopies,
  describeQuorum,
  startOf,
} from "../../agent/diagnosis/cluster/redundancy.ts";
import { formatElapsed } from "../../lib/units.ts";

export function describeFailoverEvent(event: FailoverEvent): string {
  switch (event.kind) {
    case "starting_server":
      return `Starting MySQL on ${event.node} to read its GTID set`;
    case "server_not_started":
      return `Warning: MySQL on ${event.node} has not started`;
    case "fetching":
      return `Reading the logs of ${listed(event.sources, "and")}`;
    case "fetch_progress":
    case "fetched":
      return event.message;
    case "fetch_failed":
      return `Warning: ${event.message}`;
    case "awaiting_election":
      return `Waiting for the next election: ${oneLine(event.message)}`;
    case "awaiting_writes":
      return `Waiting for a writable primary: ${oneLine(event.message)}`;
    case "awaiting_promotion":
      return `Waiting for the promotion of ${event.node} to end: its MySQL keeps crashing`;
    case "awaiting_reelection":
      return `Waiting for ${event.node}: MySQL restarts if commits were waiting`;
  }
}

export function obstacleError(obstacle: FailoverObstacle, to: string): CommandError {
  const unchanged = (reason: string, next: string, lines: readonly Line[] = []) =>
    new CommandError(`Nothing was changed: ${reason}`, { next, details: detailsOf(lines) });
  switch (obstacle.kind) {
    case "led": {
      const { state, gathered } = obstacle;
      return unchanged(
        `${gathered.view.id} is the primary`,
        insteadOfFailover(state, gathered, to),
      );
    }
    case "election_possible":
      return unchanged(
        `the reachable members can elect ${listed(obstacle.electable, "or")} without data loss`,
        `xenon cluster failover --to ${obstacle.electable[0]}`,
      );
    case "data_loss":
      return dataLossError(obstacle.survey, to);
    case "refused":
      return unchanged(
        `cannot force a failover to ${to}: ${oneLine(obstacle.message)}`,
        failoverRemedy(obstacle.survey.inventory, to, obstacle.survey.gathered),
        reductionLines(obstacle.survey.inventory, to),
      );
  }
}

function dataLossError({ inventory, gathered }: FailoverSurvey, to: string): CommandError {
  const needed = isLedBy(gathered, to) ? "acknowledgement" : "election";
  const { silent, refused } = inventory;
  const nodeList = listed(silent.map(({ id }) => id), "and");
  const command = `xenon cluster failover --to ${to} --allow-data-loss`;
  if (refused === null && inventory.reduced && keepsAllWrites(to, gathered, inventory)) {
    return new CommandError(
      `Nothing was changed: ${to} is the primary, and continues without ${nodeList}`,
      {
        next: `bring those members back, or evict them. ${evictionCost}: ${command}`,
      },
    );
  }
  const verb = silent.length === 1 ? "is" : "are";
  const reason = silent.length === 0
    ? "the reachable members cannot elect it"
    : `no ${needed} is possible without ${nodeList}, which ${verb} unavailable`;
  const message = `Cannot promote ${to} without risking data loss: ${reason}`;
  const details = detailsOf([...possibleLoss(inventory, to), ...unreachableLines(inventory)]);
  const back = silent.length === 0 ? "run xenon why" : "bring those members back";
  const forced = `${back}; to accept the risk: ${command}`;
  const evictsOnly = isLedBy(gathered, to) && inventory.reduced !== undefined;
  const possible = mayAcceptWrites(gathered) && !evictsOnly ? primaryMayRun : forced;
  const next = refused === null ? possible : failoverRemedy(inventory, to, gathered);
  return new CommandError(message, { details, next });
}

function detailsOf(lines: readonly Line[]): readonly string[] {
  return lines.map(({ node, message }) => `${node}: ${message}`);
}

/** What is known about the transactions that the new primary may lack. */
function possibleLoss(inventory: FailoverInventory, to: string): readonly Line[] {
  const { held, lost, unlogged } = inventory;
  const gone = lost === ""
    ? []
    : [{ node: to, message: `lacks ${oneLine(lost)}, which clients may have seen committed` }];
  const fetched = (inventory.fetch?.from ?? []).map((node) => ({
    node,
    message: `${to} first fetches what it lacks from this member's logs; that is lost only if ` +
      "they cannot be read or applied",
  }));
  return [
    lastPrimaryLine(inventory, to),
    ...reductionLines(inventory, to),
    ...unlogged ? [{ node: to, message: `lacks ${describeUnlogged(unlogged)}` }] : [],
    { node: to, message: `has ${oneLine(held) || "no transactions"}` },
    ...gone,
    ...fetched,
  ];
}

function lastPrimaryLine({ lastLeader, silentMs, lost }: FailoverInventory, to: string): Line {
  const ago = silentMs === null ? "" : `, last contact ${formatElapsed(silentMs)} ago`;
  if (lastLeader === null) return { node: to, message: `does not know the last primary${ago}` };
  const { id, term } = lastLeader;
  const limit = lost === ""
    ? "; it can lack only transactions that other nodes committed since"
    : "";
  const message = id === to
    ? `was the last primary (term ${term})${limit}`
    : `was the last primary (term ${term}${ago}); its transactions that ` +
      `${to} did not receive will be lost`;
  return { node: id, message };
}

function reductionLines({ reduced, silent }: FailoverInventory, to: string): readonly Line[] {
  if (!reduced || !silent.some(({ id }) => id === reduced.leader)) return [];
  const message = `ALL WRITES SINCE ${startOf(reduced)} may exist ${describeCopies(reduced)}; ` +
    `clients saw them succeed, and those that ${to} lacks will be lost`;
  return [{ node: reduced.leader, message }];
}

function unreachableLines({ silent }: FailoverInventory): readonly Line[] {
  return silent.map(({ id, because }) => ({ node: id, message: oneLine(because) }));
}

function sectionsOf({ inventory, leads, keepsWrites }: Eviction, to: string): readonly Section[] {
  const { members, k } = inventory.next;
  const waits = k === 0
    ? "commits will not wait for a replica (ASYNC), so another failure can lose more data"
    : "";
  const after = [
    `members: ${members.join(", ")}`,
    describeQuorum(inventory.next),
    waits,
    newVote(inventory, to),
  ];
  const partitionWarning =
    "An unreachable host may only be partitioned. A primary there could still accept writes, " +
    "which would be lost too: power these hosts off first";
  const effects = [
    ...keepsWrites
      ? [`no acknowledged write is lost, because ${to} is the primary and has a quorum`]
      : [],
    ...leads
      ? [`${evictionDowntime}; longer if commits are waiting, because MySQL then restarts`]
      : [],
  ];
  return [
    { title: "Possible data loss", lines: keepsWrites ? [] : possibleLoss(inventory, to) },
    { title: "Effect on clients", lines: effects.map((message) => ({ node: "", message })) },
    {
      title: "Members to evict",
      lines: [
        ...unreachableLines(inventory),
        ...(inventory.stopped ?? []).map((node) => ({
          node,
          message: "stays a member if its MySQL can be started",
        })),
        ...keepsWrites || inventory.silent.length === 0
          ? []
          : [{ node: "", message: partitionWarning }],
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

function summaryOf({ inventory, leads }: Eviction, to: string): string {
  const role = inventory.staysReadOnly
    ? "stay read-only, and pass its transactions to a new primary"
    : `${leads ? "stay" : "become"} the primary`;
  return `${to} would ${role}${without(inventory)}`;
}

function newVote({ gainsVote }: FailoverInventory, to: string): string {
  if (!gainsVote) return "";
  return `${to} becomes a voter, and acknowledges commits. To make it idle again once other hosts ` +
    `have joined, run on the primary: xenon cluster remove ${to} && xenon cluster addidle ${to}`;
}

export function evictionText(plan: Eviction, to: string, columns: number | null): string {
  return renderSections(summaryOf(plan, to), sectionsOf(plan, to), columns);
}

export function plannedEviction(plan: Eviction, to: string, columns: number | null): Output {
  const message = `Dry run: ${summaryOf(plan, to)}. Nothing was changed`;
  return {
    ...outputOf(message, { to, inventory: plan.inventory, done: false }),
    text: renderSections(message, sectionsOf(plan, to), columns),
  };
}

/** `primary` differs from the target `to` if that stays read-only. */
export function evictionOutput(inventory: FailoverInventory, to: string, primary: string): Output {
  const message = `Forced failover complete: ${primary} is the primary${without(inventory)}`;
  const output = outputOf(message, { to: primary, inventory, done: true });
  const later =
    "An evicted host that returns stays read-only; its status shows how to add it again";
  const lines = [
    message,
    describeQuorum(inventory.next),
    inventory.lost === "" ? "" : `Given up: ${oneLine(inventory.lost)}`,
    inventory.silent.length === 0 ? "" : later,
    newVote(inventory, to),
  ];
  return { ...output, text: lines.map((line) => line && `${line}\n`).join("") };
}

export function electionOutput(
  to: string,
  isDone: boolean,
  sources: readonly string[] = [],
): Output {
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
  const known = {
    lastLeader,
    silentMs,
    held,
    lost,
    next,
    ...inventory?.reduced && { reduced: inventory.reduced },
  };
  const ids = silent.map(({ id }) => id);
  return {
    text: `${message}\n`,
    table: { header: ["Leader", "Without", "Sentence"], rows: [[to, ids.join(","), message]] },
    value: { to, done, lossless: inventory === null, without: ids, ...known },
  };
}
