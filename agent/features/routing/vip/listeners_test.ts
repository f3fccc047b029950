import assert from "node:assert/strict";
import { readListeners } from "./listeners.ts";

Deno.test("listeners are found, and connections are not", async () => {
  using listener = Deno.listen({ hostname: "127.0.0.2", port: 0 });
  const { hostname: host, port } = listener.addr;
  using _client = await Deno.connect({ hostname: host, port });
  using _accepted = await listener.accept();
  const found = (await readListeners()).filter((one) => one.host === host && one.port === port);
  assert.equal(found.length, 1);
});
