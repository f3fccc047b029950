/**
 * `xenon cluster switchover`: a planned hand-over from any member. The leader says first what would be in the way;
 * until its point of no return every failure leaves it writable, see `raft/transfer.ts`.
 */
import { seconds } from "../../agent/history/changes.ts";
import type { SuccessorsAnswer } from "../../agent/rpc/wire_cluster.ts";
import { primaryIsWritable } from "../calls/conditions.ts";
import { gatherAnywhere, type Gathered, refusedBy, unreachableAgent } from "../calls/gather.ts";
import { changeDeadlineMs, roundDeadlineMs } from "../calls/open.ts";
import { CommandError, type Outcome } from "../exit.ts";
import { askHistory } from "../history/ask.ts";
import type { CommonOptions, FactsForm } from "../options.ts";
import { type Facts, printFacts } from "../output/facts.ts";
import type { Cluster, Surroundings } from "../ports.ts";
import { renderSections } from "../why/sections.ts";
import { describePolicy } from "../why/next_leader.ts";
import type { When } from "../when.ts";
import { cancelSwitchover, scheduleSwitchover } from "./scheduled_switchover.ts";
import { type SuccessorWarning, successorWarnings } from "./successor_warnings.ts";
import { assessCluster } from "./verdict.ts";
import { oneLine } from "./node_tables.ts";
import { callAgent } from "../../agent/cluster/agents.ts";

export interface SwitchoverRequest {
  readonly kind: "switchover";
  /** Undefined leaves the choice to the leader. */
  readonly to: string | undefined;
  readonly dryRun: boolean;
  /** Undefined for now. */
  readonly at: When | undefined;
  /** Takes back what was ordered for later. */
  readonly cancel: boolean;
  readonly yes: boolean;
  readonly form: FactsForm;
}

interface Asked extends Readonly<SuccessorsAnswer> {
  readonly leader: string;
  /** Of its leadership. */
  readonly term: number;
}

interface Plan extends Asked {
  readonly to: string;
  readonly doubts: readonly SuccessorWarning[];
}

/** Prints the plan and, unless it is a dry run, carries it out. */
export async function switchOver(
  cluster: Cluster,
  wish: SwitchoverRequest & { readonly common: CommonOptions },
  { world, programs }: Surroundings,
): Promise<Outcome> {
  const seen = await gatherAnywhere(cluster, roundDeadlineMs);
  const asked = await askLeader(cluster, seen);
  const { leader } = asked;
  if (wish.cancel) return await cancelSwitchover(cluster, leader, { ...wish, world });
  if (wish.at !== undefined) {
    const order = { ...wish, ...asked, to: wish.to ?? null, at: wish.at, world };
    return await scheduleSwitchover(cluster, order);
  }
  const to = chosen(asked, wish.to);
  const behind = asked.successors.some(({ id, unapplied }) => id === to && unapplied > 0);
  const plan = {
    ...asked,
    to,
    doubts: await successorWarnings(cluster, { id: to, behind }, seen.nodes),
  };
  const show = (facts: Facts) => printFacts(facts, { form: wish.form, world });
  if (wish.dryRun) return show(planned(plan, world.columns));
  if (!wish.yes) {
    const doubts = plan.doubts.map(({ sentence }) => `${to}: ${sentence}\n`).join("");
    await confirm(programs, leader, `${doubts}${leader} stops taking writes and ${to} takes over`);
  }
  await takeOver(cluster, plan, changeDeadlineMs(wish.common));
  return show(await done(cluster, plan, world));
}

/** Where somebody sits at a terminal he is asked. */
async function confirm(
  programs: Surroundings["programs"],
  leader: string,
  what: string,
): Promise<void> {
  const { interactive, ask } = await programs.openSetup();
  if (!interactive || /^y(es)?$/i.test(await ask(`${what}: go on? (yes/no)`))) return;
  const next = "see what would happen with --dry-run";
  throw new CommandError(`Nothing was changed: ${leader} goes on leading`, { next });
}

/** Only the leader knows who replicates from it, and how far each one is. */
async function askLeader(
  cluster: Cluster,
  seen: Awaited<ReturnType<typeof gatherAnywhere>>,
): Promise<Asked> {
  const { view } = seen;
  const open = view !== null && view.role === "LEADER" &&
    primaryIsWritable(seen as Gathered) === null;
  if (!open) {
    throw new CommandError(
      `Cannot switch over as no open leader answers: ${assessCluster(seen).sentence}`,
      {
        next: "see what to do with xenon why",
      },
    );
  }
  const { id: leader, term } = view;
  const answer = await callAgent(cluster, leader, {
    method: "raft.successors",
    params: {},
    deadlineMs: roundDeadlineMs,
  });
  if (answer.kind === "silent") throw unreachableAgent(leader, answer);
  if (answer.kind === "refused" && answer.denied) throw refusedBy(leader, answer.because);
  if (answer.kind === "answered") return { leader, term, ...answer.result };
  throw new CommandError(`Cannot ask ${leader} who could take over: ${answer.because}`, {
    next: "update its agent, or run xenon raft trytoleader on the node that should lead",
  });
}

function chosen(
  { leader, successors, busy }: Asked,
  to: string | undefined,
): string {
  if (to === leader) {
    const next = "name another node, or none";
    throw new CommandError(`Nothing was changed: ${leader} leads already`, { next });
  }
  const reasons = successors.flatMap(({ id, refused }) =>
    refused === null || id === to ? [] : [`${id}: ${oneLine(refused.sentence)}`]
  );
  if (busy !== null) {
    throw new CommandError(`Cannot switch over as on ${leader} ${oneLine(busy)}`, {
      details: reasons,
      next: "try again then",
    });
  }
  const able = successors.filter(({ refused }) => refused === null).map(({ id }) => id);
  const best = to ?? able[0];
  if (best !== undefined && able.includes(best)) return best;
  const found = successors.find(({ id }) => id === best)?.refused;
  const whom = to === undefined ? "" : ` to ${to}`;
  const because = to === undefined
    ? "nobody could take over"
    : found?.sentence ?? "it is no voter with a server";
  throw new CommandError(`Cannot switch over${whom} as ${oneLine(because)}`, {
    details: reasons,
    next: able.length === 0 ? "mend what is named, or see xenon why" : `hand over to ${able[0]}`,
  });
}

/** The candidate asks the leader, as it does for "raft trytoleader". */
async function takeOver(cluster: Cluster, { leader, to }: Plan, deadlineMs: number): Promise<void> {
  const answer = await callAgent(cluster, to, {
    method: "raft.tryToLeader",
    params: {},
    deadlineMs,
  });
  if (answer.kind === "answered") return;
  const seen = await gatherAnywhere(cluster, roundDeadlineMs).catch(() => null);
  const now = seen === null ? "" : `; now: ${assessCluster(seen).sentence}`;
  throw new CommandError(`Cannot hand over from ${leader} to ${to}: ${answer.because}${now}`, {
    next: "see what is in the way with xenon why, then try again",
  });
}

function planned({ leader, to, successors, doubts }: Plan, columns: number | null): Facts {
  const sentence = `${leader} would hand over to ${to}. Nothing was changed`;
  const lines = successors.map(({ id, refused, unapplied, unappliedMs, ...policy }) => {
    if (refused !== null) return { node: id, sentence: `no: ${oneLine(refused.sentence)}` };
    const time = unappliedMs > 0 ? `, about ${seconds(unappliedMs)}` : "";
    const behind = unapplied === 0 ? "in step" : `${unapplied} transactions to apply first${time}`;
    const could = id === to ? "would lead" : "could lead as well";
    return { node: id, sentence: `${could}: ${behind}${describePolicy(policy)}` };
  });
  return {
    text: renderSections(sentence, [{ title: "Who could take over", lines }, {
      title: "Worth a look before",
      lines: doubts.map(({ sentence }) => ({ node: to, sentence })),
    }], columns),
    table: {
      header: ["Node", "Could_Lead", "Sentence"],
      rows: lines.map((line, at) => [
        line.node,
        successors[at]?.refused === null ? "yes" : "no",
        line.sentence,
      ]),
    },
    value: { leader, to, done: false, writesAwayMs: null, successors, doubts },
  };
}

/** The former leader hears the next one open, and tells how long nobody could write. */
async function done(
  cluster: Cluster,
  { leader, to, term, successors, doubts }: Plan,
  { now, sleep }: Surroundings["world"],
): Promise<Facts> {
  const endsAt = now() + toldMsMax;
  let awayMs = null;
  while (awayMs === null && now() < endsAt) {
    await sleep(askEveryMs);
    const seen = await gatherAnywhere(cluster, roundDeadlineMs).catch(() => null);
    if (seen === null) continue;
    const { changes: [last] } = await askHistory(cluster, seen, roundDeadlineMs);
    const told = last !== undefined && last.term > term && last.writesAway?.atMost === false;
    awayMs = told ? last.writesAway?.ms ?? null : null;
  }
  const away = awayMs === null ? "" : `, writes were away for ${seconds(awayMs)}`;
  const sentence = `${to} leads now${away}`;
  return {
    text: `${sentence}\n`,
    table: { header: ["Leader", "Before", "Sentence"], rows: [[to, leader, sentence]] },
    value: { leader, to, done: true, writesAwayMs: awayMs, successors, doubts },
  };
}

const toldMsMax = 2_000;
const askEveryMs = 100;
