/** What an operator stopped or delayed on a replica, and how status describes it. */
import { sourceKeyword } from "../sql/dialect.ts";
import type { ServerFacts } from "../facts/facts.ts";
import { threadLabels } from "./threads.ts";

/** Is the agent forbidden to start the applier, or to clear its UNTIL condition? */
export function isApplierHeld({ operator, replication }: ServerFacts): boolean {
  if (operator !== undefined && (operator.applier || operator.hold !== null)) return true;
  return replication?.until !== undefined;
}

/** Is the agent forbidden to start the receiver? */
export function isReceiverHeld({ operator }: ServerFacts): boolean {
  return operator?.receiver === true;
}

/** The delay that the server has, or gets back with its next source. */
export function delaySecondsOf({ replication, operator }: ServerFacts): number {
  return replication?.delaySeconds ?? operator?.delaySeconds ?? 0;
}

/** What is held, and the command that ends it; null when nothing is. */
export function describeHolds(facts: ServerFacts): string | null {
  const { operator, replication } = facts;
  const parts: string[] = [];
  if (operator?.hold) {
    const { until, reason } = operator.hold;
    const why = reason === "" ? "" : ` (${reason})`;
    parts.push(`the ${threadLabels.applier} is on hold until ${until}${why}`);
  }
  if (replication?.until !== undefined) {
    const state = replication.applier === "running" ? "runs with" : "stopped at";
    parts.push(`the ${threadLabels.applier} ${state} an operator's UNTIL ${replication.until}`);
  } else if (operator?.applier) {
    parts.push(`an operator stopped the ${threadLabels.applier}`);
  }
  if (operator?.receiver) parts.push(`an operator stopped the ${threadLabels.receiver}`);
  if (parts.length === 0) return null;
  return `${parts.join(", and ")}: "xenon mysql release" on that host resumes replication`;
}

/** Null for a replica without a delay. */
export function describeDelay(facts: ServerFacts): string | null {
  const seconds = delaySecondsOf(facts);
  if (seconds === 0) return null;
  return `it is a delayed replica (${sourceKeyword(facts.version)}_DELAY = ${seconds})`;
}
