import assert from "node:assert/strict";
import { count, parse } from "../../mysql/gtid.ts";
import { day, upTo } from "../../tests/fakes/catalog.ts";
import { TimeCut } from "./time_cut.ts";

/** The number of transactions up to `at`, or the refusal. */
function keptOf(times: readonly number[], at: number): number | string {
  const cut = new TimeCut({ at, from: 0, now: 20 * day, hostNow: 20 * day, hasCommitTimes: true });
  for (const [index, time] of times.entries()) {
    cut.add({ firstAt: time, lastAt: time }, () => parse(upTo(index)));
  }
  const kept = cut.gtids === null ? times.length : Number(count(cut.gtids));
  const edge = (index: number) => index in times ? { gtid: "", at: times[index]! } : null;
  return cut.problem({ lastKept: edge(kept - 1), firstLeftOut: edge(kept) }) ?? kept;
}

Deno.test("after any brief jump, a time gives the right transactions or names the jump", () => {
  const real = Array.from({ length: 40 }, (_, index) => 10 * day + 10_000 * index);
  for (const jumpMs of [25_000, 60_000, 95_000, 3_600_000, 2 * day, 365 * day]) {
    for (const offsetMs of [jumpMs, -jumpMs]) {
      // A longer jump is a clock that is steadily wrong.
      for (let length = 1; length <= 6 && 10_000 * (length + 1) < jumpMs; length++) {
        const times = real.map((at, index) =>
          index >= 15 && index < 15 + length ? at + offsetMs : at
        );
        for (const [index, at] of real.entries()) {
          const kept = keptOf(times, at + 5_000);
          const isFar = Math.abs(at - real[15]!) > jumpMs + 10_000 * length;
          if (kept === index + 1) continue;
          assert.ok(!isFar, `${offsetMs} ms for ${length}: ${kept} instead of ${index + 1}`);
          assert.match(String(kept), /clock jump/, `${offsetMs} ms for ${length}, at ${index}`);
        }
      }
    }
  }
});
