/**
 * A network of Debian unstable hosts with a real systemd and Debian's mysql-server, which runs as the
 * package leaves it. The xenon package is in /root, not installed. apt works offline, from its cache.
 *
 *     await using hosts = await DebianHosts.open(3);
 *     await hosts.host(1).must("apt-get install ./xenon_*.deb");
 *     await hosts.host(1).reboot();
 */
import assert from "node:assert/strict";
import { basename } from "node:path";
import type { HostDisk } from "../../lab/hosts/disk.ts";
import { type Host, HostNetwork } from "../../lab/hosts/network.ts";
import { hostsFile } from "../../lab/hosts/packaged_files.ts";
import { describeResult, type ProcessResult, run, succeeded } from "../../../lib/process.ts";
import { runStatements } from "../../../sandbox/sandbox.ts";
import { defaultDeadlineMs } from "../../../sandbox/wait.ts";
import { Connection, type Row } from "../../../mysql/client/client.ts";
import { whyMissing } from "../../programs.ts";
import { TemporaryDirectory } from "../support/lab.ts";
import { SystemdHost, whyNoSystemd } from "./systemd_host.ts";

const checkout = new URL("../../../", import.meta.url).pathname;
const packages = "mysql-server,python3-apt,nftables,iputils-arping,zstd,age";
/** A backup needs room for a copy of the data, and leaves 1 GiB free. */
const defaultDiskMegabytes = 4_096;
const bootstrapMs = 1_800_000;
const session = "cd; export DEBIAN_FRONTEND=noninteractive; set -e\n";

/**
 * Fills a new disk ($2) from the system ($1). The data directory is copied, because an overlay cannot
 * rename the directories of its lower layer.
 */
const prepareDisk = `set -e
cd "$2"
mkdir upper work root upper/root
mount -t overlay overlay -o "lowerdir=$1,upperdir=upper,workdir=work" root
cd root
tr -d - </proc/sys/kernel/random/uuid >etc/machine-id
echo 'APT::Get::Assume-Yes "true";' >etc/apt/apt.conf.d/yes
ln -s /dev/null etc/systemd/system/timers.target
printf '[mysqld]\\ninnodb_redo_log_capacity = 32M\\n' >etc/mysql/conf.d/small.cnf
rm -r var/lib/mysql
cp -a --sparse=always "$1/var/lib/mysql" var/lib
rm var/lib/mysql/auto.cnf`;

/** Why this machine cannot run such hosts; null if it can. */
export function whyNoDebianHosts(): string | null {
  return whyNoSystemd() ?? whyMissing("mmdebstrap");
}

export class DebianHosts implements AsyncDisposable {
  readonly all: DebianHost[] = [];
  readonly #shared = new TemporaryDirectory();

  private constructor(readonly network: HostNetwork) {}

  /** Boots db1, db2 and so on. The first call on a machine downloads the system into `.cache`. */
  static async open(
    count: number,
    deb = `${checkout}dist/xenon.deb`,
    diskMegabytes = defaultDiskMegabytes,
  ): Promise<DebianHosts> {
    const packageName = basename(Deno.realPathSync(deb));
    const system = await outputOf([`${checkout}packaging/clean_root.sh`, "unstable", packages]);
    await using onFailure = new AsyncDisposableStack();
    const hosts = onFailure.use(new DebianHosts(await HostNetwork.open(count)));
    const { all, network } = hosts;
    await network.join();
    for (const link of network.hosts) {
      all.push(
        new DebianHost(
          { root: system, shared: hosts.#shared.path },
          link,
          await network.disk(link, diskMegabytes),
        ),
      );
    }
    for (const host of all) {
      const { directory } = host.disk;
      await outputOf(["unshare", "--mount", "sh", "-c", prepareDisk, "sh", system, directory]);
      const names = hostsFile(host, all.filter((other) => other !== host));
      Deno.writeTextFileSync(`${directory}/upper/etc/hosts`, names);
      Deno.copyFileSync(deb, `${directory}/upper/root/${packageName}`);
      await host.disk.sync();
      await host.powerOn();
    }
    for (const host of all) await host.must("systemctl start mysql");
    onFailure.move();
    return hosts;
  }

  /** The first host has the number 1. */
  host(number: number): DebianHost {
    const host = this.all[number - 1];
    if (host === undefined) throw new RangeError(`There is no host ${number}`);
    return host;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    using _shared = this.#shared;
    await using _network = this.network;
    for (const host of this.all) if (host.powered) await host.systemd[Symbol.asyncDispose]();
  }
}

interface System {
  readonly root: string;
  readonly shared: string;
}

export class DebianHost {
  readonly name: string;
  readonly address: string;
  readonly #system: System;
  #systemd: SystemdHost | null = null;

  constructor(system: System, readonly link: Host, readonly disk: HostDisk) {
    this.name = link.name.replace("h", "db");
    this.address = link.address;
    this.#system = system;
  }

  /** Its node ID, once it has an agent. */
  get id(): string {
    return `${this.address}:8801`;
  }

  get powered(): boolean {
    return this.#systemd !== null;
  }

  /** The current boot. */
  get systemd(): SystemdHost {
    if (this.#systemd === null) throw new Error(`${this.name} has no power`);
    return this.#systemd;
  }

  /** Runs shell commands as root in /root, until one fails. */
  run(commands: string): Promise<ProcessResult> {
    return this.systemd.run(session + commands);
  }

  /** Like `run`, but the commands must succeed. Returns their output. */
  must(commands: string): Promise<string> {
    return this.systemd.must(session + commands);
  }

  /** Like `run`, but the commands must fail for this reason. */
  async refuses(commands: string, reason: RegExp): Promise<void> {
    const result = await this.run(commands);
    assert.ok(!succeeded(result), `${commands}: ${describeResult(result)}`);
    assert.match(result.stderrTail + result.stdoutTail, reason);
  }

  root(connectMs = defaultDeadlineMs): Promise<Connection> {
    const socketPath = this.systemd.path("/run/mysqld/mysqld.sock");
    return Connection.connect({ user: "root", password: "", socketPath, connectMs });
  }

  /** Returns the rows of the last statement. */
  sql(...statements: readonly string[]): Promise<readonly Row[]> {
    return runStatements(this.root(), ...statements);
  }

  /** Returns once systemd responds. The enabled units may still be starting. */
  async powerOn(): Promise<void> {
    await this.link.powerOn();
    const machine = { name: this.name, namespace: this.link.namespace, disk: this.disk.directory };
    this.#systemd ??= await SystemdHost.open(this.#system.root, null, {
      ...this.#system,
      ...machine,
    });
  }

  /** Ends all processes without a packet, and loses what was not synced. */
  async powerOff(): Promise<void> {
    await this.link.unplug();
    await this.disk.losePower();
    await this.#end();
    await this.disk.mountAgain();
  }

  async reboot(): Promise<void> {
    await this.systemd.shutDown();
    await this.#end();
    await this.powerOn();
  }

  async #end(): Promise<void> {
    await this.systemd[Symbol.asyncDispose]();
    this.#systemd = null;
    await this.link.powerOff();
  }
}

export async function outputOf(command: readonly string[]): Promise<string> {
  const result = await run(command, { deadlineMs: bootstrapMs });
  if (succeeded(result)) return result.stdoutTail.trim();
  throw new Error(`Cannot build the hosts: ${describeResult(result)}\n${result.stderrTail}`);
}
