import assert from "node:assert/strict";
import { VipTestHost } from "../../../../tests/fakes/vip_host.ts";
import type { ClientConnection } from "../../../schemas/node.ts";
import { clearCommand, resetCommand } from "./client_reset_commands.ts";
import { parseConnections } from "./vip_commands.ts";

/** The fake kernel's only connection. */
const connection: ClientConnection = ["192.0.2.77", 50_000, 3306];

async function ticklesWithin(host: VipTestHost, ms: number): Promise<ClientConnection[]> {
  host.tickled.length = 0;
  await host.lead(ms);
  return host.tickled;
}

Deno.test("the holder shares its connections when they change, and tickles none", async () => {
  const host = new VipTestHost();
  await host.taken();
  await host.lead(1_000);
  host.kernel.connectedUntil = Infinity;
  await host.lead(1_500);
  assert.deepEqual(host.shared, [[], [connection]]);
  await host.lead(1_500);
  assert.equal(host.shared.length, 3, "an unchanged list is repeated");
  assert.deepEqual(host.tickled, []);
});

Deno.test("a long list is shared rarely, so its holder tickles what it could not reset", async () => {
  const host = new VipTestHost();
  Object.assign(host.kernel, { connectedUntil: Infinity, connections: 5_000, resets: false });
  await host.taken();
  await host.lead(15_000);
  assert.equal(host.shared.length, 2);
  host.kernel.connections++;
  await host.address.drop();
  assert.equal((await ticklesWithin(host, 500)).length, 5_001);
});

Deno.test("a switchover tickles many idle connections instead of resetting them", async () => {
  const host = new VipTestHost();
  Object.assign(host.kernel, { connectedUntil: Infinity, connections: 5_000 });
  await host.taken();
  await host.lead(1_000);
  await host.address.drop({ serverDied: false, drained: true });
  assert.equal(host.kernel.count("--kill"), 0);
  assert.deepEqual(await ticklesWithin(host, 900), [], "the active clients reconnect first");
  assert.equal((await ticklesWithin(host, 700)).length, 5_000);
});

Deno.test("a new holder postpones a long list only if the former holder has released the address", async () => {
  const connections = Array.from(
    { length: 5_000 },
    (_, port): ClientConnection => ["192.0.2.77", port, 3306],
  );
  for (const vipReleased of [false, true]) {
    const host = new VipTestHost();
    host.address.tracker.receive(connections);
    const taken = host.address.take(host.claim({ vipReleased }));
    assert.equal((await ticklesWithin(host, 600)).length, vipReleased ? 0 : 5_000);
    await taken;
    assert.ok((await ticklesWithin(host, 1_000)).length >= 5_000);
  }
});

Deno.test("a new holder tickles its predecessor's connections for a few seconds", async () => {
  const host = new VipTestHost();
  host.address.tracker.receive([connection]);
  assert.deepEqual(await ticklesWithin(host, 60_000), []);
  await host.taken();
  assert.deepEqual(await ticklesWithin(host, 1_000), [connection, connection]);
  await host.lead(5_000);
  assert.deepEqual(await ticklesWithin(host, 5_000), []);
});

Deno.test("after its address has expired, a deposed leader tickles until it knows a holder", async () => {
  const host = new VipTestHost();
  await host.taken();
  host.kernel.connectedUntil = Infinity;
  host.clock.freeze(5_000);
  await host.address.drop();
  assert.equal(host.kernel.count("--kill"), 1);
  await host.lead(60_000);
  host.address.tracker.receive([]);
  assert.deepEqual(await ticklesWithin(host, 1_100), [connection, connection]);
  await host.lead(5_000);
  assert.equal(host.clock.waiting, 0);
});

Deno.test("an agent that starts as a follower tickles the clients of its previous process", async () => {
  const host = new VipTestHost();
  host.kernel.connectedUntil = Infinity;
  await host.address.removeAtBoot();
  assert.deepEqual(await ticklesWithin(host, 500), [connection]);
  await host.address[Symbol.asyncDispose]();
  assert.equal(host.clock.waiting, 0);
});

Deno.test("IPv4, IPv4-mapped and IPv6 connections are parsed", () => {
  const listing = `ESTAB 0 0 192.0.2.9:3306 192.0.2.1:1
FIN-WAIT-1 0 1 [::ffff:192.0.2.9]:33060 [::ffff:192.0.2.2]:2
ESTAB 0 0 [fd00::9]:3306 [fd00::3]:3
ESTAB 0 0 192.0.2.9:3306 192.0.2.9:4
`;
  assert.deepEqual(parseConnections(listing), [
    ["192.0.2.1", 1, 3306],
    ["192.0.2.2", 2, 33_060],
    ["fd00::3", 3, 3306],
  ]);
});

Deno.test("after a crash, a new connection is tickled even if it closes once the address is gone", async () => {
  const host = new VipTestHost();
  Object.assign(host.kernel, { connections: 5_000 });
  Object.defineProperty(host.kernel, "connectedUntil", { get: () => host.kernel.expiresAt });
  await host.taken();
  await host.lead(1_000);
  host.kernel.connections++;
  await host.address.drop({ serverDied: true });
  assert.equal(host.kernel.count("--kill"), 0);
  assert.equal((await ticklesWithin(host, 500)).length, 5_001);
});

Deno.test("a few connections are reset, however long their list has been unchanged", async () => {
  for (let ms = 500; ms <= 3_000; ms += 500) {
    const host = new VipTestHost();
    host.kernel.connectedUntil = Infinity;
    await host.taken();
    await host.lead(ms);
    await host.address.drop();
    assert.equal(host.kernel.count("--kill"), 1, `after ${ms} ms`);
  }
});

Deno.test("a former holder destroys its remaining sockets, unless the address returns", async () => {
  for (const returns of [false, true]) {
    const host = new VipTestHost();
    Object.assign(host.kernel, { connectedUntil: Infinity, connections: 5_000 });
    await host.taken();
    await host.lead(1_000);
    await host.address.drop({ serverDied: false, drained: true });
    if (returns) await host.taken();
    await host.lead(2_000);
    assert.equal(host.kernel.count("--kill state established"), returns ? 0 : 1);
  }
});

Deno.test("a slow host lists its newest connections before it destroys them", async () => {
  const host = new VipTestHost();
  Object.assign(host.kernel, { connectedUntil: Infinity, connections: 5_000 });
  await host.taken();
  await host.lead(1_000);
  host.kernel.connections++;
  host.kernel.slowCommands.set("--tcp state established", 1_500);
  await host.address.drop({ serverDied: false, drained: true });
  assert.equal(new Set((await ticklesWithin(host, 3_000)).map(String)).size, 5_001);
  assert.equal(host.kernel.count("--kill"), 1);
});

Deno.test("closed sockets are destroyed only by a kernel that then frees them", () => {
  const releases = ["4.18.0-553.el8", "5.15.0", "6.8.0-45-generic", "6.11-rc7", "6.12.9", "7.0.1"];
  const target = { address: "192.0.2.9", interface: "eth0" };
  for (const command of [clearCommand, resetCommand]) {
    assert.ok(command(target, "").includes("established"), "without a filter, ss takes all states");
    assert.deepEqual(
      releases.filter((release) => command(target, release).includes("fin-wait-1")),
      ["6.11-rc7", "6.12.9", "7.0.1"],
    );
  }
});

Deno.test("an agent that exits after a switchover first tickles and destroys a large pool", async () => {
  const host = new VipTestHost();
  Object.assign(host.kernel, { connectedUntil: Infinity, connections: 5_000 });
  await host.taken();
  await host.lead(1_000);
  await host.address.drop({ serverDied: false, drained: true });
  const exited = host.address.tracker.finish().then(() => host.address[Symbol.asyncDispose]());
  assert.equal((await ticklesWithin(host, 2_000)).length, 5_000);
  await exited;
  assert.equal(host.kernel.count("--kill state established"), 1);
});

Deno.test("the holder starts ss only after the host's connections have changed", async () => {
  const host = new VipTestHost();
  host.tcpCounters = "4 4";
  await host.taken();
  await host.lead(60_000);
  assert.equal(host.kernel.count("--tcp"), 1);
  host.kernel.connectedUntil = Infinity;
  host.tcpCounters = "5 5";
  await host.lead(600);
  assert.deepEqual(host.shared.at(-1), [connection]);
});
