import assert from "node:assert/strict";
import { createFakeCluster, guideNodes, statusOf } from "../tests/fakes/cluster.ts";
import { contextOf, expectRefusals, runLine } from "../tests/fakes/commands.ts";
import { createFakeEnvironment } from "../tests/fakes/environment.ts";
import { createFakePages } from "../tests/fakes/pages.ts";
import { createFakeScreen } from "../tests/fakes/screen.ts";
import { exitCodes } from "./exit.ts";
import type { DemoOptions, Services } from "./ports.ts";
import { buildTree, parseArguments, run } from "./program.ts";

Deno.test("a usage error is one line that names the help command", async () => {
  await expectRefusals({
    "mysql stat": /unknown command 'stat' \(Did you mean status\?\); next: xenon help mysql$/,
    "mysql st": /'st' \(Did you mean start, startmonitor, stopmonitor, stop, status\?\); next/,
    "clutser status": /unknown command 'clutser' \(Did you mean cluster\?\); next: xenon help$/,
    "help nothing": /^Unknown command "nothing" for "xenon"; next: xenon help$/,
    "--config a.toml help nothing": /^Unknown command "nothing" for "xenon"; next: xenon help$/,
  });
});

Deno.test("-c FILE starts the agent, as in radondb/xenon", () => {
  for (const args of [["-c", "x.json"], ["-c=x.json"], ["-config", "x.json"]]) {
    const parsed = parseArguments(args);
    assert.ok(parsed.kind === "command");
    assert.equal(parsed.target.name(), "agent");
    assert.equal(parsed.target.parent?.getOptionValue("config"), "x.json");
  }
  assert.equal(parseArguments(["-c", "x.json", "status"]).kind, "usageError");
});

Deno.test("a group without a command shows its help", () => {
  for (const words of [[], ["cluster"], ["mysql"], ["--config", "a.toml", "raft"]]) {
    assert.deepEqual(parseArguments(words), parseArguments([...words, "--help"]));
  }
});

Deno.test("the value of an option of any command is never taken for a command", async () => {
  assert.equal(parseArguments(["demo", "--mysqld", "cluster"]).kind, "command");
  await expectRefusals({
    "help demo --mysqld cluster nothing": /^Unknown command "nothing" for "xenon demo"/,
  });
});

Deno.test("help and --help print the same text, with an example for every command", () => {
  const tree = buildTree();
  for (const group of tree.commands) {
    for (const words of [[group.name()], ...group.commands.map((c) => [group.name(), c.name()])]) {
      const asked = parseArguments(["help", ...words]);
      assert.equal(asked.kind, "help", words.join(" "));
      assert.deepEqual(asked, parseArguments([...words, "--help"]));
      assert.deepEqual(asked, parseArguments(["--config", "help", "help", ...words]));
      assert.deepEqual(asked, parseArguments(["help", ...words, "--timeout=3"]));
      const text = asked.kind === "help" ? asked.text : "";
      assert.match(text, /Examples:\n {2}xenon /, words.join(" "));
      assert.match(text, /^Usage: .*\n\n[A-Z]/, words.join(" "));
    }
  }
});

Deno.test("a usage error does not repeat what may be a password", () => {
  const lines = [
    "mysql createuser u % S3cret NO extra",
    "mysql createuser u % --password=S3cret",
    "mysql createuser u % -S3cret NO",
    "mysql createuser u % --S3cret NO",
    "mysql changepassword u % old S3cret",
    "mysql dropuser u % S3cret",
    "mysql createuserwithgrants --user u --privs SELECT --passwd two S3cret",
    "mysql status -pS3cret",
    "mysql status --password=it's'S3cret",
    "--password=S3cret mysql status",
    "init --replpassword=S3cret",
    "config set mysql.passwd two S3cret",
  ];
  for (const line of lines) {
    const parsed = parseArguments(line.split(" "));
    assert.ok(parsed.kind === "usageError", line);
    assert.doesNotMatch(parsed.message, /3cret/);
  }
});

Deno.test("global options may come before or after the command", async () => {
  const context = contextOf(createFakeCluster({}), { readText: () => Promise.resolve(undefined) });
  for (const line of ["agent --config a.toml", "--config a.toml agent"]) {
    assert.match((await runLine(line, context)).stderr, /a\.toml", specified by --config/);
  }
  for (const line of ["--version", "-v", "-V"]) {
    assert.equal((await runLine(line, context)).stdout, "xenon 0.9.0\n");
  }
});

const [local = ""] = guideNodes;
const files: Readonly<Record<string, string>> = { "/etc/xenon/xenon.toml": "[server]" };

const env = createFakeEnvironment({
  version: "1.2.3",
  readText: (path) => Promise.resolve(files[path]),
});

/** Fake services that record their arguments. */
function servicesOf(cluster = createFakeCluster({})) {
  const started: string[] = [];
  const services: Services = {
    openCluster: (found) => {
      started.push(`cluster ${found.path} ${found.text}`);
      return Promise.resolve(cluster);
    },
    openRemote: () => Promise.reject(new Error("no token is set")),
    runAgent: (found) => {
      started.push(`agent ${found.path}`);
      return Promise.resolve(0);
    },
    checkFiles: () => Promise.resolve({ problems: [], warnings: [] }),
    readVipPrivileges: () =>
      Promise.resolve({ access: "direct", user: "root", announces: "works" }),
    writePrivate: () => Promise.resolve(),
    openAuthority: () => Promise.reject(new Error("not used")),
    openStoppedState: () => Promise.reject(new Error("its agent runs")),
    openSetup: () => Promise.reject(new Error("this host is set up")),
    openDoctor: () => Promise.reject(new Error("not here")),
    writeArchive: () => Promise.resolve(),
    fenceWithoutAgent: () => Promise.resolve(""),
    takeStacks: (found) => {
      started.push(`stacks ${found.path}`);
      return Promise.resolve({ program: "gdb", pid: 42, text: "#0 main\n" });
    },
    openScreen: () => Promise.resolve(createFakeScreen()),
    openPages: () => Promise.resolve(createFakePages(1)),
    loadRepository: () => Promise.reject(new Error("no repository")),
    loadUndo: () => Promise.reject(new Error("no repository")),
    loadRestore: () => Promise.reject(new Error("no repository")),
    loadInstall: () => Promise.reject(new Error("no host")),
    loadJoin: () => Promise.reject(new Error("no repository")),
    readOwnCa: () => Promise.resolve(null),
    runDemo: (options: DemoOptions) => {
      started.push(`demo ${options.writers}`);
      return Promise.resolve(7);
    },
  };
  return { services, started };
}

Deno.test("run() prints the version without looking for a config", async () => {
  const { services, started } = servicesOf();
  const outcome = await run(["version"], { env, services });
  assert.deepEqual(outcome, { code: exitCodes.ok, stdout: "xenon 1.2.3\n", stderr: "" });
  assert.deepEqual(started, []);
});

Deno.test("run() prints help to stdout with exit code 0 and usage errors to stderr with 2", async () => {
  const { services } = servicesOf();
  const help = await run(["help"], { env, services });
  assert.equal(help.code, exitCodes.ok);
  assert.match(help.stdout, /^Usage: xenon /);
  const mistake = await run(["cluster", "sttus"], { env, services });
  assert.equal(mistake.code, exitCodes.usage);
  assert.match(mistake.stderr, /^xenon: Invalid command line: .*'sttus'.*\n$/);
  assert.equal(mistake.stdout, "");
});

Deno.test("run() starts the agent with the config it found and the demo without one", async () => {
  const { services, started } = servicesOf();
  assert.equal((await run(["agent"], { env, services })).code, exitCodes.ok);
  const demo = await run(["demo", "--writers", "2"], { env, services });
  assert.equal(demo.code, exitCodes.failed, "a code that is not ours counts as a failure");
  assert.deepEqual(started, ["agent /etc/xenon/xenon.toml", "demo 2"]);
});

Deno.test("run() uses a short timeout for queries, a long one for changes, and obeys --timeout", async () => {
  const cluster = createFakeCluster({ [local]: { kind: "up", status: statusOf(local) } });
  const { services, started } = servicesOf(cluster);
  await run(["raft", "nodes"], { env, services });
  await run(["mysql", "status"], { env, services });
  await run(["raft", "enable"], { env, services });
  await run(["raft", "status", "--timeout", "0.2"], { env, services });
  assert.deepEqual(cluster.calls.map((call) => call.deadlineMs), [5000, 5000, 30_000, 200]);
  assert.deepEqual(new Set(started), new Set(["cluster /etc/xenon/xenon.toml [server]"]));
});

Deno.test("run() turns a program that throws into one line and the code 1", async () => {
  const { services } = servicesOf();
  const broken: Services = {
    ...services,
    openCluster: () => Promise.reject(new Error("Cannot read the config as line 3 is wrong")),
  };
  const outcome = await run(["cluster", "status"], { env, services: broken });
  assert.equal(outcome.code, exitCodes.failed);
  assert.match(outcome.stderr, /^xenon: Cannot read the config as line 3 is wrong; next: .*\n$/);
});

Deno.test("run() prints stack traces in radondb/xenon's format and names the tool on stderr", async () => {
  const { services } = servicesOf();
  const text = await run(["perf", "quickstack"], { env, services });
  assert.equal(text.stdout, "#0 main\n");
  assert.equal(text.stderr, "xenon: stack traces of process 42 captured by gdb\n");
  const json = await run(["perf", "quickstack", "json"], { env, services });
  assert.equal(json.stdout, '{"status":"#0 main\\n"}\n');
});

Deno.test("ping prints nothing on success and fails within a second without an agent", async () => {
  const up = createFakeCluster({ [local]: { kind: "up", status: statusOf(local) } });
  for (const words of [["ping"], ["xenon", "ping"]]) {
    const { services } = servicesOf(up);
    const silence = { code: exitCodes.ok, stdout: "", stderr: "" };
    assert.deepEqual(await run(words, { env, services }), silence);
  }
  assert.deepEqual(up.calls.map(({ method, deadlineMs }) => [method, deadlineMs]), [
    ["node.ping", 1000],
    ["node.ping", 1000],
  ]);
  const hanging = createFakeCluster({ [local]: { kind: "hanging" } });
  const { services } = servicesOf(hanging);
  const { result } = await hanging.finish(run(["ping"], { env, services }));
  assert.equal(result.code, exitCodes.failed);
  assert.match(result.stderr, /Cannot reach the agent.*next: check that .* frozen or overloaded/);
  const nobody = createFakeCluster({ [local]: { kind: "stopped" } });
  const refused = await run(["ping"], { env, services: servicesOf(nobody).services });
  assert.match(
    refused.stderr,
    /connection refused; next: start it with systemctl start xenon, or/,
  );
});

Deno.test("run() shows the versions of all nodes", async () => {
  const cluster = createFakeCluster(
    Object.fromEntries(guideNodes.map((id) => [id, { kind: "up", status: statusOf(id) }] as const)),
  );
  const { services } = servicesOf(cluster);
  const { stdout } = await run(["version", "--all", "-o", "tsv"], { env, services });
  assert.equal(stdout.split("\n")[1], `${local}\t0.9.0\t9.7.4`);
});
