/**
 * A former leader without a majority closes its server, mostly by killing it, and starts it only once a later
 * leader is known. Where there will be none it has to start before anybody can know what it holds.
 */
import type { FailoverSurvey } from "../../agent/rpc/wire_cluster.ts";
import { roundDeadlineMs } from "../calls/open.ts";
import { CommandError } from "../exit.ts";
import type { Cluster, World } from "../ports.ts";
import { callAgent } from "../../agent/cluster/agents.ts";

export interface Starting {
  readonly ask: () => Promise<FailoverSurvey>;
  /** For all of them together. */
  readonly limitMs: number;
  readonly world: Pick<World, "now" | "sleep" | "say">;
}

const pauseMs = 250;

/** Starts the servers of those that answer, one after the other, and returns the survey after that. */
export async function startServers(
  cluster: Cluster,
  { ask, limitMs, world }: Starting,
): Promise<FailoverSurvey> {
  const endsAt = world.now() + limitMs;
  const started = new Set<string>();
  while (true) {
    const survey = await ask();
    const node = stoppedIn(survey);
    if (node === null || started.has(node)) return survey;
    started.add(node);
    world.say(`Starting the MySQL of ${node}, as nobody knows what it holds`);
    await callAgent(cluster, node, {
      method: "mysql.start",
      params: {},
      deadlineMs: roundDeadlineMs,
    });
    while (!await isAlive(cluster, node)) {
      if (world.now() >= endsAt) {
        throw new CommandError(`Nothing was changed: the MySQL of ${node} does not answer yet`, {
          next: `see what it does with xenon mysql start on ${node}, or stop its agent if its ` +
            "data is permanently lost; then run this again",
        });
      }
      await world.sleep(pauseMs);
    }
  }
}

/** A node that answers, and whose server does not. */
function stoppedIn({ refused }: FailoverSurvey): string | null {
  const [first] = refused?.reasons ?? [];
  const stopped = first?.name === "survivor_unready" && first.reason === "server_unavailable";
  return stopped ? String(first.node) : null;
}

async function isAlive(cluster: Cluster, node: string): Promise<boolean> {
  const answer = await callAgent(cluster, node, {
    method: "node.status",
    params: {},
    deadlineMs: roundDeadlineMs,
  });
  return answer.kind === "answered" && answer.result.mysql.state === "ALIVE";
}
