/** One wish to the agent of this host, and its answer in sentences. */
import { CommandError, type Outcome, success } from "../exit.ts";
import { unreachableAgent } from "./gather.ts";
import type { Answer, Cluster, Question } from "../ports.ts";

export interface AgentRequest extends Question {
  /** Behind "Cannot": "change the account". */
  readonly what: string;
  /** The operator's next step when it is refused. */
  readonly next: string;
}

/** What the agent answered; throws when it is silent or refuses. */
export async function askAgent(
  cluster: Cluster,
  { what, next, ...question }: AgentRequest,
): Promise<Answer & { readonly kind: "answered" }> {
  const answer = await cluster.call(cluster.local, question);
  if (answer.kind === "answered") return answer;
  if (answer.kind === "silent") throw unreachableAgent(cluster.local, answer);
  const said = answer.because.startsWith(`Cannot ${what}`);
  throw new CommandError(said ? answer.because : `Cannot ${what}: ${answer.because}`, { next });
}

/** Lets the agent do something and prints what it did. */
export async function callAgent(cluster: Cluster, wish: AgentRequest): Promise<Outcome> {
  return callForMessages(cluster.local, await askAgent(cluster, wish));
}

/** An agent says one sentence a node, and a few about the whole. */
const sentencesMax = 100;
const sentenceCharactersMax = 1000;

/** Prints the sentences of an answer, one a line. Throws where the answer holds none. */
export function callForMessages(agent: string, answer: Answer & { kind: "answered" }): Outcome {
  const { sentences } = (answer.result ?? {}) as { readonly sentences?: unknown };
  if (!Array.isArray(sentences) || !sentences.every((one) => typeof one === "string")) {
    throw new CommandError(`Cannot read what the agent at "${agent}" did, as it does not tell`, {
      next: "look at the result with xenon cluster status, and run the same version everywhere",
    });
  }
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
  return await callAgent(cluster, {
    method: "node.switch",
    params: { name, on },
    deadlineMs,
    what: "turn this switch",
    next: "run it on the node whose server it is about",
  });
}
