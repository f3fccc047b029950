import assert from "node:assert/strict";
import { type StackProgram, takeStacks } from "./stacks.ts";

function program(name: string, script: string): StackProgram {
  return { name, package: name, command: (pid) => ["sh", "-c", script, name, String(pid)] };
}

const absent: StackProgram = {
  name: "absent",
  package: "absent-package",
  command: () => ["/nonexistent/absent"],
};

Deno.test("takeStacks() uses and names the first program that works", async () => {
  const mute = program("mute", "echo no permission >&2");
  const able = program("able", 'echo "Thread 1 of $1"; echo "#0 main"');
  const stacks = await takeStacks(42, [absent, mute, able]);
  assert.deepEqual(stacks, { program: "able", pid: 42, text: "Thread 1 of 42\n#0 main\n" });
});

Deno.test("takeStacks() names the packages to install if no program is found", async () => {
  await assert.rejects(takeStacks(42, [absent]), /none of absent is installed/);
});

Deno.test("takeStacks() reports why a program failed", async () => {
  const denied = program("denied", "echo ptrace: Operation not permitted >&2; exit 1");
  await assert.rejects(
    takeStacks(42, [absent, denied]),
    /Cannot capture the stack traces of process 42: .*code 1.*ptrace: Operation not permitted/,
  );
});
