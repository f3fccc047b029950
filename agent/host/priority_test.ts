import assert from "node:assert/strict";
import { getPriority } from "node:os";
import { run } from "../../lib/process.ts";

const load = (path: string) => `await import(${JSON.stringify(new URL(path, import.meta.url))})`;
// Standard input is closed only after the priority has been reset.
const program = `
  const { raisePriority } = ${load("./priority.ts")};
  const { run } = ${load("../../lib/process.ts")};
  raisePriority();
  const niceness = async (ownSession) =>
    Number((await run(["sh", "-c", "cat; nice"], { deadlineMs: 30_000, ownSession, stdin: "" })).stdoutTail);
  console.log(JSON.stringify({ short: await niceness(false), long: await niceness(true) }));
`;

Deno.test("the agent raises its priority if permitted, and long-running children do not inherit it", async () => {
  const { stdoutTail } = await run([Deno.execPath(), "eval", program], { deadlineMs: 60_000 });
  const seen = JSON.parse(stdoutTail);
  // Without the permission, the agent still runs.
  const inherited = getPriority();
  if (seen.short !== inherited) assert.equal(seen.short, -10);
  assert.equal(seen.long, Math.max(0, seen.short));
});
