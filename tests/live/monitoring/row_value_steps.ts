/** A viewer gets no row value from the API. */
import assert from "node:assert/strict";
import { routes } from "../../../agent/api/routes.ts";
import { methods } from "../../../agent/schemas/methods.ts";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { createApiClient } from "../../../mod.ts";
import { send } from "./api_checks.ts";
import { assertSameData } from "../../../sandbox/safety.ts";

const marker = "bob@example.com";

/** Needs binlog_rows_query_log_events, and leaves a replica diverged. */
export async function rowValues(cluster: Cluster): Promise<void> {
  const { primary, replica } = await cluster.roles();
  await primary.sql(
    "CREATE DATABASE mailing",
    "CREATE TABLE mailing.people (mail VARCHAR(80) PRIMARY KEY)",
  );
  await assertSameData(cluster.nodes);
  const insert = `INSERT INTO mailing.people VALUES ('${marker}')`;
  replica.signalAgent("SIGSTOP");
  await replica.sql("SET GLOBAL super_read_only = 0", insert, "SET GLOBAL super_read_only = 1")
    .finally(() => replica.signalAgent("SIGCONT"));
  await primary.sql(insert);
  const { troubles } = await replica.waitForStatus(({ troubles }) =>
    troubles.some(({ name }) => name === "applier_stopped")
  );
  assert.ok(JSON.stringify(troubles).includes(marker), JSON.stringify(troubles));
  const revealing = async (role: string) => {
    const token = (await primary.xenonOk("token", "create", role, "--role", role)).trim();
    const replies = await Array.fromAsync(readEverything(primary, { node: replica, token }));
    return replies.filter(([, text]) => text.includes(marker)).map(([name]) => name);
  };
  const operator = await revealing("operator");
  for (const name of ["events", "/cluster", "errant.report", "node.log"]) {
    assert.ok(operator.includes(name), `${name} is not in ${operator}`);
  }
  assert.deepEqual(await revealing("viewer"), []);
}

/** The reply of every route and method that a viewer may use. */
async function* readEverything(
  { id: agent }: ClusterNode,
  { node, token }: { readonly node: ClusterNode; readonly token: string },
): AsyncIterable<readonly [string, string]> {
  const params = {
    gtids: await node.executed(),
    ...{ since: "2000-01-01T00:00:00.000Z", until: "2999-01-01T00:00:00.000Z" },
    ...{ names: [], all: true },
  };
  for (const [method, { role }] of Object.entries(methods)) {
    if (role !== "viewer") continue;
    const body = { node: node.id, method, params };
    yield [method, (await send(agent, "/api/v1/rpc", { token, body })).text];
  }
  for (const { method, path } of Object.values(routes)) {
    if (method !== "GET" || path === "/events") continue;
    const filled = path.replace("{node}", node.id).replace(/\{\w+\}/, "1");
    yield [path, (await send(agent, `/api/v1${filled}`, { token })).text];
  }
  using client = createApiClient({ agent: `http://${agent}`, token });
  for await (const event of client.events()) return yield ["events", JSON.stringify(event)];
}
