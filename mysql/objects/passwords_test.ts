import assert from "node:assert/strict";
import { PasswordComparison } from "./passwords.ts";

/** Each round has the checksums of the primary and the replica. */
async function isSetOnPrimary(...rounds: readonly (readonly [number, number])[]) {
  const comparison = new PasswordComparison();
  const server = (checksum: number) => () =>
    Promise.resolve({ entries: [{ id: "app", bucket: 0, count: 1, checksum }], executed: "" });
  let result;
  for (const [primary, replica] of rounds) {
    result = await comparison.compare({ primary: server(primary), replica: server(replica) }, []);
  }
  return result?.differences[0]?.setOnPrimary === true;
}

Deno.test("a password counts as set on the primary only if it was equal and changed there alone", async () => {
  assert.ok(await isSetOnPrimary([1, 1], [2, 1], [2, 1]));
  assert.ok(!await isSetOnPrimary([2, 1], [2, 1]), "never equal");
  assert.ok(!await isSetOnPrimary([1, 1], [2, 1], [2, 3]), "set on each server");
  assert.ok(!await isSetOnPrimary([1, 1], [2, 1], [3, 3]), "repaired");
});
