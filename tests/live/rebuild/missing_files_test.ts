/** Rebuilds on hosts that have lost files: the clone plugin's library, or the primary's data. */
import assert from "node:assert/strict";
import { namesIn } from "../../../lib/files.ts";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { readStartVariables } from "../../../mysql/server/server_location.ts";
import { findMysqld } from "../../lab/checkout.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { quoteShell } from "../../../lib/text.ts";
import { beforeFirstStart } from "../backup/copy_steps.ts";
import { TemporaryDirectory } from "../support/lab.ts";
import { naming } from "../support/reports.ts";
import { refusal } from "../support/unlogged.ts";

const dryRun = ["mysql", "rebuildme", "--dry-run", "--method=clone"];
const library = "mysql_clone.so";

Deno.test("a rebuild on hosts that have lost files", async (test) => {
  using installation = new TemporaryDirectory();
  await using cluster = await startCluster(await withOwnPlugins(installation.path));
  await test.step("the dry run finds a donor without the clone library", () => onDonor(cluster));
  await test.step("and a recipient without it", () => onRecipient(cluster));
  await test.step("a primary is rebuilt after rm -rf in its data directory", () => wiped(cluster));
});

function pluginsOf({ sandbox }: ClusterNode): string {
  return `${sandbox.directory}/plugins`;
}

/** Gives each server its own plugin_dir. An unpacked mysqld has one on its command line already. */
async function withOwnPlugins(installation: string) {
  const real = await findMysqld();
  const variables = await readStartVariables({ mysqld: real, args: ["--no-defaults"] });
  const shared = variables.get("plugin_dir") ?? "";
  const mysqld = `${installation}/mysqld`;
  const script = `#!/bin/sh
    plugins=$(dirname -- "\${1#--defaults-file=}")/plugins
    [ -e "$plugins/.own" ] && first=$1 && shift && set -- "$first" --plugin-dir="$plugins" "$@"
    exec ${quoteShell(real)} "$@"`;
  Deno.writeTextFileSync(mysqld, script, { mode: 0o755 });
  const edit = beforeFirstStart((directory) => {
    Deno.mkdirSync(`${directory}/plugins/.own`, { recursive: true });
    for (const name of namesIn(shared)) {
      Deno.symlinkSync(`${shared}/${name}`, `${directory}/plugins/${name}`);
    }
    return [];
  });
  return { mysqld, edit };
}

function hideLibrary(node: ClusterNode): Disposable {
  const path = `${pluginsOf(node)}/${library}`;
  Deno.renameSync(path, `${path}.hidden`);
  return { [Symbol.dispose]: () => Deno.renameSync(`${path}.hidden`, path) };
}

async function onDonor(cluster: Cluster): Promise<void> {
  const { primary, replica, other } = await cluster.roles();
  using _hidden = hideLibrary(other);
  const said = await refusal(replica, ...dryRun, "--from", other.id);
  assert.match(said, naming(pluginsOf(other), library, "reinstall"));
  const plan = await replica.xenonOk(...dryRun);
  assert.match(plan, naming("Donor: ", primary.id));
}

async function onRecipient(cluster: Cluster): Promise<void> {
  const { replica } = await cluster.roles();
  using _hidden = hideLibrary(replica);
  const said = await refusal(replica, ...dryRun);
  assert.match(said, naming(pluginsOf(replica), library, "reinstall"));
}

async function wiped(cluster: Cluster): Promise<void> {
  const { primary: former } = await cluster.roles();
  const { dataDirectory } = former.sandbox;
  await using connection = await former.root();
  // The agent would kill the server before it has written anything.
  former.signalAgent("SIGSTOP");
  try {
    for (const name of namesIn(dataDirectory)) {
      Deno.removeSync(`${dataDirectory}/${name}`, { recursive: true });
    }
    await connection.query("SET PERSIST_ONLY super_read_only = ON", { deadlineMs: 30_000 });
  } finally {
    former.signalAgent("SIGCONT");
  }
  await cluster.waitForPrimary({ except: former });
  assert.ok(await former.serverGone());
  assert.ok(namesIn(dataDirectory).some((name) => name.startsWith("mysqld-auto.cnf")));
  await former.xenonOk("mysql", "rebuildme");
  await cluster.waitHealthy();
}
