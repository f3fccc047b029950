import assert from "node:assert/strict";
import { readUnderLock } from "./locked_read.ts";

Deno.test("the tool copies during a long read, but keeps its lock until the end", async () => {
  const cases = {
    "start done end": [true, false, false],
    "start timer end done": [true, false, true, false],
    "start end timer done": [true, true, true, false],
  };
  for (const [order, expected] of Object.entries(cases)) {
    const read = Promise.withResolvers<void>();
    let timer = () => {};
    let isSuspended = false;
    const suspend = () => {
      isSuspended = true;
      return { [Symbol.dispose]: () => isSuspended = false };
    };
    const locked = readUnderLock({
      after(_, call) {
        timer = call;
        return () => timer = () => {};
      },
      read: () => read.promise,
      fail: assert.fail,
    });
    const events: Readonly<Record<string, () => unknown>> = {
      start: () => locked.observe("Starting to backup non-InnoDB tables and files", suspend),
      end: () => locked.observe("Finished backing up non-InnoDB tables and files", suspend),
      timer: () => timer(),
      done() {
        read.resolve();
        return locked.finished();
      },
    };
    locked.observe("Executing LOCK TABLES FOR BACKUP...", suspend);
    const states = [];
    for (const name of order.split(" ")) {
      await events[name]!();
      states.push(isSuspended);
    }
    assert.deepEqual(states, expected, order);
  }
});
