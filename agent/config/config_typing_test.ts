import assert from "node:assert/strict";
import { explainSyntax, normalizeToml } from "./config_typing.ts";

Deno.test("normalizeToml() accepts curly quotes, code fences and unquoted words", () => {
  const typed = [
    "```toml",
    "[server]\u00a0",
    "endpoint = 10.0.0.1:8801",
    "admin\u00a0=\u00a0“root” # the “agent”",
    "host = ‘localhost’",
    "port = 3306 # not 3307",
    "interface = eth0\t# the first",
    "passwd = 0815",
    "witness = false;",
    "user = 'rep',  # as in JSON",
    "```",
  ].join("\r");
  assert.deepEqual(normalizeToml(typed).split("\n"), [
    "",
    "[server] ",
    'endpoint = "10.0.0.1:8801"',
    'admin = "root" # the “agent”',
    "host = 'localhost'",
    "port = 3306 # not 3307",
    'interface = "eth0"\t# the first',
    'passwd = "0815"',
    "witness = false",
    "user = 'rep'  # as in JSON",
    "",
  ]);
});

Deno.test("normalizeToml() leaves strings, comments and ambiguous lines unchanged", () => {
  for (
    const text of [
      'passwd = "“a\u00a0b” = c"',
      'master-sysvars = """\ninnodb_stats_on_metadata = ON\n```\n"""',
      "slave-sysvars = '''\nsql_mode = ANSI\n'''",
      "passwd = ab#cd",
      "passwd = ab cd",
      "passwd = 'ab;' # cd;",
      "#admin = root",
      "#",
      "lease = 1_000\nratio = 1.5e3\nday = 2026-01-02",
    ]
  ) assert.equal(normalizeToml(text), text);
});

Deno.test("explainSyntax() suggests a fix, and never shows a password", () => {
  const explain = (line: string) => explainSyntax(line, { line: 1, message: "invalid value" });
  assert.match(
    explain("ssh-user = a user"),
    /found a user without quotes: write ssh-user = "\.\.\."$/,
  );
  assert.doesNotMatch(explain("passwd = ge heim"), /heim/);
  assert.match(explain("admin: root"), /; write admin = and then the value$/);
  assert.match(explain("server:"), /; write \[server\] on a line of its own$/);
  assert.match(explain("port ="), /; add a value after port =, or remove the line$/);
  assert.match(explain('admin = “root"'), /; use straight quotes/);
  assert.equal(explain("geheim und mehr"), "Invalid TOML: invalid value");
});
