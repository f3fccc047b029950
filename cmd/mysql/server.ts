/** Runs `mysql start`, `shutdown`, `kill`, `prestop` and `sysvar` on the local server. */
import { requestChange, requestLocal } from "../calls/ask.ts";
import { CommandError, type Outcome, success } from "../exit.ts";
import type { Cluster, World } from "../ports.ts";
import type { Input, Result } from "../../agent/base/schemas/methods.ts";
import { callPeer, isUnreachable } from "../../agent/base/schemas/calls.ts";

export interface ServerRequest {
  readonly what: "start" | "shutdown";
  readonly params: Input<"mysql.shutdown">;
  /** Total time to wait. After that, the agent continues without the command. */
  readonly deadlineMs: number;
}

const callMs = 3_000;
const pollMs = 200;
const next = "check xenon cluster status";

/** Starts or stops the server and prints each step. The last message is the result. */
export async function startOrStopServer(
  cluster: Cluster,
  world: World,
  request: ServerRequest,
): Promise<Outcome> {
  const { what, params, deadlineMs } = request;
  const endsAt = world.now() + deadlineMs;
  const ask = (method: `mysql.${ServerRequest["what"] | "work"}`) =>
    requestLocal(cluster, {
      method,
      params: method === "mysql.work" ? {} : params,
      deadlineMs: callMs,
      what: `${what} mysqld`,
      next,
    });
  const first = await ask(`mysql.${what}`);
  let printed = 0;
  for (let page = first;; page = await ask("mysql.work")) {
    if (page.number !== first.number) {
      throw new CommandError(
        `The result of the ${what} is unknown: the agent restarted or began another operation`,
        { next },
      );
    }
    const { sentences } = page;
    const steps = page.state === "running" ? sentences.length : sentences.length - 1;
    for (const sentence of sentences.slice(printed, steps)) world.report(sentence);
    printed = steps;
    if (page.state !== "running") return outcomeOf(what, page);
    if (world.now() >= endsAt) {
      const message =
        `Timed out waiting for the ${what} of mysqld, which continues in the background`;
      throw new CommandError(message, { next });
    }
    await world.sleep(pollMs);
  }
}

/** SIGKILL is safe on a primary too, because a killed server acknowledges no more commits. */
export async function killServer(cluster: Cluster, deadlineMs: number): Promise<Outcome> {
  const what = "kill mysqld";
  return await requestChange(cluster, { method: "mysql.kill", params: {}, deadlineMs, what, next });
}

/** Below the 90 s that systemd allows a stop command by default. */
const prestopMs = 80_000;

/** `mysql prestop`. The stop cannot be refused, so `fence` takes the place of an agent that fails. */
export async function prepareStop(
  cluster: Cluster,
  pid: number,
  fence: () => Promise<string>,
): Promise<Outcome> {
  const ping = await callPeer(cluster, cluster.local, {
    method: "node.ping",
    params: {},
    deadlineMs: callMs,
  });
  if ("failed" in ping && isUnreachable(ping.failed)) return success(`${await fence()}\n`);
  const question = { method: "mysql.prestop", params: { pid }, deadlineMs: prestopMs } as const;
  try {
    return await requestChange(cluster, { ...question, what: "prepare the stop of mysqld", next });
  } catch (error) {
    await fence();
    throw error;
  }
}

/** The agent parses the statement and builds its own SQL. The text is never executed as given. */
export async function setVariables(
  cluster: Cluster,
  request: { readonly statement: string; readonly deadlineMs: number },
): Promise<Outcome> {
  return await requestChange(cluster, {
    method: "mysql.setGlobal",
    params: { statement: request.statement },
    deadlineMs: request.deadlineMs,
    what: "set global variables",
    next: 'correct the statement, for example: xenon mysql sysvar "SET GLOBAL long_query_time=0.5"',
  });
}

function outcomeOf(what: string, { state, sentences }: Result<"mysql.work">): Outcome {
  const last = sentences.at(-1) ?? "";
  if (state === "done") return success(`${last}\n`);
  // Lines quoted from the error log are printed above the message.
  const [because = "", ...lines] = last.split("\n");
  const reason = because.replace(/ are:$/, " are shown above");
  throw new CommandError(`Cannot ${what} mysqld: ${reason}`, { next, details: lines });
}
