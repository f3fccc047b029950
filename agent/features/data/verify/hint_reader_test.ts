import assert from "node:assert/strict";
import { HintReader } from "./hint_reader.ts";

/** The times of the scans in ten minutes of polls, if a scan takes as long as with 10,000 digests. */
async function scanTimes(setCount: (now: number) => number): Promise<readonly number[]> {
  let now = 0;
  const scans: number[] = [];
  const reader = new HintReader({ now: () => now }, (sql) => {
    if (!sql.includes("by_digest")) return Promise.resolve([{ count: String(setCount(now)) }]);
    scans.push(now);
    now += 43;
    return Promise.resolve([{ count: "0" }]);
  });
  for (let poll = 0; poll < 600_000; now = poll += 250) if (reader.isDue) await reader.read(0);
  return scans;
}

Deno.test("the poll after a SET statement reads the digests", async () => {
  const scans = await scanTimes((now) => Number(now > 100_100) + Number(now > 100_400));
  assert.ok(scans.includes(100_250) && scans.includes(100_500));
  assert.ok(scans.length < 45);
});

Deno.test("constant SET statements cost 2% of the time", async () => {
  const share = (await scanTimes((now) => now)).length * 43 / 600_000;
  assert.ok(share > 0.019 && share < 0.021, String(share));
});
