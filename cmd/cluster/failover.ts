/**
 * `xenon cluster failover`: somebody must lead and nobody does. Where an election can be won it is held; where
 * a majority is lost for good the others go on without it, once somebody has read what that may cost.
 */
import { seconds } from "../../agent/history/changes.ts";
import type { NodeStatus } from "../../agent/status/wire_status.ts";
import type { FailoverSurvey } from "../../agent/rpc/wire_cluster.ts";
import { primaryIsWritable } from "../../agent/cluster/conditions.ts";
import { gatherAnywhere, refusedBy, unreachableAgent } from "../calls/gather.ts";
import type { Gathered, Unanswered } from "../../agent/cluster/gather.ts";
import { changeDeadlineMs, roundDeadlineMs } from "../calls/open.ts";
import { CommandError, type Outcome } from "../exit.ts";
import type { CommonOptions, FactsForm } from "../options.ts";
import { type Facts, printFacts } from "../output/facts.ts";
import type { Cluster, Programs, Surroundings, World } from "../ports.ts";
import { nextLeader } from "../../agent/cluster/next_leader.ts";
import { type Line, listed, oneLine, type Section } from "../../agent/cluster/text.ts";
import { renderSections } from "../why/sections.ts";
import { startServers } from "./survivors.ts";
import { assessCluster, pauseOf } from "../../agent/cluster/verdict.ts";
import type { MethodCall } from "../../agent/rpc/methods.ts";
import { callAgent } from "../../agent/cluster/agents.ts";

export interface FailoverRequest {
  readonly kind: "failover";
  readonly to: string;
  readonly allowDataLoss: boolean;
  /** The cluster's id, or its beginning, instead of typing it. */
  readonly cluster: string | undefined;
  readonly dryRun: boolean;
  readonly form: FactsForm;
}

/** The agent waits for silent members before it answers. */
const surveyMs = 10_000;
const pauseMs = 250;
/** So much of the cluster's id names it. */
const nameLength = 8;

/** Lets the named node lead, or says what is in the way and what it would cost. */
export async function failOver(
  cluster: Cluster,
  wish: FailoverRequest & { readonly common: CommonOptions },
  { world, programs }: Surroundings,
): Promise<Outcome> {
  const { to, dryRun, allowDataLoss, common, form } = wish;
  await refuseWhereLed(cluster, to);
  const limitMs = changeDeadlineMs(common);
  const ask = () => surveyFrom(cluster, to);
  const survey = dryRun ? await ask() : await startServers(cluster, { ask, limitMs, world });
  const show = (facts: Facts) => printFacts(facts, { form, world });
  if (survey.electable.length > 0) {
    refuseWhereNeedless(survey, wish);
    if (dryRun) return show(elected(to, false));
    const leader = await tell(cluster, to, {
      method: "raft.tryToLeader",
      params: {},
      limitMs,
      world,
    });
    return show(elected(leader.id, true));
  }
  if (!allowDataLoss) throw needsLoss(survey, to);
  if (survey.refused !== null) throw unable(survey.refused, to);
  if (dryRun) return show(planned(survey, to, world.columns));
  await confirm(survey, wish, { world, programs });
  const params = { without: survey.silent.map(({ id }) => id) };
  const leader = await tell(cluster, to, { method: "cluster.failover", params, limitMs, world });
  // Those who were silent came back in time, and a majority elected.
  if (leader.members.some((id) => params.without.includes(id))) {
    return show(elected(leader.id, true));
  }
  return show(done(survey, leader.id));
}

/** With a leader it is a hand-over, which loses nothing. */
async function refuseWhereLed(cluster: Cluster, to: string): Promise<void> {
  const { nodes, view } = await gatherAnywhere(cluster, roundDeadlineMs);
  if (view === null || view.role !== "LEADER") return;
  const answering = nodes.filter(({ kind, id }) => kind === "answered" && view.voters.includes(id));
  // In a pause a leader stays one though its majority is gone.
  const holdsOut = pauseOf(nodes) !== null && answering.length < view.quorum.q;
  const next = holdsOut
    ? "end the pause of failovers first: xenon cluster resume"
    : view.promotion !== ""
    ? `it waits before it takes writes: ${oneLine(view.sentence)}`
    : view.id === to
    ? "see how it is with xenon cluster status"
    : `hand over without a loss: xenon cluster switchover --to ${to}`;
  throw new CommandError(`Nothing was changed: ${view.id} leads`, { next });
}

/** Only the node that shall lead can say whom it reaches. */
async function surveyFrom(cluster: Cluster, to: string): Promise<FailoverSurvey> {
  const answer = await callAgent(cluster, to, {
    method: "cluster.survey",
    params: {},
    deadlineMs: surveyMs,
  });
  if (answer.kind === "silent") throw unreachableAgent(to, answer);
  if (answer.kind === "refused" && answer.denied) throw refusedBy(to, answer.because);
  if (answer.kind === "answered") return answer.result;
  throw new CommandError(`Cannot ask ${to} who could go on with it: ${oneLine(answer.because)}`, {
    next: "see that it is a member and that its agent is as new as this command, then try again",
  });
}

function refuseWhereNeedless(
  { electable }: FailoverSurvey,
  { to, allowDataLoss }: FailoverRequest,
): void {
  const able = electable.includes(to);
  if (able && !allowDataLoss) return;
  const whom = able ? to : listed(electable, "or");
  throw new CommandError(
    `Nothing was changed: ${whom} can be elected by those that answer, and nothing would be lost`,
    { next: `xenon cluster failover --to ${able ? to : electable[0]}` },
  );
}

function needsLoss(survey: FailoverSurvey, to: string): CommandError {
  const { silent, refused } = survey;
  const whom = listed(silent.map(({ id }) => id), "and");
  const because = silent.length === 0
    ? "those that answer cannot elect it"
    : `${whom} ${
      silent.length === 1 ? "does" : "do"
    } not answer, and without them nobody is elected`;
  const message = `Cannot let ${to} lead without risking a loss: ${because}`;
  const details = [...missing(survey, to), ...absent(survey)].map(({ node, sentence }) =>
    `${node}: ${sentence}`
  );
  const back = silent.length === 0 ? "see xenon why" : "bring them back";
  const next = refused === null
    ? `${back}; if they are gone for good: xenon cluster failover --to ${to} --allow-data-loss`
    : nextAfter(refused, to);
  return new CommandError(message, { details, next });
}

function unable(refused: NonNullable<FailoverSurvey["refused"]>, to: string): CommandError {
  const message = `Nothing was changed: ${to} cannot go on alone: ${oneLine(refused.sentence)}`;
  return new CommandError(message, { next: nextAfter(refused, to) });
}

/** By the name of the reason why a node that answers cannot take part. */
const cures: Readonly<Record<string, string>> = {
  server_unavailable: "run xenon mysql start on it",
  disabled: "run xenon raft enable on it",
};

function nextAfter({ reasons }: NonNullable<FailoverSurvey["refused"]>, to: string): string {
  const [first] = reasons;
  const node = String(first?.node ?? to);
  switch (first?.name) {
    case "cluster_led":
      return `see its agent, and hand over: xenon cluster switchover --to ${to}`;
    case "survivor_ahead":
      return `let that one lead: xenon cluster failover --to ${node} --allow-data-loss`;
    case "survivor_stray":
      return `stop the agent of ${node}, which gives its data up, and go on with another node`;
    case "survivor_unready":
      return `${
        cures[String(first.reason)] ?? "mend that"
      }, or stop its agent if its data is gone ` +
        "for good; then try again";
    default:
      return "mend what is named, or name another node";
  }
}

/** What is known of what this node may lack. */
function missing(survey: FailoverSurvey, to: string): readonly Line[] {
  const { lastLeader, silentMs, held, lost } = survey;
  const ago = silentMs === null ? "" : `, heard last ${seconds(silentMs)} ago`;
  const known = lastLeader === null
    ? [{ node: to, sentence: `does not know who led last${ago}` }]
    : lastLeader.id === to
    ? [{
      node: to,
      sentence: `led last, in term ${lastLeader.term}: it lacks only what others may have ` +
        "committed since",
    }]
    : [{
      node: lastLeader.id,
      sentence: `led last, in term ${lastLeader.term}${ago}: what it committed and ${to} did not ` +
        "receive is lost",
    }];
  const gone = lost === ""
    ? []
    : [{ node: to, sentence: `lacks ${oneLine(lost)}, which clients may have seen committed` }];
  return [...known, { node: to, sentence: `holds ${oneLine(held) || "nothing"}` }, ...gone];
}

function absent({ silent }: FailoverSurvey): readonly Line[] {
  return silent.map(({ id, because }) => ({ node: id, sentence: oneLine(because) }));
}

function sectionsOf(survey: FailoverSurvey, to: string): readonly Section[] {
  const { members, n, q, k } = survey.next;
  const waits = k === 0 ? "writes wait for nobody (ASYNC), so that the next loss loses more" : "";
  const after = [`members: ${members.join(", ")}; n=${n}, q=${q}, k=${k}`, waits];
  const cut =
    "Nobody here can tell a lost host from one that is cut off. There a leader may still take " +
    "writes, and they are lost as well: switch these hosts off first";
  return [
    { title: "What may be lost", lines: missing(survey, to) },
    { title: "Who is given up", lines: [...absent(survey), { node: "", sentence: cut }] },
    {
      title: "The cluster after that",
      lines: after.filter((line) => line !== "").map((sentence) => ({ node: "", sentence })),
    },
  ];
}

function without({ silent }: FailoverSurvey): string {
  return silent.length === 0 ? "" : ` without ${listed(silent.map(({ id }) => id), "and")}`;
}

/** A yes is typed too fast at night: the cluster has to be named. */
async function confirm(
  survey: FailoverSurvey,
  { to, cluster: given }: FailoverRequest,
  { world, programs }: { readonly world: World; readonly programs: Programs },
): Promise<void> {
  const { cluster } = survey;
  const name = cluster.slice(0, nameLength);
  const plan = planOf(survey, to, world.columns);
  if (given === undefined) { for (const line of plan.trimEnd().split("\n")) world.say(line); }
  const typed = given ?? await asked(programs, name);
  if (typed.length >= nameLength && cluster.startsWith(typed.toLowerCase())) return;
  throw new CommandError(
    `Nothing was changed: ${JSON.stringify(typed)} does not name cluster ${cluster}`,
    { next: `its name is ${name}, or all of its id` },
  );
}

async function asked(programs: Programs, name: string): Promise<string> {
  const setup = await programs.openSetup();
  if (setup.interactive) return await setup.ask(`Type ${name}, the cluster's name, to go on`);
  throw new CommandError("Nothing was changed: this is no terminal, and somebody must agree", {
    next: `read what --dry-run says, then add --cluster ${name}`,
  });
}

interface Order extends MethodCall<"raft.tryToLeader" | "cluster.failover"> {
  /** For the election, with all its attempts. */
  readonly limitMs: number;
  readonly world: Pick<World, "now" | "sleep" | "say">;
}

/** Who leads and takes writes then: a node with priority 0 only hands on to another one. */
async function tell(
  cluster: Cluster,
  to: string,
  order: Order,
): Promise<Pick<NodeStatus, "id" | "members">> {
  const { method, params, limitMs, world } = order;
  const endsAt = world.now() + limitMs;
  const answer = await callAgent(cluster, to, { method, params, deadlineMs: limitMs });
  if (answer.kind === "answered") return { id: to, members: [] };
  const look = () => gatherAnywhere(cluster, roundDeadlineMs).catch(() => null);
  let seen = await look();
  if (isDue(seen)) {
    const what = seen?.view?.role === "LEADER" ? "a leader that takes writes" : "the next election";
    world.say(`Waiting for ${what}: ${oneLine(answer.because)}`);
  }
  while (isDue(seen) && world.now() < endsAt) {
    await world.sleep(pauseMs);
    seen = await look();
  }
  if (seen !== null && seen.view !== null && seen.view.role === "LEADER") {
    const { view } = seen;
    const onlyHandsOn = view.reasons[0]?.name === "successor_awaited";
    // One that still opens is left to it.
    if (primaryIsWritable(seen) === null || (view.id === to && !onlyHandsOn)) return view;
    if (onlyHandsOn) {
      const next = "bring a node back that takes writes; xenon why says what is in its way";
      throw new CommandError(`${view.id}: ${oneLine(view.sentence)}`, { next });
    }
  }
  const now = seen === null ? "" : `; now: ${assessCluster(seen).sentence}`;
  throw new CommandError(`${to} does not lead: ${oneLine(answer.because)}${now}`, {
    next: "say the same command again, or see what is in the way with xenon why",
  });
}

/**
 * Nothing but time is in its way: a receiver that still waits for a host that died may take a minute to stop.
 */
function isDue(seen: Gathered | Unanswered | null): boolean {
  if (seen === null || seen.view === null) return false;
  if (seen.view.role === "LEADER") return primaryIsWritable(seen) !== null;
  return nextLeader(seen).winner !== null;
}

function planOf(survey: FailoverSurvey, to: string, columns: number | null): string {
  return renderSections(`${to} would lead${without(survey)}`, sectionsOf(survey, to), columns);
}

function planned(survey: FailoverSurvey, to: string, columns: number | null): Facts {
  const sentence = `${to} would lead${without(survey)}. Nothing was changed`;
  return {
    ...factsOf(sentence, { to, survey, done: false }),
    text: renderSections(sentence, sectionsOf(survey, to), columns),
  };
}

function done(survey: FailoverSurvey, to: string): Facts {
  const { n, q, k } = survey.next;
  const sentence = `${to} leads now${without(survey)}: n=${n}, q=${q}, k=${k}`;
  const facts = factsOf(sentence, { to, survey, done: true });
  const later = "Whoever of them comes back stays closed, and says how it is taken back";
  return { ...facts, text: `${sentence}\n${survey.silent.length === 0 ? "" : `${later}\n`}` };
}

function elected(to: string, isDone: boolean): Facts {
  const sentence = isDone
    ? `${to} leads now, and nothing was lost`
    : `${to} would be elected, and nothing would be lost. Nothing was changed`;
  return factsOf(sentence, { to, survey: null, done: isDone });
}

/** `survey` is null where nobody has to be given up. */
function factsOf(
  sentence: string,
  { to, survey, done }: {
    readonly to: string;
    readonly survey: FailoverSurvey | null;
    readonly done: boolean;
  },
): Facts {
  const { silent = [], lastLeader = null, silentMs = null, held = null, lost = null, next = null } =
    survey ?? {};
  const known = { lastLeader, silentMs, held, lost, next };
  const ids = silent.map(({ id }) => id);
  return {
    text: `${sentence}\n`,
    table: { header: ["Leader", "Without", "Sentence"], rows: [[to, ids.join(","), sentence]] },
    value: { to, done, lossless: survey === null, without: ids, ...known },
  };
}
