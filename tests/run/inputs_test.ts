import assert from "node:assert/strict";
import { affectedBy, describeAffected } from "./changes.ts";
import { fingerprintsOf } from "./fingerprints.ts";
import { groupProblems } from "./group_problems.ts";
import { livePath, parseGroups } from "./groups.ts";
import { inputsByTest } from "./inputs.ts";
import { select, selectAffected, shardOf } from "./suite.ts";

const groupsText = `
  unused = ["lib/notes.txt"]
  [core]
  sources = ["package-lock.json", "lib/*.ts", "tests/lab/cluster.ts"]
  tests = ["a/core"]
  [groups.undo]
  sources = ["{backup,cmd}/undo/"]
  tests = ["a/{undo,manual}"]
  [slow.growth]
  sources = ["backup/undo/catalog.ts"]
  tests = ["a/growth"]`;
const groups = parseGroups(groupsText);

const importing = (...paths: string[]) => paths.map((path) => JSON.stringify(path)).join();
const page = (prose: string, command: string) =>
  `# Undo\n\n${prose}\n\n\`\`\`sh\n# on each host\n${command}\n\`\`\`\n`;
const texts: Readonly<Record<string, string>> = {
  ".vscode/settings.json": "",
  "backup/undo/catalog.ts": "",
  "backup/undo/decoder.ts": "",
  "backup/undo/rows.ts": "",
  "backup/undo/rows_test.ts": "",
  "cmd/undo/run.ts": "",
  "docs/reference/undo.md": "",
  "docs/undo.md": page("Run this.", "xenon undo"),
  "lib/notes.txt": "",
  "lib/text.ts": "",
  "package-lock.json": "",
  "tests/lab/cluster.ts": importing("./hosts.ts"),
  "tests/lab/hosts.ts": "",
  "tests/live/a/core_test.ts": importing("../../../backup/undo/decoder.ts"),
  "tests/live/a/generator.ts": "",
  "tests/live/a/growth_test.ts": importing(
    "./generator.ts",
    "./steps.ts",
    "../../../cmd/undo/run.ts",
  ),
  "tests/live/a/manual.ts": importing("undo.md"),
  "tests/live/a/manual_test.ts": importing("./manual.ts"),
  "tests/live/a/steps.ts": importing("../../lab/cluster.ts"),
  "tests/live/a/undo_test.ts": importing("./steps.ts", "../../../lib/text.ts"),
  "tests/tidy_test.ts": "",
};
const files = Object.keys(texts);
const tests = files.filter((path) => path.endsWith("_test.ts"));
const inputs = inputsByTest(groups, files, (path) => texts[path]!);
const jobs = select(tests, { names: ["live"], suite: "test-all", thorough: true });
const pathsOf = (names: readonly string[]) => names.map((name) => livePath(`a/${name}`));

/** The live jobs whose fingerprint differs after these edits. */
function outdatedBy(edits: Readonly<Record<string, string>>, kind: "ofPass" | "ofFailure") {
  const before = fingerprintsOf(files, (path) => texts[path]!, inputs);
  const after = fingerprintsOf(files, (path) => edits[path] ?? texts[path]!, inputs);
  return jobs.filter((job) => before(job)[kind] !== after(job)[kind]).map(({ name }) => name)
    .sort();
}

const selections: readonly (readonly [what: string, path: string, tests: readonly string[]])[] = [
  ["a source selects its group", "cmd/undo/run.ts", ["manual", "undo"]],
  ["a source selects a file that imports it", "backup/undo/decoder.ts", ["core", "manual", "undo"]],
  ["its own subject selects a slow file", "backup/undo/catalog.ts", ["growth", "manual", "undo"]],
  ["shared code selects only the core set", "lib/text.ts", ["core"]],
  ["a part of a shared fixture selects only the core set", "tests/lab/hosts.ts", ["core"]],
  ["a live file selects itself", "tests/live/a/growth_test.ts", ["growth"]],
  ["test code selects the shorter files that import it", "tests/live/a/steps.ts", ["undo"]],
  ["test code of a slow file alone selects that", "tests/live/a/generator.ts", ["growth"]],
  ["a page selects the files that name it", "docs/undo.md", ["manual"]],
  ["a page of the same name selects nothing", "docs/reference/undo.md", []],
  ["a unit test selects nothing", "backup/undo/rows_test.ts", []],
];

for (const [what, path, names] of selections) {
  Deno.test(`${what}, and outdates the same results`, () => {
    assert.deepEqual([...affectedBy([path], inputs).keys()].sort(), pathsOf(names));
    assert.deepEqual(outdatedBy({ [path]: page("", "changed") }, "ofPass"), pathsOf(names));
  });
}

Deno.test("new prose on a page outdates no result", () => {
  assert.deepEqual(outdatedBy({ "docs/undo.md": page("Type this.", "xenon undo") }, "ofPass"), []);
});

Deno.test("a new version of xenon or of a dependency outdates every result", () => {
  assert.equal(outdatedBy({ "package-lock.json": "1.0.0" }, "ofPass").length, 4);
});

Deno.test("a change in any source can be the fix of a failure, unlike one in another test", () => {
  assert.equal(outdatedBy({ "lib/text.ts": "fixed" }, "ofFailure").length, 4);
  for (const path of ["tests/tidy_test.ts", ".vscode/settings.json"]) {
    assert.deepEqual(outdatedBy({ [path]: "changed" }, "ofFailure"), []);
  }
});

Deno.test("each selected file is printed with its time and its reason", () => {
  const changed = ["backup/undo/rows.ts", "cmd/undo/run.ts", "tests/live/a/undo_test.ts"];
  assert.deepEqual(describeAffected(affectedBy(changed, inputs)), [
    "   300 s  tests/live/a/manual_test.ts  undo: backup/undo/rows.ts, and 1 other file",
    "   300 s  tests/live/a/undo_test.ts    the test has changed",
  ]);
});

Deno.test("the affected files run with their slow variants, beside make test", () => {
  const selected = selectAffected(tests, pathsOf(["undo"]));
  assert.deepEqual(
    selected.filter((job) => job.thorough).map(({ name }) => name),
    pathsOf(["undo"]),
  );
  assert.deepEqual(
    selected.filter((job) => !job.thorough).flatMap(({ paths }) => paths).sort(),
    ["backup/undo/rows_test.ts", "tests/tidy_test.ts"],
  );
});

Deno.test("a source or live file without a group is reported, as is an outdated entry", () => {
  assert.deepEqual(groupProblems(groups, files), []);
  const added = ["cmd/new.ts", "lib/deep/new.ts", "lib/script.sh", "new/a.ts", livePath("a/new")];
  assert.deepEqual(
    groupProblems(groups, [...files, ...added]).map((one) => one.split(" ")[0]),
    added,
  );
  for (const gone of ["cmd/undo/", livePath("a/manual")]) {
    assert.deepEqual(groupProblems(groups, files.filter((path) => !path.startsWith(gone))), [
      `tests/run/groups.toml names ${gone}, which does not exist`,
    ]);
  }
  const withSlow = parseGroups(groupsText.replace("a/core", "a/{core,growth}"));
  assert.match(groupProblems(withSlow, files).join(), /growth_test.ts is slow.*"core"/);
});

Deno.test("every job is in exactly one shard", () => {
  const shards = [shardOf(jobs, "1/2"), shardOf(jobs, "2/2")];
  assert.deepEqual(shards, [[jobs[0], jobs[2]], [jobs[1], jobs[3]]]);
  for (const text of ["0/2", "3/2", "2"]) assert.throws(() => shardOf(jobs, text), /--shard takes/);
});
