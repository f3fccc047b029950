import assert from "node:assert/strict";
import { keepAfterRestart, type StartupFacts } from "./plan_startup.ts";

const setting = { names: ["read_only"], value: "OFF", fallback: "OFF" } as const;
const written = new Map([["read_only", { value: "1", file: "/etc/my.cnf", line: 7 }]]);

function changes(facts: Partial<StartupFacts>) {
  const version = { major: 8, minor: 4, patch: 0, text: "8.4.0" };
  const plain = { version, persisted: null, written: new Map(), file: "f", ownFile: null };
  return keepAfterRestart({ ...plain, ...facts }, setting);
}

Deno.test("a persisted value is removed if the option files give the wanted one", () => {
  assert.deepEqual(changes({ persisted: new Map([["read_only", "ON"]]) }), [
    { kind: "statement", sql: "RESET PERSIST IF EXISTS read_only" },
  ]);
});

Deno.test("a line of an option file is overridden by SET PERSIST, once", () => {
  assert.deepEqual(changes({ written, persisted: new Map() }), [
    { kind: "statement", sql: "SET PERSIST_ONLY read_only = OFF" },
  ]);
  assert.deepEqual(changes({ written, persisted: new Map([["read_only", "0"]]) }), []);
});

Deno.test("without SET PERSIST xenon's own file gets a line, or the operator's line is named", () => {
  assert.deepEqual(changes({ written, ownFile: "own" }), [
    { kind: "line", name: "read_only", value: "OFF" },
  ]);
  const text = 'Before MySQL restarts, change line 7 of /etc/my.cnf to "read_only = OFF"';
  assert.deepEqual(changes({ written }), [{ kind: "manual", text }]);
});
