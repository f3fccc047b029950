import assert from "node:assert/strict";
import { ownFile, placeWith } from "../../tests/fakes/host_facts.ts";
import { ownFileText, readOwnLines, remedyFor } from "./setting_fixes.ts";
import type { RequiredSetting } from "./server_settings.ts";

const nine = { major: 9, minor: 7, patch: 4, text: "9.7.4" };
const old = { major: 5, minor: 7, patch: 44, text: "5.7.44" };

function wish(
  name: string,
  value: string,
  changes: Partial<RequiredSetting> = {},
): RequiredSetting {
  const judged = { severity: "warning", fulfilled: false, because: "" } as const;
  return { name, value, live: false, first: null, ...judged, ...changes };
}

const relay = wish("relay_log_recovery", "OFF");
const workers = wish("replica_parallel_workers", "16", { live: true });

Deno.test("a variable that needs a restart goes into a file of our own", () => {
  const { fix, restart, mend } = remedyFor(relay, nine, placeWith());
  assert.equal(fix, `write "relay_log_recovery = OFF" below [mysqld] in ${ownFile}`);
  assert.equal(restart, true);
  assert.deepEqual(mend, { kind: "line", name: "relay_log_recovery", value: "OFF" });
});

Deno.test("nobody's file is written where the server reads no folder", () => {
  const { fix, mend } = remedyFor(relay, nine, placeWith({ ownFile: null }));
  assert.match(fix, /in \/etc\/mysql\/my\.cnf$/);
  assert.equal(mend, null);
});

Deno.test("a variable that the running server takes is told to it, where it remembers that", () => {
  const sql = "SET PERSIST replica_parallel_workers = 16";
  const now = remedyFor(workers, nine, placeWith());
  assert.deepEqual([now.mend, now.restart], [{ kind: "statement", sql }, false]);
  assert.equal(remedyFor(workers, old, placeWith()).mend?.kind, "line");
});

Deno.test("a line that is written waits for a restart, and is not written again", () => {
  const written = new Map([["relay-log-recovery", "0"]]);
  const { fix, mend } = remedyFor(relay, nine, placeWith({ written }));
  assert.match(fix, /^the line is written/);
  assert.equal(mend, null);
});

Deno.test("a line of ours that another file overrules is left to the operator", () => {
  const ownLines = [{ name: "relay_log_recovery", value: "OFF" }];
  const written = new Map([["relay-log-recovery", "ON"]]);
  const { fix, mend } = remedyFor(relay, nine, placeWith({ ownLines, written }));
  assert.match(fix, /a file that is read later says otherwise/);
  assert.equal(mend, null);
});

Deno.test("what the server remembers by itself goes before every file", () => {
  const persisted = new Set(["relay_log_recovery"]);
  const { fix, mend } = remedyFor(relay, nine, placeWith({ persisted }));
  assert.equal(fix, "say to MySQL: SET PERSIST_ONLY relay_log_recovery = OFF");
  assert.equal(mend, null);
});

Deno.test("nothing is written before an operator did what comes first", () => {
  const careful = wish("skip_name_resolve", "ON", { first: "give 'app'@'web1' an address" });
  const { fix, mend } = remedyFor(careful, nine, placeWith());
  assert.match(fix, /^give 'app'@'web1' an address; then write "skip_name_resolve = ON"/);
  assert.equal(mend, null);
});

Deno.test("our own file keeps its lines, and is the same whoever writes it again", () => {
  const relayLine = { name: "relay_log_recovery", value: "OFF" };
  const text = ownFileText([relayLine], [{ name: "bind_address", value: "*" }]);
  assert.match(text, /\n\[mysqld\]\nbind_address = \*\nrelay_log_recovery = OFF\n$/);
  const lines = readOwnLines(text) ?? [];
  assert.equal(ownFileText(lines, [relayLine]), text);
  assert.equal(readOwnLines("[mysqld]\nbind_address = *\n"), null, "somebody else's file");
});
