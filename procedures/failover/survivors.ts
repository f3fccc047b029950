/**
 * Collects the data of the reachable members before a failover: starts their servers, and reads the
 * logs of those that cannot be promoted.
 *
 * A primary that loses its majority is
 * fenced, usually by killing mysqld, and is restarted only once a new leader is known. If there
 * will be no such leader, the server must be started so that its GTID set can be read.
 */
import { agentControl } from "../../agent/config/agent_control.ts";
import { callSlow, startOnly } from "../../agent/transport/rpc/slow_calls.ts";
import type { FailoverInventory } from "../../agent/schemas/cluster.ts";
import { Refusal } from "../../agent/transport/rpc/agents.ts";
import { askStatus, roundDeadlineMs } from "../../agent/diagnosis/cluster/gather.ts";
import { oneLine } from "../../agent/diagnosis/cluster/text.ts";
import { callError } from "../calls.ts";
import { failoverPollMs, type FailoverPorts } from "./ports.ts";

/** A server without a process for this long has failed to start. */
const processMs = 5_000;
const callMs = 10_000;
/** A running applier may delete a relay log that is being read. */
const fetchesMax = 3;

/** Starts the servers of reachable members one at a time, and returns a new survey. */
export async function startServers(
  first: FailoverInventory,
  ask: () => Promise<FailoverInventory>,
  { cluster, clock, limitMs, notify }: FailoverPorts,
): Promise<FailoverInventory> {
  const endsAt = clock.now() + limitMs;
  const started = new Set<string>();
  for (let inventory = first;; inventory = await ask()) {
    const node = stoppedIn(inventory).find((id) => !started.has(id));
    if (node === undefined) return inventory;
    started.add(node);
    notify({ kind: "starting_server", node });
    await startOnly(cluster, node, {
      method: "mysql.start",
      params: {},
      deadlineMs: roundDeadlineMs,
    });
    let ran = false;
    let ranAt = clock.now();
    for (let exited = false; !exited; await clock.sleep(failoverPollMs)) {
      const answer = await askStatus(cluster, node, roundDeadlineMs);
      if ("ok" in answer && answer.ok.mysql.state === "ALIVE") break;
      const runs = "failed" in answer || answer.ok.mysqld.running === "RUNNING";
      if (runs && clock.now() >= endsAt) {
        throw new Refusal(
          `Nothing was changed: MySQL on ${node} runs, but does not respond yet`,
          {
            next: "wait for its start and retry. If it hangs, first run xenon mysql kill there; " +
              `to give up its data, ${agentControl(node).stop}`,
          },
        );
      }
      if (runs) {
        ran = true;
        ranAt = clock.now();
      }
      exited = ran && !runs || clock.now() >= ranAt + processMs;
      if (exited) notify({ kind: "server_not_started", node });
    }
  }
}

/** The members whose agent responds but whose MySQL server is down, if the failover needs them. */
function stoppedIn({ refused, electable, stopped = [] }: FailoverInventory): readonly string[] {
  const [first] = refused?.reasons ?? [];
  const unready = first?.name === "survivor_unready" && first.reason === "server_unavailable";
  return [...unready ? [String(first.node)] : [], ...electable.length > 0 ? [] : stopped];
}

/** Has `node` apply what it lacks from the logs of members that cannot be promoted. */
export async function fetchMissing(
  node: string,
  { cluster, clock, limitMs, notify }: FailoverPorts,
): Promise<void> {
  const endsAt = clock.now() + limitMs;
  for (let failures = 0;; await clock.sleep(failoverPollMs)) {
    const answer = await callSlow(cluster, node, {
      method: "cluster.fetch",
      params: {},
      deadlineMs: callMs,
      clock,
      report: (message) => notify({ kind: "fetch_progress", message: oneLine(message) }),
    });
    if ("failed" in answer) {
      const wording = { action: `fetch transactions on ${node}`, next: "retry" };
      throw callError(node, answer.failed, wording);
    }
    const outcomes = answer.ok;
    const messages = (wanted: string) =>
      outcomes.filter(({ result }) => result === wanted).map(({ message }) => oneLine(message));
    for (const message of messages("done")) notify({ kind: "fetched", message });
    if (messages("interrupted").length > 0) {
      if (clock.now() < endsAt) continue;
      throw new Refusal(`Elections keep interrupting the fetch on ${node}`, {
        next:
          "run xenon mysql stop on a member that keeps crashing, or allow more time with --timeout; then retry",
      });
    }
    if (messages("failed").length > 0 && ++failures < fetchesMax) continue;
    for (const message of messages("failed")) notify({ kind: "fetch_failed", message });
    return;
  }
}
