/** Rebuilds on hosts that have lost files: the clone plugin's library, or the primary's data. */
import assert from "node:assert/strict";
import { dirname } from "node:path";
import { namesIn } from "../../../lib/files.ts";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { readStartVariables } from "../../../mysql/server/server_location.ts";
import { findMysqld } from "../../lab/checkout.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { naming } from "../support/reports.ts";
import { refusal } from "../support/unlogged.ts";

const library = "mysql_clone.so";

Deno.test("a rebuild on hosts that have lost files", async (test) => {
  const variables = await readStartVariables({
    mysqld: await findMysqld(),
    args: ["--no-defaults"],
  });
  const shared = variables.get("plugin_dir") ?? "";
  await using cluster = await startCluster({
    editServer: (optionFile, node) => optionFile + linkPlugins(shared, node),
  });
  await test.step("the dry run finds a donor without the clone library", () => onDonor(cluster));
  await test.step("and a recipient without it", () => onRecipient(cluster));
  await test.step("a primary is rebuilt after rm -rf in its data directory", () => wiped(cluster));
});

function pluginsOf({ sandbox }: ClusterNode): string {
  return `${dirname(sandbox.myCnfPath)}/plugins`;
}

/** Returns the line for the option file. */
function linkPlugins(shared: string, node: ClusterNode): string {
  Deno.mkdirSync(pluginsOf(node), { recursive: true });
  for (const name of namesIn(shared)) {
    Deno.symlinkSync(`${shared}/${name}`, `${pluginsOf(node)}/${name}`);
  }
  return `plugin_dir=${pluginsOf(node)}\n`;
}

function hideLibrary(node: ClusterNode): Disposable {
  const path = `${pluginsOf(node)}/${library}`;
  Deno.renameSync(path, `${path}.hidden`);
  return { [Symbol.dispose]: () => Deno.renameSync(`${path}.hidden`, path) };
}

async function onDonor(cluster: Cluster): Promise<void> {
  const { primary, replica, other } = await cluster.roles();
  using _hidden = hideLibrary(other);
  const said = await refusal(replica, "mysql", "rebuildme", "--dry-run", "--from", other.id);
  assert.match(said, naming(pluginsOf(other), library, "reinstall"));
  const plan = await replica.xenonOk("mysql", "rebuildme", "--dry-run");
  assert.match(plan, naming("Donor: ", primary.id));
}

async function onRecipient(cluster: Cluster): Promise<void> {
  const { replica } = await cluster.roles();
  using _hidden = hideLibrary(replica);
  const said = await refusal(replica, "mysql", "rebuildme", "--dry-run");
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
