/**
 * A cluster with a virtual IP on namespace hosts, each with a server and an agent. It is created by
 * `cluster add`, and this process is a client in its network.
 */
import { type Host, HostNetwork } from "./hosts.ts";
import { Cluster, newSecret } from "./hosts_cluster.ts";
import type { HostDisk } from "./hosts_disk.ts";
import { HostNode, type HostNodeOptions } from "./hosts_lab_node.ts";
import { findMysqld, TemporaryDirectory } from "./lab.ts";
import { setupError } from "./setup_timeout.ts";

const countDefault = 3;

export interface HostsLabOptions extends Pick<HostNodeOptions, "timing"> {
  /** Extra config sections for a host's agent; `directory` is the lab's directory. */
  readonly moreConfig?: (host: Host, directory: string) => string;
  /** More lines for the group [mysqld] of every server. */
  readonly serverLines?: readonly string[];
  /** False: everything is on the machine's disk, which has more room. */
  readonly ownDisks?: boolean;
  /** False: only the servers are started. */
  readonly formed?: boolean;
  /** False: the agents manage no virtual IP. */
  readonly vip?: boolean;
  /** The main module of the agents, to run another version. */
  readonly agentModule?: string;
}

export class HostsLab extends Cluster<HostNode> implements AsyncDisposable {
  readonly nodes: readonly HostNode[];
  readonly #directory: TemporaryDirectory;

  private constructor(
    network: HostNetwork,
    parts: HostsLabOptions & {
      readonly directory: TemporaryDirectory;
      readonly mysqld: string;
      readonly disks: readonly HostDisk[];
    },
  ) {
    const { directory, mysqld, disks, moreConfig, serverLines = [], timing } = parts;
    super(network);
    this.#directory = directory;
    const secrets = { root: newSecret(), replication: newSecret(), rpc: newSecret() };
    for (const [name, secret] of Object.entries(secrets)) {
      Deno.writeTextFileSync(`${directory.path}/${name}.secret`, `${secret}\n`, { mode: 0o600 });
    }
    this.nodes = network.hosts.map((host, index) => {
      const shared = { directory: directory.path, mysqld, serverLines, rootPassword: secrets.root };
      const own = { host, number: index + 1, disk: disks[index] ?? null };
      const more = moreConfig?.(host, directory.path) ?? "";
      const address = parts.vip === false ? "" : this.address;
      return new HostNode({ ...shared, ...own, address, timing, moreConfig: more });
    });
  }

  /**
   * Builds hosts with their own disks, servers and agents, bootstraps the cluster, and creates a
   * table for writes.
   */
  static async open(count = countDefault, options: HostsLabOptions = {}): Promise<HostsLab> {
    const mysqld = await findMysqld();
    const network = await HostNetwork.open(count);
    const disks: HostDisk[] = [];
    try {
      const own = options.ownDisks === false ? [] : network.hosts;
      for (const host of own) disks.push(await network.disk(host));
    } catch (error) {
      await network[Symbol.asyncDispose]();
      throw error;
    }
    const directory = new TemporaryDirectory();
    const lab = new HostsLab(network, { ...options, directory, mysqld, disks });
    for (const node of lab.nodes) node.agentModule = options.agentModule ?? node.agentModule;
    try {
      await network.join();
      await lab.#startServers();
      if (options.formed !== false) await lab.#form();
      return lab;
    } catch (error) {
      const said = lab.nodes.map((node) => node.lastWords()).join("\n");
      await lab[Symbol.asyncDispose]();
      throw setupError(
        new Error(`Cannot open the hosts: ${String(error)}\n${said}`, { cause: error }),
      );
    }
  }

  /** The lab's root directory. */
  get directory(): string {
    return this.#directory.path;
  }

  override async [Symbol.asyncDispose](): Promise<void> {
    for (const node of this.nodes) node.signalAgent("SIGKILL");
    await this.network[Symbol.asyncDispose]();
    for (const node of this.nodes) await node.agentGone();
    for (const node of this.nodes) node.removeSocketDirectory();
    this.#directory[Symbol.dispose]();
  }

  async #startServers(): Promise<void> {
    // Sequentially, because the first may have to initialise the data directory that all of them
    // copy.
    for (const node of this.nodes) await node.createServer();
    await Promise.all(this.nodes.map((node) => node.startServer()));
  }

  async #form(): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.startAgent()));
    await this.form();
  }
}
