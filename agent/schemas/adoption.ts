/**
 * What the agent that runs `cluster add` asks of each node, and what the node records. Every step
 * can be repeated.
 */
import * as v from "valibot";
import { count, id, membersMax } from "./membership.ts";
import { gtidSteps } from "../../mysql/plans/plan_gtid_mode.ts";

const step = <Name extends string, Entries extends v.ObjectEntries>(name: Name, entries: Entries) =>
  v.object({ step: v.literal(name), ...entries });

export const stepSchema = v.variant("step", [
  /** On the primary, before the replicas. `servers` are the nodes that need a replication account. */
  step("primary", { k: count, servers: v.pipe(v.array(id), v.maxLength(membersMax)) }),
  /** On a replica. Without a source its replication is left as it is. */
  step("replica", {
    source: v.nullable(v.object({ host: id, port: count })),
    acknowledge: v.boolean(),
    /** Its stopped threads stay stopped once it is a member. */
    keepStopped: v.exactOptional(v.boolean()),
  }),
  /** On any node: the transactions that its server has and the primary lacks. */
  step("errant", { gtids: v.string() }),
  /** On a server that joins a primary with data, before it replicates from it. */
  step("uncompared", { empty: v.boolean() }),
  step("tables", {}),
  step("mark", { k: count, cluster: id }),
  /** On the primary, when every node has stored the member list. */
  step("lead", { k: count, cluster: id }),
  /** On every node, if the adoption does not finish. */
  step("restore", {}),
  /** On every node of a cluster that starts without a running primary. */
  step("fence", {}),
]);

export type AdoptionStep = v.InferOutput<typeof stepSchema>;

export const stepResultSchema = v.object({
  /** Step "tables": their number in each schema. */
  tables: v.optional(v.record(v.string(), count), {}),
  /** Step "replica": it had no source before the adoption, so nothing shows yet that it has the primary's data. */
  unverified: v.optional(v.boolean(), false),
});

// What an unfinished adoption changed on this server. It is in the state file, so that the next agent can undo it.

export const journalSchema = v.object({
  /** The primary's settings before the adoption; null if they are unchanged. */
  semiSync: v.nullable(v.object({
    enabled: v.boolean(),
    waitForCount: v.number(),
    timeoutMs: v.number(),
    waitNoReplica: v.boolean(),
    waitPoint: v.string(),
  })),
  /** The replication threads may be stopped, for a change of the source. */
  restarting: v.boolean(),
  /** The server had no source before the adoption. */
  unverified: v.boolean(),
});

export type AdoptionJournal = v.InferOutput<typeof journalSchema>;

export const emptyJournal: AdoptionJournal = {
  semiSync: null,
  restarting: false,
  unverified: false,
};

// What `xenon cluster add --enable-gtid` and the agents exchange.

export const violationsSchema = v.object({
  /** Null if the server keeps no record that the agent can read. */
  violations: v.nullable(
    v.array(v.object({ kind: v.string(), count: v.number(), lastSeen: v.string() })),
  ),
});

/** The transactions without a GTID that are in progress. */
export const anonymousSchema = v.object({ count: v.number() });

export const gtidStepSchema = v.object({ step: v.picklist(gtidSteps), dryRun: v.boolean() });
