import assert from "node:assert/strict";
import { readConfigText } from "./config.ts";
import { protocolConfig, RunningConfig } from "./running_config.ts";

const vip = '[vip]\naddress = "10.0.0.100"\ninterface = "eth0"\n';
const hooks = {
  "leader-start-command": "ip a a 10.0.0.100/24 dev eth0",
  "leader-stop-command": "ip a d 10.0.0.100/24 dev eth0",
};

const standard = { heartbeatMs: 200, electionMs: 3000, vipLeaseMs: 2000 };
const fast = { heartbeatMs: 200, electionMs: 1200, vipLeaseMs: 1000 };

function read(text: string) {
  const result = readConfigText(text);
  assert.ok(result.kind === "config", JSON.stringify(result));
  return result;
}

/** The heartbeat, the election timeout, the leader's lease, the fence and the address's lease. */
function timingOf({ raft, vip }: Pick<RunningConfig, "raft" | "vip">) {
  return [raft.heartbeatMs, raft.electionMs, raft.leaseMs, raft.fenceMs, vip?.leaseMs];
}

Deno.test("a file without timing keys has the standard timing, in TOML and in JSON", () => {
  for (const text of [vip, JSON.stringify({ raft: hooks })]) {
    const { config } = read(text);
    assert.deepEqual(timingOf(config), [200, 3000, 2450, 500, 2000]);
    assert.deepEqual([config.rpc.requestMs, config.mysql.warmIntervalMs], [500, 300_000]);
  }
});

Deno.test("the other defaults suit the timing keys that a file sets", () => {
  const json = (raft: object) => JSON.stringify({ raft: { ...hooks, ...raft } });
  const cases = [
    [`raft.election-timeout = 1000`, [200, 1000, 700, 250, undefined]],
    [`raft.election-timeout = 1500\n${vip}`, [200, 1500, 1075, 375, 1000]],
    [`raft.election-timeout = 3000\n${vip}`, [200, 3000, 2450, 500, 2000]],
    [`raft.heartbeat-timeout = 50`, [50, 3000, 750, 500, undefined]],
    [`raft.lease-timeout = 600`, [200, 3000, 600, 500, undefined]],
    [`${vip}lease = 1000`, [200, 3000, 2450, 500, 1000]],
    [json({ "heartbeat-timeout": 1000 }), [1000, 3000, 2450, 500, 2000]],
    [json({ "election-timeout": 2800 }), [1000, 2800, 2250, 500, 2000]],
    [json({ "election-timeout": 10_000 }), [1000, 10_000, 9450, 500, 2000]],
    [json({ "admit-defeat-hearbeat-count": 5 }), [1000, 3000, 2450, 500, 2000]],
    [json({ "heartbeat-timeout": 100, "election-timeout": 1500 }), [100, 1500, 1000, 375, 1000]],
  ] as const;
  for (const [text, expected] of cases) {
    assert.deepEqual(timingOf(read(text).config), expected, text);
  }
});

Deno.test("leases follow the fastest voter, and return without a restart", () => {
  const config = new RunningConfig(read(vip));
  const protocol = protocolConfig(config);
  config.adaptTo([standard, fast]);
  config.take(read(`log.level = "DEBUG"\n${vip}`));
  assert.deepEqual(timingOf(config), [200, 3000, 850, 300, 1000]);
  assert.deepEqual(timingOf(config.configured), [200, 3000, 2450, 500, 2000]);
  assert.equal(protocol.leaseMs, 850);
  config.adaptTo([standard, standard]);
  assert.deepEqual(timingOf(config), [200, 3000, 2450, 500, 2000]);
  assert.equal(protocol.leaseMs, 2450);
});

Deno.test("a member adapts only as far as its own timing allows", () => {
  const slow = { heartbeatMs: 1000, electionMs: 3000, vipLeaseMs: 2000 };
  const cases = [
    [vip, { heartbeatMs: 200, electionMs: 3000 }, [200, 3000, 2450, 500, 2000]],
    [vip, { heartbeatMs: 200, electionMs: 1200 }, [200, 3000, 850, 300, 1000]],
    [vip, { ...standard, vipLeaseMs: 1000 }, [200, 3000, 2450, 500, 1000]],
    [vip, slow, [1000, 3000, 2450, 500, 2000]],
    [vip, { heartbeatMs: 5000, electionMs: 30_000 }, [200, 3000, 2450, 500, 2000]],
    [`raft.heartbeat-timeout = 1000\n${vip}`, fast, [1000, 3000, 2450, 300, 2000]],
    [`raft.election-timeout = 1200\n${vip}`, standard, [200, 1200, 850, 300, 1000]],
  ] as const;
  for (const [text, voter, expected] of cases) {
    const config = new RunningConfig(read(text));
    config.adaptTo([voter]);
    assert.deepEqual(timingOf(config), expected, JSON.stringify([text, voter]));
  }
});
