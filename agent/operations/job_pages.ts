/** Follows a job of any member until it ends, also across a restart of that member's agent. */
import type { JobPage, JobSummary } from "../schemas/jobs.ts";
import {
  callPeer,
  type CallResult,
  isError,
  isUnreachable,
  type Peers,
} from "../transport/rpc/calls.ts";

const pollMs = 250;
/** A shorter outage needs no message. */
const noticedOutageMs = 2_000;
/** Begins each line with a reason for a job's refusal. The job's message ends with all of them. */
const problemPrefix = "problem: ";
const problemLengthMax = 800;

export interface FollowedJob {
  readonly node: string;
  /** Null means the latest job. */
  readonly number: number | null;
  /** Of each call. */
  readonly deadlineMs: number;
  /** How long calls may fail. A restarted agent resumes its job. */
  readonly outageMsMax: number;
}

export interface JobReader {
  now(): number;
  /** Rejects to stop following. The job then continues. */
  sleep(ms: number): Promise<void>;
  /** Gets each line once. `dropped` counts the preceding lines that the agent no longer has. */
  onPage(page: JobPage, dropped: number): void;
  /** Called once for each outage of the agent that a user would notice. */
  onOutage?(): void;
}

/** Returns the job that has ended, in any state, or the last failed call. */
export async function readJobToEnd(
  peers: Peers,
  { node, number, deadlineMs, outageMsMax }: FollowedJob,
  reader: JobReader,
): Promise<CallResult<JobSummary>> {
  let params = { number, from: 0 };
  let answeredAt = reader.now();
  let exists = false;
  let isNoticed = false;
  for (;; await reader.sleep(pollMs)) {
    const answer = await callPeer(peers, node, { method: "jobs.read", params, deadlineMs });
    if ("failed" in answer) {
      const mayRecover = exists || isUnreachable(answer.failed) || isError(answer.failed, "busy");
      const outageMs = reader.now() - answeredAt;
      if (!mayRecover || outageMs >= outageMsMax) return answer;
      if (!isNoticed && outageMs >= noticedOutageMs && isUnreachable(answer.failed)) {
        isNoticed = true;
        reader.onOutage?.();
      }
      continue;
    }
    const { job, from, lines } = answer.ok;
    reader.onPage(answer.ok, Math.max(0, from - params.from));
    if (job.state !== "running") return { ok: job };
    params = { number: job.number, from: from + lines.length };
    answeredAt = reader.now();
    exists = true;
    isNoticed = false;
  }
}

/** The message of a job that succeeded. Throws in any other case. */
export function requireDone(result: CallResult<JobSummary>): string {
  if ("failed" in result) throw new Error(result.failed.message);
  if (result.ok.state !== "done") throw new Error(result.ok.message);
  return result.ok.message;
}

export function isProblem(line: string): boolean {
  return line.startsWith(problemPrefix);
}

/** An error would shorten a longer line, so that stays in the job's output if the output is shown. */
export function isShortProblem(line: string): boolean {
  return isProblem(line) && line.length <= problemLengthMax;
}

/** Several problems get a line each, instead of the message that has them all in one. */
export function failureOf(message: string, problems: readonly string[]) {
  const reason = problems.length < 2 ? message : "nothing was changed, for the reasons above";
  return { reason, details: problems.length < 2 ? [] : problems };
}
