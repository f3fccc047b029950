import assert from "node:assert/strict";
import { readTcpCounters } from "./tcp_counters.ts";

Deno.test("a new connection changes the counters", async () => {
  using listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const before = readTcpCounters();
  using _client = await Deno.connect({ port: listener.addr.port });
  using _accepted = await listener.accept();
  assert.notEqual(readTcpCounters(), before);
});

Deno.test("traffic does not count, and missing or unmaintained counters are unknown", () => {
  const names = "Tcp: PassiveOpens CurrEstab InSegs";
  assert.equal(readTcpCounters(`${names}\nTcp: 9 2 500\n`), "9 2");
  assert.equal(readTcpCounters(`${names}\nTcp: 0 0 0\n`), null);
  assert.equal(readTcpCounters(""), null);
});
