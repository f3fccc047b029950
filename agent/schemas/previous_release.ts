/**
 * What agents and commands of the previous release must receive while a cluster is upgraded.
 * Nothing in this release reads it. Replace the contents after each release.
 */

/** The oldest release from which a cluster upgrades host by host. */
export const previousRelease = "0.9.0";

/** Without this list in a status, it advises an upgrade of that member. */
export const features = ["join", "read-only", "replace", "reseed", "rotate", "standby", "verify"];

/**
 * Added to Raft messages, by kind. Without `reducible`, its next leader does not lower the wait
 * count. Without `readOnly`, it refuses this node as the target of a read-only cluster's switchover.
 */
export const raftFields: Readonly<Record<string, object>> = {
  heartbeat: { reducible: true },
  heartbeatReply: { readOnly: true },
};
