/**
 * A cluster of hosts like those of our users, set up as docs/install.md tells it, by the commands as
 * they are typed there. Nothing makes it easier for the product: mysqld resolves names, is started by its
 * unit without a word, reads the package's option files and the block of the manual; root exists for
 * localhost only.
 *
 *     await using lab = await OrdinaryLab.open();            // founded, with a table to write to
 *     await using lab = await OrdinaryLab.open({ form: false });   // agents run, nothing is founded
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

/** Why there can be no ordinary hosts; null when there can. */
export async function whyNoOrdinaryHosts(): Promise<string | null> {
  if (/^\/(etc|run|usr|var)\//.test(import.meta.dirname ?? "")) {
    return "hosts have a folder of their own in place of the one that this program is in";
  }
  const systems = await Deno.readTextFile("/proc/filesystems").catch(() => "");
  return /\boverlay$/m.test(systems) ? null : "this kernel has no overlay file systems";
}

export interface OrdinaryOptions {
  /** False: agents run and nothing is founded. */
  readonly form?: boolean;
  /** More lines for [mysqld] of each host, after the block of the manual. */
  readonly options?: readonly string[];
  /** Words for `xenon init` beside the address, the virtual one and the account of the replicas. */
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
      // What was installed a moment ago would not survive a loss of power.
      await ordinary.disk.sync();
      await node.startAgent();
    }));
  }
}

/** Where packaging/fetch_mysql.sh unpacked a server; null for one that is installed. */
export function unpackedBeside(mysqld: string): string | null {
  if (mysqld === "/usr/sbin/mysqld") return null;
  const folder = mysqld.replace(/\/bin\/mysqld$/, "/prefix");
  if (Deno.statSync(`${folder}/usr/sbin/mysqld`).isFile) return folder;
  throw new Error(`Cannot install "${mysqld}" on a host`);
}
