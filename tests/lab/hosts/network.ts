/**
 * Hosts on one machine: each is a network namespace with its own address, connected to a switch in
 * another namespace. A client has a namespace too, and the test process can join the network. Needs
 * root. The next run removes the namespaces of a killed run.
 */
import { Buffer } from "node:buffer";
import { AgentProcess } from "../../../sandbox/agent_process.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { HostDisk } from "./disk.ts";
import { type Fault, rulesOf } from "./network_faults.ts";
import { MysqlServer } from "../../../mysql/server/server.ts";
import type { Sandbox } from "../../../sandbox/sandbox.ts";
import { type ProcessResult, run } from "../../../lib/process.ts";
import {
  disksDirectory,
  killAllIn,
  must,
  newRunName,
  pidsIn,
  removeDisk,
  removeNamespace,
  signalOne,
  sweepDeadRuns,
} from "./cleanup.ts";
import { quoteShell } from "../../../lib/text.ts";

/** Every host's interface has this name inside its namespace. */
export const hostInterface = "eth0";
/** See `HostNetwork.addClientNetwork`. */
export const clientInterface = "eth1";
const bridge = "br0";
const hostsMax = 9;
const subnets = 250;
/** Below the ports of `findFreePorts`. */
const subnetPortBase = 19_000;

/** A host with its own network. It shares the machine's disk. */
export class Host {
  /** Also the name of its port at the switch. */
  readonly name: string;
  readonly namespace: string;
  /** The IPv4 address, until `HostNetwork.removeIpv4`. */
  address: string;
  readonly address6: string;
  readonly #switch: string;
  #powered = true;

  constructor(run: string, name: string, place: { readonly network: Subnet; readonly at: number }) {
    this.name = name;
    this.namespace = `${run}-${name}`;
    this.#switch = `${run}-switch`;
    this.address = `${place.network.four}.${place.at}`;
    this.address6 = `${place.network.six}::${place.at}`;
  }

  get powered(): boolean {
    return this.#powered;
  }

  /** Wraps a command to run in this host, without an extra process. */
  command(command: readonly string[]): readonly string[] {
    return ["nsenter", `--net=/run/netns/${this.namespace}`, "--", ...command];
  }

  run(
    command: readonly string[],
    options: { readonly deadlineMs: number },
  ): Promise<ProcessResult> {
    return run(this.command(command), options);
  }

  /** Process ids of everything that runs here. */
  pids(): Promise<readonly number[]> {
    return pidsIn(this.namespace);
  }

  /** Signals every process of the host: SIGSTOP freezes it, SIGCONT resumes it. */
  async signalAll(signal: Deno.Signal): Promise<void> {
    for (const pid of await this.pids()) signalOne(pid, signal);
  }

  /** Pulls the cable: the host sees that its link is down. */
  async unplug(): Promise<void> {
    await must(["ip", "-n", this.#switch, "link", "set", this.name, "down"]);
  }

  async plug(): Promise<void> {
    await must(["ip", "-n", this.#switch, "link", "set", this.name, "up"]);
  }

  /** Plugs or pulls the cable of `clientInterface`. */
  async setClientCarrier(present: boolean): Promise<void> {
    await must(["ip", "-n", this.#switch, "link", "set", `${this.name}c`, present ? "up" : "down"]);
  }

  /**
   * Simulates a power loss: all processes die without sending a packet, and added addresses are
   * removed. Unsynced writes survive unless the disk is shut down too (see EXT4_IOC_SHUTDOWN).
   */
  async powerOff(): Promise<void> {
    await this.unplug();
    this.#powered = false;
    await killAllIn(this.namespace);
    const device = ["dev", hostInterface, "scope", "global"];
    await must(["ip", "-n", this.namespace, "addr", "flush", ...device]);
    await this.configure();
  }

  /** Restores power, without starting any process. */
  async powerOn(): Promise<void> {
    this.#powered = true;
    await this.plug();
  }

  /** Whether the host has this address now. */
  async has(address: string): Promise<boolean> {
    const text = await must(["ip", "-n", this.namespace, "-o", "addr", "show", "to", address]);
    return text.includes(address);
  }

  /**
   * Writes a wrapper to `directory` that starts mysqld in this host. The server should listen on
   * 0.0.0.0, because clients also use the virtual IP.
   */
  server(sandbox: Sandbox, directory: string): Sandbox {
    Deno.mkdirSync(directory, { recursive: true });
    // A server is recognised by its program name. The library that fakes the agent's clock would
    // hang it.
    const mysqld = `${directory}/mysqld`;
    const command = this.command([sandbox.mysqld]).map(quoteShell).join(" ");
    Deno.writeTextFileSync(mysqld, `#!/bin/sh\nunset LD_PRELOAD\nexec ${command} "$@"\n`, {
      mode: 0o755,
    });
    const { pidFile, errorLog, myCnfPath: defaultsFile } = sandbox;
    const server = new MysqlServer({ kind: "direct", mysqld, defaultsFile, pidFile, errorLog });
    return { ...sandbox, mysqld, server };
  }

  /** The host's initial addresses. */
  async configure(): Promise<void> {
    const device = ["dev", hostInterface];
    if (this.address !== this.address6) {
      await must(["ip", "-n", this.namespace, "addr", "add", `${this.address}/24`, ...device]);
    }
    await must(["ip", "-n", this.namespace, "addr", "add", `${this.address6}/64`, ...device]);
  }
}

interface Subnet {
  /** The first three octets of an IPv4 address. */
  readonly four: string;
  /** The first half of an IPv6 address. */
  readonly six: string;
}

/** Hosts, a client and their switch. Disposing of it removes everything. */
export class HostNetwork implements AsyncDisposable {
  readonly hosts: readonly Host[];
  readonly client: Host;
  /** Unused addresses of this network, for a virtual IP. */
  readonly virtual: { readonly four: string; readonly six: string };
  readonly #run: string;
  readonly #switch: string;
  readonly #subnet: Subnet;
  readonly #reservation: Deno.Listener;
  readonly #made: string[] = [];
  readonly #disks: string[] = [];
  #leg: string | null = null;
  #faults: readonly Fault[] = [];

  private constructor(count: number) {
    const run = newRunName();
    const { number, reservation } = reserveSubnet();
    this.#reservation = reservation;
    const network = { four: `10.213.${number}`, six: `fd21:3:${number}` };
    this.#run = run;
    this.#switch = `${run}-switch`;
    this.#subnet = network;
    this.hosts = Array.from({ length: count }, (_, index) => {
      return new Host(run, `h${index + 1}`, { network, at: 11 + index });
    });
    this.client = new Host(run, "client", { network, at: 200 });
    this.virtual = { four: `${network.four}.100`, six: `${network.six}::100` };
  }

  /** Builds a network of `count` hosts. */
  static async open(count: number): Promise<HostNetwork> {
    if (count < 1 || count > hostsMax) throw new RangeError(`Cannot build ${count} hosts`);
    await sweepDeadRuns();
    const network = new HostNetwork(count);
    try {
      await network.#build();
      return network;
    } catch (error) {
      await network[Symbol.asyncDispose]();
      throw error;
    }
  }

  /** Records the packets that the hosts exchange. The result ends that, and returns them. */
  async capture(path: string): Promise<() => Promise<Buffer>> {
    const outputFile = `${path}.log`;
    const tcpdump = ["tcpdump", "-i", bridge, "-U", "-B", "262144", "-Z", "root", "-w", path];
    const command = ["ip", "netns", "exec", this.#switch, ...tcpdump];
    const process = await AgentProcess.start(command, { outputFile });
    const output = () => Deno.readTextFileSync(outputFile);
    await waitFor(() => output().includes("listening on"), output);
    return async () => {
      Deno.kill(process.pid, "SIGTERM");
      await waitFor(() => !process.alive, output);
      if (!/^0 packets dropped by kernel/m.test(output())) throw new Error(output());
      return Buffer.from(Deno.readFileSync(path));
    };
  }

  /** The address of this process after `join`. */
  get ownAddress(): string {
    return `${this.#subnet.four}.250`;
  }

  host(number: number): Host {
    const host = this.hosts[number - 1];
    if (host === undefined) throw new RangeError(`There is no host ${number}`);
    return host;
  }

  /** Adds faults to the current ones; see network_faults.ts. */
  async fault(faults: readonly Fault[]): Promise<void> {
    await this.#apply([...this.#faults, ...faults]);
  }

  /** Removes all faults from the switch. Unplugged hosts stay unplugged. */
  async heal(): Promise<void> {
    await this.#apply([]);
  }

  /**
   * Connects this process to the network so that it can reach agents and servers, and returns its
   * address. Faults apply to it under the host name "test".
   */
  async join(): Promise<string> {
    const name = `xt${Deno.pid}n${this.#subnet.four.split(".")[2]}`;
    const address = this.ownAddress;
    const place = ["netns", this.#switch];
    await must(["ip", "link", "add", name, "type", "veth", "peer", "name", "test", ...place]);
    this.#leg = name;
    await must(["ip", "addr", "add", `${address}/24`, "dev", name]);
    await must(["ip", "link", "set", name, "up"]);
    await this.#attach("test");
    return address;
  }

  /**
   * Gives each host a second interface in another subnet, and returns an unused address there. Call it
   * after `join`.
   */
  async addClientNetwork(): Promise<string> {
    const subnet = this.#subnet.four.replace("213", "214");
    await must(["ip", "addr", "add", `${subnet}.250/24`, "dev", `${this.#leg}`]);
    for (const host of this.hosts) {
      const port = `${host.name}c`;
      const address = host.address.replace(this.#subnet.four, subnet);
      // Both subnets share the switch, so an interface must answer only for its own addresses.
      await must(host.command(["sysctl", "-qw", "net.ipv4.conf.all.arp_ignore=1"]));
      const there = ["peer", "name", port, "netns", this.#switch];
      await must([
        "ip",
        "link",
        "add",
        clientInterface,
        "netns",
        host.namespace,
        "type",
        "veth",
        ...there,
      ]);
      await must(host.command(["ip", "addr", "add", `${address}/24`, "dev", clientInterface]));
      await must(host.command(["ip", "link", "set", clientInterface, "up"]));
      await this.#attach(port);
    }
    return `${subnet}.100`;
  }

  /** Leaves the hosts with only their IPv6 addresses. Call it after `join`. */
  async removeIpv4(): Promise<void> {
    await must([
      "ip",
      "addr",
      "add",
      `${this.#subnet.six}::250/64`,
      "dev",
      `${this.#leg}`,
      "nodad",
    ]);
    for (const host of this.hosts) {
      await must(["ip", "-n", host.namespace, "-4", "addr", "flush", "dev", hostInterface]);
      host.address = host.address6;
    }
  }

  /** Creates a disk of limited size, and returns its mount point. */
  async smallDisk(name: string, megabytes: number): Promise<string> {
    const directory = `${disksDirectory}/${this.#run}-${name}`;
    Deno.mkdirSync(directory, { mode: 0o700 });
    await must(["mount", "-t", "tmpfs", "-o", `size=${megabytes}m`, "xenon", directory]);
    this.#disks.push(directory);
    return directory;
  }

  /** Creates a disk for a host (see disk.ts), which is removed with the network. */
  async disk(host: Host, megabytes?: number): Promise<HostDisk> {
    const disk = await HostDisk.open(`${host.namespace}disk`, megabytes);
    this.#disks.push(disk.directory);
    return disk;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    using _reservation = this.#reservation;
    // The kernel would remove it with the switch, but only later.
    if (this.#leg !== null) await must(["ip", "link", "del", this.#leg]);
    for (const namespace of this.#made.toReversed()) await removeNamespace(namespace);
    for (const directory of this.#disks) await removeDisk(directory);
  }

  async #build(): Promise<void> {
    await this.#createNamespace(this.#switch);
    await must(["ip", "-n", this.#switch, "link", "add", bridge, "type", "bridge"]);
    await must(["ip", "-n", this.#switch, "link", "set", bridge, "up"]);
    for (const host of [...this.hosts, this.client]) await this.#connect(host);
  }

  async #createNamespace(namespace: string): Promise<void> {
    await must(["ip", "netns", "add", namespace]);
    this.#made.push(namespace);
    await must(["ip", "-n", namespace, "link", "set", "lo", "up"]);
  }

  async #connect(host: Host): Promise<void> {
    await this.#createNamespace(host.namespace);
    // The kernel's own duplicate probe would hold back IPv6 addresses for two seconds.
    await must(host.command(["sysctl", "-qw", "net.ipv6.conf.default.accept_dad=0"]));
    const here = [hostInterface, "netns", host.namespace];
    const there = ["peer", "name", host.name, "netns", this.#switch];
    await must(["ip", "link", "add", ...here, "type", "veth", ...there]);
    await must(["ip", "-n", host.namespace, "link", "set", hostInterface, "up"]);
    await host.configure();
    await this.#attach(host.name);
  }

  async #attach(port: string): Promise<void> {
    await must(["ip", "-n", this.#switch, "link", "set", port, "master", bridge, "up"]);
  }

  async #apply(faults: readonly Fault[]): Promise<void> {
    const there = ["nsenter", `--net=/run/netns/${this.#switch}`, "--"];
    await must([...there, "nft", "-f", "-"], rulesOf(faults));
    this.#faults = faults;
  }
}

/**
 * Two networks with the same subnet would share one route of this machine. A subnet is reserved by
 * listening on a loopback port, which the kernel releases when the process dies.
 */
function reserveSubnet(): { readonly number: number; readonly reservation: Deno.Listener } {
  const start = Math.floor(Math.random() * subnets);
  for (let tried = 0; tried < subnets; tried++) {
    const number = (start + tried) % subnets + 1;
    try {
      const reservation = Deno.listen({ hostname: "127.0.0.1", port: subnetPortBase + number });
      return { number, reservation };
    } catch (error) {
      if (!(error instanceof Deno.errors.AddrInUse)) throw error;
    }
  }
  throw new Error(`Cannot build the hosts: all ${subnets} subnets are in use`);
}
