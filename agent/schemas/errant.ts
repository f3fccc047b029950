/** Parameters and answers of the `errant.*` methods. */
import * as v from "valibot";
import { errantClasses, scopes } from "../../mysql/errant/classify.ts";
import { parse } from "../../mysql/gtid.ts";
import { detailSchema } from "./errant_record.ts";

function isGtidSet(text: string): boolean {
  try {
    parse(text);
    return true;
  } catch {
    return false;
  }
}

export const gtids = v.pipe(v.string(), v.check(isGtidSet, "a GTID set is expected"));
const table = v.object({ schema: v.string(), name: v.string() });

/** `errant.report`, called on any node. With `gtids` it describes those instead, and stores nothing. */
export const reportParams = v.object({ gtids: v.optional(gtids) });
export const reportSchema = v.object({
  /** The primary lacks these. */
  errant: gtids,
  /** These block a switchover until the data is verified. */
  unverified: gtids,
  diverged: v.boolean(),
  /** All of the above, by class. */
  classes: v.array(v.object({ kind: v.picklist([...errantClasses, "unclassified"]), gtids })),
  tables: v.array(v.string()),
  scope: v.picklist(scopes),
  details: v.array(detailSchema),
});

export type Report = v.InferOutput<typeof reportSchema>;

/** `errant.commit`, called on the primary: commits some of `gtids` as empty transactions, and reports its GTIDs. */
export const commitParams = v.object({ gtids, node: v.string(), automatic: v.boolean() });
export const commitSchema = v.object({ executed: gtids, owned: gtids });

/** `errant.clear`, called on the replica. */
export const clearParams = v.object({ gtids, forced: v.boolean() });

/** `errant.tables`, called on the primary and the replica. */
export const tablesParams = v.object({ names: v.array(v.string()), all: v.boolean() });
export const tablesSchema = v.array(table);
