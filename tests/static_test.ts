/** The formatter, the linters and the type checker. As tests, they run beside the other files. */
import assert from "node:assert/strict";
import { describeResult, run, succeeded } from "../lib/process.ts";
import { skippable, whyMissing } from "./programs.ts";
import { listFiles } from "./tidy_lists.ts";

const root = new URL("../", import.meta.url).pathname;
const deno = Deno.execPath();

Deno.test("all files are formatted", () => assertSucceeds(deno, "fmt", "--check"));

Deno.test("the linter finds no problem", () => assertSucceeds(deno, "lint"));

Deno.test("the dashboard's bundle is current", () =>
  assertSucceeds(deno, "run", "-A", "ui/build.ts", "--check"));

Deno.test("the library's bundle is current", () =>
  assertSucceeds(deno, "run", "-A", "packaging/library.ts", "--check"));

Deno.test({
  ...skippable("ShellCheck finds no problem", whyMissing("shellcheck")),
  fn: () => assertSucceeds("shellcheck", ...listFiles(root).filter(isShellScript)),
});

Deno.test("the sources and the examples in their comments type-check", () => {
  const sources = listFiles(root).filter((path) => /\.tsx?$/.test(path));
  return assertSucceeds(deno, "check", "--quiet", "--doc", ...sources);
});

function isShellScript(path: string): boolean {
  return path.endsWith(".sh") || /^#!.*\b(ba)?sh\b/.test(Deno.readTextFileSync(`${root}${path}`));
}

async function assertSucceeds(...command: readonly string[]): Promise<void> {
  const result = await run(command, {
    directory: root,
    deadlineMs: 1_500_000,
    stderrBytesMax: 1e6,
  });
  assert.ok(
    succeeded(result),
    `${describeResult(result)}\n${result.stdoutTail}${result.stderrTail}`,
  );
}
