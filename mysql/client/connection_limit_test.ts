import assert from "node:assert/strict";
import { ConnectionLimit, connectionsOf, raiseConnectionLimit } from "./connection_limit.ts";
import { statementsOf } from "../../tests/fakes/mysql_server.ts";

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

function sqlAt(connected: number): readonly string[] {
  const seen = connectionsOf({ connected: String(connected), connections_max: 151 });
  return statementsOf(raiseConnectionLimit(seen, 3)).map(({ sql }) => sql);
}

Deno.test("raiseConnectionLimit() acts only when max_connections is reached", () => {
  assert.deepEqual(sqlAt(150), []);
  // An administrator's connection can exceed the limit by one.
  for (const taken of [151, 152]) {
    assert.deepEqual(sqlAt(taken), ["SET GLOBAL max_connections = 154"]);
  }
});
