/**
 * Starts stopped MySQL servers before a forced failover. A primary that loses its majority is
 * fenced, usually by killing mysqld, and is restarted only once a new leader is known. If there
 * will be no such leader, the server must be started so that its GTID set can be read.
 */
import { callPeer, type FailoverSurvey } from "../../agent/exports/client.ts";
import { askStatus } from "../../agent/exports/cluster.ts";
import { roundDeadlineMs } from "../calls/connect.ts";
import { CommandError } from "../exit.ts";
import type { Cluster, Environment } from "../ports.ts";

export interface StartOptions {
  readonly ask: () => Promise<FailoverSurvey>;
  /** Total limit for all servers. */
  readonly limitMs: number;
  readonly env: Pick<Environment, "now" | "sleep" | "report">;
}

const pauseMs = 250;

/** Starts the servers of reachable members one at a time, and returns a new survey. */
export async function startServers(
  cluster: Cluster,
  { ask, limitMs, env }: StartOptions,
): Promise<FailoverSurvey> {
  const endsAt = env.now() + limitMs;
  const started = new Set<string>();
  while (true) {
    const survey = await ask();
    const node = stoppedIn(survey);
    if (node === null || started.has(node)) return survey;
    started.add(node);
    env.report(`Starting MySQL on ${node} to read its GTID set`);
    await callPeer(cluster, node, {
      method: "mysql.start",
      params: {},
      deadlineMs: roundDeadlineMs,
    });
    while (!await isAlive(cluster, node)) {
      if (env.now() >= endsAt) {
        throw new CommandError(`Nothing was changed: MySQL on ${node} has not started yet`, {
          next: `run xenon mysql start on ${node} to see why, or stop its agent if its ` +
            "data is permanently lost; then retry",
        });
      }
      await env.sleep(pauseMs);
    }
  }
}

/** A member whose agent responds but whose MySQL server is down. */
function stoppedIn({ refused }: FailoverSurvey): string | null {
  const [first] = refused?.reasons ?? [];
  const stopped = first?.name === "survivor_unready" && first.reason === "server_unavailable";
  return stopped ? String(first.node) : null;
}

async function isAlive(cluster: Cluster, node: string): Promise<boolean> {
  const answer = await askStatus(cluster, node, roundDeadlineMs);
  return "ok" in answer && answer.ok.mysql.state === "ALIVE";
}
