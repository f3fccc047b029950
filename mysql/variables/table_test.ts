import assert from "node:assert/strict";
import { followerWith } from "../../tests/fakes/mysql_server.ts";
import {
  sessionSettings,
  tableCreationSettings,
  threadPoolSettings,
} from "../client/session_settings.ts";
import { whyIneligible } from "../eligibility.ts";
import { parseSysvars } from "../sql/sysvars.ts";
import { corrections, polledValues, unsafeVariables } from "./corrections.ts";
import { managed } from "./entry.ts";
import { canonicalName, entries, entryOf, namesWhere, problemWith } from "./table.ts";

Deno.test("each name has one row, and every class but the last gives a reason", () => {
  const names = entries.map(([name]) => name);
  assert.deepEqual(names.filter((name, at) => names.indexOf(name) !== at), []);
  assert.deepEqual(names.filter((name) => canonicalName(name) !== name || name === ""), []);
  assert.deepEqual(namesWhere((entry) => (entry.class === "harmless") === ("reason" in entry)), []);
});

Deno.test("a warned or refused variable has a rule with a remedy, or names its check", () => {
  const unchecked = namesWhere(({ class: kind, value, safe, fix, check, initial }) =>
    ["warned", "refused"].includes(kind) && !(value ?? (safe && fix) ?? check ?? initial)
  );
  assert.deepEqual(unchecked, []);
});

Deno.test("a recommended value is safe", () => {
  const other = (name: string) => name === "max_connections" ? "151" : "";
  for (const [name, { value }] of entries) {
    if (value !== undefined) assert.equal(problemWith(name, value, other), null);
  }
});

Deno.test("the overridden variables are those that xenon's sessions set", () => {
  const set = [...sessionSettings, ...tableCreationSettings, ...Object.values(threadPoolSettings)];
  assert.deepEqual(
    new Set(namesWhere((entry) => entry.class === "session" && !entry.option || entry.session)),
    new Set(set.map(({ name }) => name)),
  );
});

Deno.test("a poll reads every variable that is corrected or refused by its value", () => {
  const polled = polledValues(followerWith({}));
  const judged = namesWhere((entry) =>
    !entry.polled && (entry.corrected ?? (entry.class === "refused" && entry.value))
  );
  assert.deepEqual(judged.filter((name) => !polled.has(name)), []);
});

Deno.test("a member is corrected, and stays eligible", () => {
  const facts = followerWith({
    logErrorVerbosity: 1,
    variables: {
      binlog_error_action: "IGNORE_ERROR",
      innodb_log_checksums: "0",
      protocol_compression_algorithms: "zstd",
    },
  });
  assert.deepEqual(corrections(facts, "member").map(({ sql }) => sql), [
    "SET GLOBAL binlog_error_action = 'ABORT_SERVER'",
    "SET PERSIST innodb_log_checksums = ON",
    "SET PERSIST protocol_compression_algorithms = 'zlib,zstd,uncompressed'",
  ]);
  assert.equal(corrections(facts, "primary").at(-1)?.sql, "SET GLOBAL log_error_verbosity = 2");
  assert.deepEqual(whyIneligible(facts, "stand"), []);
});

Deno.test("a server that cannot write is not eligible", () => {
  const facts = followerWith({ variables: { innodb_force_recovery: "3" } });
  assert.match(whyIneligible(facts, "stand").join(), /^innodb_force_recovery is 3, so .*=0 in my/);
});

Deno.test("the lists of the configuration cannot undo a correction", () => {
  const { settings, dropped } = parseSysvars(
    "binlog_error_action=ignore_error;innodb_log_checksums=0;innodb_log_checksums=ON;sync_binlog=9",
  );
  assert.deepEqual(settings.map(({ value }) => value), ["'ON'", "9"]);
  assert.equal(dropped.length, 2);
});

Deno.test("a variable of an unknown plugin is judged by its name", () => {
  for (const name of ["x_password", "x.log_file", "keyring_x", "rpl_semi_sync_x"]) {
    assert.equal(entryOf(name).compared, "never", name);
    assert.ok(entryOf(name).unshared, name);
  }
  assert.deepEqual(entryOf("validate_password.length"), { class: "harmless" });
});

Deno.test("a statement in a value is never quoted", () => {
  assert.match(problemWith("init_slave", "SET @a = 'secret'") ?? "", /^init_slave is set, so/);
});

Deno.test("only a variable that the agent sets is refused as managed by xenon", () => {
  const mislabeled = namesWhere(({ unshared, reserved, class: kind }) =>
    (unshared === managed.unshared || (reserved && unshared === undefined)) && kind !== "enforced"
  );
  assert.deepEqual(mislabeled, []);
});

Deno.test("polls share one assessment until a variable changes", () => {
  const poll = (action: string) =>
    unsafeVariables(followerWith({ variables: { binlog_error_action: action } }));
  const isUnsafe = (action: string) =>
    poll(action).some(({ name }) => name === "binlog_error_action");
  assert.equal(poll("ABORT_SERVER"), poll("ABORT_SERVER"));
  assert.equal(isUnsafe("IGNORE_ERROR"), true);
  assert.equal(isUnsafe("ABORT_SERVER"), false);
});
