/** The properties of the bundle and its launchers that determine the resource use of every process. */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { v8Flags } from "./lab/checkout.ts";
import { skippable } from "./programs.ts";

const root = new URL("../", import.meta.url).pathname;

/** The build takes its libraries from there, and a checkout that only Deno has used lacks them. */
const missing = existsSync(`${root}node_modules/mysql2`)
  ? null
  : "there is no node_modules; run: npm ci";

Deno.test(
  skippable("the bundle has only characters that V8 stores in one byte", missing),
  async () => {
    const { success, stdout, stderr } = await new Deno.Command(Deno.execPath(), {
      args: ["bundle", "--quiet", "--node-modules-dir=manual", "--no-lock", "main.ts"],
      cwd: root,
    }).output();
    assert.ok(success, new TextDecoder().decode(stderr));
    // One other character costs 6 MB. The bundler escapes them in strings, but not in regular expressions.
    const lines = new TextDecoder().decode(stdout).split("\n");
    assert.deepEqual(lines.filter((line) => /[\u0100-\uffff]/.test(line)), []);
  },
);

Deno.test("the npm package has the same V8 flags as the other packages", () => {
  assert.ok(Deno.readTextFileSync(`${root}packaging/npm_bin.sh`).includes(`${v8Flags} `));
});
