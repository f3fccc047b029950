/**
 * The settings that a primary must have, as statements for those that differ. A promotion applies
 * them before the server becomes writable, and reconciliation restores them afterwards.
 */
import { dialectOfFacts, type ServerFacts } from "../facts/facts.ts";
import { type Deadline, type Plan, refuse, run, type Statement, statement } from "./plan.ts";
import { plural } from "../../lib/text.ts";
import { corrections } from "../variables/corrections.ts";
import { installPlugin } from "./statements.ts";

/** 49 days, effectively infinite. The largest value that every version accepts. */
export const semiSyncTimeoutMs = 4_294_967_295;

/** Installs the semi-sync source plugin if it is missing. super_read_only must be off. */
export function installSource(facts: ServerFacts, deadline: Deadline): readonly Statement[] {
  if (facts.semiSyncSource.installed) return [];
  return [installPlugin(dialectOfFacts(facts).semiSyncSource, deadline)];
}

/** Releases all waiting commits, and briefly stalls the server; see `OwnStalls`. */
export function sourceOff(facts: ServerFacts): Statement {
  const sql = `SET GLOBAL ${dialectOfFacts(facts).semiSyncSource.enabled} = OFF`;
  return statement(sql, "turn source semi-sync off", { deadline: "thread", stalls: true });
}

/**
 * The semi-sync settings that differ, with `enabled` last. k = 0 turns semi-sync off, since the
 * server would treat a count of 0 as 1. A newly installed plugin may take other values from my.cnf,
 * so all are set.
 */
export function semiSync(facts: ServerFacts, k: number): readonly Statement[] {
  const names = dialectOfFacts(facts).semiSyncSource;
  const current = facts.semiSyncSource;
  const set = (name: string, value: string | number, what: string) =>
    statement(`SET GLOBAL ${name} = ${value}`, what);
  if (k === 0) {
    return current.enabled ? [sourceOff(facts)] : [];
  }
  const statements: Statement[] = [];
  if (!current.installed || current.timeoutMs !== semiSyncTimeoutMs) {
    statements.push(set(names.timeout, semiSyncTimeoutMs, "remove the semi-sync timeout"));
  }
  // Semi-sync is enabled but has fallen back to asynchronous. Toggling wait_no_replica reactivates
  // it at once. Toggling `enabled` would release commits that began to wait since the poll.
  const fellBack = current.enabled && !current.status;
  if (fellBack && current.waitNoReplica) {
    statements.push(set(names.waitNoReplica, "OFF", "reactivate semi-sync"));
  }
  if (!current.installed || !current.waitNoReplica || fellBack) {
    statements.push(
      set(names.waitNoReplica, "ON", "make commits wait even if no replica is connected"),
    );
  }
  if (!current.installed || current.waitPoint !== "AFTER_SYNC") {
    statements.push(
      set(names.waitPoint, "'AFTER_SYNC'", "set the semi-sync wait point to AFTER_SYNC"),
    );
  }
  const count = k + (current.outsiders?.surplus ?? 0);
  if (!current.installed || current.waitForCount !== count) {
    statements.push(
      set(names.waitCount, count, `require ${plural(count, "acknowledgement")} per commit`),
    );
  }
  if (!current.enabled) {
    statements.push(set(names.enabled, "ON", "turn source semi-sync on"));
  }
  return statements;
}

/** Lowers the count, which releases the commits that have k acknowledgements. It never enables semi-sync. */
export function lowerCount(facts: ServerFacts, k: number): readonly Statement[] {
  return facts.semiSyncSource.enabled ? semiSync(facts, k) : [];
}

/**
 * Restores k acknowledgements and durable commits. k = 0 turns semi-sync off, which confirms
 * waiting commits, so it must come from the stored membership. Null leaves semi-sync unchanged.
 * `readOnly` means that the cluster is read-only.
 */
export function reconcilePrimary(facts: ServerFacts, k: number | null, readOnly = false): Plan {
  // A leader that never accepts client writes keeps read_only ON, but the agent still commits
  // there.
  if (facts.superReadOnly && !readOnly) {
    return refuse("super_read_only is ON, so the server is not the primary");
  }
  // Short timeouts: while semi-sync is off, commits are unprotected.
  const install = k === null || k === 0 ? [] : installSource(facts, "quick");
  return run(
    ...install,
    ...(k === null ? [] : semiSync(facts, k)),
    ...corrections(facts, "primary"),
  );
}

/** Whether commits are confirmed before k replicas have them. */
export function commitsWithoutAcks({ semiSyncSource }: ServerFacts, k: number | null): boolean {
  const { installed, enabled, status } = semiSyncSource;
  return k !== null && k > 0 && !(installed && enabled && status);
}
