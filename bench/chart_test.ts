import assert from "node:assert/strict";
import { chart, chartPath, resultsPath } from "./chart.ts";

Deno.test("the chart in the manual matches the saved benchmark output", () => {
  assert.equal(Deno.readTextFileSync(chartPath), chart(Deno.readTextFileSync(resultsPath)));
});

Deno.test("bars are proportional to the medians", () => {
  const svg = chart("Conditions: test\n| mysqld-kill | 500 (900) | 5000 (7000) | 10.0 |\n");
  const widths = [...svg.matchAll(/width="(\d+)" height="22"/g)].map(([, width]) => Number(width));
  assert.deepEqual(widths, [46, 460]);
  assert.match(svg, />0\.50 s \(0\.90\)</);
});

Deno.test("the output of an unfinished benchmark is refused", () => {
  assert.throws(() => chart("xenon: mysqld-kill: 300 ms\n"), /run bench\/beside.ts again/);
});
