/** `xenon cluster pause` and `resume`. The procedure is in agent/features/cluster/pause.ts. */
import {
  endPause,
  pauseLines,
  pauseMsMax,
  type PauseResult,
  startPause,
} from "../../agent/features/cluster/pause.ts";
import { formatDuration } from "../../raft/reason_messages.ts";
import { gatherForChange } from "../calls/gather.ts";
import { changeDeadlineMs } from "../calls/open.ts";
import { CommandError, exitCodes, type Outcome } from "../exit.ts";
import type { CommonOptions, FactsForm } from "../options.ts";
import { type Facts, printFacts } from "../output/facts.ts";
import type { Cluster, CommandContext } from "../ports.ts";
import { resolveAhead, type When } from "../when.ts";

export interface PauseRequest {
  readonly kind: "pause";
  /** A duration such as "2h" is parsed as "ago", and here means that long from now. */
  readonly until: When;
  readonly reason: string;
  readonly form: FactsForm;
}

export interface ResumeRequest {
  readonly kind: "resume";
  readonly form: FactsForm;
}

export async function pauseFailovers(
  cluster: Cluster,
  { until, reason, form, common }: PauseRequest & { readonly common: CommonOptions },
  { world }: CommandContext,
): Promise<Outcome> {
  const forMs = durationUntil(until, world.date());
  const seen = await gatherForChange(cluster, changeDeadlineMs(common));
  const pause = { forMs, reason, date: world.date(), deadlineMs: changeDeadlineMs(common) };
  return printFacts(factsOf(await startPause(cluster, seen, pause)), { form, world });
}

export async function resumeFailovers(
  cluster: Cluster,
  { form, common }: ResumeRequest & { readonly common: CommonOptions },
  { world }: CommandContext,
): Promise<Outcome> {
  const seen = await gatherForChange(cluster, changeDeadlineMs(common));
  const options = { date: world.date(), deadlineMs: changeDeadlineMs(common) };
  return printFacts(factsOf(await endPause(cluster, seen, options)), { form, world });
}

function durationUntil(until: When, now: number): number {
  const forMs = resolveAhead(until, now) - now;
  if (forMs > 0 && forMs <= pauseMsMax) return forMs;
  throw new CommandError(
    forMs > 0
      ? `Cannot pause failovers for ${formatDuration(forMs)}: the limit is 7 days`
      : "Cannot pause failovers until a time in the past",
    { code: exitCodes.usage, next: "use --for 2h, or --until with a future time" },
  );
}

function factsOf(value: PauseResult): Facts {
  const { sentence, paused, until } = value;
  const hint = paused ? ['End it with "xenon cluster resume"'] : [];
  return {
    text: [...pauseLines(value), ...hint].map((line) => `${line}\n`).join(""),
    table: {
      header: ["Paused", "Until", "Sentence"],
      rows: [[String(paused), until ?? "", sentence]],
    },
    value,
  };
}
