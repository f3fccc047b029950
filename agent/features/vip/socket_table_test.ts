import assert from "node:assert/strict";
import { SocketTable } from "./socket_table.ts";

/** Connections to this loopback address come from 127.0.0.1, as if from another host. */
const address = "127.83.0.9";

async function connect(resources: DisposableStack, listener: Deno.TcpListener) {
  const client = resources.use(await Deno.connect({ ...listener.addr, transport: "tcp" }));
  resources.use(await listener.accept());
  return [client.localAddr.hostname, client.localAddr.port, listener.addr.port].join();
}

Deno.test("the connections of one address are listed, also if they fill several replies", async () => {
  using resources = new DisposableStack();
  using table = new SocketTable(address);
  using listener = Deno.listen({ hostname: address, port: 0 });
  using other = Deno.listen({ hostname: "127.83.0.10", port: 0 });
  await connect(resources, other);
  const ports = [listener.addr.port, other.addr.port];
  const listed = () => table.read()?.filter(([, , port]) => ports.includes(port)).map(String);
  assert.deepEqual(listed(), []);
  const expected: string[] = [];
  while (expected.length < 300) expected.push(await connect(resources, listener));
  assert.deepEqual(new Set(listed()), new Set(expected));
});

Deno.test("a client on the same host is omitted", async () => {
  using resources = new DisposableStack();
  using table = new SocketTable("127.0.0.1");
  using listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  await connect(resources, listener);
  assert.deepEqual(table.read()?.filter(([host]) => host === "127.0.0.1"), []);
});

Deno.test("a closed table reports a failure, not an empty list", () => {
  const table = new SocketTable(address);
  table[Symbol.dispose]();
  assert.equal(table.read(), null);
});
