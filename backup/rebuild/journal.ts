/** The journal of one rebuild: each phase is on disk before anything of it happens. */
import type { Phase, RebuildCheckpoint } from "./checkpoint.ts";
import type { Task } from "../ports.ts";

/** The original's words for what a node does with a copy. */
export type BusyState = "BACKUPING" | "APPLYLOGGING";

const applying: readonly string[] = ["S10", "S11", "S16"];

/** Never NONE: a node is busy from its first check to its end, so that no other one is rebuilt meanwhile. */
export function busyStateOf(step: string): BusyState {
  return applying.includes(step) ? "APPLYLOGGING" : "BACKUPING";
}

/** Remembers for the next agent, and for whoever undoes. */
export class RebuildJournal {
  readonly #task: Task;
  #last: RebuildCheckpoint | null = null;

  constructor(task: Task) {
    this.#task = task;
  }

  /** What was written last by this agent; null while it has written nothing. */
  get last(): RebuildCheckpoint | null {
    return this.#last;
  }

  /** Begins a phase, unless the job is no longer wanted. */
  enter(memo: RebuildCheckpoint, phase: Phase, step: string): Promise<RebuildCheckpoint> {
    this.#task.signal.throwIfAborted();
    return this.write({ ...memo, phase }, step);
  }

  async write(memo: RebuildCheckpoint, step: string): Promise<RebuildCheckpoint> {
    const ours = memo.phase === "checking" || memo.phase === "following";
    const apart = ours ? null : `job ${this.#task.number} rebuilds it (${step})`;
    this.#last = memo;
    await this.#task.remember({ step, memo, word: busyStateOf(step), apart });
    return memo;
  }
}
