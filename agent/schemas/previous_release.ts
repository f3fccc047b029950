/**
 * What agents and commands of the previous release must receive while a cluster is upgraded.
 * Replace the contents after each release.
 */
import { isRecord } from "../../lib/json.ts";
import type { RpcCall, RpcContext, RpcMethods } from "./rpc.ts";
import { pageOf } from "./runs.ts";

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

/**
 * Its agents have no runs. If this answer of one means that the work continues, returns the call
 * to make next. It refuses `mysql.work` between versions, which tells the operator to upgrade.
 */
export function previousPoll(
  { method, params }: { readonly method: string; readonly params: unknown },
  answer: unknown,
): { readonly method: string; readonly params: unknown } | null {
  if (method === "logs.find" && answer === null) return { method, params };
  if (method === "cluster.fetch" && !Array.isArray(answer)) {
    return { method: "cluster.fetched", params };
  }
  const isStarting = method === "mysql.start" && isRecord(answer) && "state" in answer;
  return isStarting ? { method: "mysql.work", params } : null;
}

const polledMax = 64;

/** Its callers start no runs, and poll until the result is not null. `methods` must serve runs. */
export function withPolling(methods: RpcMethods): RpcMethods {
  /** The ids of unfinished runs, by the name that the caller has for them. */
  const polled = new Map<string, string>();
  async function poll(name: string, method: string, params: unknown, context: RpcContext) {
    const run = polled.get(name);
    const answer =
      await (run === undefined
        ? methods[method]?.({ ...Object(params), run: true }, context)
        : methods["run.follow"]?.({ method, run, seen: Number.MAX_SAFE_INTEGER }, context));
    const page = pageOf(answer);
    if (page === null || page.end) {
      polled.delete(name);
      return page?.end?.result ?? answer;
    }
    const [oldest = ""] = polled.set(name, page.id).keys();
    if (polled.size > polledMax) polled.delete(oldest);
    return null;
  }
  const adapted = (name: string, call: RpcMethods[string]): RpcMethods => ({
    [name]: async (params, context) =>
      await (context.version === previousRelease ? call : methods[name])?.(params, context),
  });
  let fetched: unknown = [];
  return {
    ...methods,
    ...adapted(
      "logs.find",
      (params, context) => poll(`find ${Object(params).transfer}`, "logs.find", params, context),
    ),
    ...adapted("cluster.fetch", async (_, context) => {
      polled.delete("fetch");
      fetched = await poll("fetch", "cluster.fetch", {}, context);
      return {};
    }),
    "cluster.fetched": async (_, context) =>
      fetched ??= await poll("fetch", "cluster.fetch", {}, context),
    ...adapted("mysql.start", async (_, context) => {
      await methods["mysql.start"]?.({ run: true }, context);
      return { number: 1, state: "running", sentences: [] };
    }),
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

/** Its donor refuses `copy.offer` as busy with this reason after `limitMs`, and its caller asks again. */
export const offerPolling = {
  limitMs: 5_000,
  reason: "The donor loads the clone plugin after a long transaction that it is applying",
};
