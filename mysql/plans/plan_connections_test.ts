import assert from "node:assert/strict";
import { connectionsOf, raiseConnectionLimit } from "./plan_connections.ts";
import { statementsOf } from "../../tests/fakes/mysql_server.ts";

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
