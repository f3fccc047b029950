/** An empty project installs the npm package, and uses the library with Node and Deno. */
import assert from "node:assert/strict";
import { describeResult, run, succeeded } from "../../../lib/process.ts";
import * as library from "../../../mod.ts";
import { secretText, withAgents } from "../../fakes/agents.ts";
import { skippable } from "../../programs.ts";
import { TemporaryDirectory } from "../support/lab.ts";

const root = new URL("../../../", import.meta.url).pathname;
const deno = Deno.execPath();
const uuid = "3e11fa47-71ca-11e1-9e33-c80aa9429562";

const createCertificates = `
key="-nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256"
openssl req -x509 $key -subj /CN=ca -keyout ca.key -out ca.pem
echo subjectAltName=IP:127.0.0.1 >extensions
openssl req -new $key -subj /CN=agent -keyout agent.key |
  openssl x509 -req -CA ca.pem -CAkey ca.key -set_serial 1 -extfile extensions -out agent.pem
`;

const program = `
import assert from "node:assert/strict";
import process from "node:process";
import * as xenon from "xenon";
import * as byFileName from "xenon/mod.ts";
import { createApiClient } from "xenon/api";
import { gtid } from "xenon/gtid";

assert.deepEqual(Object.keys(xenon), ${JSON.stringify(Object.keys(library))});
assert.equal(byFileName, xenon);
const missing = gtid.subtract(gtid.parse("${uuid}:1-9"), gtid.parse("${uuid}:1-5"));
assert.equal(gtid.format(missing), "${uuid}:6-9");

const [agent, url, ca] = process.argv.slice(2);
const client = xenon.createClient({ secret: "${secretText}" });
assert.equal((await client.status(agent, { deadlineMs: 30_000 })).id, agent);
client[Symbol.dispose]();

const api = createApiClient({ agent: url, ca, token: "valid" });
assert.equal((await api.whoami()).name, "alice");
api[Symbol.dispose]();
const stranger = createApiClient({ agent: url, ca, token: "revoked" });
await assert.rejects(stranger.whoami(), (error) => error instanceof xenon.ApiError && error.status === 401);
stranger[Symbol.dispose]();
`;

/** The expected errors prove that the types are not `any`. */
const typedProgram = `
import { createClient, type NodeStatus } from "xenon";
import { createApiClient } from "xenon/api";
import { gtid, type GtidSet } from "xenon/gtid";

const status: NodeStatus = await createClient({ secret: null }).status("127.0.0.1:8801");
const executed: GtidSet = gtid.parse(status.mysql.executed);
const api = createApiClient({ agent: "127.0.0.1:8801", token: "valid" });
await api.switchover({ dryRun: true });
// @ts-expect-error: a set is not a text
gtid.parse(executed);
// @ts-expect-error: no such key
status.mysql.unknownKey;
// @ts-expect-error: not a boolean
await api.switchover({ dryRun: "yes" });
`;

Deno.test("a project imports the library from the tarball, with types", async () => {
  using project = new TemporaryDirectory();
  const tarball = await must(["npm", "pack", "--silent", "--pack-destination", project.path], root);
  await installAndRun(project.path, `./${tarball.trim()}`);
  await Deno.writeTextFile(`${project.path}/typed.ts`, typedProgram);
  await must([deno, "check", "typed.ts"], project.path);
});

const commit = await run(["git", "-C", root, "rev-parse", "HEAD"], { deadlineMs: 10_000 });

Deno.test({
  ...skippable(
    "a project imports the library from a git URL",
    succeeded(commit) ? null : "this is not a git checkout; run: git clone, and test there",
  ),
  fn: async () => {
    using project = new TemporaryDirectory();
    const url = `git+file://${root.replace(/\/$/, "")}#${commit.stdoutTail.trim()}`;
    await installAndRun(project.path, url);
  },
});

async function installAndRun(project: string, source: string): Promise<void> {
  await Deno.writeTextFile(`${project}/package.json`, '{ "type": "module" }');
  await Deno.writeTextFile(`${project}/program.js`, program);
  await must(["npm", "install", "--prefer-offline", "--no-audit", source], project);
  await must(["sh", "-ec", createCertificates], project);
  const read = (name: string) => Deno.readTextFileSync(`${project}/${name}`);
  const tls = { cert: read("agent.pem"), key: read("agent.key") };
  await using api = Deno.serve({ hostname: "127.0.0.1", port: 0, ...tls, onListen() {} }, whoami);
  await withAgents(async ({ members: [agent = ""] }) => {
    const args = ["program.js", agent, `127.0.0.1:${api.addr.port}`, read("ca.pem")];
    await must(["node", ...args], project);
    await must([deno, "run", "--allow-net", ...args], project);
  });
}

function whoami(request: Request): Response {
  return request.headers.get("authorization") === "Bearer valid"
    ? Response.json({ name: "alice", role: "viewer", node: "db1:8801" })
    : Response.json({ because: "Unknown token" }, { status: 401 });
}

async function must(command: readonly string[], directory: string): Promise<string> {
  const result = await run(command, { deadlineMs: 300_000, directory });
  assert.ok(succeeded(result), `${describeResult(result)}\n${result.stderrTail}`);
  return result.stdoutTail;
}
