import assert from "node:assert/strict";
import { readConfigText } from "../../agent/config/config.ts";
import { effectiveSettings } from "../../agent/config/effective_settings.ts";
import {
  createFakeCluster,
  type FakeNode,
  guideNodes,
  statusOf,
} from "../../tests/fakes/cluster.ts";
import { createFakeEnvironment } from "../../tests/fakes/environment.ts";
import { exitCodes } from "../exit.ts";
import type { FileFindings, Services } from "../ports.ts";
import { run } from "../program.ts";

const good = '[server]\nendpoint = "127.0.0.1:8801"\n[mysql]\npasswd = "s3cret"\n';
const fine: FileFindings = { problems: [], warnings: [] };

interface Place {
  readonly files: Readonly<Record<string, string>>;
  readonly findings?: FileFindings;
}

async function xenon(line: string, { files, findings = fine }: Place) {
  const written: Record<string, { readonly text: string; readonly replace: boolean }> = {};
  const services = {
    checkFiles: () => Promise.resolve(findings),
    writePrivate: (path: string, text: string, { replace }: { readonly replace: boolean }) => {
      written[path] = { text, replace };
      return Promise.resolve();
    },
  } as unknown as Services;
  const env = createFakeEnvironment({ readText: (path) => Promise.resolve(files[path]) });
  return { written, ...await run(line.split(" "), { env, services }) };
}

Deno.test("config check accepts a valid file and lists its warnings", async () => {
  const place = { files: { "/etc/xenon/xenon.toml": good } };
  const { code, stdout, stderr } = await xenon("config check", place);
  assert.deepEqual([code, stdout, stderr], [0, "/etc/xenon/xenon.toml is valid\n", ""]);
  const warned = await xenon("config check /etc/a.toml", {
    files: { "/etc/a.toml": `${good}\n[replication]\ngtid-purged = ""\n` },
    findings: { problems: [], warnings: ["others can read it"] },
  });
  assert.equal(warned.code, exitCodes.ok);
  assert.match(
    warned.stdout,
    /^warning: \/etc\/a\.toml:7:1 replication\.gtid-purged: Has no effect.*\nwarning: \/etc\/a\.toml others can read it\n\/etc\/a\.toml is valid, with 2 warnings\n$/,
  );
});

Deno.test("config check lists every problem, also of the files that the config names", async () => {
  const wrong = await xenon("config check x.toml", {
    files: { "/home/op/x.toml": '[server]\nendpoint = "right here"\n[raft]\nwitnes = true\n' },
  });
  assert.equal(wrong.code, exitCodes.failed);
  assert.match(wrong.stdout, /^problem: .*x\.toml:2:1 server\.endpoint: .*\nproblem: .*:4:1 raft/);
  assert.match(
    wrong.stderr,
    /^xenon: Cannot use the config ".*x\.toml": it has 2 problems; next/,
  );
  const files = await xenon("config check -o json", {
    files: { "/etc/xenon/xenon.toml": good },
    findings: { problems: ["Cannot use rpc.secret-file"], warnings: [] },
  });
  assert.equal(files.code, exitCodes.failed);
  assert.equal(JSON.parse(files.stdout).good, false);
  const keys = ["severity", "line", "column", "key", "sentence"];
  assert.deepEqual(Object.keys(JSON.parse(files.stdout).findings[0]).sort(), keys.sort());
});

Deno.test("config show prints values with their origin, and no password", async () => {
  const place = { files: { "/etc/xenon/xenon.toml": good } };
  const { code, stdout } = await xenon("config show -o tsv", place);
  assert.equal(code, exitCodes.ok);
  assert.match(stdout, /^server\.endpoint\t127\.0\.0\.1:8801\tfile$/m);
  assert.match(stdout, /^mysql\.passwd\t\(hidden\)\tfile$/m);
  assert.match(stdout, /^raft\.lease-timeout\t2450\tderived$/m);
  assert.match(stdout, /^mysql\.port\t3306\tdefault$/m);
  assert.doesNotMatch(stdout, /s3cret/);
  const json = JSON.parse((await xenon("config show -o json", place)).stdout);
  assert.deepEqual(json.settings.mysql.passwd, { value: "(hidden)", origin: "file" });
});

Deno.test("config convert prints the result without passwords, or writes it with them", async () => {
  const json = '{ "server": { "endpoint": "10.0.0.1:8801" }, "mysql": { "passwd": "s3cret" } }';
  const place = { files: { "xenon.json": json } };
  const shown = await xenon("config convert xenon.json", place);
  assert.equal(shown.code, exitCodes.ok);
  assert.match(shown.stdout, /^\[server\]\nendpoint = "10\.0\.0\.1:8801"$/m);
  assert.match(shown.stderr, /^xenon: mysql\.passwd: passwords are not printed/m);
  assert.doesNotMatch(shown.stdout + shown.stderr, /s3cret/);
  const saved = await xenon("config convert xenon.json --to /etc/x.toml --force", place);
  assert.equal(saved.stdout, "Wrote /etc/x.toml\n");
  assert.equal(saved.written["/etc/x.toml"]?.replace, true);
  assert.match(saved.written["/etc/x.toml"]?.text ?? "", /^passwd = "s3cret"$/m);
  assert.doesNotMatch(saved.stdout + saved.stderr, /s3cret/);
});

Deno.test("config convert names the place of a mistake, a missing file and what is still wrong", async () => {
  const files = {
    "a.json": '{ "mysql": { "passwd": "s3cret" ',
    "b.json": '{ "raft": { "heartbeat-timeout": 2900 } }',
    "empty.json": "\n",
    "twice.json": '{ "mysql": { "port": 1, "port": 2 } }',
  };
  assert.match(
    (await xenon("config convert empty.json", { files })).stderr,
    /because it is empty; next/,
  );
  const ours = await xenon("config convert ours.toml", { files: { "ours.toml": good } });
  assert.match(ours.stderr, /it is already in TOML; next: check it/);
  const twice = await xenon("config convert twice.json", { files });
  assert.match(twice.stderr, /^xenon: mysql\.port: appears twice, the last value is used$/m);
  const broken = await xenon("config convert a.json", { files });
  assert.match(broken.stderr, /Cannot read "a\.json" as JSON, see line 1, column \d+; next/);
  assert.doesNotMatch(broken.stderr, /s3cret/);
  const missing = await xenon("config convert c.json", { files });
  assert.match(missing.stderr, /Cannot read "c\.json", which does not exist/);
  const unusable = await xenon("config convert b.json", { files });
  assert.equal(unusable.code, exitCodes.failed);
  assert.match(
    unusable.stderr,
    /raft\.election-timeout: Two heartbeats must fit.*\n.*prevent the agent/,
  );
});

/** Agents with these answers to the method; a string is a refusal. */
async function ask(line: string, method: string, answers: readonly unknown[]) {
  const nodes = guideNodes.map((id, index): [string, FakeNode] => {
    const answer = answers[index];
    return [
      id,
      typeof answer === "string"
        ? { kind: "refusing", reason: answer }
        : { kind: "up", status: statusOf(id), answers: { [method]: answer } },
    ];
  });
  const cluster = createFakeCluster(Object.fromEntries(nodes));
  const services = { openCluster: () => Promise.resolve(cluster) } as unknown as Services;
  const env = createFakeEnvironment({ readText: () => Promise.resolve(good) });
  return await run(line.split(" "), { env, services });
}

const reload = (line: string, answers: readonly unknown[]) => ask(line, "node.reload", answers);

const path = "/etc/xenon/xenon.toml";
const taken = {
  path,
  findings: [],
  changes: [
    { key: "log.level", from: "INFO", to: "DEBUG", effect: "now" },
    { key: "vip.address", from: "", to: "10.0.0.9", effect: "restart" },
  ],
};
const refused = {
  path,
  findings: [{ severity: "problem", line: 4, column: 1, key: "raft.witnes", sentence: "Unknown" }],
  changes: [],
};

Deno.test("config reload names each change and what waits for a restart", async () => {
  const { code, stdout, stderr } = await reload("config reload", [taken]);
  assert.deepEqual([code, stderr], [0, ""]);
  assert.equal(
    stdout,
    `log.level: "INFO" -> "DEBUG", effective immediately
vip.address: "" -> "10.0.0.9", effective after an agent restart
1 setting needs an agent restart: systemctl restart xenon
`,
  );
  const none = await reload("config reload", [{ ...taken, changes: [] }]);
  assert.equal(none.stdout, `${path} has no changes\n`);
});

Deno.test("config reload --all reports each node, including failures", async () => {
  const { code, stdout, stderr } = await reload("config reload --all", [taken, refused, "is busy"]);
  assert.equal(code, exitCodes.failed);
  const [first = "", second = "", third = ""] = guideNodes;
  assert.ok(stdout.startsWith(`${first} log.level: "INFO" -> "DEBUG"`));
  assert.ok(stdout.includes(`${second} problem: ${path}:4:1 raft.witnes: Unknown\n`));
  assert.match(stderr, new RegExp(`^${second}: Cannot use the config .*: it has one problem`));
  assert.match(stderr, new RegExp(`^${third}: Cannot reload .* is busy`, "m"));
  assert.match(stderr, /^xenon: Cannot reload the configuration on 2 of 3 nodes; next: /m);
  const json = JSON.parse((await reload("config reload --all -o json", [taken, refused])).stdout);
  assert.deepEqual(json.nodes.map(({ good }: { good: boolean }) => good), [true, false, false]);
  assert.deepEqual(json.nodes[0].changes, taken.changes);
});

Deno.test("config show --all lists the settings that differ between nodes", async () => {
  const told = (text: string) => {
    const read = readConfigText(text);
    assert.ok(read.kind === "config");
    return { settings: effectiveSettings(read) };
  };
  const first = told('[server]\nendpoint = "10.0.0.1:8801"\n');
  const slow = told('[raft]\nelection-timeout = 9000\n[mysql]\npasswd = "s3cret"\n');
  const line = "config show --all -o tsv";
  const { code, stdout, stderr } = await ask(line, "node.settings", [first, slow, "is busy"]);
  assert.deepEqual([code, stdout], [
    exitCodes.partial,
    `Setting\t${guideNodes[0]}\t${guideNodes[1]}
raft.election-timeout\t3000\t9000
mysql.passwd\t\t(hidden)
`,
  ]);
  assert.match(stderr, /Cannot read the settings of .*: is busy$/m);
});
