import assert from "node:assert/strict";
import { ConnectionLimit } from "./connection_limit.ts";

/** The final limit of a server whose clients want this many connections, and whether any are free. */
async function settle(connectionsMax: number, demand: number) {
  const limit = new ConnectionLimit(() => {});
  const query = (sql: string) => {
    connectionsMax = Number(/^SET .* (\d+)$/.exec(sql)?.[1] ?? connectionsMax);
    const connected = Math.min(demand, connectionsMax);
    return Promise.resolve([{ connected, connections_max: connectionsMax }]);
  };
  for (let round = 0; round < 20; round++) await limit.makeRoom({ query });
  return [connectionsMax, await limit.makeRoom({ query })];
}

Deno.test("the limit is raised only as far as needed, and never without bound", async () => {
  assert.deepEqual(await settle(151, 100), [151, true]);
  assert.deepEqual(await settle(151, 200), [215, true]);
  assert.deepEqual(await settle(151, Infinity), [407, false]);
  assert.deepEqual(await settle(2_000, Infinity), [4_000, false]);
});
