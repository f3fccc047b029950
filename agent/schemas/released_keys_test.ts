import assert from "node:assert/strict";
import { fromReleased, toReleased } from "./released_keys.ts";

Deno.test("released keys are translated in place, except inside reasons", () => {
  const value = {
    chances: [{ blocker: { message: "message" }, warning: null, zone: "" }],
    downtime: { downtimeMs: 1, unreachableMs: 2, unreachable: ["a"] },
    reasons: [{ message: "", silentMs: 3 }],
  };
  assert.equal(
    JSON.stringify(toReleased(value)),
    '{"chances":[{"hindrance":{"sentence":"message"},"doubt":null,"zone":""}],' +
      '"writesAway":{"awayMs":1,"silentMs":2,"silent":["a"]},"reasons":[{"message":"","silentMs":3}]}',
  );
  assert.deepEqual(fromReleased(toReleased(value)), value);
});
