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

/** The runner passes --no-check. A plain `deno test` has just checked the tests and all that they import. */
const whyNotAgain = Deno.env.has("XENON_TEST_RUNNER")
  ? null
  : "deno test checks types itself; run: deno task check";

Deno.test(
  skippable("the sources and the examples in their comments type-check", whyNotAgain),
  () => {
    const sources = listFiles(root).filter((path) => /\.tsx?$/.test(path));
    return assertSucceeds(deno, "check", "--quiet", "--doc", ...sources);
  },
);

Deno.test("the library's exports are documented", async () => {
  // In a single run, a type that only another entry point exports would count as public.
  for (const path of ["mod.ts", "exports/api.ts", "exports/gtid.ts"]) {
    await assertSucceeds(deno, "doc", "--lint", path);
  }
});

Deno.test("deno install leaves deno.lock unchanged, and has no install script to warn about", async () => {
  await assertSucceeds(deno, "install", "--frozen", "--lockfile-only", "--cached-only");
  const { npm } = JSON.parse(Deno.readTextFileSync(`${root}deno.lock`));
  assert.deepEqual(Object.keys(npm).filter((name) => npm[name].scripts), []);
});

Deno.test("Deno and npm install the same version of each runtime dependency", () => {
  const read = (name: string) => JSON.parse(Deno.readTextFileSync(`${root}${name}`));
  const ofDeno = Object.keys(read("deno.lock").npm).map((name) => name.replace(/_.*/, ""));
  const { packages } = read("package-lock.json");
  // The optional packages are Deno itself, and the peers have only types.
  const ofNpm = Object.keys(packages)
    .filter((path) => path !== "" && !packages[path].optional && !packages[path].peer)
    .map((path) => `${path.replace(/.*node_modules\//, "")}@${packages[path].version}`);
  assert.deepEqual(ofNpm.filter((name) => !ofDeno.includes(name)), []);
});

function isShellScript(path: string): boolean {
  return path.endsWith(".sh") || /^#!.*\b(ba)?sh\b/.test(Deno.readTextFileSync(`${root}${path}`));
}

async function assertSucceeds(...command: readonly string[]): Promise<void> {
  const result = await run(command, {
    directory: root,
    // The runner gives these checks a low priority, so they may last as long as the whole suite.
    deadlineMs: 3_600_000,
    stderrBytesMax: 1e6,
  });
  assert.ok(
    succeeded(result),
    `${describeResult(result)}\n${result.stdoutTail}${result.stderrTail}`,
  );
}
