/** The manual's pool settings for each driver, with a virtual IP. */
import assert from "node:assert/strict";
import { ambiguousCommits, periodicLoad } from "../../../bench/clients/loads.ts";
import { assertSafe, assertSameData } from "../../../sandbox/safety.ts";
import type { NamespaceCluster } from "../../lab/hosts/namespace_cluster.ts";
import { mysqlPort } from "../../lab/hosts/namespace_node.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { testWithHosts } from "../support/hosts.ts";
import { TemporaryDirectory } from "../support/lab.ts";
import { switchOver, written } from "./client_steps.ts";
import { buildRecipes, RecipeClient, whyNoRecipes } from "../../lab/clients/recipe_clients.ts";

const switchovers = 3;
const requestEveryMs = 50;

await testWithHosts("the manual's client recipes continue after switchovers", async (test) => {
  using directory = new TemporaryDirectory();
  const recipes = await buildRecipes(directory.path);
  await using cluster = await startCluster({ hosts: "namespace" });
  await using running = new AsyncDisposableStack();
  const target = { ...cluster.account, host: cluster.vip, port: mysqlPort };
  const clients = recipes.map((recipe) => running.use(new RecipeClient(recipe, target)));
  await test.step("an idle application gets no error", () => switchesWhileIdle(cluster, clients));
  await test.step("no committed write gets an error", () => switchesWhileWriting(cluster, clients));
}, await whyNoRecipes());

async function switchesWhileIdle(
  cluster: NamespaceCluster,
  clients: readonly RecipeClient[],
): Promise<void> {
  const former = await cluster.waitHealthy();
  for (const client of clients) await client.insert(cluster.ledger.draw());
  await switchOver(former);
  const primary = await cluster.waitHealthy();
  assert.notEqual(primary, former);
  for (const client of clients) {
    // Each driver must be able to log in to a server that has not cached the password.
    await primary.sql("FLUSH LOCAL PRIVILEGES");
    await client.insert(cluster.ledger.draw());
  }
}

/** A request that is running when the server becomes read-only may fail. */
async function switchesWhileWriting(
  cluster: NamespaceCluster,
  clients: readonly RecipeClient[],
): Promise<void> {
  await using writing = new AsyncDisposableStack();
  const loads = clients.map((client) =>
    writing.use(periodicLoad(requestEveryMs, (number) => client.insert(number)))
  );
  const allWrite = () => Promise.all(loads.map((load) => written(load)));
  await allWrite();
  for (let done = 0; done < switchovers; done++) {
    await switchOver(await cluster.waitHealthy());
    await allWrite();
  }
  await writing.disposeAsync();
  const primary = await cluster.waitHealthy();
  for (const { results } of loads) {
    const ambiguous = await ambiguousCommits(primary, results);
    assertSafe(ambiguous.length === 0, `Committed writes got errors: ${JSON.stringify(ambiguous)}`);
  }
  await assertSameData(cluster.nodes);
}
