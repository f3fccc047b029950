/**
 * `xenon cluster pause` and `resume`: while it lasts no node takes over by itself. Every one that
 * answers writes it down, and the others hear of it from the leader.
 */
import { formatDuration } from "../../raft/reason_messages.ts";
import { primaryIsWritable } from "../calls/conditions.ts";
import { gatherAnywhere, type Gathered } from "../calls/gather.ts";
import { changeDeadlineMs, roundDeadlineMs } from "../calls/open.ts";
import { callTyped, valuesIn } from "../calls/typed_call.ts";
import { CommandError, exitCodes, type Outcome } from "../exit.ts";
import { timeOf } from "../history/show.ts";
import type { CommonOptions, FactsForm } from "../options.ts";
import { type Facts, printFacts } from "../output/facts.ts";
import type { Cluster, Surroundings } from "../ports.ts";
import { resolveAhead, type When } from "../when.ts";
import { assessCluster, listed, pauseOf } from "./verdict.ts";
import { callAgent } from "../../agent/cluster/agents.ts";

export interface PauseRequest {
  readonly kind: "pause";
  /** A span such as "2h" reads as "ago", and means as long from now on. */
  readonly until: When;
  readonly reason: string;
  readonly form: FactsForm;
}

export interface ResumeRequest {
  readonly kind: "resume";
  readonly form: FactsForm;
}

/** A pause is to outlast a night's work, and not to be forgotten for good. */
const pauseMsMax = 7 * 86_400_000;
const statusNext = "see xenon cluster status, then say it again; it is safe to repeat";

type Seen = Awaited<ReturnType<typeof gatherAnywhere>>;

/** Begins a pause, or changes the one that there is. */
export async function pauseFailovers(
  cluster: Cluster,
  wish: PauseRequest & { readonly common: CommonOptions },
  { world }: Surroundings,
): Promise<Outcome> {
  const forMs = spanOf(wish.until, world.date());
  const seen = await gatherAnywhere(cluster, roundDeadlineMs);
  if (seen.view?.role !== "LEADER" || primaryIsWritable(seen as Gathered) !== null) {
    throw new CommandError(
      `Cannot pause failovers as no open leader answers: ${assessCluster(seen).sentence}`,
      { next: "pause them once somebody leads; see xenon why" },
    );
  }
  const { reason } = wish;
  const told = await tell(cluster, seen, { forMs, reason, now: world.date(), ...wish.common });
  const until = new Date(world.date() + forMs).toISOString();
  const leader = seen.view.id;
  const sentence = `Failovers are paused for ${formatDuration(forMs)}, until ${timeOf(until)}: ` +
    `${leader} goes on leading, and no other node takes over by itself`;
  return printFacts(
    factsOf({ paused: true, until, reason, sentence, ...told }),
    { form: wish.form, world },
  );
}

/** Ends a cooldown or a pause, also where nobody leads: then somebody is elected. */
export async function resumeFailovers(
  cluster: Cluster,
  wish: ResumeRequest & { readonly common: CommonOptions },
  { world }: Surroundings,
): Promise<Outcome> {
  const seen = await gatherAnywhere(cluster, roundDeadlineMs);
  await refuseDuringRelease(cluster, seen);
  const told = await tell(cluster, seen, {
    forMs: 0,
    reason: "",
    now: world.date(),
    ...wish.common,
  });
  const sentence = whatEnds(seen);
  return printFacts(
    factsOf({ paused: false, until: null, reason: "", sentence, ...told }),
    { form: wish.form, world },
  );
}

/** The primary of an unfinished release is writable without a leader, and an election would block its commits. */
async function refuseDuringRelease(cluster: Cluster, { nodes }: Seen): Promise<void> {
  const call = { method: "release.inspect", params: {}, deadlineMs: roundDeadlineMs } as const;
  const outside = nodes.filter((one) => one.kind === "answered" && one.status.cluster === null);
  const replies = await Promise.all(
    outside.map(({ id }) => callTyped(cluster, id, call)),
  );
  const left = valuesIn(replies).find(({ id, released }) =>
    released?.finished === false && released.plan.primary === id
  );
  if (left === undefined) return;
  throw new CommandError(`Cannot resume failovers: the primary ${left.id} has left the cluster`, {
    next: "finish that with xenon cluster release; xenon cluster add adopts the servers again",
  });
}

function whatEnds({ nodes, view }: Seen): string {
  if (pauseOf(nodes) !== null) return "The pause is over: failovers happen again";
  if (view?.cooldown) return "The cooldown is over: a slow leader is replaced as usual";
  return "Failovers were not paused";
}

function spanOf(until: When, now: number): number {
  const forMs = resolveAhead(until, now) - now;
  if (forMs > 0 && forMs <= pauseMsMax) return forMs;
  throw new CommandError(
    forMs > 0
      ? `Cannot pause failovers for ${formatDuration(forMs)}: the most is 7 days`
      : "Cannot pause failovers until then, as that is over",
    { code: exitCodes.usage, next: "say --for 2h, or --until with a time to come" },
  );
}

interface Word extends CommonOptions {
  readonly forMs: number;
  readonly reason: string;
  readonly now: number;
}

interface Told {
  /** Who wrote it down. */
  readonly told: readonly string[];
  /** Who did not answer. */
  readonly silent: readonly string[];
}

/** So many voters must write it down that nobody else is elected without one of them. */
async function tell(cluster: Cluster, seen: Seen, word: Word): Promise<Told> {
  const { forMs, reason, now } = word;
  const { nodes, view } = seen;
  const what = forMs === 0 ? "resume" : "pause";
  if (view === null) {
    throw new CommandError(`Cannot ${what} failovers: ${assessCluster(seen).sentence}`, {
      next: statusNext,
    });
  }
  const answered = nodes.flatMap((node) => node.kind === "answered" ? [node.status] : []);
  const old = answered.filter(({ pause }) => pause === undefined).map(({ id }) => id);
  if (old.length > 0) {
    const agents = `${listed(old, "and")} ${old.length === 1 ? "runs" : "run"}`;
    const because = `${agents} an earlier version of xenon, which knows no pause`;
    throw new CommandError(`Cannot ${what} failovers: ${because}`, {
      next: "upgrade that agent first: one after the other, the leader last",
    });
  }
  const last = Math.max(...answered.map(({ pause }) => pause?.number ?? 0));
  // Two operators at the same moment do not say the same number either.
  const params = { number: Math.max(last + 1, Math.floor(now)), forMs, reason };
  const question = { method: "raft.pause", params, deadlineMs: changeDeadlineMs(word) } as const;
  const answers = await Promise.all(answered.map(async ({ id }) => {
    const answer = await callAgent(cluster, id, question);
    return { id, because: answer.kind === "answered" ? null : answer.because };
  }));
  const told = answers.filter(({ because }) => because === null).map(({ id }) => id);
  const silent = nodes.map(({ id }) => id).filter((id) => !told.includes(id));
  const voters = told.filter((id) => view.voters.includes(id));
  if (voters.length >= view.quorum.q) return { told, silent };
  const failed = answers.flatMap(({ id, because }) => because === null ? [] : `${id}: ${because}`);
  throw new CommandError(
    `Cannot ${what} failovers for all: ${voters.length} of ${view.voters.length} voters wrote ` +
      `it down, and it takes ${view.quorum.q}`,
    { details: failed, next: statusNext },
  );
}

function factsOf(
  value: Told & {
    readonly paused: boolean;
    readonly until: string | null;
    readonly reason: string;
    readonly sentence: string;
  },
): Facts {
  const { sentence, silent, paused, until } = value;
  const hear = silent.length === 1 ? "hears" : "hear";
  const late = silent.length === 0
    ? []
    : [`${listed(silent, "and")} did not answer, and ${hear} of it from the leader`];
  const end = paused ? ['End it with "xenon cluster resume"'] : [];
  return {
    text: [sentence, ...late, ...end].map((line) => `${line}\n`).join(""),
    table: {
      header: ["Paused", "Until", "Sentence"],
      rows: [[String(paused), until ?? "", sentence]],
    },
    value,
  };
}
