import assert from "node:assert/strict";
import { configOf, serverWith } from "../../../tests/fakes/host_facts.ts";
import { comparedVariables } from "./variable_differences.ts";

Deno.test("buffer pool variables are compared unless background warming changes them", () => {
  const variables = { innodb_old_blocks_pct: "94", innodb_buffer_pool_dump_pct: "99" };
  const server = { ...serverWith(), variables: new Map(Object.entries(variables)) };
  assert.deepEqual(comparedVariables(server, configOf("[mysql]\nwarm-interval = 0")), variables);
  assert.deepEqual(comparedVariables(server, configOf()), {});
});
