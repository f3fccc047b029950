import assert from "node:assert/strict";
import { inputsOf } from "./inputs.ts";
import { select, shardOf } from "./suite.ts";

const texts: Record<string, string> = {
  "docs/install.md": "",
  "main.ts": "",
  "tests/live/a/manual.ts": 'read("install.md");',
  "tests/live/a/manual_test.ts": `import ${JSON.stringify("./manual.ts")};`,
  "tests/live/a/plain_test.ts": "",
  "docs/verify.md": "",
  "tests/soak/main.ts": "",
  "tests/tidy_test.ts": "",
};
const files = Object.keys(texts);
const jobs = ["tests/tidy_test.ts", "tests/live/a/manual_test.ts", "tests/live/a/plain_test.ts"]
  .flatMap((path) => select([], { names: [path], suite: "test-all" }));

Deno.test("a live test depends on no other test, and only on the pages that it reads", () => {
  assert.deepEqual(jobs.map((job) => inputsOf(job, files, (path) => texts[path]!)), [
    files,
    files.slice(0, 4),
    ["main.ts", "tests/live/a/manual.ts", "tests/live/a/plain_test.ts"],
  ]);
});

Deno.test("every job is in exactly one shard", () => {
  assert.deepEqual([shardOf(jobs, "1/2"), shardOf(jobs, "2/2")], [[jobs[0], jobs[2]], [jobs[1]]]);
  for (const text of ["0/2", "3/2", "2"]) assert.throws(() => shardOf(jobs, text), /--shard takes/);
});
