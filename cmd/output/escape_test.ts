import assert from "node:assert/strict";
import { outputForms } from "../options.ts";
import { escapeOutput } from "./escape.ts";
import { printFacts } from "./facts.ts";

const hostile = "a\u001b]0;title\u0007\u001b[31mb\u001b[39m\u009b2J\r\u202ec";

Deno.test("no form of output passes a control character from data to the terminal", () => {
  const facts = {
    table: { header: ["Role", "Error"], rows: [["LEADER", hostile]] },
    below: hostile,
    value: { hostile },
  };
  for (const form of outputForms) {
    for (const colour of [false, true]) {
      const { stdout } = printFacts(facts, { form, world: { colour, columns: 200 } });
      const shown = escapeOutput(stdout, colour);
      const own = "\u001b[32mLEADER\u001b[39m";
      assert.doesNotMatch(shown.replace(own, ""), /[^\P{Cc}\n\t]|\u202e/u, form);
      if (form === "table") assert.equal(shown.includes(own), colour);
      if (form === "json") assert.deepEqual(JSON.parse(shown), facts.value);
    }
  }
});
