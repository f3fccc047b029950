/** `xenon cluster switchover --at` and `--cancel`: an order that the leader's agent keeps. */
import type { SuccessorsAnswer } from "../../agent/rpc/wire_cluster.ts";
import { formatDuration } from "../../raft/reason_messages.ts";
import { changeDeadlineMs } from "../calls/open.ts";
import { CommandError, exitCodes, type Outcome } from "../exit.ts";
import { oneLine, timeOf } from "../../agent/cluster/text.ts";
import type { CommonOptions, FactsForm } from "../options.ts";
import { printFacts } from "../output/facts.ts";
import type { Answer, Cluster, World } from "../ports.ts";
import { resolveAhead, type When } from "../when.ts";
import { callAgent } from "../../agent/cluster/agents.ts";

interface How {
  readonly form: FactsForm;
  readonly common: CommonOptions;
  readonly world: World;
}

interface Order extends How {
  readonly leader: string;
  /** Null leaves the choice to the leader, at that time. */
  readonly to: string | null;
  readonly at: When;
  readonly successors: SuccessorsAnswer["successors"];
}

/** Clocks that differ by less are the same to people. */
const agreedMs = 5_000;

/** Lets the leader's agent do it later. */
export async function scheduleSwitchover(cluster: Cluster, order: Order): Promise<Outcome> {
  const { leader, to, at, successors, form, world, common } = order;
  const now = world.date();
  const atMs = resolveAhead(at, now);
  const time = timeOf(new Date(atMs).toISOString());
  if (atMs <= now) {
    throw new CommandError(`Cannot switch over at ${time}, as that is over`, {
      code: exitCodes.usage,
      next: `name a time to come: it is ${timeOf(new Date(now).toISOString())}`,
    });
  }
  const params = { at: atMs, to };
  const deadlineMs = changeDeadlineMs(common);
  const answer = await callAgent(cluster, leader, {
    method: "raft.orderSwitchover",
    params,
    deadlineMs,
  });
  const { date } = understood(leader, answer);
  const whom = to === null ? "the best node then" : to;
  const aheadMs = date - world.date();
  const differs = Math.abs(aheadMs) > agreedMs
    ? `, which is ${formatDuration(Math.abs(aheadMs))} ${
      aheadMs > 0 ? "ahead of" : "behind"
    } this one`
    : "";
  const sentence = `${leader} hands over to ${whom} at ${time}, in ${formatDuration(atMs - date)}`;
  const refused = successors.find(({ id }) => id === to)?.refused ?? null;
  const lines = [
    sentence,
    `The clock of ${leader} counts${differs}`,
    ...refused === null ? [] : [`Now it could not: ${oneLine(refused.sentence)}`],
    "A change of leadership before that ends the order, and so does xenon cluster switchover --cancel",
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

/** Ends the order; there may be none. */
export async function cancelSwitchover(
  cluster: Cluster,
  leader: string,
  { form, common, world }: How,
): Promise<Outcome> {
  const deadlineMs = changeDeadlineMs(common);
  const question = { method: "raft.cancelSwitchover", params: {}, deadlineMs } as const;
  const { cancelled } = understood(leader, await callAgent(cluster, leader, question));
  const sentence = cancelled === null
    ? "No switch over was ordered"
    : `The switch over of ${timeOf(cancelled.at)} will not happen: ${leader} goes on leading`;
  return printFacts({
    text: `${sentence}\n`,
    table: { header: ["Leader", "Sentence"], rows: [[leader, sentence]] },
    value: { leader, cancelled },
  }, { form, world });
}

function understood<T>(leader: string, answer: Answer<T>): T {
  if (answer.kind === "answered") return answer.result;
  const { because } = answer;
  throw new CommandError(`Cannot order or take back a switch over at ${leader}: ${because}`, {
    next: "correct what is named, or update its agent if it is of an earlier version",
  });
}
