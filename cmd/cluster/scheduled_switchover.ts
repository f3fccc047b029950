/** `xenon cluster switchover --at` and `--cancel`. The leader's agent keeps the schedule. */
import type { SuccessorsAnswer } from "../../agent/base/schemas/cluster.ts";
import { formatDuration } from "../../raft/reason_messages.ts";
import { changeDeadlineMs } from "../calls/open.ts";
import { CommandError, exitCodes, type Outcome } from "../exit.ts";
import { oneLine, timeOf } from "../../agent/features/cluster/text.ts";
import type { CommonOptions, FactsForm } from "../options.ts";
import { printFacts } from "../output/facts.ts";
import type { Cluster, World } from "../ports.ts";
import { resolveAhead, type When } from "../when.ts";
import { callPeer, type CallResult } from "../../agent/base/schemas/calls.ts";

interface OutputOptions {
  readonly form: FactsForm;
  readonly common: CommonOptions;
  readonly world: World;
}

interface Schedule extends OutputOptions {
  readonly leader: string;
  /** If null, the leader chooses at the scheduled time. */
  readonly to: string | null;
  readonly at: When;
  readonly successors: SuccessorsAnswer["successors"];
}

/** A smaller clock difference is not worth reporting. */
const clockToleranceMs = 5_000;

export async function scheduleSwitchover(cluster: Cluster, schedule: Schedule): Promise<Outcome> {
  const { leader, to, at, successors, form, world, common } = schedule;
  const now = world.date();
  const atMs = resolveAhead(at, now);
  const time = timeOf(new Date(atMs).toISOString());
  if (atMs <= now) {
    throw new CommandError(`Cannot schedule a switchover for ${time}: that time is in the past`, {
      code: exitCodes.usage,
      next: `specify a future time; it is now ${timeOf(new Date(now).toISOString())}`,
    });
  }
  const params = { at: atMs, to };
  const deadlineMs = changeDeadlineMs(common);
  const answer = await callPeer(cluster, leader, {
    method: "raft.orderSwitchover",
    params,
    deadlineMs,
  });
  const { date } = resultOf(leader, answer);
  const target = to === null ? "the best candidate" : to;
  const aheadMs = date - world.date();
  const differs = Math.abs(aheadMs) > clockToleranceMs
    ? `, which is ${formatDuration(Math.abs(aheadMs))} ${
      aheadMs > 0 ? "ahead of" : "behind"
    } this one`
    : "";
  const sentence = `Switchover from ${leader} to ${target} scheduled for ${time}, in ${
    formatDuration(atMs - date)
  }`;
  const refused = successors.find(({ id }) => id === to)?.refused ?? null;
  const lines = [
    sentence,
    `The schedule uses the clock of ${leader}${differs}`,
    ...refused === null ? [] : [`Warning: ${to} is not eligible now: ${oneLine(refused.sentence)}`],
    "To cancel: xenon cluster switchover --cancel. An earlier change of primary also cancels it",
  ];
  return printFacts({
    text: lines.map((line) => `${line}\n`).join(""),
    table: {
      header: ["Leader", "To", "At", "Sentence"],
      rows: [[leader, to ?? "", time, sentence]],
    },
    value: { leader, to, at: new Date(atMs).toISOString(), done: false },
  }, { form, world });
}

/** Succeeds even if no switchover is scheduled. */
export async function cancelSwitchover(
  cluster: Cluster,
  leader: string,
  { form, common, world }: OutputOptions,
): Promise<Outcome> {
  const deadlineMs = changeDeadlineMs(common);
  const question = { method: "raft.cancelSwitchover", params: {}, deadlineMs } as const;
  const { cancelled } = resultOf(leader, await callPeer(cluster, leader, question));
  const sentence = cancelled === null
    ? "No switchover is scheduled"
    : `Canceled the switchover scheduled for ${
      timeOf(cancelled.at)
    }; ${leader} remains the primary`;
  return printFacts({
    text: `${sentence}\n`,
    table: { header: ["Leader", "Sentence"], rows: [[leader, sentence]] },
    value: { leader, cancelled },
  }, { form, world });
}

function resultOf<T>(leader: string, answer: CallResult<T>): T {
  if ("ok" in answer) return answer.ok;
  const { because } = answer.failed;
  throw new CommandError(`Cannot change the switchover schedule on ${leader}: ${because}`, {
    next: "fix the reported problem, or upgrade that agent if it runs an older version",
  });
}
