import assert from "node:assert/strict";
import { executablePath, selfCommand } from "./executable.ts";

Deno.test("a compiled xenon starts its own executable, without Deno's arguments", () => {
  const compiled = { standalone: true, execPath: () => "/opt/xenon" };
  assert.deepEqual(selfCommand(executablePath(compiled)), ["/opt/xenon"]);
});

Deno.test("xenon run from source starts main.ts", async () => {
  const [program = "", ...args] = selfCommand("");
  const { stdout } = await new Deno.Command(program, { args: [...args, "version"] }).output();
  assert.match(new TextDecoder().decode(stdout), /^xenon \d/);
});
