import assert from "node:assert/strict";
import { agentControl, setAgentControl, unitControl } from "../../agent/config/agent_control.ts";
import { parseConfig } from "../../agent/config/config.ts";
import { adviseForHost, executablePath, selfCommand, writePrivate } from "./environment.ts";

async function inDirectory(test: (directory: string) => Promise<void>): Promise<void> {
  const directory = await Deno.makeTempDir({ prefix: "xenon-private-" });
  try {
    await test(directory);
  } finally {
    await Deno.remove(directory, { recursive: true });
  }
}

function namesIn(directory: string): readonly string[] {
  return [...Deno.readDirSync(directory)].map(({ name }) => name);
}

Deno.test("writePrivate() creates a private file and its directory", async () => {
  await inDirectory(async (directory) => {
    const path = `${directory}/etc/xenon.toml`;
    await writePrivate(path, "text", { replace: false });
    assert.equal(await Deno.readTextFile(path), "text");
    assert.equal((await Deno.stat(path)).mode! & 0o777, 0o600);
    assert.deepEqual(namesIn(`${directory}/etc`), ["xenon.toml"]);
  });
});

Deno.test("writePrivate() overwrites only with replace, and leaves no temporary file", async () => {
  await inDirectory(async (directory) => {
    const path = `${directory}/xenon.toml`;
    await Deno.writeTextFile(path, "old", { mode: 0o644 });
    await assert.rejects(writePrivate(path, "new", { replace: false }), /already exists/);
    assert.equal(await Deno.readTextFile(path), "old");
    assert.deepEqual(namesIn(directory), ["xenon.toml"]);
    await writePrivate(path, "new", { replace: true });
    assert.equal(await Deno.readTextFile(path), "new");
    assert.equal((await Deno.stat(path)).mode! & 0o777, 0o600, "the old mode is gone too");
  });
});

Deno.test("writePrivate() names the file that it could not write", async () => {
  await assert.rejects(
    writePrivate("/proc/nothing/xenon.toml", "text", { replace: false }),
    /Cannot write "\/proc\/nothing\/xenon\.toml"/,
  );
});

Deno.test("a compiled xenon starts its own executable, without Deno's arguments", () => {
  const compiled = { standalone: true, execPath: () => "/opt/xenon" };
  assert.deepEqual(selfCommand(executablePath(compiled)), ["/opt/xenon"]);
});

Deno.test("xenon run from source starts main.ts", async () => {
  const [program = "", ...args] = selfCommand("");
  const { stdout } = await new Deno.Command(program, { args: [...args, "version"] }).output();
  assert.match(new TextDecoder().decode(stdout), /^xenon \d/);
});

Deno.test("programs start from a working directory that the user cannot enter", () =>
  inDirectory(async (directory) => {
    // Root first gives up its right to enter every directory.
    const asUser = Deno.uid() === 0
      ? ["setpriv", "--bounding-set=-dac_override,-dac_read_search"]
      : [];
    const script = `
        import { leaveClosedDirectory } from "${import.meta.resolve("./environment.ts")}";
        Deno.chdir("${directory}");
        Deno.chmodSync("${directory}", 0);
        leaveClosedDirectory();
        new Deno.Command("true").outputSync();`;
    const [program = "", ...args] = [...asUser, Deno.execPath(), "eval", script];
    const { success, stderr } = await new Deno.Command(program, { args }).output();
    await Deno.chmod(directory, 0o700);
    assert.ok(success, new TextDecoder().decode(stderr));
  }));

Deno.test("advice starts another agent on this host with its own configuration", async () => {
  await inDirectory(async (directory) => {
    const textOf = (port: number) =>
      `[server]\nendpoint = "127.0.0.1:${port}"\n[raft]\nmeta-datadir = "/meta${port}"\n` +
      '[replication]\nuser = "repl"\npasswd = "password"\n';
    await Deno.writeTextFile(`${directory}/a.toml`, textOf(8801));
    await Deno.writeTextFile(`${directory}/b.toml`, textOf(8802));
    const own = parseConfig(textOf(8801));
    assert.ok(own.kind === "config", JSON.stringify(own));
    adviseForHost(`${directory}/a.toml`, own.config);
    try {
      assert.ok(agentControl("127.0.0.1:8802").start.includes(`--config ${directory}/b.toml`));
      assert.match(agentControl("127.0.0.1:8802").stop, /\/meta8802\/agent\.lock/);
      assert.match(agentControl("127.0.0.1:8803").start, /--config ITS_CONFIG/);
      assert.equal(agentControl("192.0.2.2:8801"), agentControl());
    } finally {
      setAgentControl(() => unitControl);
    }
  });
});
