import assert from "node:assert/strict";
import { statusOf } from "../../tests/fakes/cluster.ts";
import { allowForProxy } from "./proxy.ts";

Deno.test("doctor warns about bind_address unless the agent has found a proxy", () => {
  const warnings = [{ name: "virtual_address_unbound", message: "" }];
  const clients = { bound: false, balancers: [] };
  assert.deepEqual(allowForProxy(warnings, statusOf("a:1", { clients })), []);
  for (const status of [null, statusOf("a:1"), statusOf("a:1", { clients, warnings })]) {
    assert.deepEqual(allowForProxy(warnings, status), warnings);
  }
});
