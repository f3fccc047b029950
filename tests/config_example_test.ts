/**
 * Generates config.example.toml and the key tables of docs/configuration.md from the declarations,
 * and checks that the committed files are current. XENON_REWRITE_GOLDEN=1 rewrites them.
 */
import assert from "node:assert/strict";
import { parseConfig } from "../agent/config/config.ts";
import { type Effect, formatValue, type Value, withUnit } from "../agent/config/config_key.ts";
import { sectionNames, type Setting, settings } from "../agent/config/config_schema.ts";
import { standardTiming } from "../agent/config/timing.ts";
import { renderSettings } from "../agent/config/toml_text.ts";
import { fillIn } from "./fakes/example_config.ts";
import { assertCurrent, generatedPart } from "./generated.ts";

const effects: Readonly<Record<Effect, string>> = {
  now: "reload",
  when_refused: "login",
  next_change: "reload",
  next_promotion: "promotion",
  next_round: "reload",
  next_job: "job",
  restart: "restart",
};

/** What `xenon init` writes on Debian, where that is not the default. */
const recommended: Readonly<Record<string, Value>> = {
  "mysql.socket": "/var/run/mysqld/mysqld.sock",
};

const introduction =
  `# A configuration for xenon, with every key. Save it as /etc/xenon/xenon.toml with mode 0600, and
# enter:
#
#   [server] endpoint          this host's address, as the other members reach it
#   [mysql] passwd             the password of MySQL's root, unless it logs in without one
#   [vip] address, interface   only for a virtual IP
#
# The first start creates the cluster secret, /etc/xenon/secret. Copy it to the other hosts with
# "scp -p" before you start their agents.
#
# A value is the key's default unless its comment says otherwise. A key that is commented out is
# unset or derived by default, and shows a sample.
`;

const example = introduction +
  sectionNames.map((name) => `\n[${name}]\n${keysOf(name).map(exampleEntry).join("")}`).join("");

Deno.test("config.example.toml is current", () => {
  assertCurrent("config.example.toml", () => example);
});

Deno.test("the key tables of docs/configuration.md are current", () => {
  const head = "| Key | Default | Applies | Meaning |\n| - | - | - | - |\n";
  const tables = sectionNames.map((name) =>
    `### [${name}]\n\n${head}${keysOf(name).map(tableRow).join("")}\n`
  );
  assertCurrent(
    "docs/configuration.md",
    (page) => page.replace(generatedPart, () => tables.join("")),
  );
});

Deno.test("every key is documented", () => {
  assert.deepEqual(settings.filter(({ doc }) => !doc.endsWith(".")).map(({ path }) => path), []);
});

Deno.test("the example has the defaults, apart from what init writes", () => {
  const result = parseConfig(example);
  assert.deepEqual(result, parseConfig(renderSettings(new Map(Object.entries(recommended)))));
  assert.ok(result.kind === "config");
  assert.deepEqual(result.warnings, []);
});

Deno.test("the example needs only addresses and passwords, also with a virtual IP", () => {
  const plain = { "server.endpoint": "10.0.0.1", "mysql.passwd": "a" };
  const withVip = { ...plain, "vip.address": "10.0.0.100", "vip.interface": "eth0" };
  for (const values of [plain, withVip]) {
    const result = parseConfig(fillIn(example, values));
    assert.deepEqual(result.kind === "config" ? result.warnings : result.problems, []);
    assert.ok(result.kind === "config");
    assert.equal(result.config.server.id, "10.0.0.1:8801");
    assert.equal(result.config.raft.electionMs, standardTiming.electionMs);
    assert.equal(result.config.vip?.hasDefaultPrefix, values === plain ? undefined : true);
    assert.equal(result.config.vip?.leaseMs, values === plain ? undefined : 2000);
  }
});

Deno.test("the sample values of the example are valid, and keep its timing", () => {
  for (const [line] of example.matchAll(/^#[a-z-]+ = .*$/gm)) {
    const result = parseConfig(example.replace(line, line.slice(1)));
    // A key may be valid only together with another one.
    const errors = result.kind === "wrong" ? result.problems.map(({ message }) => message) : [];
    assert.doesNotMatch(errors.join("\n"), /^Expected|TOML/m, line);
    if (/^#((lease|fence)-timeout|max-missed)/.test(line)) {
      assert.deepEqual(result, parseConfig(example), line);
    }
  }
});

function keysOf(name: string): readonly Setting[] {
  return settings.filter(({ section }) => section === name);
}

function exampleEntry(setting: Setting): string {
  const { section, name, doc, fallback, example } = setting;
  const key = `${section}.${name}`;
  const chosen = recommended[key];
  const line = `${name} = ${formatValue(chosen ?? example, setting)}\n`;
  const isUnset = fallback === null || setting.derived || key === "tls.mode";
  if (chosen === undefined) return `${comment(doc)}${isUnset ? "#" : ""}${line}`;
  const usual = fallback === null ? "unset" : withUnit(setting, fallback);
  return comment(doc.includes("Default:") ? doc : `${doc} Default: ${usual}.`) + line;
}

function comment(text: string): string {
  return text.replace(/(.{1,98})(?: |$)/g, "# $1\n");
}

function tableRow(setting: Setting): string {
  const { name, doc, fallback, effect, derived, shared } = setting;
  const withoutDefault = derived ? "derived" : "";
  const value = fallback === null || derived ? withoutDefault : withUnit(setting, fallback);
  const summary = doc.split(/\.(?: |$)/)[0];
  return `| \`${name}\`${shared ? "†" : ""} | ${value} | ${effects[effect]} | ${summary} |\n`;
}
