import assert from "node:assert/strict";
import { describeResult, run, succeeded } from "../../lib/process.ts";

const module = JSON.stringify(import.meta.resolve("./memory_lock.ts"));
const lockingProgram = `
  const locked = await (await import(${module})).lockProgram();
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
