import assert from "node:assert/strict";
import { createFakeCluster, guideNodes, statusOf } from "../../tests/fakes/cluster.ts";
import { createFakeEnvironment } from "../../tests/fakes/environment.ts";
import type { Services } from "../ports.ts";
import { buildTree } from "../program.ts";
import { completeArguments } from "./command.ts";
import { complete } from "./complete.ts";

const tree = buildTree();
const [first = "", second = "", leader = ""] = guideNodes;

/** The completions of the last word. "|" marks the space before an empty last word. */
function valuesOf(line: string): readonly string[] | string {
  const completion = complete(tree, line.split(" ").map((word) => word === "|" ? "" : word));
  return completion.kind === "words"
    ? completion.candidates.map(({ value }) => value)
    : completion.kind;
}

Deno.test("complete() offers commands at every depth and after help", () => {
  assert.ok(valuesOf("|").includes("cluster"));
  assert.ok(valuesOf("|").includes("help"));
  assert.deepEqual(valuesOf("clus"), ["cluster"]);
  assert.deepEqual(valuesOf("cluster sta"), ["status"]);
  assert.deepEqual(valuesOf("--config x.toml cluster gt"), ["gtid"]);
  assert.deepEqual(valuesOf("help cluster sta"), ["status"]);
  assert.deepEqual(valuesOf("cluster status sta"), [], "a command's words are not offered twice");
});

Deno.test("complete() offers a command's options and those of its parents", () => {
  assert.deepEqual(valuesOf("cluster status --wait"), ["--wait", "--wait-primary"]);
  assert.deepEqual(valuesOf("cluster status --conf"), ["--config"]);
  assert.deepEqual(valuesOf("cluster status --he"), ["--help"]);
  assert.deepEqual(valuesOf("cluster sta --keep"), []);
});

Deno.test("complete() offers the choices of an option or argument", () => {
  const forms = ["table", "wide", "brief", "json", "yaml", "tsv"];
  assert.deepEqual(valuesOf("cluster status -o |"), forms);
  assert.deepEqual(valuesOf("cluster status --output y"), ["yaml"]);
  assert.deepEqual(valuesOf("cluster status --output=y"), ["--output=yaml"]);
  assert.deepEqual(valuesOf("cluster status |"), ["json"]);
  assert.deepEqual(valuesOf("completion z"), ["zsh"]);
  assert.deepEqual(valuesOf("--timeout |"), [], "nobody can guess a number");
});

Deno.test("complete() leaves paths to the shell", () => {
  assert.equal(valuesOf("--config |"), "files");
  assert.equal(valuesOf("config convert xen"), "files");
  assert.equal(valuesOf("demo --mysqld=/usr"), "files");
});

Deno.test("complete() asks for nodes one by one in a list", () => {
  assert.deepEqual(complete(tree, ["cluster", "remove", "a:1,b:1,c"]), {
    kind: "nodes",
    before: "a:1,b:1,",
    begun: "c",
    taken: ["a:1", "b:1", ""],
  });
  assert.deepEqual(valuesOf("cluster remove a:1 |"), [], "there is no second argument");
});

async function linesOf(words: readonly string[], config = "[server]"): Promise<string> {
  const cluster = createFakeCluster(
    Object.fromEntries(guideNodes.map((id) => [id, { kind: "up", status: statusOf(id) }] as const)),
  );
  const env = createFakeEnvironment({
    readText: (path) =>
      Promise.resolve(path.endsWith(".toml") && config !== "" ? config : undefined),
  });
  const services = { openCluster: () => Promise.resolve(cluster) } as unknown as Services;
  const { result } = await cluster.finish(
    completeArguments(tree, ["__complete", "--", ...words], { env, services }),
  );
  assert.equal(result.stderr, "");
  return result.stdout;
}

Deno.test("completeArguments() offers the members that are not yet in the list", async () => {
  const all = `${first}\t\n${second}\t\n${leader}\tprimary\n`;
  assert.equal(await linesOf(["cluster", "remove", ""]), all);
  const list = `${first},${second}\t\n${first},${leader}\tprimary\n`;
  assert.equal(await linesOf(["cluster", "remove", `${first},`]), list);
});

Deno.test("completeArguments() prints nothing without a config or an agent", async () => {
  assert.equal(await linesOf(["cluster", "remove", ""], ""), "");
  const hanging = createFakeCluster({ [first]: { kind: "hanging" } });
  const services = { openCluster: () => Promise.resolve(hanging) } as unknown as Services;
  const env = createFakeEnvironment({ readText: () => Promise.resolve("[server]") });
  const words = ["__complete", "--", "cluster", "remove", ""];
  const { result, elapsedMs } = await hanging.finish(
    completeArguments(tree, words, { env, services }),
  );
  assert.deepEqual([result.code, result.stdout, elapsedMs], [0, "", 1000]);
});

Deno.test("completeArguments() requests the shell's file completion", async () => {
  assert.equal(await linesOf(["--config", ""]), ":files\n");
});
