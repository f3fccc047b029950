import assert from "node:assert/strict";
import { parseConfig } from "../../base/config/config.ts";
import { checkTiming } from "./timing.ts";

function configOf(text: string) {
  const result = parseConfig(text);
  assert.equal(result.kind, "config");
  return result.config;
}

const vip = '[vip]\naddress = "10.0.0.9"\ninterface = "eth0"\n';
const standard = "[raft]\nelection-timeout = 3000\n";

Deno.test("the two keys of the standard timing raise every limit above 2 s", () => {
  const config = configOf(`${standard}${vip}lease = 2000`);
  const { raft, mysql } = config;
  assert.deepEqual([raft.leaseMs, mysql.hungMs, mysql.stoppedMs], [2450, 3000, 3000]);
  assert.equal(checkTiming(config).severity, "good");
});

Deno.test("the fast timing keeps its limits, and doctor names the alternative", () => {
  const config = configOf(`[raft]\nelection-timeout = 1200\n${vip}`);
  const { raft, mysql } = config;
  assert.deepEqual([raft.leaseMs, mysql.hungMs, mysql.stoppedMs], [850, 1200, 260]);
  assert.match(checkTiming(config).fix ?? "", /election-timeout = 3000, then set vip.lease = 2000/);
});

Deno.test("explicit limits stay in force, and doctor names them", () => {
  const config = configOf(`${standard}max-missed-heartbeats = 10\n[mysql]\nmax-missed-pings = 2`);
  assert.deepEqual([config.raft.leaseMs, config.mysql.hungMs], [2000, 2000]);
  assert.match(checkTiming(config).fix ?? "", /max-missed-heartbeats.*max-missed-pings/);
});
