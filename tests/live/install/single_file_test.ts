/** Tests dist/xenon as an operator receives it: one file on a host without Deno or Node. */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import manifest from "../../../package.json" with { type: "json" };
import { isThere, skippable, whyNoNamespaces } from "../../programs.ts";
import { naming } from "../support/reports.ts";

const built = new URL("../../../dist/xenon", import.meta.url).pathname;
/** Only ends a start that hangs. */
const startMsMax = 600_000;
const hasCommit = isThere("git") && existsSync(new URL("../.git", `file://${built}`));
const commit = hasCommit ? "[+][0-9a-f]{8,}([.]modified)?" : "";
const versionLine = new RegExp(`^xenon ${manifest.version}${commit}\n$`);

interface Ended {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

/** Runs a program with only PATH and the given variables in its environment. */
async function start(
  program: string,
  words: readonly string[],
  env: Readonly<Record<string, string>>,
): Promise<Ended> {
  const output = await new Deno.Command(program, {
    args: [...words],
    clearEnv: true,
    env: { PATH: "/usr/bin:/bin", ...env },
    cwd: "/",
    signal: AbortSignal.timeout(startMsMax),
  }).output();
  const decoder = new TextDecoder();
  return {
    code: output.code,
    stdout: decoder.decode(output.stdout),
    stderr: decoder.decode(output.stderr),
  };
}

async function withDirectory(use: (directory: string) => Promise<void>): Promise<void> {
  const directory = await Deno.makeTempDir({ prefix: "xenon-single-file-" });
  try {
    await use(directory);
  } finally {
    await Deno.remove(directory, { recursive: true });
  }
}

function names(directory: string): readonly string[] {
  return [...Deno.readDirSync(directory)].map((entry) => entry.name);
}

Deno.test("the single file prints its version on a host without Deno or Node", async () => {
  await withDirectory(async (directory) => {
    const env = { XENON_HOME: directory };
    const wanted = await start(built, ["version"], env);
    assert.deepEqual([wanted.code, wanted.stderr], [0, ""]);
    assert.match(wanted.stdout, versionLine);
    assert.deepEqual(await start(built, ["version"], env), wanted, "a second start");
    assert.deepEqual(await start("/bin/sh", [built, "version"], env), wanted, "through sh");
  });
});

Deno.test("the single file passes arguments and exit codes through", async () => {
  await withDirectory(async (directory) => {
    const ended = await start(built, ["cluster", "add", "a, b:c"], { XENON_HOME: directory });
    assert.equal(ended.code, 2);
    assert.match(ended.stderr, /^xenon: .*Node "b:c" is not host:port; next: .*\n$/);
  });
});

Deno.test("the single file looks for config.path beside itself, not beside its cache", async () => {
  await withDirectory(async (directory) => {
    // Without a config.path, the result would depend on the agents that run on this machine.
    const copy = `${directory}/bin/xenon`;
    const link = `${directory}/xenon`;
    const config = `${directory}/missing.toml`;
    await Deno.mkdir(`${directory}/bin`);
    await Deno.copyFile(built, copy);
    await Deno.writeTextFile(`${directory}/bin/config.path`, config);
    await Deno.symlink(copy, link);
    const ended = await start(link, ["raft", "nodes"], { XENON_HOME: `${directory}/cache` });
    assert.equal(ended.code, 1);
    assert.ok(ended.stderr.includes(config), ended.stderr);
  });
});

Deno.test("concurrent first starts all succeed and unpack one runtime", async () => {
  await withDirectory(async (directory) => {
    const starts = Array.from({ length: 4 }, () => {
      return start(built, ["version"], { XENON_HOME: directory });
    });
    for (const ended of await Promise.all(starts)) {
      assert.deepEqual([ended.code, ended.stderr], [
        0,
        "",
      ]);
    }
    assert.equal(names(directory).filter((name) => name.startsWith("deno-")).length, 1);
    assert.equal(names(directory).filter((name) => name.startsWith(".new.")).length, 0);
  });
});

Deno.test("a damaged file refuses to start and leaves nothing behind", async () => {
  await withDirectory(async (directory) => {
    const damaged = `${directory}/xenon`;
    const bytes = await Deno.readFile(built);
    await Deno.writeFile(damaged, bytes.subarray(0, bytes.length - 1_000_000), { mode: 0o755 });
    const ended = await start(damaged, ["version"], { XENON_HOME: `${directory}/cache` });
    assert.equal(ended.code, 126);
    assert.match(ended.stderr, naming("unpack", `"${damaged}"`, `"${directory}/cache"`));
    assert.deepEqual(names(`${directory}/cache`), []);
  });
});

Deno.test("a start removes files that an interrupted start left more than an hour ago", async () => {
  await withDirectory(async (directory) => {
    const old = `${directory}/.new.old`;
    const young = `${directory}/.new.young`;
    await Deno.writeTextFile(old, "half");
    await Deno.writeTextFile(young, "half");
    const before = new Date(Date.now() - 2 * 3600 * 1000);
    await Deno.utime(old, before, before);
    assert.equal((await start(built, ["version"], { XENON_HOME: directory })).code, 0);
    assert.deepEqual(names(directory).filter((name) => name.startsWith(".new.")), [".new.young"]);
  });
});

Deno.test("unpacking keeps the link by which a running agent starts its workers", async () => {
  await withDirectory(async (directory) => {
    const env = { XENON_HOME: directory };
    await start(built, ["agent", "--help"], env);
    const runtime = names(directory).find((name) => name.startsWith("deno-"));
    const link = `${directory}/code-${Deno.uid()}/${runtime}/xenon`;
    assert.ok(existsSync(link));
    // Another version has no stamp either.
    Deno.removeSync(
      `${directory}/${names(directory).find((name) => name.startsWith("verified-"))}`,
    );
    assert.equal((await start(built, ["version"], env)).code, 0);
    assert.ok(existsSync(link));
  });
});

Deno.test("a cache directory that cannot be created is reported with a remedy", async () => {
  const ended = await start(built, ["version"], { XENON_HOME: "/dev/null/xenon" });
  assert.equal(ended.code, 126);
  assert.match(ended.stderr, /^xenon: Cannot create "\/dev\/null\/xenon": set XENON_HOME/);
});

Deno.test("a cache that is incomplete, changed or writable by others is repaired", async (test) => {
  await withDirectory(async (directory) => {
    const version = () => start(built, ["version"], { XENON_HOME: directory });
    const wanted = await version();
    const find = (prefix: string) =>
      `${directory}/${names(directory).find((name) => name.startsWith(prefix))}`;
    const runtime = find("deno-");
    const program = find("xenon-");
    const inodes = () => [runtime, program].map((path) => Deno.statSync(path).ino);
    const before = inodes();
    await version();
    assert.deepEqual(inodes(), before, "an intact cache is not unpacked again");
    const damages = {
      "an empty runtime": () => Deno.truncateSync(runtime),
      "a program with other content of the same size": () =>
        Deno.writeTextFileSync(program, " ".repeat(Deno.statSync(program).size)),
      "a missing program file": () => Deno.removeSync(program),
      "a runtime that everyone may write": () => Deno.chmodSync(runtime, 0o777),
      ...Deno.uid() === 0
        ? { "a program of another account": () => Deno.chownSync(program, 1, 1) }
        : {},
    };
    for (const [name, damage] of Object.entries(damages)) {
      await test.step(name, async () => {
        damage();
        assert.deepEqual(await version(), wanted);
        for (const { uid, mode } of [runtime, program].map((path) => Deno.statSync(path))) {
          assert.deepEqual([uid, (mode ?? 0) & 0o022], [Deno.uid(), 0]);
        }
      });
    }
  });
});

Deno.test({
  ...skippable(
    "root does not use a cache directory of another account, or one that others may write",
    whyNoNamespaces(),
  ),
  fn: () =>
    withDirectory(async (directory) => {
      // /var/cache is replaced for this process only.
      const script = `mount --bind "$1" /var/cache && exec "$2" version`;
      const version = () =>
        start("unshare", ["--mount", "sh", "-c", script, "sh", directory, built], {});
      Deno.mkdirSync(`${directory}/xenon`);
      Deno.chownSync(`${directory}/xenon`, 1, 1);
      assert.match((await version()).stdout, versionLine);
      assert.deepEqual(names(`${directory}/xenon`), []);
      Deno.chmodSync(`${directory}/xenon-0`, 0o777);
      const refused = await version();
      assert.equal(refused.code, 126);
      assert.match(refused.stderr, /"\/var\/cache\/xenon-0" .*user.*XENON_HOME/);
    }),
});
