import assert from "node:assert/strict";
import { cpSync } from "node:fs";
import { dirname } from "node:path";
import { type FoundConfig, readFoundConfig } from "../config/config.ts";
import { RunningConfig } from "../config/running_config.ts";
import { stateFileOf } from "../../tests/fakes/state_file.ts";
import { locatePaths, recordStateDirectory } from "./config_paths.ts";

const id = "10.0.0.1:8801";

function openHost(setting = "raft.meta") {
  const root = Deno.realPathSync(Deno.makeTempDirSync());
  const write = (path: string, text: string) => {
    Deno.mkdirSync(dirname(`${root}/${path}`), { recursive: true });
    Deno.writeTextFileSync(`${root}/${path}`, text);
  };
  const text = `[server]\nendpoint = "${id}"\n[raft]\nmeta-datadir = "${setting}"\n`;
  write("etc/xenon.toml", text);
  return {
    root,
    [Symbol.dispose]: () => Deno.removeSync(root, { recursive: true }),
    /** The state of `owner`, which the cluster knows as the member "one". */
    writeState(directory: string, { owner = id, member = "one" } = {}) {
      const members = [{ id: owner, member: "one", kind: "voter" }] as const;
      write(`${directory}/${setting}/state.json`, stateFileOf(members, { member }));
    },
    startIn(directory: string, configDirectory = "etc"): FoundConfig {
      const found = { path: `${root}/${configDirectory}/xenon.toml`, text };
      const start = {
        workingDirectory: `${root}/${directory}`,
        executable: `${root}/opt/bin/xenon`,
      };
      return { ...found, paths: locatePaths(found, { ...start, home: `${root}/home` }) };
    },
  };
}

function valid(found: FoundConfig) {
  const read = readFoundConfig(found);
  assert.ok(read.kind === "config");
  return read;
}

const stateOf = (found: FoundConfig) => valid(found).config.raft.stateDirectory;

Deno.test("a relative state directory stays where the first start put it", async () => {
  for (const setting of ["raft.meta", ".", "../state"]) {
    using host = openHost(setting);
    const first = host.startIn("a/first");
    assert.equal(first.paths?.isGuess, true);
    assert.equal(await recordStateDirectory(first), null);
    const second = host.startIn("b/second");
    assert.equal(stateOf(second), stateOf(first));
    assert.equal(second.paths?.isGuess, true);
    await recordStateDirectory(second, false);
    assert.equal(host.startIn("b/second").paths?.isGuess, undefined);
    assert.equal(new RunningConfig(valid(second)).differsFrom(second.text), false);
  }
});

Deno.test("the state of an earlier release is found in the usual directories", () => {
  for (const directory of ["start", "etc", "opt/bin", "opt", "home"]) {
    using host = openHost();
    host.writeState(directory);
    assert.equal(stateOf(host.startIn("start")), `${host.root}/${directory}/raft.meta`);
  }
});

Deno.test("the state of another node, or of a start in the wrong directory, is passed over", () => {
  using host = openHost();
  host.writeState("etc", { owner: "10.0.0.1:8802" });
  host.writeState("start", { member: "two" });
  host.writeState("home");
  assert.equal(stateOf(host.startIn("start")), `${host.root}/home/raft.meta`);
});

Deno.test("of several states, only the one in the working directory is used", () => {
  using host = openHost();
  host.writeState("etc");
  host.writeState("home");
  assert.match(
    host.startIn("start").paths?.problem ?? "",
    /^raft\.meta-datadir .*etc.* and .*home/,
  );
  assert.equal(stateOf(host.startIn("home")), `${host.root}/home/raft.meta`);
});

Deno.test("a start beside a member's state corrects a record that leads to none", async () => {
  using host = openHost();
  host.writeState("right");
  await recordStateDirectory(host.startIn("wrong"));
  await recordStateDirectory(host.startIn("right"));
  assert.equal(stateOf(host.startIn("wrong")), `${host.root}/right/raft.meta`);
});

Deno.test("a copy of an installation uses its own state, and not that of the original", async () => {
  using host = openHost();
  host.writeState("etc");
  await recordStateDirectory(host.startIn("etc"));
  cpSync(`${host.root}/etc`, `${host.root}/copy`, { recursive: true });
  assert.equal(stateOf(host.startIn("copy", "copy")), `${host.root}/copy/raft.meta`);
  assert.match(host.startIn("other", "copy").paths?.problem ?? "", /copy.* and .*etc/);
});
