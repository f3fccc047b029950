/**
 * A new host with xenon, a config and mysqld, but no data. Its server runs as a service, and its
 * option file names a separate directory for each kind of log.
 */
import assert from "node:assert/strict";
import { poll } from "../../../lab/lab.ts";
import { LabNode } from "../../../lab/lab_node.ts";
import { findFreePorts } from "../../../lab/sandbox.ts";
import { cacheDirectory, program } from "../support/lab.ts";
import { onlyTls, patienceMs, type RebuildLab } from "./rebuild_lab.ts";
import {
  installServiceManager,
  type ServiceManager,
  serviceName,
} from "../support/service_manager.ts";

export class NewHost implements AsyncDisposable {
  readonly node: LabNode;
  readonly manager: ServiceManager;
  /** The redo, undo, binary and relay log directories, outside the data directory. */
  readonly logDirectories: readonly string[];

  private constructor(node: LabNode) {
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

  static async open({ lab }: RebuildLab): Promise<NewHost> {
    const [agentPort = 0, mysqlPort = 0] = findFreePorts(2);
    const [other] = lab.nodes;
    assert.ok(other !== undefined);
    const path = `PATH=${lab.directory}/mysql4:${Deno.env.get("PATH")}`;
    const node = new LabNode({
      number: 4,
      directory: lab.directory,
      agentPort,
      mysqlPort,
      mysqld: other.sandbox.mysqld,
      cacheDirectory,
      timing: "patient",
      rootPassword: Deno.readTextFileSync(`${lab.directory}/root.password`).trim(),
      program: ["env", path, ...program],
      edit: (config) => config.replace("[mysql]\n", `[mysql]\nservice = "${serviceName}"\n`),
    });
    await node.createServer();
    const host = new NewHost(node);
    await node.startAgent();
    assert.ok(
      await poll(patienceMs, async () => await node.healthy() ? true : null),
      "the agent responds",
    );
    return host;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.node.end();
  }
}
