import assert from "node:assert/strict";
import { samplePreviousGtids } from "./previous_gtids.ts";

const names = Array.from({ length: 10_000 }, (_, index) => `binlog.${index}`);

async function sampled(uuids: number): Promise<readonly string[]> {
  const uuid = (index: number) => `${String(index).padStart(8, "0")}-0000-4000-8000-000000000000`;
  const Info = Array.from({ length: uuids }, (_, index) => `${uuid(index)}:1-99`).join();
  const query = () => Promise.resolve([{ Event_type: "Previous_gtids", Info }]);
  return [...(await samplePreviousGtids(query, names)).keys()];
}

Deno.test("the sample reaches the newest files, unless the sets are too large to hold", async () => {
  const small = await sampled(3);
  assert.deepEqual([small.length, small[0], small.at(-1)], [198, "binlog.1", "binlog.9900"]);
  assert.deepEqual(await sampled(10_000), names.slice(1, 11));
});
