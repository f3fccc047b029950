/** One wish to the agent of this host, and its answer in sentences. */
import { CommandError, type Outcome, success } from "../exit.ts";
import { type AgentCall, callAgent } from "../../agent/cluster/agents.ts";
import { unreachableAgent } from "./gather.ts";
import type { Cluster } from "../ports.ts";
import type { MethodName, Report, ReportingMethod, Result } from "../../agent/rpc/methods.ts";

export interface Wish<M extends MethodName> extends AgentCall<M> {
  /** Behind "Cannot": "change the account". */
  readonly what: string;
  /** The operator's next step when it is refused. */
  readonly next: string;
}

/** What the agent answered; throws when it is silent or refuses. */
export async function askAgent<M extends MethodName>(
  cluster: Cluster,
  { what, next, ...call }: Wish<M>,
): Promise<Result<M>> {
  const answer = await callAgent(cluster, cluster.local, call);
  if (answer.kind === "answered") return answer.result;
  if (answer.kind === "silent") throw unreachableAgent(cluster.local, answer);
  const said = answer.because.startsWith(`Cannot ${what}`);
  throw new CommandError(said ? answer.because : `Cannot ${what}: ${answer.because}`, { next });
}

/** Lets the agent do something and prints what it did. */
export async function requestChange<M extends ReportingMethod>(
  cluster: Cluster,
  wish: Wish<M>,
): Promise<Outcome> {
  return printReport(await askAgent(cluster, wish));
}

/** An agent says one sentence a node, and a few about the whole. */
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

/** Turns a switch and says what that means. */
export async function setSwitch(cluster: Cluster, wish: SwitchRequest): Promise<Outcome> {
  const { name, on, deadlineMs } = wish;
  return await requestChange(cluster, {
    method: "node.switch",
    params: { name, on },
    deadlineMs,
    what: "turn this switch",
    next: "run it on the node whose server it is about",
  });
}
