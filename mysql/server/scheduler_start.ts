/**
 * mysqld starts its event scheduler before super_read_only takes effect, so an enabled event could write
 * on a replica or a former primary. A member therefore starts without the scheduler, and the agent starts
 * it afterwards; see `DeferredScheduler`. Pure.
 */
import { has } from "../capabilities.ts";
import type { Version } from "../version.ts";
import { type Persisted, switchOf } from "./next_start.ts";
import type { ReadFiles } from "./option_files.ts";

/** It means OFF to mysqld. Its own name keeps the operator's value of event_scheduler readable. */
export const deferralOption = "disable-event-scheduler";

/** With the prefix it comes after event_scheduler in xenon's option file, which is sorted. */
export const deferralLine = { name: "loose_disable_event_scheduler", value: "ON" } as const;

/** Whether the operator's options turn the scheduler on. OFF and DISABLED need no deferral. */
export function startsScheduler(
  { options, required }: Pick<ReadFiles, "options" | "required">,
  version: Version,
): boolean {
  // Without the prefix "loose", the line is the operator's.
  const own = new Map(
    [...options].filter(([name]) => name !== deferralOption || required.has(name)),
  );
  return switchOf(own, ["event_scheduler"]) ?? has(version, "event_scheduler is ON by default");
}

/**
 * Whether a persisted event_scheduler = ON is applied before super_read_only, and would come after it if
 * it were persisted again now. MySQL applies them in the order of their timestamps.
 */
export function schedulerPrecedesReadOnly(persisted: Persisted, nowMs: number): boolean {
  const scheduler = persisted.get("event_scheduler");
  const readOnlyAt = persisted.get("super_read_only")?.at ?? 0;
  return scheduler?.value === "ON" && scheduler.at < readOnlyAt && readOnlyAt < nowMs * 1000;
}
