/** Keeps a primary at the semi-sync and durability settings that its promotion verified. */

import type { ServerFacts } from "../facts/facts.ts";
import { durable, installSource, semiSync } from "./primary_settings.ts";
import { type Plan, refuse, run } from "./plan.ts";

/**
 * Restores k acknowledgements and durable commits. k = 0 turns semi-sync off, which confirms
 * waiting commits, so it must come from the stored membership. Null leaves semi-sync unchanged.
 */
export function reconcilePrimary(facts: ServerFacts, k: number | null): Plan {
  // A leader that never accepts client writes keeps read_only ON, but the agent still commits
  // there.
  if (facts.superReadOnly) {
    return refuse("super_read_only is ON, so the server is not the primary");
  }
  // Short timeouts: while semi-sync is off, commits are unprotected.
  const install = k === null || k === 0 ? [] : installSource(facts, "quick");
  return run(...install, ...(k === null ? [] : semiSync(facts, k)), ...durable(facts));
}

/** Whether commits are confirmed before k replicas have them. */
export function commitsWithoutAcks({ semiSyncSource }: ServerFacts, k: number | null): boolean {
  const { installed, enabled, status } = semiSyncSource;
  return k !== null && k > 0 && !(installed && enabled && status);
}
