/** One step of MySQL's procedure "Enabling GTID Transactions Online", on one server. */
import type { ReplicationState } from "../replication/state.ts";
import {
  keepAfterRestart,
  type ServerChange,
  sqlChange,
  type StartupFacts,
} from "./plan_startup.ts";

/** In the order in which a server passes through them. */
export const gtidModes = ["OFF", "OFF_PERMISSIVE", "ON_PERMISSIVE", "ON"] as const;
const consistencies = ["OFF", "WARN", "ON"] as const;
const consistencyOfStep = { warn: "WARN", enforce: "ON" } as const;

export const gtidSteps = ["warn", "enforce", "OFF_PERMISSIVE", "ON_PERMISSIVE", "ON"] as const;
export type GtidStep = typeof gtidSteps[number];

/**
 * A server that is already past the step is left alone, so an interrupted procedure can be
 * repeated.
 */
export function gtidStep(
  { state, startup }: { readonly state: ReplicationState; readonly startup: StartupFacts },
  step: GtidStep,
): readonly ServerChange[] {
  const isMode = step !== "warn" && step !== "enforce";
  const name = isMode ? "gtid_mode" : "enforce_gtid_consistency";
  const value = isMode ? step : consistencyOfStep[step];
  const order: readonly string[] = isMode ? gtidModes : consistencies;
  const ahead = order.indexOf(isMode ? state.gtidMode : state.enforceGtidConsistency) -
    order.indexOf(value);
  if (ahead > 0) return [];
  // The count of violations does not survive a restart either.
  const kept = step === "warn"
    ? []
    : keepAfterRestart(startup, { names: [name], value, fallback: "OFF" });
  return [
    ...ahead === 0 ? [] : [sqlChange(`SET GLOBAL ${name} = ${value}`)],
    // An operator edits an option file once, for the final value.
    ...kept.filter(({ kind }) => kind !== "manual" || value === "ON"),
  ];
}
