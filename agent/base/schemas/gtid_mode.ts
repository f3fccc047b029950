/** What `xenon cluster add --enable-gtid` and the agents exchange. */
import * as v from "valibot";
import { gtidSteps } from "../../../mysql/plans/plan_gtid_mode.ts";

export const violationsSchema = v.object({
  /** Null if the server keeps no record that the agent can read. */
  violations: v.nullable(
    v.array(v.object({ kind: v.string(), count: v.number(), lastSeen: v.string() })),
  ),
});

/** The transactions without a GTID that are in progress. */
export const anonymousSchema = v.object({ count: v.number() });

export const gtidStepSchema = v.object({ step: v.picklist(gtidSteps), dryRun: v.boolean() });
