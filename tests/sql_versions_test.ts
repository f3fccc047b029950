/**
 * Checks all SQL that xenon can send against each supported MySQL release. SQL that every release
 * accepts may appear anywhere. Other SQL must come from a function that takes the version, and this
 * test calls those functions for each release.
 */
import assert from "node:assert/strict";
import { parseVersion, type Version } from "../mysql/version.ts";
import { type Capability, has } from "../mysql/capabilities.ts";
import { optionsFor, saidTo } from "./sql_versions/statements.ts";
import { absentStatements, hole, strangeOption, strangersIn } from "./sql_versions/check.ts";
import { type SourceText, sourceTexts, textsOf } from "./sql_versions/source_texts.ts";

const root = new URL("../", import.meta.url).pathname;
/** The releases on both sides of each syntax change, and the last release of each series. */
const releases = [
  ...["5.7.18", "5.7.44", "8.0.11", "8.0.16", "8.0.17", "8.0.21", "8.0.22", "8.0.23", "8.0.24"],
  ...["8.0.25", "8.0.26", "8.0.30", "8.0.40", "8.1.0", "8.2.0", "8.3.0", "8.4.0", "8.4.11"],
  ...["9.0.0", "9.5.0", "9.7.4"],
].map(version);

const sources = sourceTexts(root);
const said = await Promise.all(releases.map(async (of) => ({ of, texts: await saidTo(of) })));

/** Human-readable messages that mention statements. */
const advice =
  /^(cmd|sandbox)\/|(client\/login|_troubles|eligibility|privileges|checks\/replication)\.ts$/;
const verb =
  /^\(?(SELECT|SHOW|SET|START|STOP|RESET|CHANGE|ALTER|CREATE|DROP|GRANT|KILL|INSTALL|CLONE|PURGE|DELETE|BEGIN|COMMIT) |^@@/;
/** A name that is only known at run time. */
const openName = new RegExp(
  `(@@(GLOBAL\\.)?|SET (GLOBAL|SESSION|PERSIST\\w*) |(SHOW|START|STOP|RESET|PLUGIN) )${hole}`,
);
/** Files that are used only with servers that have the feature, as their own tests show. */
const saidOnlyTo: Readonly<Record<string, Capability>> = {
  "agent/features/mysql/settings/server_variables.ts": "SET PERSIST",
  "agent/features/mysql/start/findings.ts": "SET PERSIST",
  "agent/features/mysql/start/safe_start.ts": "SET PERSIST",
  "agent/features/mysql/tls/renewal.ts": "the reloading of certificates",
  "backup/physical/clone/clone.ts": "the plugin clone",
  "backup/physical/clone/local_clone.ts": "the plugin clone",
  "backup/physical/clone/statement.ts": "the plugin clone",
  "backup/table_import/expressions.ts": "expressions in the data dictionary",
  "backup/table_import/histograms.ts": "histograms",
  "backup/table_import/json.ts": "the function JSON_TABLE",
  "backup/undo/dependencies.ts": "expressions in the data dictionary",
  "backup/undo/report.ts": "expressions in the data dictionary",
  "backup/undo/tables.ts": "expressions in the data dictionary",
  // By a versioned comment.
  "cmd/restore/next_steps.ts": "SET PERSIST",
  "mysql/operations/clone_donor.ts": "the plugin clone",
  "mysql/operations/prepared_xa.ts": "SET PERSIST",
  "mysql/operations/staging_copy.ts": "RETAIN CURRENT PASSWORD",
  "mysql/operations/upstream.ts": "the applier's current transaction",
  "mysql/variables/results.ts": "the table variables_info",
};
/** Names given by an operator, or just read from the server. */
const askedFor = new Set([
  ...[
    "backup/table_import/objects.ts",
    "mysql/sql/sysvars.ts",
    "mysql/sql/set_global.ts",
    "mysql/buffer_pool/temporary_variables.ts",
    "agent/features/mysql/settings/server_variables.ts",
  ],
  ...["mysql/operations/outsiders.ts", "mysql/variables/results.ts"],
  ...["mysql/operations/fence.ts", "mysql/plans/plan_fence.ts", "mysql/variables/corrections.ts"],
]);

Deno.test("version-specific SQL appears only in version-aware code", () => {
  const asked = new Set(said.flatMap(({ texts }) => Object.keys(texts)));
  const wrong = sources.filter(({ path }) => !asked.has(path) && path !== "mysql/capabilities.ts")
    .flatMap(complaints);
  assert.deepEqual([...new Set(wrong)], []);
});

Deno.test("version-aware functions return SQL that each release accepts", () => {
  const wrong = said.flatMap(({ of, texts }) =>
    Object.entries(texts).flatMap(([path, statements]) =>
      statements.flatMap((sql) =>
        strangersIn(sql, of).map(({ name, why }) =>
          `${path}: ${name} is ${why} in ${of.text}: ${sql}`
        )
      )
    )
  );
  assert.deepEqual(wrong, []);
});

/** These files briefly start servers of any release. */
const starters = /^backup\/(physical\/start_once|temporary\/server)\.ts$/;

Deno.test("a server is started only with options that its release has", () => {
  const written = sources.filter(({ path, text }) =>
    starters.test(path) && text.startsWith("--") && !text.startsWith(`--${hole}`)
  ).map(({ text }) => text);
  assert.ok(written.length > 20);
  const strange = releases.flatMap((of) =>
    [...written, ...optionsFor(of)].map((option) => strangeOption(option, of)).filter((one) =>
      one !== null
    )
      .map(({ name, why }) => `${name} is ${why} in ${of.text}`)
  );
  assert.deepEqual(strange, []);
});

Deno.test("a statement that one series lacks is detected in any file", () => {
  const written = (code: string) =>
    textsOf("a.ts", code).flatMap((text) => complaints({ path: "mysql/a.ts", text }));
  const found = (code: string) => written(code).map((message) => message.split(": ")[1]);
  assert.deepEqual(found('ask("SHOW BINARY LOG STATUS")'), [
    "SHOW BINARY LOG STATUS is absent in 5.7.18",
  ]);
  assert.deepEqual(found('ask("SHOW " + "MASTER STATUS")'), [
    "SHOW MASTER STATUS is absent in 8.4.0",
  ]);
  assert.deepEqual(found("ask(`SET GLOBAL replica_net_timeout = ${n}`)"), [
    "replica_net_timeout is absent in 5.7.18",
  ]);
  assert.deepEqual(found('ask("SELECT @@GLOBAL.no_such_thing AS a")'), [
    "no_such_thing is unlisted in 5.7.18",
  ]);
  assert.deepEqual(found("ask(`SET GLOBAL ${name} = 1`)"), [
    "whose name is filled in? Add the function to tests/sql_versions/statements.ts",
  ]);
  assert.deepEqual(found('ask("SELECT @@GLOBAL.read_only AS a")'), []);
});

function complaints({ path, text }: SourceText): readonly string[] {
  const isStatement = verb.test(text) && !advice.test(path) && !askedFor.has(path);
  if (isStatement && openName.test(text)) {
    return [
      `${path}: whose name is filled in? Add the function to tests/sql_versions/statements.ts: ${text}`,
    ];
  }
  // Other texts matter only if they name a statement, which is in capitals.
  if (!isStatement && !/[A-Z]{2}/.test(text)) return [];
  const only = saidOnlyTo[path];
  for (const of of releases) {
    if (only !== undefined && !has(of, only)) continue;
    const [stranger] = isStatement ? strangersIn(text, of) : absentStatements(text, of);
    if (stranger !== undefined) {
      return [`${path}: ${stranger.name} is ${stranger.why} in ${of.text}: ${text}`];
    }
  }
  return [];
}

function version(text: string): Version {
  const read = parseVersion(text);
  assert.ok(read.ok);
  return read.version;
}
