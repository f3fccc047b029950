/** The journal of one rebuild. Each phase is written to disk before it starts. */
import type { JobTask } from "../job/ports.ts";
import type { Phase, RebuildCheckpoint } from "./checkpoint.ts";

/** The backup states of radondb/xenon, shown in the status table. */
export type BusyState = "BACKUPING" | "APPLYLOGGING";

/**
 * Journals and the JSON field `step` use the step IDs of radondb/xenon: S1 and S3 check, S4 stops
 * MySQL, S8 moves the old data, S9 copies, S10 prepares and installs, S11 starts MySQL, and S16 to
 * S18 wait for replication.
 */
const applying: readonly string[] = ["S10", "S11", "S16"];

const phaseTexts: Readonly<Record<Phase, string>> = {
  checking: "checking",
  stopping: "stopping MySQL",
  movingAside: "moving the old data",
  copying: "copying data",
  placing: "installing the new data",
  starting: "starting MySQL",
  following: "catching up",
  undoing: "rolling back",
};

/**
 * Never NONE: the node is busy for the whole rebuild, so that no second rebuild starts elsewhere.
 */
export function busyStateOf(step: string): BusyState {
  return applying.includes(step) ? "APPLYLOGGING" : "BACKUPING";
}

/** Writes checkpoints, for rollback and for resuming after an agent restart. */
export class RebuildJournal {
  readonly #task: JobTask;
  #last: RebuildCheckpoint | null = null;

  constructor(task: JobTask) {
    this.#task = task;
  }

  /** The last checkpoint that this agent process wrote, if any. */
  get last(): RebuildCheckpoint | null {
    return this.#last;
  }

  /** Starts a phase; throws if the job was canceled. */
  enter(checkpoint: RebuildCheckpoint, phase: Phase, step: string): Promise<RebuildCheckpoint> {
    this.#task.signal.throwIfAborted();
    return this.write({ ...checkpoint, phase }, step);
  }

  async write(checkpoint: RebuildCheckpoint, step: string): Promise<RebuildCheckpoint> {
    const ours = checkpoint.phase === "checking" || checkpoint.phase === "following";
    const controlReason = ours
      ? null
      : `job ${this.#task.number} is rebuilding it (${phaseTexts[checkpoint.phase]})`;
    this.#last = checkpoint;
    await this.#task.save({ step, checkpoint, backupState: busyStateOf(step), controlReason });
    return checkpoint;
  }
}
