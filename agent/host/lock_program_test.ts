import assert from "node:assert/strict";
import { run } from "../../lib/process.ts";

const module = JSON.stringify(new URL("./lock_program.ts", import.meta.url));
const program = `
  (await import(${module})).lockProgram();
  console.log(/^VmLck:\\s*(\\d+)/m.exec(Deno.readTextFileSync("/proc/self/status"))[1]);
`;
const capIpcLock = 14n;

/** The capability counts only in the initial user namespace. */
function mayLockAll(): boolean {
  const effective = /^CapEff:\s*(\w+)/m.exec(Deno.readTextFileSync("/proc/self/status"))?.[1];
  const isInitial = /^\s*0\s+0\s+4294967295/.test(Deno.readTextFileSync("/proc/self/uid_map"));
  return isInitial && (BigInt(`0x${effective}`) >> capIpcLock & 1n) === 1n;
}

async function lockedBytes(prefix: readonly string[] = []): Promise<number> {
  const command = [...prefix, Deno.execPath(), "eval", program];
  const { stdoutTail, stderrTail } = await run(command, { deadlineMs: 60_000 });
  assert.match(stdoutTail, /^\d+\n$/, stderrTail);
  return 1_024 * Number(stdoutTail);
}

Deno.test("lockProgram() locks the whole runtime if permitted, and otherwise does not fail", async () => {
  const locked = await lockedBytes();
  const { size } = Deno.statSync(Deno.execPath());
  if (mayLockAll()) assert.ok(locked > 0.9 * size, `${locked} of ${size} bytes are locked`);
  else assert.equal(await lockedBytes(["sh", "-c", 'ulimit -l 0 && exec "$@"', "sh"]), 0);
});
