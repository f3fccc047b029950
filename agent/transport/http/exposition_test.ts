import assert from "node:assert/strict";
import { counter, expose, gauge, oneOf, present } from "./exposition.ts";

Deno.test("metrics come with their help and type, and labels survive any text", () => {
  const text = expose([
    gauge("xenon_a", "Yes or no.", true),
    counter("xenon_b_total", "Several.", present([{ why: 'a "b" \\ c\nd' }])),
    gauge("xenon_c", "Nobody knows.", null),
    gauge("xenon_d", "Nothing is there.", []),
    gauge("xenon_e", "One of two.", oneOf("role", ["X", "Y"], "Y")),
  ]);
  assert.equal(
    text,
    `# HELP xenon_a Yes or no.
# TYPE xenon_a gauge
xenon_a 1
# HELP xenon_b_total Several.
# TYPE xenon_b_total counter
xenon_b_total{why="a \\"b\\" \\\\ c\\nd"} 1
# HELP xenon_e One of two.
# TYPE xenon_e gauge
xenon_e{role="X"} 0
xenon_e{role="Y"} 1
`,
  );
});
