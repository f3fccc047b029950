/** The tasks of deno.json. */
import assert from "node:assert/strict";
import { exitCodes } from "../cmd/exit.ts";
import config from "../deno.json" with { type: "json" };
import { TemporaryDirectory } from "./live/support/lab.ts";

const root = new URL("../", import.meta.url).pathname;

Deno.test("every task but xenon runs the make target of its name", () => {
  const makefile = Deno.readTextFileSync(`${root}Makefile`);
  for (const [name, { command }] of Object.entries(config.tasks)) {
    if (name === "xenon") continue;
    assert.equal(command, `make ${name}`);
    assert.match(makefile, new RegExp(`^${name}:`, "m"));
  }
});

Deno.test("the xenon task keeps the caller's directory, the arguments and the exit code", async () => {
  using directory = new TemporaryDirectory();
  const name = "a 'b' $HOME *.toml";
  Deno.writeTextFileSync(`${directory.path}/${name}`, "[unclosed");
  const xenon = (...args: readonly string[]) => {
    const task = [Deno.execPath(), "task", "--config", `${root}deno.json`, "xenon", ...args];
    // Deno keeps an inherited INIT_CWD, which is set if this test itself runs in a task.
    return new Deno.Command("env", { args: ["-u", "INIT_CWD", ...task], cwd: directory.path })
      .output();
  };
  const { stderr } = await xenon("status", "--config", name);
  const errors = new TextDecoder().decode(stderr);
  assert.ok(errors.includes(`${directory.path}/${name}:1:`), errors);
  assert.equal((await xenon("--unknown")).code, exitCodes.usage);
  assert.equal((await xenon("version")).code, 0);
});
