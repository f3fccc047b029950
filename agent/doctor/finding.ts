/** What a check of a host or a cluster says: a name for scripts, a sentence for people, and the fix. */

/**
 * error: the host cannot be a member, or the next failover fails. warning: it may, and something will go wrong
 * one day. note: it could be better. good: nothing to do.
 */
export const severities = ["error", "warning", "note", "good"] as const;
export type Severity = typeof severities[number];

/** Their names are an interface: scripts find them in JSON. A name is never given another meaning. */
export type FindingName =
  /** There is no configuration yet. */
  | "config_missing"
  /** An agent would not start with the configuration, or with a file that it names. */
  | "config_wrong"
  /** Something in the configuration has no effect, or may not be meant so. */
  | "config_doubtful"
  /** No MySQL answers where the configuration says. */
  | "server_silent"
  /** MySQL does not let the agent in. */
  | "agent_login_failed"
  /** A new login waits for the server's first word. */
  | "login_slow"
  /** A variable of MySQL: `about` has its name. */
  | "setting"
  /** Something else keeps the server from being a member: a privilege, a filter, another channel. */
  | "server_unfit"
  /** The agent's account lacks what a fence can do without at a cost. */
  | "privilege_missing"
  /** Other hosts cannot connect to the server. */
  | "server_unreachable"
  /** A half of semi-synchronous replication is not there to be loaded. */
  | "semi_sync_missing"
  /** The file system of the data directory, the logs, redo or undo is nearly full. */
  | "disk_nearly_full"
  /** Tables in which followers find a changed row only by reading all of them. */
  | "keyless_tables"
  /** Tables outside InnoDB: not crash-safe in replication, and not copied by clone. */
  | "unsafe_engines"
  /** What copies data is missing or does not fit the server. */
  | "copy_tool"
  /** The virtual address could not be taken. */
  | "virtual_address"
  /** Nobody keeps the clock of the host right. */
  | "clock_free"
  /** The agent cannot listen at its address. */
  | "agent_port"
  /** systemd would stop MySQL before the agent has handed over. */
  | "unit_order"
  /** systemd starts MySQL before the agent has looked at it. */
  | "unit_starts"
  /** A stop of MySQL's unit would not switch over first. */
  | "unit_stop"
  /** A rewind could not run after a crash of the primary. */
  | "rewind"
  /** The agent could not write where it must. */
  | "folder_closed"
  /** The host is in no cluster, so its agent changes nothing. */
  | "observing"
  /** Another program fails MySQL over or moves its virtual IP. */
  | "other_manager"
  /** The clocks of two members tell different times. */
  | "clocks_differ"
  /** Clients meet another value of this variable after a failover. */
  | "setting_differs"
  /** A member cannot reach the agent or the server of another one. */
  | "member_unreached"
  /** A copy could not go over ssh from one member to another. */
  | "copy_way"
  /** The agent of a member is older, and does not check its host. */
  | "agent_older";

export interface Finding {
  readonly severity: Severity;
  readonly name: FindingName;
  /** The variable, key, file or program that it is about; empty where the name says it. */
  readonly about: string;
  /** What is so, and what comes of it. */
  readonly sentence: string;
  /** What to write or to type; null where the sentence says it, or nothing is wrong. */
  readonly fix: string | null;
  /** The fix counts after the next start of MySQL. */
  readonly restart?: boolean;
}

/** Nothing to do. */
export function good(name: FindingName, sentence: string, about = ""): Finding {
  return { severity: "good", name, about, sentence, fix: null };
}

/** Worst first; equal ones stay in their order. */
export function bySeverity<T extends Pick<Finding, "severity">>(
  findings: readonly T[],
): readonly T[] {
  return findings.toSorted((one, other) =>
    severities.indexOf(one.severity) - severities.indexOf(other.severity)
  );
}
