/** Checks that the metrics, their documentation and the shipped alert rules are consistent. */
import assert from "node:assert/strict";
import { listFiles } from "./tidy_lists.ts";

const root = new URL("../", import.meta.url).pathname;
const directory = "packaging/prometheus";

Deno.test("the manual lists every metric, and the alerts use only existing ones", () => {
  const sources = listFiles(root).filter((path) =>
    /^agent\/features\/monitoring\/metrics\/\w+\.ts$/.test(path) && !path.endsWith("_test.ts")
  );
  const had = new Set(sources.flatMap((path) => namesIn(path)));
  assert.ok(had.size > 20);
  const manual = namesIn("docs/reference/monitoring.md");
  assert.deepEqual([...had].filter((name) => !manual.includes(name)), []);
  const others = [
    "docs/monitoring.md",
    "docs/reference/monitoring.md",
    `${directory}/xenon.rules.yml`,
    `${directory}/xenon.rules.test.yml`,
  ]
    .flatMap(namesIn).filter((name) => !had.has(name));
  assert.deepEqual(others, []);
});

function namesIn(path: string): readonly string[] {
  return Deno.readTextFileSync(`${root}${path}`).match(/\bxenon_[a-z_]+/g) ?? [];
}
