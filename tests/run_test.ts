/** The runner as `make test` starts it, on test files that fail in chosen ways. */
import assert from "node:assert/strict";
import { readResult } from "./run/result.ts";
import { essential, exclusive, integration, rootless, select, type Suite } from "./run/suite.ts";
import { listFiles } from "./tidy_lists.ts";

const root = new URL("../", import.meta.url).pathname;

/** A live test file whose code knows the number of its attempt. */
class Sample implements Disposable {
  readonly #directory = Deno.makeTempDirSync();
  readonly #path = `${this.#directory}/tests/live/sample_test.ts`;
  readonly #counter = `${this.#directory}/attempts`;

  constructor(code: string) {
    Deno.mkdirSync(`${this.#directory}/tests/live`, { recursive: true });
    Deno.writeTextFileSync(
      this.#path,
      `import { assertSafe } from "${root}sandbox/safety.ts";
      import { setupError } from "${root}tests/lab/setup_timeout.ts";
      import { whyOnlyInAll } from "${root}tests/live/support/thorough.ts";
      Deno.writeTextFileSync("${this.#counter}", "x", { append: true });
      const first = Deno.readTextFileSync("${this.#counter}").length === 1;
      const timeOut = () => { throw setupError(new Deno.errors.TimedOut("no answer")); };
      const loseWrite = () => assertSafe(!first, "1 acknowledged write is lost");
      ${code}`,
    );
  }

  async run(flags: readonly string[] = [], env: Readonly<Record<string, string>> = {}) {
    const { code, stdout } = await new Deno.Command(Deno.execPath(), {
      args: ["run", "-A", "tests/run.ts", `--results=${this.#directory}`, ...flags, this.#path],
      cwd: root,
      env: { CI: "", THOROUGH: "", ...env },
    }).output();
    const text = new TextDecoder().decode(stdout).trimEnd();
    const attempts = Deno.readTextFileSync(this.#counter).length;
    return { text, end: [code, attempts, text.split("\n").at(-1)] };
  }

  writeCause(text: string): void {
    for (const { name } of Deno.readDirSync(`${this.#directory}/failures`)) {
      Deno.writeTextFileSync(`${this.#directory}/failures/${name}/cause`, text);
    }
  }

  [Symbol.dispose](): void {
    Deno.removeSync(this.#directory, { recursive: true });
  }
}

Deno.test("a write that is lost only in the first attempt fails the run, also when resumed", async () => {
  using sample = new Sample('Deno.test("a", loseWrite);');
  for (const flags of [[], ["--resume"]]) {
    const { text, end } = await sample.run(flags);
    assert.deepEqual(end, [1, 1, "0 passed, 1 failed, 0 skipped"]);
    assert.match(text, /^SAFETY FAILURE: .*sample_test[^]*1 acknowledged write is lost/m);
  }
  assert.equal((await sample.run()).end[0], 0);
  sample.writeCause("a busy machine");
  assert.equal((await sample.run(["--check"])).end[0], 1);
});

Deno.test("a failure that a resumed run does not repeat blocks a release until it has a cause", async () => {
  using sample = new Sample('Deno.test("a", () => { if (first) throw new Error("late"); });');
  await sample.run();
  const { text, end } = await sample.run(["--resume"]);
  assert.deepEqual(end, [0, 2, "1 passed, 0 failed, 0 skipped"]);
  const [, logs = ""] = /^EARLIER FAILURE on the same inputs: .*\(logs: (.*)\)$/m.exec(text) ?? [];
  const log = [...Deno.readDirSync(logs)].find(({ name }) => name.endsWith(".log"));
  assert.match(Deno.readTextFileSync(`${logs}/${log?.name}`), /Error: late/);
  assert.equal((await sample.run(["--check"])).end[0], 1);
  sample.writeCause("the disk was full");
  const checked = await sample.run(["--check"]);
  assert.equal(checked.end[0], 0);
  assert.match(checked.text, /Cause: the disk was full/);
});

const notRetried = {
  "a lost write beside a set-up timeout": `Deno.test("a", async (test) => {
    await test.step("b", loseWrite);
    if (first) timeOut();
  });`,
  "a lost write that a set-up timeout suppresses": `Deno.test("a", () => {
    using _cluster = { [Symbol.dispose]: timeOut };
    loseWrite();
  });`,
  "another error beside a set-up timeout": `Deno.test("a", async (test) => {
    await test.step("b", timeOut);
    await test.step("c", () => { throw new Error("wrong"); });
  });`,
  "a timeout after the set-up": 'Deno.test("a", () => { throw new Deno.errors.TimedOut("x"); });',
  "a set-up error that is no timeout": 'Deno.test("a", () => { throw setupError(new Error()); });',
};

for (const [what, code] of Object.entries(notRetried)) {
  Deno.test(`the runner does not retry ${what}`, async () => {
    using sample = new Sample(code);
    assert.deepEqual((await sample.run()).end, [1, 1, "0 passed, 1 failed, 0 skipped"]);
  });
}

Deno.test("a set-up timeout is retried and named, and a resumed run keeps the result", async () => {
  using sample = new Sample('Deno.test("a", () => { if (first) timeOut(); });');
  for (const flags of [[], ["--resume"]]) {
    const { text, end } = await sample.run(flags);
    assert.deepEqual(end, [0, 2, "1 passed, 0 failed, 0 skipped"]);
    assert.match(text, /^RETRIED once: .*sample_test\.ts\n {2}SetupTimeout: no answer$/m);
  }
  assert.deepEqual((await sample.run(["--check"])).end.slice(0, 2), [0, 2]);
  assert.deepEqual((await sample.run(["--check"], { THOROUGH: "1" })).end.slice(0, 2), [1, 2]);
  const { end } = await sample.run(["--resume"], { THOROUGH: "1" });
  assert.equal(end[1], 3, "the result of another mode does not count");
});

Deno.test("the gate keeps a report of the full suite, which counts until the file fails", async () => {
  using sample = new Sample('Deno.test("a", () => { if (Deno.env.get("FAIL")) throw Error(); });');
  const full = { THOROUGH: "1" };
  await sample.run([], full);
  await sample.run();
  assert.deepEqual((await sample.run(["--check"], full)).end.slice(0, 2), [0, 2]);
  await sample.run([], { FAIL: "1" });
  sample.writeCause("a wrong variable");
  assert.deepEqual((await sample.run(["--check"], full)).end.slice(0, 2), [1, 3]);
  assert.deepEqual((await sample.run(["--resume"], full)).end.slice(0, 2), [0, 4]);
  assert.deepEqual((await sample.run(["--check"], full)).end.slice(0, 2), [0, 4]);
});

Deno.test("a run with only some steps does not count as a pass", async () => {
  using sample = new Sample('Deno.test("a", () => {});');
  await sample.run([], { XENON_ONLY: "one step" });
  assert.equal((await sample.run(["--check"])).end[0], 1);
});

Deno.test("a second set-up timeout fails the run", async () => {
  using sample = new Sample('Deno.test("a", timeOut);');
  assert.deepEqual((await sample.run()).end, [1, 2, "0 passed, 1 failed, 0 skipped"]);
});

Deno.test("each skip is listed with its command, and an unexpected one fails in CI", async () => {
  using sample = new Sample(`Deno.test("a", async (test) => {
    for (const why of [whyOnlyInAll, "no <zsh>; run: apt-get install zsh"]) {
      await test.step({ name: "b (left out: " + why + ")", ignore: why !== "", fn() {} });
    }
  });`);
  const { text, end } = await sample.run();
  assert.deepEqual(end, [0, 1, "1 passed, 0 failed, 2 skipped"]);
  assert.match(text, /^SKIPPED: no <zsh>; run: apt-get install zsh\n.*sample_test\.ts: a > b$/m);
  assert.match(text, /^SKIPPED: .*run: make test-all$/m);
  assert.equal((await sample.run(["--check"])).end[0], 1);
  const inCi = await sample.run(["--resume"], { CI: "true" });
  assert.deepEqual(inCi.end, [1, 2, "1 passed, 1 failed, 2 skipped"]);
});

Deno.test("property tests have a fixed seed, except in the full suite", async () => {
  using sample = new Sample(`\nimport fc from "fast-check";
    Deno.test("a", () => fc.assert(fc.property(fc.nat(), () => false)));`);
  assert.match((await sample.run()).text, /seed: 1,/);
  assert.match((await sample.run([], { THOROUGH: "1" })).text, /seed: (?!1,)/);
});

Deno.test("a process that reports no failure and no test counts as failed", () => {
  const ends = [
    ["running 3 tests\n", false],
    ["ok | 3 passed | 0 failed\n", false],
    ["ok | 0 passed | 0 failed (1s)\n", true],
    ["", true],
  ] as const;
  for (const [output, success] of ends) {
    const { failed, failure } = readResult(output, "", success);
    assert.deepEqual([failed, failure], [1, "other"], output);
  }
});

function jobsOf(files: readonly string[], suite: Suite, ...names: string[]) {
  return select(files, { names, suite, thorough: false });
}

Deno.test("the full suite runs every file once, also a new one that no list names", () => {
  const added = "tests/live/new_test.ts";
  const files = [...listFiles(root).filter((path) => path.endsWith("_test.ts")), added].sort();
  const pathsOf = (suite: Suite) => jobsOf(files, suite).flatMap((job) => job.paths);
  assert.deepEqual(pathsOf("test-all").sort(), files);
  assert.deepEqual(pathsOf("test-integration").sort(), integration.toSorted());
  const short = new Set(pathsOf("test"));
  assert.deepEqual(pathsOf("gate").sort(), [...short, ...integration].sort());
  assert.deepEqual(
    files.filter((path) => short.has(path) === path.startsWith("tests/live/")),
    [...essential, "tests/sim/long/injected_test.ts"].sort(),
  );
  assert.deepEqual(
    [...essential, ...integration, ...rootless, ...exclusive].filter((path) =>
      !files.includes(path)
    ),
    [],
  );
  assert.throws(() => jobsOf(files, "test", "fault"), /one of tidy, faults/);
  assert.throws(() => jobsOf(files, "test", "faults"), /use make test-all/);
});

Deno.test("the gate runs a live file of every subject", () => {
  const subjectsOf = (paths: readonly string[]) => new Set(paths.map((path) => path.split("/")[2]));
  const live = listFiles(root).filter((path) => /^tests\/live\/.*_test\.ts$/.test(path));
  assert.deepEqual(subjectsOf(integration), subjectsOf(live));
});

Deno.test("the longest jobs start first", () => {
  const files = listFiles(root).filter((path) => path.endsWith("_test.ts"));
  const seconds = jobsOf(files, "test-all").map(({ cost }) => cost.seconds);
  assert.deepEqual(seconds, seconds.toSorted((left, right) => right - left));
});
