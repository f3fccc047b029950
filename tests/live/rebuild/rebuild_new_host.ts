/**
 * A new host with xenon, a config and mysqld, but no data. Its server runs as a service, and its
 * option file names a separate directory for each kind of log.
 */
import { program } from "../../lab/checkout.ts";
import type { Cluster } from "../../../sandbox/cluster.ts";
import { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { onlyTls } from "./rebuild_jobs.ts";
import {
  installServiceManager,
  type ServiceManager,
  serviceName,
} from "../support/service_manager.ts";

export class NewHost implements AsyncDisposable {
  readonly node: ClusterNode;
  readonly manager: ServiceManager;
  /** The redo, undo, binary and relay log directories, outside the data directory. */
  readonly logDirectories: readonly string[];

  private constructor(node: ClusterNode) {
    const { sandbox } = node;
    this.node = node;
    this.manager = installServiceManager(sandbox);
    this.logDirectories = ["redo", "undo", "binary", "relay"].map((name) =>
      `${sandbox.directory}/${name}`
    );
    const [redo, undo, binary, relay] = this.logDirectories;
    const lines = [
      ...onlyTls,
      `innodb_log_group_home_dir="${redo}"`,
      `innodb_undo_directory="${undo}"`,
      `log_bin="${binary}/binlog"`,
      `relay_log="${relay}/relay"`,
      // The options that the agent would pass if it started the server itself.
      "skip_replica_start=ON",
      "plugin_load_add=semisync_source.so",
      "plugin_load_add=semisync_replica.so",
    ];
    Deno.writeTextFileSync(sandbox.myCnfPath, `${lines.join("\n")}\n`, { append: true });
    Deno.removeSync(sandbox.dataDirectory, { recursive: true });
  }

  static async open(cluster: Cluster): Promise<NewHost> {
    const inherited = Deno.env.get("PATH");
    const path = `PATH=${cluster.directory}/mysql${cluster.nodes.length + 1}:${inherited}`;
    const node = await cluster.addNode({
      serverLines: [],
      program: ["env", path, ...program],
      edit: (config) => config.replace("[mysql]\n", `[mysql]\nservice = "${serviceName}"\n`),
    });

    const host = new NewHost(node);
    await node.startAgent();
    await node.waitForAgent();
    return host;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.node.kill();
  }
}
