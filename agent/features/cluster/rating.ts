/** Rates the health of each member, for the commands, the HTTP API and the dashboard. */
import { formatDuration } from "../../../raft/reason_messages.ts";
import { unhealthy } from "./conditions.ts";
import type { ClusterView, StatusResult } from "./gather.ts";
import { assessCluster } from "./verdict.ts";

/** These names appear in the HTTP API. "neutral" is neither healthy nor a problem. */
export const ratingLevels = ["ok", "warn", "bad", "neutral"] as const;

export interface Rating {
  readonly level: typeof ratingLevels[number];
  /** A few words, such as "MySQL is down". */
  readonly message: string;
}

const lagWarningSeconds = 10;

/** Names the most serious problem of a member, or else its state. */
export function rateMember(seen: ClusterView, node: StatusResult): Rating {
  const { view } = seen;
  if ("failed" in node || view === null) return rating("bad", "Agent unreachable");
  const { role, mysql, cluster, backup, errant, troubles } = node.ok;
  // Without a leader, no member is expected to replicate.
  const detached = view.role === "LEADER" && unhealthy(node, view) !== null;
  const level = detached || troubles.length > 0 ? "warn" : "ok";
  if (role === "WITNESS") return rating(level, "Running");
  if (mysql.state !== "ALIVE") {
    return backup.state === "NONE" ? rating("bad", "MySQL is down") : rating("warn", "Job running");
  }
  const writable = mysql.option === "READWRITE";
  if (cluster === null) {
    return rating(level === "ok" ? "neutral" : level, writable ? "Writable" : "Read-only");
  }
  if (view.role === "LEADER" && node.id === view.id) {
    if (assessCluster(seen).name === "writes_wait") return rating("bad", "Commits are blocked");
    if (view.readOnlyPrimary) return rating(level, "Read-only");
    return writable ? rating(level, "Writable") : rating("warn", "Not writable yet");
  }
  if (writable) return rating("bad", "Writable, but not the primary");
  if (role === "INVALID") return rating("bad", "Needs a rebuild");
  if (role === "CANDIDATE") return rating("warn", "Running for election");
  if (errant !== "") return rating("warn", "Errant transactions");
  return rating(level, role === "FOLLOWER" ? "Read-only" : "Read-only, no vote");
}

export function needsAttention({ level }: Rating): boolean {
  return level === "warn" || level === "bad";
}

/** Rates a replica's connection to the primary. With "ok" and "warn", both threads run. */
export function rateReplication({ view }: ClusterView, node: StatusResult): Rating {
  if ("failed" in node) return rating("neutral", "Replication unknown");
  const { state, receiverRunning, applierRunning, secondsBehind, semiSync } = node.ok.mysql;
  if (state !== "ALIVE" || view?.role !== "LEADER") return rating("bad", "Not replicating");
  if (!receiverRunning) return rating("bad", "Receiver stopped");
  if (!applierRunning) return rating("bad", "Applier stopped");
  const mode = semiSync.replica ? "Semi-sync" : "Async";
  if (secondsBehind === "") return rating("ok", `${mode}, lag unknown`);
  const seconds = Number(secondsBehind);
  const lag = seconds < 120 ? `${seconds} s` : formatDuration(seconds * 1_000);
  return rating(seconds >= lagWarningSeconds ? "warn" : "ok", `${mode}, lag ${lag}`);
}

function rating(level: Rating["level"], message: string): Rating {
  return { level, message };
}
