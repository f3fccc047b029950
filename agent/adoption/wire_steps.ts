/** `adoption.step`: what the agent that runs `cluster add` asks of each node. Every step can be repeated. */
import * as v from "valibot";
import { count, id, membersMax } from "../rpc/wire_membership.ts";

export const stepMethod = "adoption.step";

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

/** The answer to the step "tables": their number in each schema. */
export const tablesSchema = v.object({ tables: v.record(v.string(), count) });

/** The answer to the step "replica". */
export const attachedSchema = v.object({
  /** It had no source before an adoption gave it one, so nothing shows yet that it has the primary's data. */
  unverified: v.boolean(),
});
