/** The titles and labels for the agent's verdict on the cluster and its ratings of the members. */
import type { ClusterDocument } from "../agent/api/schemas.ts";
import type { Tone } from "./widgets.tsx";
import { memberName } from "./names.ts";

export type Member = ClusterDocument["members"][number];

export interface Link {
  readonly tone: Tone;
  readonly text: string;
  readonly broken: boolean;
}

/** A primary has no rating of its replication. */
const unrated = { level: "neutral", message: "Unknown" } as const;

const verdicts: Readonly<Record<ClusterDocument["verdict"]["name"], readonly [Tone, string]>> = {
  writes_open: ["ok", "Healthy"],
  read_only: ["warn", "Read-only"],
  no_cluster: ["neutral", "Not in a cluster"],
  writes_wait: ["bad", "Writes are blocked"],
  leader_opening: ["warn", "Promoting the new primary"],
  leader_silent: ["warn", "The primary is unreachable from this node"],
  majority_silent: ["bad", "No quorum"],
  leader_missing: ["bad", "No primary"],
  nobody_answers: ["bad", "No member responds"],
  member_too_old: ["warn", "A member must be upgraded"],
};

export function isServing({ verdict: { name } }: ClusterDocument): boolean {
  return name === "writes_open" || name === "read_only";
}

/** The banner. It is green only if no member, link or warning below it needs attention. */
export function bannerOf(
  cluster: ClusterDocument,
): { tone: Tone; title: string; lines: readonly string[] } {
  const { verdict: { name, message }, warnings, pause, upstream, tolerance } = cluster;
  const [tone, title] = verdicts[name];
  if (!isServing(cluster)) return { tone, title, lines: [message] };
  const access = name === "read_only" ? title : "Writable";
  const state = upstream ? "Standby" : access;
  const problems = cluster.members.flatMap(problemOf);
  // The leader counts a silent voter until a timeout, so the members' own ratings replace its count.
  const lines = problems.length === 0
    ? [message]
    : [message.replace(` ${tolerance?.message}.`, ""), ...problems];
  if (upstream?.replication.level === "bad") {
    return { tone: "bad", title: "Standby, not replicating", lines };
  }
  if (problems.length + warnings.length > 0 || upstream?.replication.level === "warn") {
    return { tone: "warn", title: `${state}, but needs attention`, lines };
  }
  if (pause !== null) return { tone: "warn", title: `${state}, with failovers paused`, lines };
  return upstream ? { tone: "ok", title: "Healthy standby", lines } : { tone, title, lines };
}

function problemOf({ id, health, replication }: Member): readonly string[] {
  const problems = [health, replication].flatMap((rating) =>
    rating?.level === "bad" || rating?.level === "warn" ? `${rating.message}.` : []
  );
  return problems.length === 0 ? [] : [`${memberName(id)}: ${problems.join(" ")}`];
}

export function describeMember(
  { primary }: ClusterDocument,
  { id, status, health }: Member,
): { role: string; state: string; tone: Tone } {
  const role = id === primary ? "Primary" : roleOf(status);
  return { role, state: health.message, tone: health.level };
}

function roleOf(status: Member["status"]): string {
  if (status === null) return "Member";
  if (status.role === "WITNESS") return "Witness";
  return status.cluster === null ? "Unmanaged" : "Replica";
}

/** Follows an address that no member reports. One that does not respond may have it. */
export function describeUnheld(
  { members }: { readonly members: readonly Pick<Member, "status">[] },
): string {
  return members.every(({ status }) => status !== null)
    ? " is not assigned"
    : " is on no host that responds";
}

export function describeLink(
  { replication: { level, message } = unrated }: Pick<Member, "replication">,
): Link {
  return { tone: level, text: message, broken: level === "bad" || level === "neutral" };
}
