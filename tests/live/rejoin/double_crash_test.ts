/** Two primaries fail in a row, and the first returns without having heard of the second. */
import assert from "node:assert/strict";
import { startCluster } from "../../lab/start_cluster.ts";
import { runSteps, type Steps } from "../remedies/steps.ts";
import { waitingCommits } from "../support/waiting_commits.ts";

const unacknowledged = "INSERT shop.t (id, n) VALUES (1000, 1)";

const steps: Steps = {
  async "the first starts without a rewind, and its advice repairs it"(scene) {
    const { cluster, primary: first, write, follow } = scene;
    await using sessions = await waitingCommits(first, [unacknowledged]);
    await first.kill();
    const second = await cluster.waitForPrimary({ except: first });
    await write();
    await second.kill();

    // The remaining member cannot be elected without this vote, which needs a running server.
    await first.startAgent();
    await first.waitForStatus(({ role }) => role === "INVALID");
    assert.equal((await first.sql("SELECT id FROM shop.t WHERE n = 1")).length, 1);
    assert.equal(await cluster.primary(), null, "no replica can acknowledge a write");

    await second.startAgent();
    await cluster.waitForPrimary({ except: first });
    await follow(first, "transactions_extra");
    await cluster.waitHealthy();
    assert.equal(sessions.told(), 0);
    assert.deepEqual(await first.sql("SELECT id FROM shop.t WHERE n = 1"), []);
  },
};

Deno.test("no acknowledged write is lost if two primaries fail in a row", async (test) => {
  await using cluster = await startCluster();
  await runSteps(test, cluster, steps);
});
