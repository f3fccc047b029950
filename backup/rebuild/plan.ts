import type { CopyMethodName } from "../copy_method.ts";
import type { Phase } from "./checkpoint.ts";

/** What a restarted agent does with an interrupted rebuild. */
export function afterRestart(phase: Phase): "nothing" | "rollBack" | "resume" {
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
      return "resume";
  }
}

/** What happens after a cancel or a failure; "none" means that rollback is impossible. */
export function rollbackPlan(phase: Phase): "nothing" | "rollBack" | "none" {
  if (phase === "checking") return "nothing";
  return phase === "following" ? "none" : "rollBack";
}
