/** The titles and labels for the agent's verdict on the cluster and its ratings of the members. */
import type { ClusterDocument } from "../agent/features/api/schemas.ts";
import type { Tone } from "./widgets.tsx";

export type Member = ClusterDocument["members"][number];

export interface Link {
  readonly tone: Tone;
  readonly text: string;
  readonly broken: boolean;
}

/** For a page that stays open while its agent is rolled back to an older version. */
const unrated = { level: "neutral", message: "Unknown" } as const;

const verdicts: Readonly<Record<ClusterDocument["verdict"]["name"], readonly [Tone, string]>> = {
  writes_open: ["ok", "Healthy"],
  read_only: ["warn", "Read-only"],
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
    members.some(({ health }) => health?.level === "bad");
  if (degraded) return { tone: "warn", title: "Writable, but needs attention", message };
  if (pause !== null) return { tone: "warn", title: "Writable, with failovers paused", message };
  return { tone, title, message };
}

export function describeMember(
  { primary }: ClusterDocument,
  { id, status, health = unrated }: Member,
): { role: string; state: string; tone: Tone } {
  const role = id === primary ? "Primary" : roleOf(status);
  return { role, state: health.message, tone: health.level };
}

function roleOf(status: Member["status"]): string {
  if (status === null) return "Member";
  if (status.role === "WITNESS") return "Witness";
  return status.cluster === null ? "Unmanaged" : "Replica";
}

export function describeLink({ replication: { level, message } = unrated }: Member): Link {
  return { tone: level, text: message, broken: level === "bad" || level === "neutral" };
}
