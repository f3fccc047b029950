import assert from "node:assert/strict";
import { createFakeEnvironment } from "../tests/fakes/environment.ts";
import { CommandError } from "./exit.ts";
import { findAgentConfig, findConfig, packagedConfig } from "./lookup.ts";
import type { Environment, RunningAgent } from "./ports.ts";

interface Place {
  readonly files?: Readonly<Record<string, string>>;
  readonly env?: Readonly<Record<string, string>>;
  readonly executable?: string;
  readonly locked?: string;
}

function worldOf({ files = {}, env = {}, executable = "/opt/xenon", locked }: Place): Environment {
  return createFakeEnvironment({
    executable,
    variable: (name) => env[name],
    readText: (path) =>
      path === locked
        ? Promise.reject(new Error("permission denied"))
        : Promise.resolve(files[path]),
  });
}

const everywhere = {
  "/home/op/a.toml": "flag",
  "/b.toml": "env",
  "/home/op/config.path": "here.toml\n",
  "/home/op/here.toml": "here",
  "/opt/config.path": "beside.toml",
  "/opt/beside.toml": "beside",
  [packagedConfig]: "packaged",
};

function without(...names: readonly string[]): Readonly<Record<string, string>> {
  return Object.fromEntries(Object.entries(everywhere).filter(([path]) => !names.includes(path)));
}

Deno.test("findConfig() prefers --config", async () => {
  const env = worldOf({ files: everywhere, env: { XENON_CONFIG: "/b.toml" } });
  assert.deepEqual(await findConfig(env, "a.toml"), { path: "/home/op/a.toml", text: "flag" });
});

Deno.test("findConfig() prefers a non-empty XENON_CONFIG to config.path", async () => {
  const env = worldOf({ files: everywhere, env: { XENON_CONFIG: "/b.toml" } });
  assert.equal((await findConfig(env, undefined)).text, "env");
  const empty = worldOf({ files: everywhere, env: { XENON_CONFIG: "" } });
  assert.equal((await findConfig(empty, undefined)).text, "here");
});

Deno.test("findConfig() follows config.path here, then beside the executable", async () => {
  const here = await findConfig(worldOf({ files: everywhere }), undefined);
  assert.deepEqual(here, { path: "/home/op/here.toml", text: "here" });
  const files = without("/home/op/config.path");
  const beside = await findConfig(worldOf({ files }), undefined);
  assert.deepEqual(beside, { path: "/opt/beside.toml", text: "beside" });
});

Deno.test("findConfig() falls back to /etc/xenon/xenon.toml", async () => {
  const files = without("/home/op/config.path", "/opt/config.path");
  assert.equal((await findConfig(worldOf({ files }), undefined)).path, packagedConfig);
});

Deno.test("findConfig() lists every location that it tried", async () => {
  await assert.rejects(findConfig(worldOf({}), undefined), (error) => {
    assert.ok(error instanceof CommandError);
    assert.equal(
      error.message,
      "Cannot find the config: --config and XENON_CONFIG are not set, and there is no " +
        '"/home/op/config.path", "/opt/config.path", "/etc/xenon/xenon.toml"',
    );
    return true;
  });
});

Deno.test("findConfig() never falls back when a named config is missing", async () => {
  await assert.rejects(
    findConfig(worldOf({ files: everywhere }), "gone.toml"),
    /specified by --config/,
  );
  const env = { XENON_CONFIG: "/gone.toml" };
  await assert.rejects(
    findConfig(worldOf({ files: everywhere, env }), undefined),
    /"\/gone\.toml", specified by XENON_CONFIG, does not exist/,
  );
  const files = without("/home/op/here.toml");
  await assert.rejects(
    findConfig(worldOf({ files }), undefined),
    /"\/home\/op\/here\.toml", specified by "\/home\/op\/config\.path"/,
  );
});

Deno.test("findConfig() reports a config with an added .txt extension", async () => {
  const files = { "/a.toml.txt": "", [`${packagedConfig}.txt`]: "" };
  const expected = /^CommandError: Cannot find the config "(.*)": the file is named "\1\.txt"$/;
  await assert.rejects(findConfig(worldOf({ files }), "/a.toml"), expected);
  await assert.rejects(findConfig(worldOf({ files }), undefined), expected);
});

Deno.test("findConfig() reports an empty config.path and an unreadable file", async () => {
  const files = { ...everywhere, "/home/op/config.path": " \n" };
  await assert.rejects(findConfig(worldOf({ files }), undefined), /config\.path" is empty/);
  const env = worldOf({ files: everywhere, locked: "/home/op/here.toml" });
  await assert.rejects(findConfig(env, undefined), /Cannot read "\/home\/op\/here\.toml"/);
});

Deno.test("findConfig() lists config.path once if the executable is in the working directory", async () => {
  const env = worldOf({ executable: "/home/op/xenon" });
  await assert.rejects(
    findConfig(env, undefined),
    /there is no "\/home\/op\/config\.path", "\/etc\/xenon\/xenon\.toml"$/,
  );
});

function agentOf(changes: Partial<RunningAgent>): RunningAgent {
  const start = { workingDirectory: "/data", executable: "/opt/xenon", variable: () => undefined };
  return { pid: 7, uid: 27, isTrusted: true, config: "a.toml", ...start, ...changes };
}

function hostOf(agents: readonly RunningAgent[], files = {}): Environment {
  const env = worldOf({ files: { "/data/a.toml": "a", "/data/b.toml": "b", ...files } });
  return { ...env, runningAgents: () => Promise.resolve(agents) };
}

Deno.test("findConfig() uses the config of the running agent as the last resort", async () => {
  const agents = [agentOf({}), agentOf({ isTrusted: false, config: "b.toml" })];
  assert.equal((await findConfig(hostOf(agents), undefined)).path, "/data/a.toml");
  const packaged = hostOf(agents, { [packagedConfig]: "packaged" });
  assert.equal((await findConfig(packaged, undefined)).path, packagedConfig);
  await assert.rejects(findAgentConfig(hostOf(agents), undefined), /Cannot find the config/);
});

Deno.test("findConfig() does not guess among agents, or trust another user's", async () => {
  const refuses = (agents: readonly RunningAgent[], expected: RegExp) =>
    assert.rejects(findConfig(hostOf(agents), undefined), expected);
  await refuses([agentOf({}), agentOf({ config: "b.toml" })], /2 agents run on this host/);
  await refuses([agentOf({ isTrusted: false })], /pid 7, but it belongs to another user/);
  await refuses([agentOf({ workingDirectory: "" })], /pid 7, but its config cannot be read/);
});
