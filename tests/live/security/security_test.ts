/**
 * A running plain cluster moves to mutual TLS, renews its certificates and rotates its secret without
 * a failover. After a failover, a rebuild and a backup, no secret is where it does not belong.
 */
import assert from "node:assert/strict";
import { program } from "../../lab/checkout.ts";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { Secret } from "../../../agent/config/secret.ts";
import { readBody } from "../../../agent/transport/http/body.ts";
import { createHttpTransport } from "../../../agent/transport/http/transport.ts";
import { cloneAccount } from "../../../agent/features/data/copies/copy_calls.ts";
import { createClient } from "../../../agent/transport/rpc/client.ts";
import { getPage } from "../../../sandbox/get_page.ts";
import { configureTls, tlsDirectory } from "../../lab/tls.ts";
import { Connection } from "../../../mysql/client/client.ts";
import { describeResult, run, succeeded } from "../../../lib/process.ts";
import { withoutSsh } from "../backup/copy_steps.ts";
import { assertSameData } from "../../../sandbox/safety.ts";
import { SecretSearch } from "../support/secret_search.ts";
import { waitForWarning } from "../support/reports.ts";

const timeoutMs = 60_000;

interface Fixture {
  readonly cluster: Cluster;
  readonly leader: ClusterNode;
  readonly replica: ClusterNode;
  readonly search: SecretSearch;
}

Deno.test("TLS and the secret change online, and secrets stay secret", async (test) => {
  await using cluster = await startCluster({ edit: withOwnSecretFile });
  using search = new SecretSearch(cluster);
  const leader = await cluster.waitForPrimary();
  const replica = cluster.nodes.find((node) => node !== leader);
  assert.ok(leader !== null && replica !== undefined);
  const fixture = { cluster, leader, replica, search };
  const identity = async () => [(await leader.status())?.term, (await leader.serverProcess())?.pid];
  const before = await identity();
  const online = (name: string, work: (fixture: Fixture) => Promise<void>) =>
    test.step(name, async () => {
      await work(fixture);
      await cluster.waitHealthy();
      assert.deepEqual(await identity(), before, "the term and the mysqld process are unchanged");
    });
  await online("the cluster moves to TLS", enableTls);
  await online("a workstation needs only an address, the CA and a token", useToken);
  await online("a certificate is renewed, and a foreign one is refused", renewCertificate);
  await online("the secret is rotated between two backups", rotateSecret);
  await test.step("a failover and a rebuild", () => failOverAndRebuild(fixture));
  await test.step("no secret has leaked", () => searchForSecrets(fixture));
  await test.step("the cluster moves back to plain HTTP", async () => {
    const primary = await cluster.primary();
    await xenon(fixture, replica, "tls disable");
    using client = createClient({ secret: secretOf(replica), deadlineMs: timeoutMs });
    for (const { id } of cluster.nodes) assert.equal((await client.status(id)).leader, primary?.id);
  });
});

async function enableTls(fixture: Fixture): Promise<void> {
  const { cluster, leader, replica } = fixture;
  await xenon(fixture, leader, `tls init --dir ${cluster.directory}/ca`);
  for (const node of cluster.nodes) configureTls(node, "off");
  assert.match(await xenon(fixture, replica, "! tls enable"), /tls\.ca-file "\S+ca\.pem"/);
  for (const node of cluster.nodes) await issue(fixture, node, "ca");
  const config = Deno.readTextFileSync(leader.configPath);
  Deno.writeTextFileSync(leader.configPath, config.replace('mode = "off"', 'mode = "require"'));
  leader.signalAgent("SIGHUP");
  await leader.waitForLog(/tls\.mode.*xenon tls enable.*tls\.ca-file/);
  Deno.writeTextFileSync(leader.configPath, config);
  await xenon(fixture, replica, "tls enable");
  assert.equal((await xenon(fixture, leader, "tls status")).match(/require/g)?.length, 3);
  using plain = createClient({ secret: secretOf(leader), deadlineMs: timeoutMs });
  await assert.rejects(plain.status(leader.id), /requires TLS/);
  assert.ok(await leader.isWritable(), "health checks need no certificate");
}

async function useToken({ replica }: Fixture): Promise<void> {
  const token = (await replica.xenon(["token", "create", "laptop"])).stdoutTail;
  const status = (agent: string) =>
    run([...program, "cluster", "status"], {
      deadlineMs: timeoutMs,
      env: {
        XENON_AGENT: agent,
        XENON_CA_FILE: `${tlsDirectory(replica)}/ca.pem`,
        XENON_TOKEN: token,
      },
    });
  const result = await status(replica.id);
  assert.ok(succeeded(result), result.stderrTail);
  assert.match((await status(`http://${replica.id}`)).stderrTail, /requires TLS/);
}

async function renewCertificate(fixture: Fixture): Promise<void> {
  const { cluster, leader, replica } = fixture;
  const ca = Deno.readTextFileSync(`${tlsDirectory(leader)}/ca.pem`);
  await xenon(fixture, leader, `tls init --dir ${cluster.directory}/other`);
  await issue(fixture, leader, "other");
  await leader.waitForLog(/tls\.cert-file.*tls\.ca-file/);
  Deno.writeTextFileSync(`${tlsDirectory(leader)}/ca.pem`, ca);
  await issue(fixture, leader, "ca --days 20");
  await xenon(fixture, replica, `config reload ${leader.id}`);
  await waitForWarning(leader, "certificate_expiry");
  await issue(fixture, leader, "ca");
  await xenon(fixture, leader, "config reload");
}

async function rotateSecret(fixture: Fixture): Promise<void> {
  const { cluster, leader, replica } = fixture;
  const old = secretOf(leader);
  await xenon(fixture, replica, `mysql backup --to ${cluster.directory}/backups`);
  await xenon(fixture, replica, "secret rotate");
  const [current = "", ...others] = new Set(cluster.nodes.map(secretOf));
  assert.ok(current !== old && others.length === 0);
  const read = (name: string) => Deno.readTextFileSync(`${tlsDirectory(replica)}/${name}`);
  const tls = { ca: read("ca.pem"), cert: read("node.pem"), key: read("node.key") };
  using stale = createClient({ secret: old, tls, deadlineMs: timeoutMs });
  for (const { id } of cluster.nodes) await assert.rejects(stale.status(id), /secret-file differs/);
  const [host = "", port] = leader.mysql.split(":");
  const login = { ...cloneAccount(new Secret(old)), host, port: Number(port), connectMs: 10_000 };
  await assert.rejects(Connection.connect(login), /Access denied/);
  await xenon(fixture, replica, `mysql backup --to ${cluster.directory}/backups`);
}

async function failOverAndRebuild(fixture: Fixture): Promise<void> {
  const { cluster, leader } = fixture;
  await leader.kill();
  await cluster.waitForPrimary({ except: leader });
  await leader.startAgent();
  await cluster.waitHealthy();
  await xenon(fixture, leader, "mysql rebuildme --force");
  await cluster.waitHealthy();
  await assertSameData(cluster.nodes);
}

async function searchForSecrets(fixture: Fixture): Promise<void> {
  const { cluster, leader, search } = fixture;
  const commands = ["cluster log", "cluster status -o json", "config show", "history", "jobs list"];
  for (const command of commands) await xenon(fixture, leader, command);
  for (const { id } of cluster.nodes) {
    const status = await getPage(`http://${id}/status`, AbortSignal.timeout(timeoutMs));
    search.texts.add(JSON.stringify(status));
  }
  for (const { name } of Deno.readDirSync(`${cluster.directory}/backups`)) {
    assert.equal(
      (Deno.statSync(`${cluster.directory}/backups/${name}`).mode ?? 0) & 0o007,
      0,
      name,
    );
  }
  const created = await leader.xenon(["token", "create", "alice"]);
  const token = created.stdoutTail.trim();
  const ca = Deno.readTextFileSync(`${tlsDirectory(leader)}/ca.pem`);
  const transport = createHttpTransport({ tls: () => ({ ca, required: true }) });
  for (const path of ["/metrics", "/api/v1/cluster"]) {
    const headers = { authorization: `Bearer ${token}` };
    const signal = AbortSignal.timeout(timeoutMs);
    const init = { method: "GET", headers, body: new Uint8Array(), signal };
    const answer = await transport.send(new URL(`https://${leader.id}${path}`), init);
    const body = await readBody(answer, { bytesMax: 1_000_000, signal });
    assert.ok(answer.status === 200 && body.kind === "read", `${path} needs only the CA`);
    search.texts.add(new TextDecoder().decode(body.bytes));
  }
  transport.close();
  await xenon(fixture, leader, "audit");
  const line = (path: string, at = 0) => Deno.readTextFileSync(path).split("\n")[at] ?? "";
  const old = line(`${cluster.directory}/secret`);
  const current = secretOf(leader);
  const keys = [
    `${cluster.directory}/ca/ca.key`,
    ...cluster.nodes.map((n) => `${tlsDirectory(n)}/node.key`),
  ];
  search.assertAbsent({
    "the token": token,
    "the old secret": old,
    "the new secret": current,
    "the old clone password": cloneAccount(new Secret(old)).password,
    "the new clone password": cloneAccount(new Secret(current)).password,
    "the root password": line(`${cluster.directory}/root.password`),
    "the replication password": line(`${cluster.directory}/replication.password`),
    ...Object.fromEntries(keys.map((path) => [path, line(path, 2)])),
  }, /secret$|\.password$|(ca|node)\.key$/);
}

/** The fixture shares one secret file, but real hosts each have their own. */
function withOwnSecretFile(config: string): string {
  const shared = /^secret-file = "(.*)"$/m.exec(config)?.[1] ?? "";
  const own = `${/^meta-datadir = "(.*)"$/m.exec(config)?.[1]}.secret`;
  Deno.copyFileSync(shared, own);
  return withoutSsh(config.replace(`"${shared}"`, `"${own}"`));
}

function secretOf({ configPath }: ClusterNode): string {
  const path = /^secret-file = "(.*)"$/m.exec(Deno.readTextFileSync(configPath))?.[1] ?? "";
  return Deno.readTextFileSync(path).trim();
}

function issue(fixture: Fixture, node: ClusterNode, authority: string): Promise<string> {
  const output = tlsDirectory(node);
  const options = `--force --out ${output} --dir ${fixture.cluster.directory}/${authority}`;
  return xenon(fixture, node, `tls issue 127.0.0.1 ${options}`);
}

/** As in a shell, "! " before the command means that it must fail. */
async function xenon(
  { search }: Fixture,
  node: ClusterNode,
  line: string,
): Promise<string> {
  const fails = line.startsWith("! ");
  const words = [...line.replace(/^! /, "").split(" "), "--timeout", "120"];
  const result = await node.xenon(words);
  const output = result.stdoutTail + result.stderrTail;
  search.texts.add(output);
  assert.equal(succeeded(result), !fails, `${line}: ${describeResult(result)}\n${output}`);
  return output;
}
