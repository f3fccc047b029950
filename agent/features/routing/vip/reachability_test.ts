import assert from "node:assert/strict";
import { FakeClock } from "../../../../tests/fakes/clock.ts";
import { type VipProbes, VipReachability } from "./reachability.ts";
import type { ServerView } from "../../../../raft/model/server_view.ts";

const vip = "10.0.0.100";
const protocol = { electionMs: 3_000 };
const view = { health: "alive", incarnation: { boot: "1", process: "1" } } as ServerView;

/** `otherBound` is what the other member reports; null if it has not been asked yet. */
async function reachable(
  bindAddress: string,
  probes: Partial<VipProbes> = {},
  otherBound: boolean | null = true,
): Promise<boolean | undefined> {
  const clock = new FakeClock();
  const row = { port: 3306, bind_address: bindAddress, skip_networking: 0 };
  const query = (sql: string) => Promise.resolve(sql.includes("@@GLOBAL.port") ? [row] : []);
  const host = new VipReachability({ clock, query, reportFindings: () => {}, protocol }, {
    address: vip,
    interface: "eth1",
    link: () => "up",
    lease: { renewalFailure: null, renewalTimedOut: false },
    listeners: () => Promise.resolve([]),
    hasClients: (port) => port === 6033,
    ...probes,
  });
  if (otherBound !== null) {
    host.binding.compare([{ id: "b", clients: { bound: otherBound, balancers: [] } }], ["b"]);
    // Its report outlasts its failure.
    host.binding.compare([], ["b"]);
  }
  host.observe(view);
  await clock.advance(200);
  return host.observe(view).reachable;
}

Deno.test("clients need a link, and an address that can be renewed", async () => {
  assert.equal(await reachable("*"), true);
  for (const state of ["noCarrier", "down", "missing"] as const) {
    assert.equal(await reachable("*", { link: () => state }), false);
  }
  assert.equal(await reachable("*", { sudoFailure: () => "sudo: a password is required" }), false);
  for (const renewalTimedOut of [true, false]) {
    const lease = { renewalFailure: "Cannot renew", renewalTimedOut };
    assert.equal(await reachable("*", { lease }), renewalTimedOut);
  }
});

Deno.test("a proxy may listen at the virtual IP in the place of MySQL", async () => {
  const withListener = (host: string, port: number) =>
    reachable("10.0.0.1", { listeners: () => Promise.resolve([{ host, port }]) });
  assert.equal(await withListener(vip, 3306), true);
  assert.equal(await withListener("0.0.0.0", 6033), true);
  assert.equal(await withListener("0:0:0:0:0:0:0:0", 6033), true);
  assert.equal(await withListener("0.0.0.0", 9100), false);
  assert.equal(await withListener("10.0.0.1", 6033), false);
});

Deno.test("bind_address is a fault only if another member listens at the virtual IP", async () => {
  assert.equal(await reachable("10.0.0.1"), false);
  assert.equal(await reachable("10.0.0.1", {}, false), true);
  assert.equal(await reachable("10.0.0.1", {}, null), undefined);
});
