/** A cluster whose nodes have their own hosts. This process is a client in their network. */
import { formatEndpoint } from "../../../agent/config/endpoint.ts";
import { Cluster, type ClusterOptions, defaultSize } from "../../../sandbox/cluster.ts";
import type { NodeSetup } from "../../../sandbox/cluster_node.ts";
import type { HostDisk } from "./disk.ts";
import { type HostSetup, mysqlPort, type NamespaceNode } from "./namespace_node.ts";
import { clientInterface, hostInterface, HostNetwork } from "./network.ts";

export interface NetworkOptions {
  /** Gives each host a small disk that can fill up, freeze and lose power. */
  readonly ownDisks?: boolean;
  /** False: the agents manage no virtual IP. */
  readonly vip?: boolean;
  readonly ipv6Only?: boolean;
  /** Puts the virtual IP on a second interface, which the members do not use among themselves. */
  readonly clientNetwork?: boolean;
  /** Hosts for the nodes that a test adds later. */
  readonly spareHosts?: number;
}

export class NamespaceCluster<Node extends NamespaceNode = NamespaceNode> extends Cluster<Node> {
  readonly network: HostNetwork;
  readonly vip: string;
  /** `host:port` of MySQL on the virtual IP. */
  readonly vipEndpoint: string;

  private constructor(
    options: ClusterOptions & { readonly network: HostNetwork; readonly vip: string },
    createNode: (setup: NodeSetup) => Node,
  ) {
    super(options, createNode);
    this.network = options.network;
    this.vip = options.vip;
    this.vipEndpoint = formatEndpoint({ host: this.vip, port: mysqlPort });
  }

  /** Builds the hosts. Nothing runs on them before `start`. */
  static async create<Node extends NamespaceNode>(
    options: ClusterOptions & NetworkOptions,
    NodeClass: new (setup: NodeSetup, host: HostSetup) => Node,
  ): Promise<NamespaceCluster<Node>> {
    const network = await HostNetwork.open(
      (options.size ?? defaultSize) + (options.spareHosts ?? 0),
    );
    try {
      const disks: HostDisk[] = [];
      if (options.ownDisks) {
        for (const host of network.hosts) disks.push(await network.disk(host));
      }
      await network.join();
      if (options.ipv6Only) await network.removeIpv4();
      const unused = options.ipv6Only ? network.virtual.six : network.virtual.four;
      const vip = options.clientNetwork ? await network.addClientNetwork() : unused;
      const vipInterface = options.clientNetwork ? clientInterface : hostInterface;
      return new NamespaceCluster({ ...options, network, vip }, (setup) => {
        const disk = disks[setup.number - 1] ?? null;
        return new NodeClass(setup, {
          network,
          disk,
          vipInterface,
          vip: options.vip === false ? null : vip,
        });
      });
    } catch (error) {
      await network[Symbol.asyncDispose]();
      throw error;
    }
  }

  /** The hosts go first, which also ends the processes that the agents have started. */
  override async close(): Promise<void> {
    await this.stopWorkloads();
    for (const node of this.nodes) node.signalAgent("SIGKILL");
    // The servers' logs may be on the hosts' disks.
    for (const node of this.nodes) node.keepLogs();
    await this.network[Symbol.asyncDispose]();
    await super.close();
  }
}
