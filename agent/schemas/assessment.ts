/** The names in the assessment of a cluster. */

/** These names appear in JSON output and must not change. */
export const verdictNames = [
  "no_cluster",
  "writes_open",
  "writes_wait",
  // The primary rejects writes on purpose.
  "read_only",
  // Elected, but its server is not writable yet.
  "leader_opening",
  // Only other members reach the leader, or its agent cannot connect to its server.
  "leader_silent",
  "majority_silent",
  // Enough voters are reachable, but none is elected.
  "leader_missing",
  "nobody_answers",
  // No primary is known, but a member whose version is too old may be one, or know one.
  "member_too_old",
] as const;

/** These names appear in the HTTP API. "neutral" is neither healthy nor a problem. */
export const ratingLevels = ["ok", "warn", "bad", "neutral"] as const;
