/** How the state of the cluster, a member or a replication link is worded and rated. */
import type { ClusterDocument } from "../agent/features/api/schemas.ts";
import { duration } from "./format.ts";
import type { Tone } from "./widgets.tsx";

export type Member = ClusterDocument["members"][number];

export interface Link {
  readonly tone: Tone;
  readonly text: string;
  readonly broken: boolean;
}

const lagWarningSeconds = 10;

const verdicts: Readonly<Record<ClusterDocument["verdict"]["name"], readonly [Tone, string]>> = {
  writes_open: ["ok", "Healthy"],
  no_cluster: ["neutral", "Not in a cluster"],
  writes_wait: ["bad", "Commits are blocked"],
  leader_opening: ["warn", "Promoting the new primary"],
  leader_silent: ["warn", "The primary is unreachable from this node"],
  majority_silent: ["bad", "No quorum"],
  leader_missing: ["bad", "No primary"],
  nobody_answers: ["bad", "No member responds"],
};

export function summarize(
  cluster: ClusterDocument,
): { tone: Tone; title: string; message: string } {
  const { verdict: { name, message }, warnings, members, pause } = cluster;
  const [tone, title] = verdicts[name];
  if (tone !== "ok") return { tone, title, message };
  const degraded = warnings.length > 0 ||
    members.some((member) => describeMember(cluster, member).tone === "bad");
  if (degraded) return { tone: "warn", title: "Writable, but needs attention", message };
  if (pause !== null) return { tone: "warn", title: "Writable, with failovers paused", message };
  return { tone, title, message };
}

export function describeMember(
  { primary, verdict }: ClusterDocument,
  { id, status }: Member,
): { role: string; state: string; tone: Tone } {
  if (status === null) return { role: "Member", state: "Agent unreachable", tone: "bad" };
  if (status.role === "WITNESS") return { role: "Witness", state: "Running", tone: "ok" };
  const role = id === primary ? "Primary" : status.cluster === null ? "Unmanaged" : "Replica";
  const is = (tone: Tone, state: string) => ({ role, state, tone });
  if (status.backup.state !== "NONE" && status.mysql.state === "DEAD") {
    return is("warn", "Job running");
  }
  if (status.mysql.state === "DEAD") return is("bad", "MySQL is down");
  const writable = status.mysql.option === "READWRITE";
  if (status.cluster === null) return is("neutral", writable ? "Writable" : "Read-only");
  if (id === primary) {
    if (verdict.name === "writes_wait") return is("bad", "Commits are blocked");
    return writable ? is("ok", "Writable") : is("warn", "Not writable yet");
  }
  if (writable) return is("bad", "Writable, but not the primary");
  if (status.role === "INVALID") return is("bad", "Needs a rebuild");
  if (status.role === "CANDIDATE") return is("warn", "Running for election");
  if (status.errant !== "") return is("warn", "Errant transactions");
  const tone = status.troubles.length > 0 ? "warn" : "ok";
  return is(tone, status.role === "FOLLOWER" ? "Read-only" : "Read-only, no vote");
}

export function describeLink({ primary }: ClusterDocument, { status }: Member): Link {
  const broken = (tone: Tone, text: string) => ({ tone, text, broken: true });
  if (status === null) return broken("neutral", "Replication unknown");
  const { state, receiverRunning, applierRunning, secondsBehind, semiSync } = status.mysql;
  if (state === "DEAD" || primary === null) return broken("bad", "Not replicating");
  if (!receiverRunning) return broken("bad", "Receiver stopped");
  if (!applierRunning) return broken("bad", "Applier stopped");
  const seconds = Number(secondsBehind);
  const lag = secondsBehind === ""
    ? "unknown"
    : seconds < 120
    ? `${seconds} s`
    : duration(seconds * 1_000);
  const text = `${semiSync.replica ? "Semi-sync" : "Async"}, lag ${lag}`;
  return { tone: seconds >= lagWarningSeconds ? "warn" : "ok", text, broken: false };
}
