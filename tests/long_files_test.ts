/**
 * `deno test` runs one file after another, so it omits the live files and the simulations unless they
 * are named. The patterns in deno.json achieve that by matching only the directories tests/live and
 * tests/sim, and none of the paths below them. This file lists what was omitted.
 */
import assert from "node:assert/strict";
import { dirname } from "node:path";
import config from "../deno.json" with { type: "json" };
import { plural } from "../lib/text.ts";
import { TemporaryDirectory } from "./live/support/lab.ts";
import { skippable } from "./programs.ts";
import { isTest } from "./run/inputs.ts";
import { listFiles } from "./tidy_lists.ts";

const tests = listFiles(new URL("../", import.meta.url).pathname).filter(isTest);
const isOmitted = (path: string) => /^tests\/(live|sim)\//.test(path);

// The runner names its files, and lists the longer suites itself.
if (!Deno.env.has("XENON_TEST_RUNNER")) {
  for (const [directory, files] of Map.groupBy(tests.filter(isOmitted), dirname)) {
    const reason = `too slow unless named; run: make test-changed, or deno test -A FILE`;
    Deno.test(skippable(`${plural(files.length, "file")} in ${directory}`, reason), () => {});
  }
}

Deno.test("deno test runs a long file only if it is named", async () => {
  using temporary = new TemporaryDirectory();
  const project = temporary.path;
  Deno.writeTextFileSync(`${project}/deno.json`, JSON.stringify({ test: config.test }));
  // One empty file stands for the tests of each directory below tests/, and one for all others.
  const directories = new Set(tests.filter((path) => path.startsWith("tests/")).map(dirname));
  const samples = ["lib", ...directories].map((directory) => `${directory}/a_test.ts`).sort();
  for (const path of samples) {
    Deno.mkdirSync(`${project}/${dirname(path)}`, { recursive: true });
    Deno.writeTextFileSync(`${project}/${path}`, "");
  }
  const filesOf = async (...named: string[]) => {
    const args = ["test", "--no-check", ...named];
    const command = new Deno.Command(Deno.execPath(), {
      args,
      cwd: project,
      env: { NO_COLOR: "1" },
    });
    const output = new TextDecoder().decode((await command.output()).stdout);
    return [...output.matchAll(/^running 0 tests from \.\/(.*)/gm)].map(([, path]) => path).sort();
  };
  const short = samples.filter((path) => !isOmitted(path));
  assert.deepEqual(await filesOf(), short);
  assert.deepEqual(await filesOf("tests"), short.filter((path) => path.startsWith("tests/")));
  for (const path of ["tests/live/failover/a_test.ts", "tests/sim/a_test.ts"]) {
    assert.deepEqual(await filesOf(path), [path]);
  }
  assert.deepEqual(await filesOf("tests/live/failover"), ["tests/live/failover/a_test.ts"]);
});
