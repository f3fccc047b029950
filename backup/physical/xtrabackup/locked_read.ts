/**
 * Makes the tool keep its lock while the changed tables are read, by suspending it. If the lock has
 * ended by then, a later write fails the comparison. `GlobalLock` limits how long clients wait.
 *
 * A long read continues while the tool copies the same files. A suspended tool extends the lock, and
 * does not follow the redo log, which InnoDB can overwrite under Percona Server's lock.
 */
import type { Clock } from "../../../lib/clock.ts";
import { messageOf } from "../../../lib/text.ts";
import { endsOtherEngines, startsOtherEngines, type TableLock, tableLockIn } from "./commands.ts";

interface LockedReadParts extends Pick<Clock, "after"> {
  readonly read: (lock: TableLock) => Promise<void>;
  readonly fail: (reason: string) => void;
}

const firstSuspensionMs = 1_000;

export function readUnderLock({ after, read, fail }: LockedReadParts) {
  let lock: TableLock | undefined;
  let reading: Promise<void> | undefined;
  let isReading = false;
  let suspension: Disposable | undefined;
  let cancelTimer = () => {};
  const resume = () => {
    cancelTimer();
    suspension?.[Symbol.dispose]();
    suspension = undefined;
  };
  return {
    /** Takes each line of the tool's output. */
    observe(line: string, suspend: () => Disposable): void {
      lock = tableLockIn(line) ?? lock;
      if (isReading && endsOtherEngines(line)) {
        cancelTimer();
        suspension ??= suspend();
      }
      if (lock === undefined || reading !== undefined || !startsOtherEngines(line)) return;
      isReading = true;
      suspension = suspend();
      cancelTimer = after(firstSuspensionMs, resume);
      reading = read(lock).catch((error) => fail(messageOf(error))).finally(() => {
        isReading = false;
        resume();
      });
    },
    finished: () => reading,
  };
}
