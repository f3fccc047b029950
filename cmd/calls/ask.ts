/** Sends one request to the local agent and prints its report. */
import { CommandError, type Outcome, success } from "../exit.ts";
import { type AgentCall, callPeer, isUnreachable } from "../../agent/base/schemas/calls.ts";
import { unreachableAgent } from "./gather.ts";
import type { Cluster } from "../ports.ts";
import type {
  MethodName,
  Report,
  ReportingMethod,
  Result,
} from "../../agent/base/schemas/methods.ts";

export interface LocalRequest<M extends MethodName> extends AgentCall<M> {
  /** Completes "Cannot ...", for example "change the account". */
  readonly what: string;
  /** What to do if the agent refuses. */
  readonly next: string;
}

/** Throws if the agent is unreachable or refuses. */
export async function requestLocal<M extends MethodName>(
  cluster: Cluster,
  { what, next, ...call }: LocalRequest<M>,
): Promise<Result<M>> {
  const answer = await callPeer(cluster, cluster.local, call);
  if ("ok" in answer) return answer.ok;
  if ("failed" in answer && isUnreachable(answer.failed)) {
    throw unreachableAgent(cluster.local, answer.failed);
  }
  const complete = answer.failed.because.startsWith(`Cannot ${what}`);
  throw new CommandError(
    complete ? answer.failed.because : `Cannot ${what}: ${answer.failed.because}`,
    { next },
  );
}

/** Requests a change and prints what the agent did. */
export async function requestChange<M extends ReportingMethod>(
  cluster: Cluster,
  wish: LocalRequest<M>,
): Promise<Outcome> {
  return printReport(await requestLocal(cluster, wish));
}

/** A report has one line for each node, and a few more. */
const sentencesMax = 100;
const sentenceCharactersMax = 1000;

/** Prints an agent's report, one line for each entry. */
export function printReport({ sentences }: Report): Outcome {
  const lines = sentences.slice(0, sentencesMax).map((sentence) =>
    `${sentence.replace(/\s+/g, " ").trim().slice(0, sentenceCharactersMax)}\n`
  );
  return success(lines.join(""));
}

export interface SwitchRequest {
  readonly name: "monitor" | "purgeBinlog" | "checkSemiSync";
  readonly on: boolean;
  readonly deadlineMs: number;
}

export async function setSwitch(cluster: Cluster, wish: SwitchRequest): Promise<Outcome> {
  const { name, on, deadlineMs } = wish;
  return await requestChange(cluster, {
    method: "node.switch",
    params: { name, on },
    deadlineMs,
    what: "change this setting",
    next: "run it on the host of that MySQL server",
  });
}
