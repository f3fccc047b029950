/**
 * A cluster on namespace hosts that can copy over ssh: each has an sshd, keys, and Percona XtraBackup
 * if it is installed, or else its stand-in.
 */
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { findMysqld } from "../../lab/checkout.ts";
import type { NamespaceCluster, NetworkOptions } from "../../lab/hosts/namespace_cluster.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import {
  hasRealTool,
  installRealTool,
  installStandin,
  whyNoStandin,
} from "../../fixtures/xtrabackup/install.ts";
import { quoteShell } from "../../../lib/text.ts";
import { has } from "../../../mysql/capabilities.ts";
import { versionOf } from "../../../mysql/server/server.ts";
import { Sshd, SshKeys, whyNoSshd } from "./hosts_sshd.ts";

export const usesRealTool = await hasRealTool(await findMysqld());
/** The 5.7 of conda-forge also has no TLS certificates. */
export const canClone = has(await versionOf(await findMysqld()), "the plugin clone");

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

  static async open(
    options: NetworkOptions & {
      readonly serverLines?: readonly string[];
      readonly mysqld?: string;
      readonly edit?: (config: string) => string;
    } = {},
  ): Promise<SshSetup> {
    const mysqld = options.mysqld ?? await findMysqld();
    const hasClone = has(await versionOf(mysqld), "the plugin clone");
    const cluster = await startCluster({
      hosts: "namespace",
      ...options,
      edit: (config, node) => (options.edit?.(config) ?? config) + backupSection(node),
      // The stand-in for xtrabackup copies with that plugin.
      serverLines: [
        ...hasClone ? ["require_secure_transport=ON", "plugin_load_add=mysql_clone.so"] : [],
        ...options.serverLines ?? [],
      ],
    });
    try {
      if (await hasRealTool(mysqld)) installRealTool(toolDirectoryOf(cluster.directory));
      else installStandin(toolDirectoryOf(cluster.directory), mysqld);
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

  /** Makes xtrabackup a script that adds an option to its copies, until the result is disposed of. */
  addOption(option: string): Disposable {
    const tool = `${this.toolDirectory}/xtrabackup`;
    const wrapped = `${tool}.${crypto.randomUUID()}`;
    Deno.renameSync(tool, wrapped);
    const add = `case "$*" in *--backup*) set -- "$@" ${quoteShell(option)};; esac`;
    const script = `#!/bin/sh\n${add}\nexec ${quoteShell(wrapped)} "$@"\n`;
    Deno.writeTextFileSync(tool, script, { mode: 0o755 });
    return { [Symbol.dispose]: () => Deno.renameSync(wrapped, tool) };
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
