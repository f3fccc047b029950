import assert from "node:assert/strict";
import { isOwnAgent, isOwnClient, socketsIn } from "./socket_owner.ts";

Deno.test("the kernel's table is read for IPv4, IPv6 and mapped addresses", () => {
  const line = (local: string) => `   0: ${local}:2261 00000000:0000 0A 0:0 00:0 0  1000  0 42\n`;
  const addresses = ["0100007F", "0000000000000000FFFF00000100007F", "0".repeat(24) + "01000000"];
  const sockets = socketsIn(`header\n${addresses.map(line).join("")}`);
  assert.deepEqual(sockets.map(({ local, uid }) => [local.host, local.port, uid]), [
    ["127.0.0.1", 8801, 1000],
    ["127.0.0.1", 8801, 1000],
    ["0000:0000:0000:0000:0000:0000:0000:0001", 8801, 1000],
  ]);
});

Deno.test("a socket has an owner only while it is open", async () => {
  const host = "127.0.0.1";
  const listener = Deno.listen({ hostname: host, port: 0 });
  const { port } = listener.addr;
  const client = await Deno.connect({ hostname: host, port });
  using _accepted = await listener.accept();
  const from = { host, port: client.localAddr.port };
  assert.deepEqual([await isOwnAgent({ host, port }), await isOwnClient(from, { host, port })], [
    true,
    true,
  ]);
  assert.equal(await isOwnClient({ ...from, host: "192.0.2.1" }, { host, port }), false);
  assert.equal(await isOwnClient(from, { host: "127.0.0.2", port }), false);
  // The kernel then lists it as root's.
  client.close();
  listener.close();
  assert.deepEqual([await isOwnAgent({ host, port }), await isOwnClient(from, { host, port })], [
    false,
    false,
  ]);
});
