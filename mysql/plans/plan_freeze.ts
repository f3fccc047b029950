/**
 * Before voting, a replica stops its receiver, so that it can acknowledge nothing more, and only
 * then reads its GTID set. "done" means that the given facts were read with the receiver stopped.
 */

import type { ServerFacts } from "../facts/facts.ts";
import { done, type Plan, refuse } from "./plan.ts";
import { stopReceiver } from "./plan_apply.ts";

/** The remaining steps. A writable server must be fenced before it votes. */
export function freeze(facts: ServerFacts): Plan {
  if (!facts.superReadOnly || !facts.readOnly) {
    return refuse("super_read_only is OFF and must be ON before a vote: fence the server first");
  }
  if (facts.owned !== "" && facts.semiSyncSource.waitSessions > 0) {
    return refuse("commits still wait for acknowledgements: fence the server first");
  }
  return stopReceiver(facts) ?? done;
}
