/** A node in its own network namespace, with faults of its host: power, disk and wall clock. */
import { ClusterNode, type NodeSetup } from "../../../sandbox/cluster_node.ts";
import type { NodeConfig } from "../../../sandbox/node_config.ts";
import type { Sandbox } from "../../../sandbox/sandbox.ts";
import { must, pidsIn, signalOne } from "./cleanup.ts";
import type { HostDisk } from "./disk.ts";
import { type Host, hostInterface, type HostNetwork } from "./network.ts";

export interface HostSetup {
  readonly network: HostNetwork;
  /** For the server's data and the agent's state. Null: the machine's disk. */
  readonly disk: HostDisk | null;
  readonly vip: string | null;
  readonly vipInterface?: string;
}

/** Every host has its own ports. */
export const mysqlPort = 3306;
export const agentPort = 8801;

/**
 * A host's processes see its own boot ID, which distinguishes a reboot from a process crash. They
 * see no other host's disk, because that would prevent a remount.
 */
const bootScript = `mount --bind "$1" /proc/sys/kernel/random/boot_id || exit
  awk -v own="$2" '$2 ~ "^/tmp/xenon-.*disk$" && $2 != own { print $2 }' /proc/mounts |
    xargs -r umount -l
  shift 2 && exec "$@"`;

/**
 * libfaketime shares a semaphore between a process and its children. If one of them exits while one
 * of its threads holds the semaphore, all others block. Without a writable /dev/shm it creates none.
 */
const withoutSharedMemory = 'mount -t tmpfs -o ro tmpfs /dev/shm && exec "$@"';

export class NamespaceNode extends ClusterNode {
  readonly host: Host;
  readonly disk: HostDisk | null;
  protected readonly vip: string | null;
  /** The prefix of files that survive any fault of the host. */
  readonly #base: string;
  readonly #vipInterface: string;
  #clockPrefix: readonly string[] = [];

  constructor(setup: NodeSetup, { network, disk, vip, vipInterface }: HostSetup) {
    const host = network.host(setup.number);
    const serverLines = ["bind_address=*", ...setup.serverLines ?? []];
    const address = { host: host.address, agentPort, mysqlPort };
    super({ ...setup, serverLines, storage: disk?.directory }, address);
    this.host = host;
    this.disk = disk;
    this.vip = vip;
    this.#vipInterface = vipInterface ?? hostInterface;
    this.#base = `${setup.directory}/node${setup.number}`;
    this.#newBootId();
  }

  /** Also sets the sysctl that `xenon init` does. */
  override async install(): Promise<void> {
    const key = this.host.address.includes(":")
      ? `net.ipv6.conf.${hostInterface}.ndisc_evict_nocarrier`
      : `net.ipv4.conf.${hostInterface}.arp_evict_nocarrier`;
    await must(this.host.command(["sysctl", "-qew", `${key}=0`]));
    await super.install();
  }

  override async startServer(): Promise<void> {
    await super.startServer();
    // The new files would not survive a power loss without a sync.
    await this.disk?.sync();
  }

  /** All processes die without sending a packet, and unsynced data on the host's own disk is lost. */
  async losePower(): Promise<void> {
    this.supervised = false;
    await this.host.unplug();
    // Otherwise the processes would see the disk fail, and react to it.
    for (const pid of await pidsIn(this.host.namespace)) signalOne(pid, "SIGSTOP");
    await this.disk?.losePower();
    await this.host.powerOff();
  }

  /** Boots the host and starts its agent, as systemd would. */
  async returnPower(): Promise<void> {
    await this.disk?.mountAgain();
    await this.boot();
    await this.startAgent();
  }

  /** From its next start, the agent reads its wall clock offset from a file; see faketime(1). */
  fakeClock(library: string): void {
    this.setClock(0);
    this.#clockPrefix = [
      ...["unshare", "--mount", "sh", "-c", withoutSharedMemory, "sh", "env"],
      `LD_PRELOAD=${library}`,
      `FAKETIME_TIMESTAMP_FILE=${this.#base}.clock`,
      "FAKETIME_CACHE_DURATION=1",
      "FAKETIME_DONT_RESET=1",
      // Only the wall clock jumps on a real host.
      "DONT_FAKE_MONOTONIC=1",
    ];
  }

  /** Sets the agent's wall clock this many seconds ahead of the real one. */
  setClock(seconds: number): void {
    Deno.writeTextFileSync(`${this.#base}.clock`, `${seconds < 0 ? "" : "+"}${seconds}\n`);
  }

  /** The Unix time seen by a process that is started like the agent. */
  async clock(): Promise<number> {
    return Number(await must(this.host.command([...this.#clockPrefix, "date", "+%s"])));
  }

  protected async boot(): Promise<void> {
    this.#newBootId();
    await this.host.powerOn();
  }

  protected override command(args: readonly string[]): readonly string[] {
    return this.host.command(super.command(args));
  }

  protected override agentCommand(program: readonly string[]): readonly string[] {
    const own = [`${this.#base}.boot`, this.disk?.directory ?? ""];
    const boot = ["unshare", "--mount", "sh", "-c", bootScript, "sh", ...own];
    return this.host.command([...boot, ...this.#clockPrefix, ...super.agentCommand(program)]);
  }

  protected override vipConfig(): NodeConfig["vip"] {
    return this.vip === null ? undefined : { address: this.vip, device: this.#vipInterface };
  }

  protected override onHost(sandbox: Sandbox): Sandbox {
    return this.host.server(sandbox, `${this.#base}-bin`);
  }

  #newBootId(): void {
    Deno.writeTextFileSync(`${this.#base}.boot`, `${crypto.randomUUID()}\n`);
  }
}
