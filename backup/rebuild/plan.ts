/**
 * The steps of a rebuild, for --dry-run, and the rules for rollback and resume. `rebuild.ts` runs
 * them. The step IDs are those of radondb/xenon; job journals and the JSON field `step` use them.
 */
import type { CopyMethodName } from "../copy_method.ts";
import type { Phase } from "./checkpoint.ts";

export const stepNames = [
  "S1",
  "S2",
  "S3",
  "S4",
  "S5",
  "S6",
  "S7",
  "S8",
  "S9",
  "S10",
  "S11",
  "S12",
  "S13",
  "S14",
  "S15",
  "S16",
  "S17",
  "S18",
  "end",
] as const;

export type StepName = typeof stepNames[number];

export interface Step {
  readonly name: StepName;
  readonly does: string;
  /** Why this rebuild skips the step; null if it does not. */
  readonly notNeeded: string | null;
  /** Deletes data irreversibly. Only the last step does, after the new server is verified. */
  readonly destructive: boolean;
  /** How a rollback undoes the step; null if there is nothing to undo or it cannot be undone. */
  readonly undo: string | null;
}

export interface PlanFacts {
  readonly method: CopyMethodName;
  readonly donor: string;
  /** The server is running. */
  readonly runs: boolean;
  /** Directories whose content is moved into the subdirectory `aside`; none on an empty host. */
  readonly oldData: readonly string[];
  readonly aside: string;
  /** The method has a prepare phase, such as applying the redo log. */
  readonly prepares: boolean;
  /** The node is a cluster member. */
  readonly member: boolean;
  readonly keepOld: boolean;
}

/** All steps in order, including skipped ones. */
export function rebuildPlan(facts: PlanFacts): readonly Step[] {
  const { donor, method } = facts;
  const stopped = facts.runs ? null : "MySQL is not running";
  const empty = facts.oldData.length === 0 ? "there is no old data" : null;
  const alone = facts.member ? null : "this node is not in a cluster yet";
  const asides = facts.oldData.map((directory) => `${directory}/${facts.aside}`).join(", ");
  return [
    step("S1", "find the primary"),
    step("S2", `select the donor: ${donor}`),
    step("S3", "run the preflight checks"),
    step("S4", "make this node a learner", { undo: "make it a voter again" }),
    step("S5", "pause automatic restarts of MySQL", { undo: "resume them" }),
    step("S6", "stop MySQL", { notNeeded: stopped, undo: "start MySQL" }),
    step("S7", "wait for the donor to catch up"),
    step("S8", `move the old data to ${asides}`, { notNeeded: empty, undo: "move it back" }),
    step("S9", `copy the data from ${donor} with ${method}`, { undo: "remove the new data" }),
    step("S10", "prepare and install the new data", { undo: "remove it" }),
    step("S11", "start MySQL", { undo: "stop it" }),
    step("S12", "wait until MySQL accepts connections"),
    step("S13", "verify that the new data has the primary's transactions"),
    step("S14", "reset the replication settings copied from the donor"),
    step("S15", "set gtid_purged", {
      notNeeded: facts.prepares ? null : "a clone includes its GTID set",
    }),
    step("S16", "return control of MySQL to the agent"),
    step("S17", "wait for replication to start", { notNeeded: alone }),
    step("S18", "wait for the replica to catch up", { notNeeded: alone }),
    step("end", facts.keepOld ? "keep the old data" : "remove the old data", {
      notNeeded: empty,
      destructive: !facts.keepOld,
    }),
  ];
}

function step(name: StepName, does: string, more: Partial<Step> = {}): Step {
  return { name, does, notNeeded: null, destructive: false, undo: null, ...more };
}

/** What a restarted agent does with an interrupted rebuild. */
export function afterRestart(phase: Phase): "nothing" | "rollBack" | "goOn" {
  switch (phase) {
    case "checking":
      return "nothing";
    // A partial copy cannot be resumed. The old data is complete and can serve again immediately.
    case "stopping":
    case "movingAside":
    case "copying":
    // Some of the new files may already be gone.
    case "undoing":
      return "rollBack";
    case "placing":
    case "starting":
    case "following":
      return "goOn";
  }
}

/** What happens after a cancel or a failure; "none" means that rollback is impossible. */
export function rollbackPlan(phase: Phase): "nothing" | "rollBack" | "none" {
  if (phase === "checking") return "nothing";
  return phase === "following" ? "none" : "rollBack";
}
