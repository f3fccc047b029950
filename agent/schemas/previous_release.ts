/**
 * What agents and commands of the previous release must receive while a cluster is upgraded.
 * Replace the contents after each release.
 */
import type { RpcCall, RpcMethods } from "./rpc.ts";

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

/** The only envelope version that it accepts. With a later one, it refuses the call unread. */
export const commonEnvelope = 1;

/** Its API refuses to relay a call that has a version, because it does not know that parameter. */
export const relayRefusalStatus = 400;

/** It sends no version. Its agents differ from other programs by `from`, and its commands by `user`. */
export function impliedVersion({ from, user }: Pick<RpcCall, "from" | "user">): string | undefined {
  return from === null && user === undefined ? undefined : previousRelease;
}

/** The same for a call that the API relays, in which it always sends a deadline. */
export function impliedRelayVersion(
  call: { readonly deadlineMs?: number | undefined },
): string | undefined {
  return call.deadlineMs === undefined ? undefined : previousRelease;
}

/**
 * Its leader reports a refused backup as a failure, but waits without an alert while a member lists
 * one as running.
 */
export function withWaitingBackup(
  methods: RpcMethods,
  { startedAt, scheduler }: {
    readonly startedAt: string;
    /** The leader, if the cluster has a repository. */
    readonly scheduler: () => string | undefined;
  },
): RpcMethods {
  const waiting = {
    number: 999_999,
    kind: "repository-backup",
    state: "running",
    step: "waiting",
    word: "NONE",
    startedAt,
    endedAt: null,
    sentence: "Backups wait until all members run the same version of xenon",
    progress: null,
  };
  return {
    ...methods,
    async "jobs.list"(params, context) {
      const { jobs } = await methods["jobs.list"]?.(params, context) as { jobs: unknown[] };
      const waits = context.version === previousRelease && context.from === scheduler();
      return { jobs: waits ? [waiting, ...jobs] : jobs };
    },
  };
}

/** Its replication password for a radondb/xenon file without one. With TOML, it used none. */
export const defaultJsonPassword = "repl";

/** Its agents do not report certificates, so connections to their servers cannot be verified. */
export function reportsNoCertificate(errorName: string): boolean {
  return errorName === "methodNotFound";
}

/** Its `cluster follow` cannot decode the `copy.offer` of another site without these. */
export const offerFields = { dataBytes: 0 };
