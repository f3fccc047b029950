import assert from "node:assert/strict";
import { getPriority } from "node:os";
import { describeResult, run, succeeded } from "../../../lib/process.ts";

const load = (path: string) => `await import(${JSON.stringify(new URL(path, import.meta.url))})`;
// Standard input is closed only after the priority has been reset.
const program = `
  const { raisePriority } = ${load("./priority.ts")};
  const { run } = ${load("../../../lib/process.ts")};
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

const lockingProgram = `
  const locked = await (${load("./priority.ts")}).lockProgram();
  const [, kB] = /^VmLck:\\s*(\\d+)/m.exec(Deno.readTextFileSync("/proc/self/status"));
  console.log(JSON.stringify({ locked, bytes: 1024 * kB }));
`;
const capIpcLock = 14n;

/** The capability counts only in the initial user namespace. */
function mayLockAll(): boolean {
  const effective = /^CapEff:\s*(\w+)/m.exec(Deno.readTextFileSync("/proc/self/status"))?.[1];
  const isInitial = /^\s*0\s+0\s+4294967295/.test(Deno.readTextFileSync("/proc/self/uid_map"));
  return isInitial && (BigInt(`0x${effective}`) >> capIpcLock & 1n) === 1n;
}

Deno.test("lockProgram() locks the whole runtime if permitted, and reports if it is not", async () => {
  const zeroLimit = ["sh", "-c", 'ulimit -l 0 && exec "$@"', "sh"];
  const result = await run([...zeroLimit, Deno.execPath(), "eval", lockingProgram], {
    deadlineMs: 60_000,
  });
  assert.ok(succeeded(result), describeResult(result));
  const { locked, bytes } = JSON.parse(result.stdoutTail);
  const { size } = Deno.statSync(Deno.execPath());
  assert.equal(locked, mayLockAll());
  assert.ok(locked ? bytes > 0.9 * size : bytes === 0, `${bytes} of ${size} bytes are locked`);
});
