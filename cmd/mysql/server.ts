/** `mysql start`, `shutdown`, `kill` and `sysvar`: the process and the settings of this host's server. */
import { askAgent, requestChange } from "../calls/ask.ts";
import { CommandError, type Outcome, success } from "../exit.ts";
import type { Cluster, World } from "../ports.ts";
import type { Input, Result } from "../../agent/rpc/methods.ts";
import { callAgent } from "../../agent/cluster/agents.ts";

export interface ServerRequest {
  readonly what: "start" | "shutdown";
  readonly params: Input<"mysql.shutdown">;
  /** For all of it; the work goes on without the command after that. */
  readonly deadlineMs: number;
}

const questionMs = 3_000;
const pollMs = 200;
const next = "look at it with xenon cluster status";

/** Starts or stops the server: each step is said as it happens, and the last one is the result. */
export async function workOnServer(
  cluster: Cluster,
  world: World,
  wish: ServerRequest,
): Promise<Outcome> {
  const { what, params, deadlineMs } = wish;
  const endsAt = world.now() + deadlineMs;
  const ask = (method: `mysql.${ServerRequest["what"] | "work"}`) =>
    askAgent(cluster, {
      method,
      params: method === "mysql.work" ? {} : params,
      deadlineMs: questionMs,
      what: `${what} mysqld`,
      next,
    });
  const first = await ask(`mysql.${what}`);
  let said = 0;
  for (let page = first;; page = await ask("mysql.work")) {
    if (page.number !== first.number) throw new CommandError(`Lost sight of the ${what}`, { next });
    const { sentences } = page;
    const steps = page.state === "running" ? sentences.length : sentences.length - 1;
    for (const sentence of sentences.slice(said, steps)) world.say(sentence);
    said = steps;
    if (page.state !== "running") return ended(what, page);
    if (world.now() >= endsAt) {
      const message = `The ${what} of mysqld still runs, and goes on without this command`;
      throw new CommandError(message, { next });
    }
    await world.sleep(pollMs);
  }
}

/** `mysql kill`: SIGKILL, which is safe on a leader too, as nothing is acknowledged any more. */
export async function killServer(cluster: Cluster, deadlineMs: number): Promise<Outcome> {
  const what = "kill mysqld";
  return await requestChange(cluster, { method: "mysql.kill", params: {}, deadlineMs, what, next });
}

/** Below the 90 s that systemd allows a stop command by default. */
const prestopMs = 80_000;

/** `mysql prestop`: an agent that is stopped or frozen must not delay the stop of MySQL. */
export async function prepareStop(cluster: Cluster, pid: number): Promise<Outcome> {
  const ping = await callAgent(cluster, cluster.local, {
    method: "node.ping",
    params: {},
    deadlineMs: questionMs,
  });
  if (ping.kind === "silent") return success("Nothing to do: the agent does not answer\n");
  const question = { method: "mysql.prestop", params: { pid }, deadlineMs: prestopMs } as const;
  return await requestChange(cluster, { ...question, what: "prepare the stop of mysqld", next });
}

/** `mysql sysvar`: the agent reads the statement and sends settings of its own making. */
export async function setVariables(
  cluster: Cluster,
  wish: { readonly statement: string; readonly deadlineMs: number },
): Promise<Outcome> {
  return await requestChange(cluster, {
    method: "mysql.setGlobal",
    params: { statement: wish.statement },
    deadlineMs: wish.deadlineMs,
    what: "set global variables",
    next: 'correct it, as in xenon mysql sysvar "SET GLOBAL long_query_time=0.5"',
  });
}

function ended(what: string, { state, sentences }: Result<"mysql.work">): Outcome {
  const last = sentences.at(-1) ?? "";
  if (state === "done") return success(`${last}\n`);
  // An error log has lines of its own; they stand above the sentence.
  const [because = "", ...lines] = last.split("\n");
  const reason = because.replace(/ are:$/, " stand above");
  throw new CommandError(`Cannot ${what} mysqld: ${reason}`, { next, details: lines });
}
