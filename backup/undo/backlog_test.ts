import assert from "node:assert/strict";
import { bytesBetween, LargeBacklog, whenCaughtUp } from "./backlog.ts";

/** Returns the megabytes of each read, each attempt, and the error. The first `failures` attempts fail. */
async function run(megabytes: number[], failures = 0): Promise<string> {
  const events: unknown[] = [];
  const read = () => {
    events.push(megabytes[0] ?? 0);
    return Promise.resolve((megabytes.shift() ?? 0) * 2 ** 20);
  };
  await whenCaughtUp(read, () => {
    events.push("lock");
    return failures-- > 0 ? Promise.reject(new LargeBacklog()) : Promise.resolve();
  }).catch(({ message }) => events.push(message));
  return events.join(" ");
}

Deno.test("rows are locked only after a short read, also in a further attempt", async () => {
  assert.equal(await run([9, 900, 90, 1, 50, 2], 1), "9 900 90 1 lock 50 2 lock");
});

Deno.test("a backlog that does not shrink stops the undo", async () => {
  assert.match(await run([9, 10, 11, 12, 13]), /^9 10 11 12 the primary writes/);
  assert.match(await run([], Infinity), /^(0 lock ){20}the primary writes/);
});

Deno.test("a backlog includes the files between its ends", () => {
  const files = [1, 2, 3, 4].map((number) => ({ file: `log.00000${number}`, offset: 100 }));
  const from = { file: "log.000002", offset: 30 };
  assert.equal(bytesBetween(from, { file: "log.000004", offset: 5 }, files), 175);
  assert.equal(bytesBetween(from, { ...from, offset: 35 }, []), 5);
});
