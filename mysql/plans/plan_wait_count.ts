/** What an open leader is held to while it serves: the settings that its promotion verified. */

import type { ServerFacts } from "../facts/facts.ts";
import { durable, installSource, semiSync } from "./primary_settings.ts";
import { type Plan, refuse, run } from "./plan.ts";

/**
 * Brings an open leader back to k acknowledgements and to durable commits. k = 0 switches semi-sync off,
 * which tells commits that wait "committed": only where the stored membership says so. Null leaves
 * semi-sync as it is.
 */
export function reconcilePrimary(facts: ServerFacts, k: number | null): Plan {
  // A leader that never takes writes keeps read_only ON, and commits itself all the same.
  if (facts.superReadOnly) {
    return refuse("the server is closed: only a leader arranges its settings");
  }
  // Each statement has little time: without acknowledgements every moment counts.
  const install = k === null || k === 0 ? [] : installSource(facts, "quick");
  return run(...install, ...(k === null ? [] : semiSync(facts, k)), ...durable(facts));
}

/** Are commits confirmed here before k others have them? */
export function commitsWithoutAcks({ semiSyncSource }: ServerFacts, k: number | null): boolean {
  const { installed, enabled, status } = semiSyncSource;
  return k !== null && k > 0 && !(installed && enabled && status);
}
