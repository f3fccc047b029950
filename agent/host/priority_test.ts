import assert from "node:assert/strict";
import { run } from "../../lib/process.ts";

const load = (path: string) => `await import(${JSON.stringify(new URL(path, import.meta.url))})`;
const program = `
  const { raisePriority } = ${load("./priority.ts")};
  const { run } = ${load("../../lib/process.ts")};
  raisePriority();
  const niceness = async (ownSession) =>
    Number((await run(["sh", "-c", "sleep 0.2; nice"], { deadlineMs: 30_000, ownSession })).stdoutTail);
  console.log(JSON.stringify({ short: await niceness(false), long: await niceness(true) }));
`;

Deno.test("the agent raises its priority if permitted, and long-running children do not inherit it", async () => {
  const { stdoutTail } = await run([Deno.execPath(), "eval", program], { deadlineMs: 60_000 });
  const seen = JSON.parse(stdoutTail);
  // Without the permission, the agent still runs.
  if (seen.short !== 0) assert.equal(seen.short, -10);
  assert.equal(seen.long, 0);
});
