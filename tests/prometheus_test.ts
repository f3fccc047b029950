/** Checks that the metrics, their documentation and the shipped alert rules are consistent. */
import assert from "node:assert/strict";
import { describeResult, run, succeeded } from "../lib/process.ts";
import { skippable, whyMissing } from "./programs.ts";
import { listFiles } from "./tidy_lists.ts";

const root = new URL("../", import.meta.url).pathname;
const directory = "packaging/prometheus";
const checkMs = 120_000;

Deno.test("the manual lists every metric, and the alerts use only existing ones", () => {
  const sources = listFiles(root).filter((path) =>
    /^agent\/(backup|metrics|process)\/\w+\.ts$/.test(path) && !path.endsWith("_test.ts")
  );
  const had = new Set(sources.flatMap((path) => namesIn(path)));
  assert.ok(had.size > 20);
  const manual = namesIn("docs/monitoring.md");
  assert.deepEqual([...had].filter((name) => !manual.includes(name)), []);
  const others = [
    "docs/monitoring.md",
    `${directory}/xenon.rules.yml`,
    `${directory}/xenon.rules.test.yml`,
  ]
    .flatMap(namesIn).filter((name) => !had.has(name));
  assert.deepEqual(others, []);
});

Deno.test({
  ...skippable(
    "promtool accepts the alerts, and each fires when it should",
    whyMissing("promtool", "prometheus"),
  ),
  async fn() {
    for (
      const words of [["check", "rules", "xenon.rules.yml"], [
        "test",
        "rules",
        "xenon.rules.test.yml",
      ]]
    ) {
      const result = await run(["promtool", ...words], {
        deadlineMs: checkMs,
        directory: `${root}${directory}`,
      });
      assert.ok(succeeded(result), `${describeResult(result)}\n${result.stdoutTail}`);
    }
  },
});

function namesIn(path: string): readonly string[] {
  return Deno.readTextFileSync(`${root}${path}`).match(/\bxenon_[a-z_]+/g) ?? [];
}
