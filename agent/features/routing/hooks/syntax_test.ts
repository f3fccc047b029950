import assert from "node:assert/strict";
import { parseConfig } from "../../../config/config.ts";
import { checkCommandSyntax } from "./syntax.ts";

Deno.test("a hook that depends on the working directory gets a warning", async () => {
  const warnings = async (command: string) => {
    const read = parseConfig(`[raft]\nleader-start-command = "${command}"`);
    assert.ok(read.kind === "config");
    return (await checkCommandSyntax(read.config)).warnings.join();
  };
  for (const command of ["./up.sh", "sudo hooks/up", "bash ../up.sh"]) {
    assert.match(await warnings(command), /^raft\.leader-start-command: .*relative path/, command);
  }
  for (const command of ["nop", "/opt/up", "cd /opt && ./up", "sudo ip a a 10.0.0.9/24 dev eth0"]) {
    assert.equal(await warnings(command), "", command);
  }
});
