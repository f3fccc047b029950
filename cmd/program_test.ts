import assert from "node:assert/strict";
import { buildTree, parseArguments } from "./program.ts";
import { expectCommands, expectRefusals, nothing } from "../tests/fakes/expect_commands.ts";

Deno.test("global options may come before or after the command", () => {
  const agent = { group: "agent", common: { ...nothing, config: "a.toml" } } as const;
  expectCommands({
    "version": { group: "version", kind: "own" },
    "--version": { group: "version", kind: "own" },
    "-v": { group: "version", kind: "own" },
    "-V": { group: "version", kind: "own" },
    "agent --config a.toml": agent,
    "--config a.toml agent": agent,
  });
});

Deno.test("a usage error is one line that names the help command", () => {
  expectRefusals({
    "mysql stat": /unknown command 'stat' \(Did you mean status\?\); next: xenon help mysql$/,
    "mysql st": /'st' \(Did you mean status, start, startmonitor, stopmonitor\?\); next/,
    "clutser status": /unknown command 'clutser' \(Did you mean cluster\?\); next: xenon help$/,
    "help nothing": /^Unknown command "nothing" for "xenon"; next: xenon help$/,
    "--config a.toml help nothing": /^Unknown command "nothing" for "xenon"; next: xenon help$/,
  });
});

Deno.test("a group without a command shows its help", () => {
  for (const words of [[], ["cluster"], ["mysql"], ["--config", "a.toml", "raft"]]) {
    assert.deepEqual(parseArguments(words), parseArguments([...words, "--help"]));
  }
});

Deno.test("the value of an option of any command is never taken for a command", () => {
  const command = { group: "demo", keep: false, mysqld: "cluster", writers: 4 } as const;
  expectCommands({ "demo --mysqld cluster": command });
  expectRefusals({
    "help demo --mysqld cluster nothing": /^Unknown command "nothing" for "xenon demo"/,
  });
});

Deno.test("help and --help print the same text, with an example for every command", () => {
  const tree = buildTree(() => {});
  for (const group of tree.commands) {
    for (const words of [[group.name()], ...group.commands.map((c) => [group.name(), c.name()])]) {
      const asked = parseArguments(["help", ...words]);
      assert.equal(asked.kind, "help", words.join(" "));
      assert.deepEqual(asked, parseArguments([...words, "--help"]));
      assert.deepEqual(asked, parseArguments(["--config", "help", "help", ...words]));
      assert.deepEqual(asked, parseArguments(["help", ...words, "--timeout=3"]));
      const text = asked.kind === "help" ? asked.text : "";
      assert.match(text, /Examples:\n {2}xenon /, words.join(" "));
      assert.match(text, /^Usage: .*\n\n[A-Z]/, words.join(" "));
    }
  }
});

Deno.test("a usage error does not repeat what may be a password", () => {
  const lines = [
    "mysql createuser u % S3cret NO extra",
    "mysql createuser u % --password=S3cret",
    "mysql createuser u % -S3cret NO",
    "mysql createuser u % --S3cret NO",
    "mysql changepassword u % old S3cret",
    "mysql dropuser u % S3cret",
    "mysql createuserwithgrants --user u --privs SELECT --passwd two S3cret",
    "mysql status -pS3cret",
    "mysql status --password=it's'S3cret",
    "--password=S3cret mysql status",
    "init --replpassword=S3cret",
    "config set mysql.passwd two S3cret",
  ];
  for (const line of lines) {
    const parsed = parseArguments(line.split(" "));
    assert.ok(parsed.kind === "usageError", line);
    assert.doesNotMatch(parsed.because, /3cret/);
  }
});
