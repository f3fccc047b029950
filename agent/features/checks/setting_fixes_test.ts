import assert from "node:assert/strict";
import { ownFile, placeWith } from "../../../tests/fakes/host_facts.ts";
import { ownFileText, readOwnLines } from "../../../mysql/server/option_files.ts";
import { remedyFor } from "./setting_fixes.ts";

const nine = { major: 9, minor: 7, patch: 4, text: "9.7.4" };
const old = { major: 5, minor: 7, patch: 44, text: "5.7.44" };

const relay = { name: "relay_log_recovery", value: "OFF" };
const workers = { name: "replica_parallel_workers", value: "16", live: true };

Deno.test("a variable that needs a restart goes into xenon's option file", () => {
  const { fix, restart, autoFix } = remedyFor(relay, nine, placeWith());
  assert.equal(fix, `add "relay_log_recovery = OFF" to [mysqld] in ${ownFile}`);
  assert.equal(restart, true);
  assert.deepEqual(autoFix, { kind: "line", name: "relay_log_recovery", value: "OFF" });
});

Deno.test("no file is written if MySQL includes no directory", () => {
  const { fix, autoFix } = remedyFor(relay, nine, placeWith({ ownFile: null }));
  assert.match(fix, /in \/etc\/mysql\/my\.cnf$/);
  assert.equal(autoFix, null);
});

Deno.test("a dynamic variable is set with SET PERSIST if the server has it", () => {
  const sql = "SET PERSIST replica_parallel_workers = 16";
  const now = remedyFor(workers, nine, placeWith());
  assert.deepEqual([now.autoFix, now.restart], [{ kind: "statement", sql }, false]);
  assert.equal(remedyFor(workers, old, placeWith()).autoFix?.kind, "line");
});

Deno.test("a line that is written waits for a restart, and is not written again", () => {
  const written = new Map([["relay-log-recovery", "0"]]);
  const { fix, autoFix } = remedyFor(relay, nine, placeWith({ written }));
  assert.match(fix, /^the option file is already correct/);
  assert.equal(autoFix, null);
});

Deno.test("a line that another file overrides is left to the operator", () => {
  const ownLines = [{ name: "relay_log_recovery", value: "OFF" }];
  const written = new Map([["relay-log-recovery", "ON"]]);
  const { fix, autoFix } = remedyFor(relay, nine, placeWith({ ownLines, written }));
  assert.match(fix, /a later option file overrides it/);
  assert.equal(autoFix, null);
});

Deno.test("a persisted variable overrides every option file", () => {
  const persisted = new Set(["relay_log_recovery"]);
  const { fix, autoFix } = remedyFor(relay, nine, placeWith({ persisted }));
  assert.equal(fix, "run in MySQL: SET PERSIST_ONLY relay_log_recovery = OFF");
  assert.equal(autoFix, null);
});

Deno.test("nothing is written if a manual step must come first", () => {
  const careful = { name: "skip_name_resolve", value: "ON", first: "give 'app'@'web1' an address" };
  const { fix, autoFix } = remedyFor(careful, nine, placeWith());
  assert.match(fix, /^give 'app'@'web1' an address; then add "skip_name_resolve = ON"/);
  assert.equal(autoFix, null);
});

Deno.test("xenon's option file keeps its lines, and is written deterministically", () => {
  const relayLine = { name: "relay_log_recovery", value: "OFF" };
  const text = ownFileText([relayLine], [{ name: "bind_address", value: "*" }]);
  assert.match(text, /\n\[mysqld\]\nbind_address = \*\nrelay_log_recovery = OFF\n$/);
  const lines = readOwnLines(text) ?? [];
  assert.equal(ownFileText(lines, [relayLine]), text);
  assert.equal(readOwnLines("[mysqld]\nbind_address = *\n"), null, "not xenon's file");
});
