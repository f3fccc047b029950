/** Replicas with the source side of semi-sync on: an applier waits in CREATE USER, and blocks all logins. */
import assert from "node:assert/strict";
import { outputOf } from "../../../sandbox/cluster_node.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { ExistingTopology } from "../support/existing_topology.ts";
import { naming } from "../support/reports.ts";
import { add, refusalOf } from "./adoption_checks.ts";

const sourceOff = "SET GLOBAL rpl_semi_sync_source_enabled = OFF";
const limit = { deadlineMs: 30_000 };

Deno.test("cluster add names the account change that blocks the logins", async () => {
  await using topology = await ExistingTopology.open({
    semiSync: { timeoutMs: 3_600_000 },
    lines: () => ["skip_name_resolve=ON"],
  });
  const early = topology.db(1);
  const late = topology.db(3);
  await topology.startAgents([early, topology.primary]);
  await using one = await early.root();
  await using other = await late.root();
  for (const session of [one, other]) {
    await session.query("SET GLOBAL rpl_semi_sync_source_timeout = 3600000", limit);
    await session.query("SET GLOBAL rpl_semi_sync_source_enabled = ON", limit);
  }
  await topology.primary.sql("CREATE USER blocked");
  for (const session of [one, other]) {
    await waitFor(async () =>
      (await session.query("SHOW PROCESSLIST", limit)).some(({ State }) =>
        /semi-sync/.test(`${State}`)
      )
    );
  }
  // This agent never gets a session.
  await late.startAgent();
  await late.waitForStatus((status) => JSON.stringify(status).includes("greeting"));
  await assertNamed(late.id);
  await other.query(sourceOff, limit);
  await late.waitUntilReady();
  await assertNamed(early.id);
  await one.query(sourceOff, limit);
  outputOf(await add(topology));

  async function assertNamed(id: string): Promise<void> {
    const said = refusalOf(await add(topology)).replaceAll(/\s+/g, " ");
    assert.match(said, naming(id, "account change", sourceOff));
    assert.doesNotMatch(said, naming("DNS"));
  }
});
