import assert from "node:assert/strict";
import type { ExitReport } from "../../../../mysql/server/server_log.ts";
import { fakeStore, memberState, noJobs } from "../../../../tests/fakes/context.ts";
import type { Clock, Server } from "../../../ports.ts";
import { Exits } from "./exits.ts";

/** The warning `minutes` after `count` exits. */
async function warning(report: ExitReport, count: number, minutes = 0): Promise<string> {
  let now = 0;
  const exits = new Exits({
    clock: { now: () => now } as Clock,
    server: { readExit: () => Promise.resolve(report) } as Server,
    state: () => ({ ...memberState(), role: "follower" }) as ReturnType<typeof memberState>,
    store: fakeStore(),
    jobs: () => noJobs,
  });
  while (count-- > 0) await exits.record(true);
  now = 60_000 * minutes;
  return exits.findings()[0]?.message ?? "";
}

Deno.test("repeated crashes and kills are reported for a while, and shutdowns never", async () => {
  const crash = { clean: false, reason: "mysqld got signal 11" };
  assert.equal(await warning(crash, 1), "");
  assert.match(await warning(crash, 2, 9), /2 times.*signal 11/);
  assert.equal(await warning(crash, 2, 10), "");
  const kill = { clean: false, reason: null };
  assert.equal(await warning(kill, 2), "");
  assert.match(await warning(kill, 3), /without a crash report/);
  assert.equal(await warning(kill, 3, 2), "");
  assert.equal(await warning({ clean: true, reason: null }, 5), "");
});
