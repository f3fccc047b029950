import assert from "node:assert/strict";
import { statusOf } from "../../tests/fakes/cluster.ts";
import { encodeKeys } from "../schemas/released_keys.ts";
import type { ObjectReport } from "../schemas/objects.ts";
import type { Peers } from "../transport/rpc/calls.ts";
import { compareSuccessor } from "./objects.ts";

type Result = ObjectReport["results"][number];

/** Whether a switchover is refused for this difference, given as "KIND STATE". */
async function refuses(
  found: string,
  { sameSeries = true, onlyIndexes = false, onPrimary = "", pending = false, ...rest }:
    & Partial<Result>
    & { sameSeries?: boolean; onlyIndexes?: boolean; onPrimary?: string; pending?: boolean } = {},
): Promise<boolean> {
  const [kind, state] = found.split(" ");
  const differences = [{ key: ["app", "a"], state, onlyIndexes }];
  const results = [{ kind, differences, partial: false, failure: null, ...rest }];
  const report = {
    primary: "a:1",
    running: pending,
    sameSeries,
    results,
    ...pending && { awaited: [kind] },
  };
  const warnings = onPrimary === "" ? [] : [{ name: onPrimary, message: "" }];
  const call: Peers["call"] = (_, { method }) =>
    Promise.resolve({
      ok: method === "node.status" ? encodeKeys(statusOf("a:1", { warnings })) : report,
    });
  const compared = await compareSuccessor({ call }, "b:1") ?? assert.fail("no answer");
  assert.equal(compared.warnings.some(({ name }) => name === "objects_not_compared"), pending);
  return compared.refusal !== null;
}

Deno.test("a switchover is refused for the differences that affect applications", async () => {
  const obstacles = ["trigger missing", "trigger extra", "account missing", "procedure changed"];
  for (const found of [...obstacles, "table changed", "plugin missing", "unusable_account extra"]) {
    assert.equal(await refuses(found), true, found);
  }
  for (const found of ["account extra", "password changed", "unusable_account missing"]) {
    assert.equal(await refuses(found), false, found);
  }
  assert.equal(await refuses("table changed", { onlyIndexes: true }), false);
});

Deno.test("between MySQL series, only a missing object prevents a switchover", async () => {
  assert.equal(await refuses("trigger missing", { sameSeries: false }), true);
  assert.equal(await refuses("table changed", { sameSeries: false }), false);
  assert.equal(await refuses("component missing", { sameSeries: false }), false);
});

Deno.test("a difference that is not confirmed now prevents no switchover", async () => {
  assert.equal(await refuses("trigger missing", { pending: true }), false);
  assert.equal(await refuses("trigger missing", { failure: "too far behind" }), false);
});

Deno.test("no difference keeps a primary that is failing", async () => {
  for (const onPrimary of ["binlog_missing", "server_crashing", "link_lossy", "virtual_address"]) {
    assert.equal(await refuses("trigger missing", { onPrimary }), false, onPrimary);
  }
  assert.equal(await refuses("trigger missing", { onPrimary: "backup_overdue" }), true);
});
