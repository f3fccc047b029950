import assert from "node:assert/strict";
import { type ClientCommand, isReturning, returnMs } from "./plan_returns.ts";

function command(name: string, more: Partial<ClientCommand> = {}): ClientCommand {
  return { name: `statement/${name}`, text: "", errno: 0, ageMs: 100, ...more };
}

const ping = command("com/Ping");
const reset = command("com/Reset Connection");
const commit = command("sql/commit");
const read = command("sql/select");
const names = command("sql/set_option", { text: "SET NAMES 'utf8mb4'" });
const autocommit = command("sql/set_option", { text: "SET @@session.autocommit = OFF" });

Deno.test("a session is awaited from a write until the driver has set it up again", () => {
  const writes = [commit, command("sql/insert"), command("com/Execute"), command("sql/create_db")];
  for (const write of writes) {
    const request = [ping, write, read, ping, reset, names, { ...autocommit, ageMs: 1 }];
    for (let length = 2; length <= request.length; length++) {
      assert.ok(isReturning(request.slice(0, length)), `${write.name}, ${length} commands`);
    }
    assert.ok(!isReturning([write, ping, reset, names, autocommit]));
  }
});

Deno.test("a session is awaited only for the request that has committed", () => {
  const returned = [commit, ping, reset, names, { ...autocommit, ageMs: 1 }];
  assert.ok(!isReturning([...returned, { ...ping, ageMs: 0 }]));
  assert.ok(isReturning([...returned, ping, commit]));
});

Deno.test("reads, rejected writes and old commits do not delay a switchover", () => {
  assert.ok(!isReturning([]));
  assert.ok(!isReturning([ping, command("sql/begin"), read, command("sql/show_tables")]));
  assert.ok(!isReturning([command("sql/insert"), { ...commit, errno: 1290 }]));
  assert.ok(!isReturning([{ ...commit, ageMs: returnMs }, read]));
});
