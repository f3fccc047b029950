/** The measured outcome of a fault, and its comparison with the expected result. */
import type { Expectation } from "./fault.ts";
import { SafetyError } from "../../sandbox/safety.ts";

export interface Outcome {
  readonly fault: string;
  /** The planned duration of the fault, or the measured one if it includes a crash recovery. */
  readonly faultMs: number;
  /** The longest time between two acknowledged writes. */
  readonly outageMs: number;
  /**
   * The downtime for a client that reconnects per write and has no timeouts. Absent in older
   * results.
   */
  readonly patientMs?: number;
  /** The leader's own downtime estimate just before the fault. Absent in older results. */
  readonly foretoldMs?: number | null;
  /** Time from the end of the fault until all members are healthy. Absent in older results. */
  readonly healthyMs?: number;
  readonly acknowledged: number;
  readonly failed: number;
  readonly unknown: number;
  /** Acknowledged but missing on a member. NaN if no member could be checked. */
  readonly lost: number;
  /** Rejected by the server, yet present. */
  readonly ghosts: number;
  readonly twoAcknowledgingMs: number;
  readonly twoOpenMs: number;
  readonly twoHoldersMs: number;
  readonly leader: "another" | "same";
  /** Number of new leader terms. */
  readonly terms: number;
  /** Servers that their agent killed. Absent in older results. */
  readonly killed?: number;
  /** Elections started by a heartbeat timeout. */
  readonly timeouts: number;
  /** Status messages of the INVALID members, each of which was rebuilt. */
  readonly invalid: readonly string[];
  /** Agents that exited and were restarted, as systemd would. */
  readonly revived: number;
  /** Why the run was aborted. */
  readonly abortReason: string | null;
  /** The agents' log lines during the downtime. */
  readonly said: readonly string[];
}

/** Generous, because the machine may be busy. The results table shows the actual failover times. */
const outageMsMax = 20_000;
const staysMsMax = 10_000;
/** Matches the errant GTID that an INVALID member's message must contain. */
const named = /[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}(:[a-z0-9_]+)?:\d+/;

/** True for a safety violation, which machine load never excuses. */
export function isBroken(outcome: Outcome, expect: Expectation): boolean {
  const { lost, ghosts, twoAcknowledgingMs, twoHoldersMs } = outcome;
  return lost !== 0 || ghosts > 0 || twoAcknowledgingMs > 0 ||
    twoHoldersMs > (expect.holdersMsMax ?? 0);
}

/** One message per violated expectation. Empty for a good outcome. */
export function complaintsOf(outcome: Outcome, expect: Expectation): readonly string[] {
  const { outageMs, lost, ghosts, twoAcknowledgingMs, twoHoldersMs, leader, invalid } = outcome;
  const { faultMs, terms, timeouts, abortReason } = outcome;
  if (abortReason !== null && lost === 0) return [abortReason];
  if (abortReason !== null) return [abortReason, `its leader lacks ${lost} acknowledged writes`];
  const limit = {
    stay: staysMsMax,
    return: outageMsMax,
    afterwards: faultMs + outageMsMax,
  }[expect.writes];
  const holdersMsMax = expect.holdersMsMax ?? 0;
  const handoversMax = expect.handoversMax ?? Infinity;
  const unnamed = invalid.filter((message) => !named.test(message));
  const checks: readonly (readonly [boolean, string])[] = [
    [lost > 0, `${lost} acknowledged writes are lost`],
    [ghosts > 0, `${ghosts} refused writes are there`],
    [twoAcknowledgingMs > 0, `two servers acknowledged for ${Math.round(twoAcknowledgingMs)} ms`],
    [
      twoHoldersMs > holdersMsMax,
      `two hosts had the virtual IP for ${Math.round(twoHoldersMs)} ms`,
    ],
    [outageMs > limit, `writes were down for ${Math.round(outageMs)} ms`],
    [expect.leader !== "any" && leader !== expect.leader, `${leader} node leads afterwards`],
    [terms > handoversMax, `${terms} changes of leadership, at most ${handoversMax} are allowed`],
    [handoversMax < Infinity && timeouts > 0, `${timeouts} elections by timeout`],
    [unnamed.length > 0, `INVALID without naming a transaction: ${unnamed.join("; ")}`],
    [expect.extra === true && invalid.length === 0, "the extra transaction was not noticed"],
  ];
  return checks.flatMap(([wrong, message]) => wrong ? [message] : []);
}

/** Throws if there is any complaint: a SafetyError if the outcome is broken. */
export function assertOutcome(outcome: Outcome, expect: Expectation): void {
  const complaints = complaintsOf(outcome, expect);
  if (complaints.length === 0) return;
  const Failure = isBroken(outcome, expect) ? SafetyError : Error;
  throw new Failure([...complaints, ...outcome.said].join("\n"));
}
