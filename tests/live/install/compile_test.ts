/**
 * Tests the failures of `make compile`. A successful build needs Deno's base binary (denort), which
 * these tests never download: DENORT_BIN always points at a local path.
 */
import assert from "node:assert/strict";
import { run } from "../../../lib/process.ts";
import { TemporaryDirectory } from "../support/lab.ts";

const script = new URL("../../../packaging/compile.sh", import.meta.url).pathname;

/** Expects a failure that names both remedies and leaves no output file. Returns stderr. */
async function failedCompile(baseBinary: string): Promise<string> {
  using directory = new TemporaryDirectory();
  const command = ["env", `DENORT_BIN=${baseBinary}`, script, `${directory.path}/xenon`];
  const { stderrTail, ended } = await run(command, { deadlineMs: 180_000 });
  assert.deepEqual(ended, { how: "exit", code: 1 }, stderrTail);
  assert.match(stderrTail, /DENORT_BIN=\S+ make compile[^]*"make build"/);
  assert.deepEqual([...Deno.readDirSync(directory.path)], []);
  return stderrTail;
}

Deno.test("make compile explains how to continue without Deno's base binary", async () => {
  // deno-lint-ignore xenon/no-prose-pattern -- both failures have the same exit code and advice
  assert.match(await failedCompile("/nonexistent/denort"), /^compile: deno compile failed/m);
});

Deno.test("make compile rejects an executable that does not run xenon", async () => {
  // deno compile accepts the full runtime as its base, but the result ignores the embedded program.
  // deno-lint-ignore xenon/no-prose-pattern -- both failures have the same exit code and advice
  assert.match(await failedCompile(Deno.execPath()), /^compile: .* does not run xenon/m);
});
