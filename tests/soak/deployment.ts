/**
 * The system under the soak test: three Debian hosts that are set up as in the manual, with TLS, a
 * virtual IP and an encrypted S3 repository, HAProxy on a client host, a spare host and an unmanaged
 * replica. The cluster has a gigabyte of data, a MyISAM table, the objects of an aged cluster, and 1,000
 * idle connections.
 */
import assert from "node:assert/strict";
import type { Target } from "../../bench/clients/loads.ts";
import { AgentClient } from "../../sandbox/agent_client.ts";
import { newSecret } from "../../sandbox/cluster.ts";
import { openIdleConnections } from "../lab/profile/idle_connections.ts";
import { pastStatements, pendingEvent, toolkitJobs } from "../lab/profile/past.ts";
import { readVersion } from "../../mysql/version.ts";
import { findS3Server, S3Server } from "../lab/s3_server.ts";
import { waitFor } from "../../sandbox/wait.ts";
import { workloadSchema } from "../../sandbox/workload.ts";
import { type Haproxy, haproxyUserFlags, startHaproxy } from "../lab/clients/haproxy.ts";
import { type DebianHost, DebianHosts } from "../live/install/debian_hosts.ts";
import { loadData } from "./heavy_load.ts";
import { myisamSchema } from "./myisam_writer.ts";
import { unloggedSchema } from "./unlogged_writes.ts";
import { startUnmanagedReplica } from "./unmanaged_replica.ts";

const idleConnections = 1_000;
const pendingSeconds = 60;
/** The data, its binary logs, and the copies that an ALTER, a backup and a restore make. */
const diskMegabytes = 10_240;

export class Deployment {
  members: readonly DebianHost[];
  /** HAProxy's write port, and the application's account. */
  readonly target: Target;
  /** The last output of `xenon why`, as JSON. */
  lastAdvice = "";
  #proxy: Haproxy | null = null;
  #idle: AsyncDisposable | null = null;

  private constructor(readonly hosts: DebianHosts, readonly s3: S3Server) {
    this.members = hosts.all.slice(0, 3);
    const host = hosts.network.client.address;
    this.target = { host, port: 3306, user: "writer", password: newSecret() };
  }

  /** Boots the hosts. Everything is removed when `stack` is disposed of. */
  static async start(stack: AsyncDisposableStack): Promise<Deployment> {
    const { program, missing } = await findS3Server("seaweedfs");
    assert.ok(missing === null, `${missing}`);
    const hosts = stack.use(await DebianHosts.open(5, undefined, diskMegabytes));
    const s3 = stack.use(await S3Server.start(program, "seaweedfs", hosts.network.ownAddress));
    return new Deployment(hosts, s3);
  }

  async setUp(stack: AsyncDisposableStack): Promise<void> {
    await this.#install();
    await loadData((await this.primary()).host, this);
    await this.#addRepository();
    this.#proxy = stack.use(startHaproxy(await this.#proxyConfig(), this.hosts.network.client));
    stack.defer(() => this.#idle?.[Symbol.asyncDispose]());
  }

  /** No event restarts the agent of this member, so that a memory leak can show. */
  get longLived(): DebianHost {
    return this.hosts.host(3);
  }

  get unmanaged(): DebianHost {
    return this.hosts.host(5);
  }

  xenon(command: string): Promise<string> {
    return this.longLived.must(`xenon ${command}`);
  }

  /** Waits for a writable primary. */
  primary(): Promise<{ readonly host: DebianHost; readonly term: number }> {
    return waitFor(async () => {
      for (const host of this.members.filter(({ powered }) => powered)) {
        const agent = agentOf(host);
        const status = await agent.isWritable() ? await agent.status() : null;
        if (status !== null) return { host, term: status.term };
      }
      return null;
    }, "there is no primary");
  }

  async waitForWarning(host: DebianHost, name: string): Promise<void> {
    await waitFor(
      async () => (await agentOf(host).status())?.troubles.some((one) => one.name === name),
      `${host.name} does not report ${name}`,
    );
  }

  /** The command, if `xenon why` advises a rebuild of that host. */
  async advisedRebuild(host: DebianHost): Promise<string | null> {
    await this.longLived.run("xenon why -o json >why.json");
    this.lastAdvice = Deno.readTextFileSync(this.longLived.systemd.path("/root/why.json"));
    const advice: readonly { node: string; fix?: string }[] = JSON.parse(this.lastAdvice).advice;
    return advice.find(({ node, fix }) => node === host.id && fix?.includes("rebuildme"))?.fix ??
      null;
  }

  /** Opens the idle connections through the virtual IP, unless the primary still has them. */
  async restoreConnections(): Promise<void> {
    const { host } = await this.primary();
    const [row] = await host.sql(
      `SELECT COUNT(*) AS n FROM performance_schema.threads WHERE PROCESSLIST_USER = '${this.target.user}'`,
    );
    if (Number(row?.["n"]) >= idleConnections) return;
    await this.#idle?.[Symbol.asyncDispose]();
    const login = { ...this.target, host: this.hosts.network.virtual.four };
    this.#idle = await openIdleConnections(login, idleConnections);
  }

  /** The spare takes the place of the host that created the cluster and its CA. */
  async replaceFirstHost(): Promise<void> {
    const dead = this.hosts.host(1);
    const spare = this.hosts.host(4);
    await dead.powerOff();
    await this.primary();
    await join(
      spare,
      await this.xenon(`invite ${spare.address} -o json`),
      `--replace ${dead.address}`,
    );
    this.members = this.hosts.all.slice(1, 4);
    this.#proxy?.reload(await this.#proxyConfig());
  }

  async #install(): Promise<void> {
    for (const host of this.hosts.all.slice(0, 4)) {
      await host.must("apt-get install ./xenon_*.deb");
      // The hosts have no access to a package mirror.
      for (const path of ["/usr/bin/age", "/usr/bin/age-keygen"]) {
        Deno.copyFileSync(path, host.systemd.path(path));
      }
    }
    const first = this.hosts.host(1);
    const others = this.members.slice(1);
    const invited = others.map(({ address }) => address).join(",");
    const vip = this.hosts.network.virtual.four;
    const invitation = await first.must(
      `xenon init --address ${first.address} --invite ${invited} --vip ${vip}/24 -o json`,
    );
    for (const host of others) await join(host, invitation);
    const { host } = await this.primary();
    await startUnmanagedReplica(this.unmanaged, { primary: host, address: vip });
    const schema = [...workloadSchema(this.target), myisamSchema, unloggedSchema];
    writePrivate(host, "/root/schema.sql", schema.join(";\n"));
    await host.must("mysql <schema.sql");
    await this.xenon(
      "cluster set max_connections=2500 innodb_redo_log_capacity=256M partial_revokes=ON",
    );
    const version = await readVersion((sql) => host.sql(sql));
    const past = [...pastStatements(version), pendingEvent(pendingSeconds), ...toolkitJobs];
    writePrivate(host, "/root/past.sql", `DELIMITER //\n${past.join("//\n")}//`);
    await host.must("mysql --comments <past.sql");
  }

  async #addRepository(): Promise<void> {
    const key = await this.longLived.must("age-keygen");
    const { url, s3Endpoint, s3CredentialsFile } = this.s3.options("soak");
    for (const host of this.members) {
      writePrivate(host, "/etc/xenon/backup.key", key);
      writePrivate(host, "/etc/xenon/s3.credentials", Deno.readTextFileSync(s3CredentialsFile));
      await host.must(`cat >>/etc/xenon/xenon.toml <<END
[repository]
url = "${url}"
s3-endpoint = "${s3Endpoint}"
s3-credentials-file = "/etc/xenon/s3.credentials"
key-file = "/etc/xenon/backup.key"
END
sync --file-system /etc/xenon`);
    }
    await this.xenon("config reload --all");
  }

  async #proxyConfig(): Promise<string> {
    return `${await this.xenon(["config", "haproxy", ...haproxyUserFlags()].join(" "))}\n`;
  }
}

export function agentOf({ address }: DebianHost): AgentClient {
  return new AgentClient(`${address}:8801`);
}

/** `invitation` is the JSON output of the command that issued the tokens. */
async function join(host: DebianHost, invitation: string, flags = ""): Promise<void> {
  const tokens: readonly { node: string; token: string }[] = JSON.parse(invitation).tokens;
  const own = tokens.find(({ node }) => node === agentOf(host).id);
  assert.ok(own !== undefined, `${host.name} has no token`);
  writePrivate(host, "/root/token", own.token);
  await host.must(`xenon join --token-file token ${flags}`);
}

function writePrivate(host: DebianHost, path: string, text: string): void {
  Deno.writeTextFileSync(host.systemd.path(path), `${text}\n`, { mode: 0o600 });
}
