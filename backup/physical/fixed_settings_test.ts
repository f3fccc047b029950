import assert from "node:assert/strict";
import { fixedProblems } from "./fixed_settings.ts";

const source = { of: "10.0.0.2:8801", settings: { lower_case_table_names: "0" } };

function here(value: string): ReadonlyMap<string, string> {
  return new Map([["lower_case_table_names", value]]);
}

Deno.test("a mismatched setting is reported with the option to set", () => {
  const [problem = ""] = fixedProblems(source, here("1"));
  assert.match(problem, /is 0 at 10\.0\.0\.2:8801 and 1 here.*set lower_case_table_names = 0/);
});

Deno.test("a host without a data directory passes the check", () => {
  assert.deepEqual(fixedProblems(source, here("2")), []);
});
