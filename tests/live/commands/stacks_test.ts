/** Stack traces with a real debugger. */
import assert from "node:assert/strict";
import { stackPrograms, takeStacks } from "../../../cmd/host/stacks.ts";
import { skippable, whyMissing } from "../../programs.ts";

Deno.test({
  ...skippable("gdb shows the stacks of a process", whyMissing("gdb")),
  async fn() {
    const child = new Deno.Command("sleep", { args: ["60"] }).spawn();
    try {
      const gdbOnly = stackPrograms.filter(({ name }) => name === "gdb");
      const stacks = await takeStacks(child.pid, gdbOnly);
      assert.equal(stacks.program, "gdb");
      assert.match(stacks.text, /#0/);
    } finally {
      child.kill("SIGKILL");
      await child.status;
    }
  },
});
