/**
 * A cluster on namespace hosts that can copy over ssh: each has an sshd, keys, and Percona XtraBackup
 * if it is installed, or else its stand-in.
 */
import type { ClusterNode } from "../../../lab/cluster_node.ts";
import { findMysqld } from "../../../lab/checkout.ts";
import type { NamespaceCluster, NetworkOptions } from "../../../lab/hosts/namespace_cluster.ts";
import { startCluster } from "../../../lab/start_cluster.ts";
import {
  hasRealTool,
  installRealTool,
  installStandin,
  whyNoStandin,
} from "../../fixtures/xtrabackup/install.ts";
import { Sshd, SshKeys, whyNoSshd } from "./hosts_sshd.ts";

export const usesRealTool = await hasRealTool(await findMysqld());

/** Why such a cluster cannot run here, or null. */
export async function whyNoCopies(): Promise<string | null> {
  return whyNoSshd() ?? (usesRealTool ? null : await whyNoStandin());
}

export class SshSetup implements AsyncDisposable {
  readonly cluster: NamespaceCluster;
  readonly keys: SshKeys;
  readonly sshds: readonly Sshd[];
  readonly #started: Sshd[] = [];

  private constructor(cluster: NamespaceCluster, keys: SshKeys) {
    this.cluster = cluster;
    this.keys = keys;
    this.sshds = cluster.network.hosts.map((host) =>
      new Sshd(host, `${cluster.directory}/sshd-${host.name}`)
    );
  }

  static async open(options: NetworkOptions = {}): Promise<SshSetup> {
    const cluster = await startCluster({
      hosts: "namespace",
      ...options,
      edit: (config, node) => config + backupSection(node),
      // The stand-in for xtrabackup copies with that plugin.
      serverLines: ["require_secure_transport=ON", "plugin_load_add=mysql_clone.so"],
    });
    try {
      if (usesRealTool) installRealTool(toolDirectoryOf(cluster.directory));
      else installStandin(toolDirectoryOf(cluster.directory), await findMysqld());
      const copies = new SshSetup(cluster, await SshKeys.make(`${cluster.directory}/keys`));
      await copies.#start();
      return copies;
    } catch (error) {
      await cluster[Symbol.asyncDispose]();
      throw error;
    }
  }

  /** Where xtrabackup and xbstream are, on all hosts. */
  get toolDirectory(): string {
    return toolDirectoryOf(this.cluster.directory);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const sshd of this.#started) await sshd.stop();
    await this.cluster[Symbol.asyncDispose]();
  }

  async #start(): Promise<void> {
    for (const sshd of this.sshds) {
      await sshd.start(this.keys);
      this.#started.push(sshd);
      this.keys.know(sshd);
    }
  }
}

function toolDirectoryOf(directory: string): string {
  return `${directory}/bin`;
}

/** Everything that an agent needs for copies over ssh. */
function backupSection({ address, setup: { directory } }: ClusterNode): string {
  return [
    "[backup]",
    `ssh-host = "${address.host}"`,
    'ssh-user = "root"',
    `ssh-key = "${directory}/keys/id"`,
    `ssh-known-hosts = "${directory}/keys/known_hosts"`,
    `xtrabackup-bindir = "${toolDirectoryOf(directory)}"`,
    'backup-use-memory = "64MB"',
    "keep-count = 2",
    "",
  ].join("\n");
}
