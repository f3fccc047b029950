/** The HTTP API, tokens and the audit log on a real cluster. */
import assert from "node:assert/strict";
import { program } from "../../lab/checkout.ts";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { unencrypted } from "../../lab/unencrypted.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import type { AuditEntry } from "../../../agent/schemas/auth.ts";
import { run, succeeded } from "../../../lib/process.ts";
import {
  ApiError,
  type CallError,
  type ClusterDocument,
  createApiClient,
  createClient,
} from "../../../mod.ts";
import { Contract, send } from "./api_checks.ts";
import { assertSameData } from "../../../sandbox/safety.ts";
import { noSchedules } from "../recovery/repository_steps.ts";
import { rowValues } from "./row_value_steps.ts";

const patienceMs = 60_000;
const limit = { deadlineMs: patienceMs };

interface Scene {
  readonly cluster: Cluster;
  readonly contract: Contract;
  readonly viewer: string;
  readonly operator: string;
}

Deno.test("the API, tokens and the audit log work on every member", async (t) => {
  await using cluster = await startCluster({ serverLines: ["binlog_rows_query_log_events=ON"] });
  const { primary, replica } = await cluster.roles();
  const scene = {
    cluster,
    contract: await Contract.of(replica.id),
    viewer: await createToken(primary, ["grafana"]),
    operator: await createToken(replica, ["alice", "--role", "operator"]),
  };
  await t.step("a viewer reads the whole cluster from any member", () => reads(scene));
  await t.step("roles and parameters are enforced", () => refusals(scene));
  await t.step("an operator pauses, resumes and switches over", () => actions(scene));
  await t.step("the command works with only an address and a token", () => laptop(scene));
  await t.step(
    "a row value reaches neither anonymous callers nor the terminal",
    () => hostileRow(scene),
  );
  await t.step("a rebuild repairs the replica", () => rebuild(scene));
  await t.step(
    "the stream shows a failover, and a member that was down learns of a revocation",
    () => failover(scene),
  );
  await t.step("an operator starts a backup", () => backup(scene));
  await t.step("the audit log survives a crash, and no file has a token", () => audit(scene));
  await t.step("no route or method gives a viewer a row value", () => rowValues(cluster));
  assert.deepEqual(scene.contract.untested, []);
});

async function createToken(
  node: ClusterNode,
  words: readonly string[],
): Promise<string> {
  return (await node.xenonOk("token", "create", ...words)).trim();
}

async function reads({ cluster, contract, viewer: token }: Scene): Promise<void> {
  const { primary, replica, other } = await cluster.roles();
  const get = (path: string, { id: agent } = replica) =>
    contract.expect(200, { agent, path }, { token });
  await get("/samples");
  for (const node of cluster.nodes) {
    assert.deepEqual(await get("/whoami", node), {
      name: "grafana",
      role: "viewer",
      node: node.id,
    });
    const document: ClusterDocument = await get("/cluster", node);
    const { verdict, members, tolerance } = document;
    assert.deepEqual([verdict.name, document.primary, tolerance?.failures], [
      "writes_open",
      primary.id,
      1,
    ]);
    assert.deepEqual(members.map(({ answered }) => answered), [true, true, true]);
  }
  assert.equal((await get("/why")).verdict.name, "writes_open");
  assert.equal((await get(`/why?node=${other.id}`)).verdict.name, "node_well");
  assert.equal((await get("/history")).changes[0].primary, primary.id);
  const details = await get(`/nodes/${encodeURIComponent(other.id)}?logLines=2`);
  assert.deepEqual(
    [details.errors, details.gtids.extra, details.errant.gtids, details.log.length],
    [[], "", "", 2],
  );
  const differs = (name: string) =>
    details.settings.find(({ key }: { key: string }) => key === name)?.differs;
  assert.deepEqual([differs("mysql.port"), differs("mysqld.sql_mode")], [true, false]);
}

async function refusals({ cluster, contract, viewer, operator }: Scene): Promise<void> {
  const { primary, replica: { id: agent } } = await cluster.roles();
  const post = (status: number, path: string, body: unknown) =>
    contract.expect(status, { agent, path }, { token: operator, body });
  await contract.expect(401, { agent, path: "/cluster" }, {});
  await contract.expect(401, { agent, path: "/cluster" }, { token: `xenon_${"0".repeat(64)}` });
  await contract.expect(403, { agent, path: "/switchover" }, { token: viewer, body: {} });
  await contract.expect(403, { agent, path: "/audit" }, { token: viewer });
  assert.match(
    (await post(400, "/switchover", { dry_run: true })).because,
    /Unknown parameter "dry_run"/,
  );
  await post(400, "/switchover?dryRun=true", {});
  await post(400, "/pause", { seconds: 0 });
  await post(404, "/switchover", { to: "db9.example:8801" });
  await post(409, "/switchover", { to: primary.id });
  assert.equal((await post(200, "/switchover", { to: primary.id, dryRun: true })).ok, false);
  for (
    const method of [
      "raft.message",
      "node.set",
      "user.change",
      "token.create",
      "token.sync",
      "backup.send",
    ]
  ) {
    await post(403, "/rpc", { node: agent, method });
  }
  await post(403, "/rpc", { node: agent, method: "jobs.submit", params: { kind: "restore" } });
  await post(200, "/rpc", { node: primary.id, method: "node.ping" });
  using impostor = createClient({ secret: operator });
  await assert.rejects(
    impostor.status(agent),
    (error: CallError) => error.failure.kind === "denied",
  );
  assert.equal(await cluster.primary(), primary);
}

async function actions({ cluster, contract, operator: token }: Scene): Promise<void> {
  const { primary, replica: { id: agent }, other } = await cluster.roles();
  const post = (path: string, body: unknown) =>
    contract.expect(200, { agent, path }, { token, body });
  using client = createApiClient({ agent: `http://${agent}`, token });
  assert.equal((await post("/pause", { dryRun: true })).ok, true);
  assert.equal((await client.cluster()).pause, null);
  await post("/pause", { seconds: 600, reason: "new disks" });
  assert.equal((await client.cluster()).pause?.reason, "new disks");
  await post("/resume", {});
  assert.equal((await client.cluster()).pause, null);
  assert.match(
    (await client.switchover({ to: other.id, dryRun: true })).messages[0] ?? "",
    /^Dry run/,
  );
  assert.equal(await cluster.primary(), primary);
  assert.match((await post("/switchover", { to: other.id })).messages[0], /^Switchover complete/);
  assert.equal(await cluster.primary(), other);
}

async function laptop({ cluster, viewer, operator }: Scene): Promise<void> {
  const { replica } = await cluster.roles();
  const remote = (token: string, ...words: string[]) =>
    run([...program, ...words], {
      ...limit,
      env: { XENON_AGENT: `http://${replica.id}`, XENON_TOKEN: token },
    });
  const status = await remote(viewer, "cluster", "status");
  assert.ok(succeeded(status), status.stderrTail);
  assert.match(status.stdoutTail, /3\/3 voters healthy/);
  assert.match((await remote(viewer, "mysql", "kill")).stderrTail, /operator role/);
  assert.match(
    (await remote(operator, "token", "create", "eve")).stderrTail,
    /cluster secret/,
  );
  for (const words of [["cluster", "pause"], ["cluster", "resume"], ["audit"]]) {
    const result = await remote(operator, ...words);
    assert.ok(succeeded(result), result.stderrTail);
  }
}

async function hostileRow({ cluster, operator: token }: Scene): Promise<void> {
  const { primary, replica } = await cluster.roles();
  const insert = "INSERT INTO crm.people VALUES (CONCAT('ann@example.com', CHAR(27), '[2J'))";
  await using source = await primary.root();
  await source.query("CREATE DATABASE crm", limit);
  await source.query("CREATE TABLE crm.people (mail VARCHAR(80) PRIMARY KEY)", limit);
  await assertSameData(cluster.nodes);
  await using copy = await replica.root();
  // Without a binary log entry the agent sees no errant transaction, only the duplicate key.
  await copy.query("SET SESSION sql_log_bin = 0", limit);
  replica.signalAgent("SIGSTOP");
  try {
    for (
      const sql of ["SET GLOBAL super_read_only = 0", insert, "SET GLOBAL super_read_only = 1"]
    ) await copy.query(sql, limit);
  } finally {
    replica.signalAgent("SIGCONT");
  }
  await source.query(insert, limit);
  const shown = async () =>
    (await send(primary.id, "/api/v1/cluster", { token })).text.includes("ann@example.com") || null;
  await cluster.waitFor(shown);
  for (const { id } of cluster.nodes) {
    for (const path of ["/status", "/metrics", "/replica", "/primary", "/leader"]) {
      const { text } = await send(id, path);
      assert.ok(!text.includes("ann@") && !text.includes(cluster.directory), `${path}: ${text}`);
    }
  }
  for (
    const words of [["cluster", "status"], ["why"], ["why", "-o", "tsv"], ["why", "-o", "yaml"]]
  ) {
    const { stdoutTail, stderrTail } = await primary.xenon(words);
    assert.match(stdoutTail, /ann@example\.com/);
    assert.ok(!(stdoutTail + stderrTail).includes("\u001b"), words.join(" "));
  }
}

async function rebuild({ cluster, contract, operator: token }: Scene): Promise<void> {
  const agent = (await cluster.waitForPrimary()).id;
  const ask = (path: string, body?: unknown) =>
    contract.expect(200, { agent, path }, { token, body });
  const { members }: ClusterDocument = await ask("/cluster");
  const node = members.find(({ status }) => status?.mysql.applierRunning === false)?.id;
  assert.equal((await ask("/rebuild", { node: agent, dryRun: true })).ok, false);
  const checked = await ask("/rebuild", { node, dryRun: true });
  assert.equal(checked.ok, true, checked.messages.join("\n"));
  const ended = (number: number) =>
    waitFor(
      async () => {
        const { job } = await ask(`/nodes/${node}/jobs/${number}`);
        return job.state === "running" ? null : job;
      },
      `job ${number} does not end`,
      3 * patienceMs,
    );
  const canceled = (await ask("/rebuild", { node })).job.number;
  await ask(`/nodes/${node}/jobs/${canceled}/cancel`, {});
  assert.equal((await ended(canceled)).state, "canceled");
  const job = await ended((await ask("/rebuild", { node })).job.number);
  assert.equal(job.state, "done", job.sentence);
  assert.ok(
    (await ask("/jobs")).jobs.some((one: typeof job) =>
      one.node === node && one.number === job.number
    ),
  );
  await assertSameData(cluster.nodes);
}

async function failover({ cluster, contract, viewer }: Scene): Promise<void> {
  const { primary, replica } = await cluster.roles();
  using client = createApiClient({ agent: `http://${replica.id}`, token: viewer });
  const events = client.events({ signal: AbortSignal.timeout(patienceMs) });
  async function until(holds: (document: ClusterDocument) => boolean): Promise<void> {
    for (;;) {
      const { done, value } = await events.next();
      assert.ok(!done, await cluster.describe());
      contract.check("/events", 200, value);
      if (holds(value)) return;
    }
  }
  await until((document) => document.primary === primary.id);
  primary.signalAgent("SIGKILL");
  await primary.signalServer("SIGKILL");
  await until((document) =>
    document.primary !== primary.id && document.verdict.name === "writes_open"
  );
  assert.match(
    await replica.xenonOk("token", "revoke", "grafana"),
    /is revoked.*did not confirm/s,
  );
  await assert.rejects(
    until(() => false),
    (error) => error instanceof ApiError && error.status === 401,
  );
  await primary.agentGone();
  await primary.startAgent();
  await primary.waitForAgent();
  for (const { id: agent } of [primary, ...cluster.nodes]) {
    await contract.expect(401, { agent, path: "/whoami" }, { token: viewer });
  }
}

async function backup({ cluster, contract, operator: token }: Scene): Promise<void> {
  const { replica } = await cluster.roles();
  const ask = (path: string, body?: unknown) =>
    contract.expect(200, { agent: replica.id, path }, { token, body });
  assert.match((await ask("/backup", { dryRun: true })).messages[0], /No backup repository/);
  await contract.expect(409, { agent: replica.id, path: "/backup" }, { token, body: {} });
  Deno.mkdirSync(`${cluster.directory}/repository`, { mode: 0o700 });
  unencrypted(`${cluster.directory}/repository`);
  const section = `\n[repository]\nurl = "${cluster.directory}/repository"\n${noSchedules}`;
  for (const node of cluster.nodes) {
    Deno.writeTextFileSync(node.configPath, section, { append: true });
    await node.xenonOk("config", "reload");
  }
  await waitFor(async () => (await ask("/backup", { dryRun: true })).ok);
  await ask("/backup", {});
  const stored = async () => (await ask("/backups")).repository.overview.backups[0] ?? null;
  await waitFor(stored, async () => JSON.stringify(await ask("/jobs")), 3 * patienceMs);
}

async function audit({ cluster, contract, viewer, operator }: Scene): Promise<void> {
  const { primary, replica } = await cluster.roles();
  for (let count = 0; count < 200; count++) {
    await send(replica.id, "/api/v1/cluster", { token: "guess" });
  }
  const { entries }: { entries: AuditEntry[] } = await contract.expect(200, {
    agent: primary.id,
    path: "/audit?limit=1000",
  }, { token: operator });
  const guesses = entries.filter(({ error }) => error === "invalid token");
  assert.equal(guesses.reduce((sum, { count }) => sum + count, 0), 200);
  assert.ok(guesses.length <= 4);
  const lines = await primary.xenonOk("audit");
  for (
    const expected of [
      /cluster secret \(\S+.*\) {2}127\.0\.0\.1 {2}token\.create \{"name":"alice","role":"operator".* {2}ok/,
      /token alice {2}127\.0\.0\.1 {2}POST \/api\/v1\/switchover .* {2}ok/,
      /token alice .* POST \/api\/v1\/switchover .* failed: Nothing was changed/,
      /token alice .* raft\.pause on /,
      // Recorded by the agent that was killed.
      /agent \S+ .* raft\.tryToLeader {2}ok/,
      /token grafana .* mysql\.kill {2}denied/,
      /token grafana .* login {2}denied.*revoked token/,
      /anonymous .* login {2}denied.*signature/,
    ]
  ) assert.match(lines, expected);
  await cluster.waitFor(() =>
    cluster.nodes.some((node) => /Audit: .*alice.* 127\.0\.0\.1/.test(node.log()))
  );
  const found = await run(["grep", "-rlF", "-D", "skip", "-f", "-", cluster.directory], {
    ...limit,
    stdin: `${viewer}\n${operator}\n`,
  });
  assert.equal(found.stdoutTail, "");
}
