/** A cluster on hosts that have no IPv4 address: replication, /leader, both copy methods, and a failover. */
import assert from "node:assert/strict";
import { installStandin } from "../../fixtures/xtrabackup/install.ts";
import { ok, sql } from "../backup/copy_data_lab.ts";
import { hostInterface, HostNetwork, testWithHosts } from "../support/hosts.ts";
import { Cluster, newSecret } from "../support/hosts_cluster.ts";
import { backupSection, whyNoCopies } from "../support/hosts_copies.ts";
import { HostNode } from "../support/hosts_lab_node.ts";
import { Sshd, SshKeys } from "../support/hosts_sshd.ts";
import { must } from "../support/hosts_sweep.ts";
import { findMysqld, TemporaryDirectory } from "../support/lab.ts";
import { patienceMs } from "../rebuild/rebuild_lab.ts";
import { assertSameData } from "../support/safety.ts";

const jobMs = 300_000;

class Ipv6Cluster extends Cluster<HostNode> {
  readonly nodes: HostNode[] = [];
  readonly directory = new TemporaryDirectory();

  async start(): Promise<void> {
    const { network, directory: { path: folder } } = this;
    const mysqld = await findMysqld();
    const secrets = { root: newSecret(), replication: newSecret(), rpc: newSecret() };
    for (const [name, secret] of Object.entries(secrets)) {
      Deno.writeTextFileSync(`${folder}/${name}.secret`, `${secret}\n`, { mode: 0o600 });
    }
    await network.join();
    const own = `${network.virtual.six.replace(/100$/, "250")}/64`;
    await must(["ip", "addr", "add", own, "dev", `xt${Deno.pid}`, "nodad"]);
    installStandin(`${folder}/bin`, mysqld);
    const keys = await SshKeys.make(`${folder}/keys`);
    for (const [index, host] of network.hosts.entries()) {
      await must(["ip", "-n", host.namespace, "-4", "addr", "flush", "dev", hostInterface]);
      Object.assign(host, { address: host.address6 });
      const sshd = new Sshd(host, `${folder}/sshd-${host.name}`);
      await sshd.start(keys);
      keys.know(sshd);
      const node = new HostNode({
        ...{
          host,
          directory: folder,
          mysqld,
          number: index + 1,
          disk: null,
          rootPassword: secrets.root,
        },
        address: network.virtual.six,
        serverLines: ["bind_address=*", "plugin_load_add=mysql_clone.so"],
        moreConfig: backupSection(host, folder),
      });
      this.nodes.push(node);
      await node.createServer();
    }
    await Promise.all(this.nodes.map((node) => node.startServer()));
    await Promise.all(this.nodes.map((node) => node.startAgent()));
    await this.form();
  }

  override async [Symbol.asyncDispose](): Promise<void> {
    for (const node of this.nodes) node.signalAgent("SIGKILL");
    await this.network[Symbol.asyncDispose]();
    for (const node of this.nodes) await node.agentGone();
    this.directory[Symbol.dispose]();
  }
}

await testWithHosts("everything works on hosts without IPv4", async (test) => {
  await using lab = new Ipv6Cluster(await HostNetwork.open(3));
  await lab.start();
  const step = (name: string, work: (primary: HostNode, replica: HostNode) => Promise<unknown>) =>
    test.step(name, async () => {
      assert.ok(await lab.whole(patienceMs), await lab.sentences());
      const primary = await lab.leader(patienceMs);
      const [replica] = lab.nodes.filter((node) => node !== primary);
      assert.ok(replica !== undefined);
      await sql(primary, "INSERT INTO xenon_demo.probes VALUES ()");
      await work(primary, replica);
      const next = await lab.leader(patienceMs);
      await assertSameData([next, ...lab.nodes.filter((node) => node !== next)]);
    });

  await step("/leader, the status and doctor write brackets", async (primary, replica) => {
    const mysql = `[${primary.host.address}]:3306`;
    assert.equal((await (await fetch(`http://${replica.id}/leader`)).json()).mysql, mysql);
    assert.equal((await primary.status())?.mysql.endpoint, mysql);
    for (const words of [["doctor"], ["cluster", "status"]]) {
      const { stdoutTail } = await primary.xenon(words, patienceMs);
      assert.doesNotMatch(
        stdoutTail,
        /::1\d:\d{4}\b|no status|not respond|cannot (reach|call|log in)/,
      );
    }
  });
  for (const method of ["clone", "xtrabackup"]) {
    await step(
      `a rebuild by ${method}`,
      async (_, replica) =>
        ok(await replica.xenon(["mysql", "rebuildme", `--method=${method}`], jobMs)),
    );
  }
  await step("a backup from a donor that is named without a port", async (primary, replica) => {
    const words = ["--to", `${lab.directory.path}/backups`, "--from", `[${replica.host.address}]`];
    ok(await primary.xenon(["mysql", "backup", ...words], jobMs));
  });
  await step("a failover", async (primary) => {
    await primary.signalServer("SIGKILL");
    const next = await lab.leader(patienceMs, primary);
    await sql(next, "INSERT INTO xenon_demo.probes VALUES ()");
    assert.ok(await lab.whole(patienceMs), await lab.sentences());
    assert.ok(await next.host.has(lab.network.virtual.six));
  });
}, await whyNoCopies());
