/**
 * Generates config.example.toml and the key tables of docs/configuration.md from the declarations,
 * and checks that the committed files are current. XENON_REWRITE_GOLDEN=1 rewrites them.
 */
import assert from "node:assert/strict";
import { parseConfig } from "../agent/base/config/config.ts";
import { type Effect, formatValue, withUnit } from "../agent/base/config/config_key.ts";
import { sectionNames, type Setting, settings } from "../agent/base/config/config_schema.ts";

const effects: Readonly<Record<Effect, string>> = {
  now: "reload",
  when_refused: "login",
  next_change: "reload",
  next_promotion: "promotion",
  next_round: "reload",
  next_job: "job",
  restart: "restart",
};

const essentials = `[server]
endpoint = "10.0.0.1:8801"   # this host, as the other members reach it

[raft]
election-timeout = "3s"      # tolerates disturbances of up to 2 s

[mysql]
socket = "/var/run/mysqld/mysqld.sock"
passwd-file = "/etc/xenon/mysql.passwd"   # unless root logs in without a password

[replication]
passwd-file = "/etc/xenon/replication.passwd"

[rpc]
secret-file = "/etc/xenon/secret"   # the same on every member`;

const example = [
  comment('Most hosts need only these keys, which "xenon init" writes:'),
  `#\n${essentials.replace(/^/gm, "#   ").replace(/ +$/gm, "")}\n#\n`,
  comment(
    "Every setting follows, with its default. A key that is commented out is unset or derived by " +
      "default, and shows a sample value.",
  ),
  ...sectionNames.map((name) => `\n[${name}]\n${keysOf(name).map(exampleEntry).join("")}`),
].join("");

Deno.test("config.example.toml is current", () => {
  assertCurrent("config.example.toml", () => example);
});

Deno.test("the key tables of docs/configuration.md are current", () => {
  const head = "| Key | Default | Applies | Meaning |\n| - | - | - | - |\n";
  const tables = sectionNames.map((name) =>
    `### [${name}]\n\n${head}${keysOf(name).map(tableRow).join("")}\n`
  );
  const generated = /(?<=<!-- deno-fmt-ignore-start -->\n\n)[^]*(?=<!-- deno-fmt-ignore-end -->)/;
  assertCurrent("docs/configuration.md", (page) => page.replace(generated, () => tables.join("")));
});

Deno.test("every key is documented", () => {
  assert.deepEqual(settings.filter(({ doc }) => !doc.endsWith(".")).map(({ path }) => path), []);
});

Deno.test("the example equals the defaults, and parses without warnings", () => {
  const result = parseConfig(example);
  assert.deepEqual(result, parseConfig("#"));
  assert.ok(result.kind === "config");
  assert.deepEqual(result.warnings, []);
});

Deno.test("the keys at the top of the example are a complete configuration", () => {
  const result = parseConfig(essentials);
  assert.deepEqual(result.kind === "config" ? result.warnings : result.problems, []);
});

Deno.test("the sample values of the example are valid", () => {
  for (const [line] of example.matchAll(/^#[a-z-]+ = .*$/gm)) {
    const result = parseConfig(example.replace(line, line.slice(1)));
    // A key may be valid only together with another one.
    const errors = result.kind === "wrong" ? result.problems.map(({ message }) => message) : [];
    assert.doesNotMatch(errors.join("\n"), /^Expected|TOML/m, line);
    if (/^#(lease|fence)-timeout/.test(line)) assert.deepEqual(result, parseConfig("#"), line);
  }
});

function assertCurrent(path: string, update: (text: string) => string): void {
  const url = new URL(`../${path}`, import.meta.url);
  const text = Deno.readTextFileSync(url);
  if (Deno.env.get("XENON_REWRITE_GOLDEN") === "1") Deno.writeTextFileSync(url, update(text));
  else assert.equal(text, update(text), `Run this test with XENON_REWRITE_GOLDEN=1 for ${path}`);
}

function keysOf(name: string): readonly Setting[] {
  return settings.filter(({ section }) => section === name);
}

function exampleEntry(setting: Setting): string {
  const { name, doc, fallback, example } = setting;
  const value = formatValue(example, setting);
  return `${comment(doc)}${fallback === null ? "#" : ""}${name} = ${value}\n`;
}

function comment(text: string): string {
  return text.replace(/(.{1,98})(?: |$)/g, "# $1\n");
}

function tableRow(setting: Setting): string {
  const { name, doc, fallback, effect, derived, shared } = setting;
  const withoutDefault = derived ? "derived" : "";
  const value = fallback === null ? withoutDefault : withUnit(setting, fallback);
  const summary = doc.split(/\.(?: |$)/)[0];
  return `| \`${name}\`${shared ? "†" : ""} | ${value} | ${effects[effect]} | ${summary} |\n`;
}
