/**
 * A cluster of typical production hosts, set up with the commands of docs/install.md. Nothing is
 * simplified: mysqld resolves host names, is started by its unit without arguments, and reads the
 * package's option files and the manual's settings; root exists only for localhost.
 *
 *     await using lab = await OrdinaryLab.open();            // bootstrapped, with a table
 *     await using lab = await OrdinaryLab.open({ form: false });   // agents run, no cluster yet
 *     await lab.nodes[0].xenon(["cluster", "status"], 10_000);
 *     await lab.nodes[0].ordinary.must(["mysql", "-e", "SHOW REPLICA STATUS"]);
 */
import { HostNetwork } from "./hosts.ts";
import { Cluster, newSecret } from "./hosts_cluster.ts";
import { documentedOptions, ownOptionFile } from "./ordinary_files.ts";
import { OrdinaryHost } from "./ordinary_host.ts";
import { OrdinaryNode } from "./ordinary_node.ts";
import { prepareData } from "./ordinary_data.ts";
import { findMysqld } from "./lab.ts";
import { setupError } from "./setup_timeout.ts";

const hostCount = 3;

/** Why this machine cannot run such hosts; null if it can. */
export async function whyNoOrdinaryHosts(): Promise<string | null> {
  if (/^\/(etc|run|usr|var)\//.test(import.meta.dirname ?? "")) {
    return "the checkout is below /etc, /run, /usr or /var, which the hosts replace";
  }
  const systems = await Deno.readTextFile("/proc/filesystems").catch(() => "");
  return /\boverlay$/m.test(systems) ? null : "this kernel has no overlay file systems";
}

export interface OrdinaryOptions {
  /** False: the agents run, but no cluster is bootstrapped. */
  readonly form?: boolean;
  /** More lines for [mysqld] of each host, after the block of the manual. */
  readonly options?: readonly string[];
  /** Arguments for `xenon init` besides the address, the virtual IP and the replication account. */
  readonly init?: readonly string[];
}

export class OrdinaryLab extends Cluster<OrdinaryNode> implements AsyncDisposable {
  readonly nodes: readonly OrdinaryNode[];

  private constructor(network: HostNetwork, nodes: readonly OrdinaryNode[]) {
    super(network);
    this.nodes = nodes;
  }

  static async open(options: OrdinaryOptions = {}): Promise<OrdinaryLab> {
    const unpacked = unpackedBeside(await findMysqld());
    const network = await HostNetwork.open(hostCount);
    const nodes: OrdinaryNode[] = [];
    try {
      const names = network.hosts.map(({ address }, index) => ({
        name: `db${index + 1}`,
        address,
      }));
      for (const [index, host] of network.hosts.entries()) {
        const name = `db${index + 1}`;
        const others = names.filter((one) => one.name !== name);
        const disk = await network.disk(host);
        nodes.push(new OrdinaryNode(new OrdinaryHost({ host, disk, name, unpacked, others })));
      }
      const lab = new OrdinaryLab(network, nodes);
      await network.join();
      await lab.#install(options);
      if (options.form !== false) await lab.form();
      return lab;
    } catch (error) {
      const said = nodes.map((node) => node.lastWords()).join("\n");
      await network[Symbol.asyncDispose]();
      throw setupError(
        new Error(`Cannot open ordinary hosts: ${String(error)}\n${said}`, { cause: error }),
      );
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.network[Symbol.asyncDispose]();
  }

  async #install({ options = [], init = [] }: OrdinaryOptions): Promise<void> {
    const secrets = { secret: newSecret(), "replication.passwd": newSecret() };
    await Promise.all(this.nodes.map((node) => node.ordinary.install()));
    await Promise.all(this.nodes.map(async (node, index) => {
      const { ordinary } = node;
      await prepareData(ordinary);
      const lines = [documentedOptions(index + 1), ...options, ""];
      ordinary.write(ownOptionFile, lines.join("\n"));
      await ordinary.must(["systemctl", "start", "--no-block", "mysql"]);
      for (const [name, secret] of Object.entries(secrets)) {
        ordinary.write(`/etc/xenon/${name}`, `${secret}\n`, 0o600);
      }
      await node.serverBack();
      await node.init(this.address, init);
      // The new files would not survive a power loss without a sync.
      await ordinary.disk.sync();
      await node.startAgent();
    }));
  }
}

/** Where packaging/fetch_mysql.sh unpacked a server; null for one that is installed. */
export function unpackedBeside(mysqld: string): string | null {
  if (mysqld === "/usr/sbin/mysqld") return null;
  const directory = mysqld.replace(/\/bin\/mysqld$/, "/prefix");
  if (Deno.statSync(`${directory}/usr/sbin/mysqld`).isFile) return directory;
  throw new Error(`Cannot install "${mysqld}" on a host`);
}
