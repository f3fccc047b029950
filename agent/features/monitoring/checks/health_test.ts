import assert from "node:assert/strict";
import type { State } from "../../../../raft/model/state.ts";
import type { Config } from "../../../../raft/model/types.ts";
import { FakeClock } from "../../../../tests/fakes/clock.ts";
import type { Log } from "../../../ports.ts";
import { Health } from "./health.ts";

function healthOf(clock: FakeClock, log: Log = { write: () => {} }): Health {
  const server = { scarceDataDirectory: () => Promise.resolve(null) };
  return new Health({ protocol: {} as Config, server, clock, log, state: () => ({}) as State });
}

Deno.test("a warning is logged once, and again when it comes back much later", async () => {
  const clock = new FakeClock();
  const lines: string[] = [];
  const log = {
    write: (level: string, message: string) => void lines.push(`${level} ${message}`),
  };
  const health = healthOf(clock, log);
  const warning = { name: "receiver_stopped", message: "stopped", fix: "start it" } as const;
  for (const present of [true, true, false, true]) {
    health.found("server", present ? [warning] : []);
    assert.equal(health.heartbeatWarning, present ? "receiver_stopped" : null);
  }
  assert.deepEqual(lines, ["warning The next failover is at risk: stopped: start it"]);
  health.found("server", []);
  await clock.advance(700_000);
  health.found("server", [warning]);
  assert.equal(lines.length, 2);
});

Deno.test("findings that are given as a function are derived when they are read", () => {
  const health = healthOf(new FakeClock());
  let fix = "switch over";
  health.found("binary logs", () => [{ name: "binlog_missing", message: "deleted", fix }]);
  fix = "rebuild";
  assert.equal(health.warnings[0]?.message, "deleted: rebuild");
});

Deno.test("a rolling change is reported at once, and counts only later", async () => {
  const clock = new FakeClock();
  const health = healthOf(clock);
  const countsAt = clock.now() + 1_000;
  health.found("members", [{ name: "settings_differ", message: "[vip] differs", countsAt }]);
  assert.equal(health.warnings.length, 1);
  assert.equal(health.heartbeatWarning, null);
  await clock.advance(1_000);
  assert.equal(health.heartbeatWarning, "settings_differ");
});

Deno.test("MySQL's own error replaces the same finding from a comparison", () => {
  const health = healthOf(new FakeClock());
  const own = { name: "server_id_twice", message: "13117" } as const;
  health.found("members", [{ name: "server_id_twice", message: "a and b" }]);
  assert.deepEqual(health.warnings.map(({ message }) => message), ["a and b"]);
  health.found("server", [own]);
  assert.deepEqual(health.warnings.map(({ message }) => message), [own.message]);
});
