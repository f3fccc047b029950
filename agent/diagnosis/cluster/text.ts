/** Text helpers for the cluster view, shared by the commands and the HTTP API. */
import { PRIORITY_MAX } from "../../../raft/election/priority.ts";
import type { Change } from "./changes.ts";
import { isTooOld, type StatusResult } from "./gather.ts";
import type { NodeStatus } from "../../schemas/status.ts";
import { formatDuration } from "../../../raft/model/reason_messages.ts";
import type { UpstreamStatus } from "../../schemas/standby.ts";
import { formatElapsed } from "../../../lib/units.ts";

export interface Line {
  /** The node or time that the line is about; empty for the whole cluster. */
  readonly node: string;
  readonly message: string;
  /** A command in the message, which must stay on one line. */
  readonly fix?: string;
}

export interface Section {
  readonly title: string;
  readonly lines: readonly Line[];
}

export function oneLine(text: string): string {
  return text.replace(/\s+/g, " ").trim();
}

/** Replaces control characters, including line breaks, with spaces. */
export function withoutControls(text: string): string {
  return text.replace(/\p{Cc}/gu, " ");
}

/** Ends each line with a newline. */
export function joinLines(lines: readonly string[]): string {
  return lines.map((line) => `${line}\n`).join("");
}

/** "a, b and c". */
export function listed(names: readonly string[], word: "and" | "or"): string {
  const last = names.at(-1) ?? "";
  return names.length < 2 ? last : `${names.slice(0, -1).join(", ")} ${word} ${last}`;
}

/** "2026-12-22 03:12:44Z". */
export function timeOf(iso: string): string {
  return iso.replace("T", " ").replace(/\.\d+Z$/, "Z");
}

/** A node's status message, or why there is none. */
export function statusMessage(node: StatusResult): string {
  if ("failed" in node) return (isTooOld(node) ? "" : "no status: ") + oneLine(node.failed.message);
  return oneLine(node.ok.message) || "no status message";
}

/** The write downtime of a failover; empty if it is unknown. */
export function downtimeOf({ downtime }: Change): string {
  if (downtime === null) return "";
  return `${downtime.atMost ? "at most " : ""}${formatElapsed(downtime.ms)}`;
}

/** One failover or switchover on one line. */
export function describeChange(change: Change): string {
  const { term, at, leader, cause, opened } = change;
  const what = opened ? "became the primary" : "was elected but did not become writable";
  const downtime = change.downtime === null ? "" : `. Write downtime: ${downtimeOf(change)}`;
  const why = oneLine(cause.message);
  return `${leader} ${what} in term ${term} at ${timeOf(at)}. Cause: ${why}${downtime}`;
}

/** The state of a server that does not accept connections. */
export function downOrStarting({ mysqld }: NodeStatus): string {
  if (mysqld.starting) return "starting";
  return mysqld.inaccessible ? "inaccessible to its agent" : "down";
}

export function formatLag(seconds: number | null): string {
  if (seconds === null) return "lag unknown";
  return `lag ${seconds < 120 ? `${seconds} s` : formatDuration(seconds * 1_000)}`;
}

/** Without the error, which may quote row values. */
export function describeUpstream({ cluster, addresses, channel }: UpstreamStatus): string {
  const source = channel?.source ?? addresses.join(", ");
  const name = cluster === null ? source : `cluster ${cluster.slice(0, 8)} (${source})`;
  if (channel === null) return name;
  const states = {
    replicating: `replicating, ${formatLag(channel.lagSeconds)}`,
    connecting: "connecting",
    failed: "REPLICATION HAS FAILED",
  };
  return `${name}: ${states[channel.state]}`;
}

/** What the verdict omits about the upstream, and the standby clusters of this one. */
export function standbyLines({ upstream, standbys = [] }: NodeStatus): readonly string[] {
  const { state, error, last } = upstream?.channel ?? {};
  return [
    ...upstream?.channel === null ? [`Standby of ${describeUpstream(upstream)}`] : [],
    // After a failure, a health warning has the error.
    ...error && state !== "failed" ? [`Upstream error: ${oneLine(error)}`] : [],
    ...last
      ? [`Last applied from the upstream: ${last.gtid}, committed ${timeOf(last.committedAt)}`]
      : [],
    ...standbys.map(({ cluster, seenAt }) =>
      `Standby cluster ${cluster.slice(0, 8)}: last contact ${timeOf(seenAt)}`
    ),
  ];
}

/** For `cluster status` and `doctor`. Empty without a repository. */
export function repositoryLines(status: NodeStatus | null): readonly string[] {
  if (status?.repository === undefined) return [];
  const { at, lagSeconds, lastBackupAt, lastDrill, unknown } = status.repository;
  if (unknown) return ['Last backup: unknown to this agent; see "xenon backup list"'];
  const age = (time: number) => `${formatDuration(Math.max(0, at - time))} ago`;
  const drill = lastDrill === null
    ? "none"
    : `${lastDrill.ok ? "passed" : "FAILED"} ${age(lastDrill.endedAt)}`;
  const lag = lagSeconds === null ? "unknown" : `${lagSeconds} s`;
  return [
    `Last backup: ${lastBackupAt === null ? "none" : age(lastBackupAt)}; ` +
    `archive lag: ${lag}; last restore drill: ${drill}`,
  ];
}

/** A suffix with the node's zone and, unless it is the default, its priority. */
export function describePolicy(
  { priority, zone }: Pick<NodeStatus, "priority" | "zone">,
): string {
  const parts = [
    ...priority === PRIORITY_MAX ? [] : [`with priority ${priority}`],
    ...zone === "" ? [] : [`in zone ${zone}`],
  ];
  return parts.length === 0 ? "" : `, ${parts.join(", ")}`;
}
