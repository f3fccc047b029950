import assert from "node:assert/strict";
import { escapeOutput, tint } from "./escape.ts";
import { outputFormats } from "./formats.ts";
import { render } from "./output.ts";

const hostile = "a\u001b]0;title\u0007\u001b[31mb\u001b[39m\u009b2J\r\u202ec";

Deno.test("no form of output passes a control character from data to the terminal", () => {
  const output = {
    table: { header: ["Role", "Error"], rows: [["LEADER", hostile]] },
    below: hostile,
    value: { hostile },
  };
  for (const format of outputFormats) {
    for (const color of [false, true]) {
      const { stdout } = render(output, { format, env: { color, columns: 200 } });
      const shown = escapeOutput(stdout, color);
      const own = "\u001b[32mLEADER\u001b[39m";
      assert.doesNotMatch(shown.replace(own, ""), /[^\P{Cc}\n\t]|\u202e/u, format);
      if (format === "table") assert.equal(shown.includes(own), color);
      if (format === "json") assert.deepEqual(JSON.parse(shown), output.value);
    }
  }
});

Deno.test("tint() colors problems red and the leader green", () => {
  const red = ["UNKNOW", "[DEAD]", "[ViewID:1 EpochID:1]@INVALID", "NOTRUNNING", "[true/false]"];
  for (const line of red) assert.equal(tint(line), `\u001b[31m${line}\u001b[39m`);
  assert.equal(
    tint("[ViewID:1 EpochID:1]@LEADER"),
    "\u001b[32m[ViewID:1 EpochID:1]@LEADER\u001b[39m",
  );
  assert.equal(tint("OFF"), "\u001b[33mOFF\u001b[39m");
  for (const line of ["", "ON", "[true/true]", "10.0.0.1:8801", "LEADERSHIP"]) {
    assert.equal(tint(line), line);
  }
});
