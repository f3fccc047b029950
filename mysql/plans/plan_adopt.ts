/**
 * Turns semi-sync on for a primary that is serving clients. Until the replicas are proven to acknowledge, a commit
 * waits for a short timeout at most, and the server then falls back to asynchronous replication.
 */
import { dialectOfFacts, type SemiSyncSourceFacts, type ServerFacts } from "../facts/facts.ts";
import { installSource, sourceOff } from "./primary_settings.ts";
import { type Plan, run, type Statement, statement } from "./plan.ts";
import { applyReceived, planStopReceiver } from "./plan_apply.ts";
import { threadStatement } from "./statements.ts";
import { corrections } from "../variables/corrections.ts";

/** The longest that a commit waits for a replica during an adoption, unless it has waited before. */
export const shortTimeoutMs = 100;
/** Outlasts the restart of a receiver, and still ends a stall if the replica's agent fails in it. */
export const longTimeoutMs = 3_000;

/** A primary whose commits already wait for `k` replicas keeps that protection during the adoption. */
export function adoptionTimeoutMs(
  source: Pick<SemiSyncSourceFacts, "status" | "clients" | "timeoutMs"> | null,
  k: number,
): number {
  if (!source?.status || source.clients < k) return shortTimeoutMs;
  return Math.max(shortTimeoutMs, Math.min(source.timeoutMs, longTimeoutMs));
}

/** The settings of the source plugin that an adoption changes, and restores if it fails. */
export type SemiSyncSettings = Pick<
  SemiSyncSourceFacts,
  "enabled" | "waitForCount" | "timeoutMs" | "waitNoReplica" | "waitPoint"
>;

export function semiSyncSettingsOf({ semiSyncSource }: ServerFacts): SemiSyncSettings {
  const { enabled, waitForCount, timeoutMs, waitNoReplica, waitPoint } = semiSyncSource;
  return { enabled, waitForCount, timeoutMs, waitNoReplica, waitPoint };
}

/** Statements for the settings that differ: the timeout first, `enabled` last. */
export function setSemiSync(
  facts: ServerFacts,
  wanted: Partial<SemiSyncSettings>,
): readonly Statement[] {
  const names = dialectOfFacts(facts).semiSyncSource;
  const current = facts.semiSyncSource;
  if (!current.installed) return [];
  const goal = { ...current, ...wanted };
  const set = (name: string, value: string | number) =>
    statement(`SET GLOBAL ${name} = ${value}`, `set ${name} to ${value}`);
  const statements: Statement[] = [];
  if (goal.timeoutMs !== current.timeoutMs) statements.push(set(names.timeout, goal.timeoutMs));
  if (goal.waitNoReplica !== current.waitNoReplica) {
    statements.push(set(names.waitNoReplica, goal.waitNoReplica ? "ON" : "OFF"));
  }
  if (goal.waitPoint !== current.waitPoint) {
    const point = goal.waitPoint === "AFTER_COMMIT" ? "'AFTER_COMMIT'" : "'AFTER_SYNC'";
    statements.push(set(names.waitPoint, point));
  }
  if (goal.waitForCount !== current.waitForCount) {
    statements.push(set(names.waitCount, goal.waitForCount));
  }
  if (goal.enabled !== current.enabled) {
    statements.push(goal.enabled ? set(names.enabled, "ON") : sourceOff(facts));
  }
  return statements;
}

/** Limits how long the restarts of the replicas' receivers can stall a commit. */
export function tolerateRestarts(facts: ServerFacts, k: number): Plan {
  if (k === 0) return run(...setSemiSync(facts, { enabled: false }));
  if (facts.semiSyncSource.installed) {
    return run(...setSemiSync(facts, { timeoutMs: adoptionTimeoutMs(facts.semiSyncSource, k) }));
  }
  // An option file can enable the plugin as it is loaded, before any replica acknowledges.
  const { timeout, enabled } = dialectOfFacts(facts).semiSyncSource;
  return run(
    ...installSource(facts, "thread"),
    statement(`SET GLOBAL ${timeout} = ${shortTimeoutMs}`, "limit the semi-sync timeout"),
    statement(`SET GLOBAL ${enabled} = OFF`, "keep semi-sync off", { deadline: "thread" }),
  );
}

/** Stops the primary's own channel, such as the reverse direction of a pair, after applying what it received. */
export function stopOwnChannel(facts: ServerFacts): Plan {
  const stop = threadStatement(facts, "stopReplica", "stop the primary's own applier");
  return planStopReceiver(facts) ?? applyReceived(facts) ??
    (facts.replication?.applier === "running" ? run(stop) : run());
}

/** Semi-sync for `k` replicas with a limited timeout, and durable commits. */
export function enableSemiSync(facts: ServerFacts, k: number): readonly Statement[] {
  const wanted = {
    enabled: true,
    waitForCount: k,
    timeoutMs: adoptionTimeoutMs(facts.semiSyncSource, k),
    waitNoReplica: true,
    waitPoint: "AFTER_SYNC",
  };
  return [
    ...corrections(facts, "primary"),
    ...setSemiSync(facts, k === 0 ? { enabled: false } : wanted),
  ];
}
