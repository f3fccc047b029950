/**
 * A server that is shut down during START REPLICA hangs. A reboot or `xenon mysql shutdown` on the
 * primary hits exactly that moment, because the server starts replicating right after its
 * switchover.
 */
import assert from "node:assert/strict";
import { TimeLeft } from "../../../lib/real_clock.ts";
import { DatabaseNode } from "../support/database_node.ts";
import { LabServer } from "../support/lab.ts";

const patienceMs = 30_000;

const stops: Record<string, (node: DatabaseNode, stop: () => Promise<void>) => Promise<void>> = {
  async "after its agent has ended"({ database }, stop) {
    await database[Symbol.asyncDispose]();
    await stop();
  },
  "by its agent": ({ database }, stop) => database.stopBetweenOperations(stop),
};

for (const [how, stopIt] of Object.entries(stops)) {
  Deno.test(`a server that is starting replication exits when stopped ${how}`, async () => {
    await using node = new DatabaseNode(await LabServer.start());
    const { server } = node.lab.sandbox;
    const process = await server.identify();
    assert.ok(process !== null);
    await node.database.prepare();
    // The threads start even if the login fails.
    const source = { host: "127.0.0.1", port: node.address.port };
    const request = { source, acknowledge: true, replica: node.replica };
    await using watcher = await node.client();
    const following = node.database.follow(request, await node.facts());
    const sql = "SELECT 1 FROM information_schema.PROCESSLIST WHERE INFO LIKE 'START %'";
    // deno-lint-ignore xenon/no-prose-pattern -- statements are recorded only by their description
    const started = () => node.costs.some((one) => one.startsWith("start receiver and applier"));
    const underWay = async () => (await watcher.query(sql, { deadlineMs: patienceMs })).length > 0;
    // No pause, because the statement takes only milliseconds.
    const time = new TimeLeft(patienceMs);
    while (!started() && !await underWay()) assert.ok(!time.over, node.costs.join("\n"));
    watcher.destroy();
    await stopIt(node, () => {
      assert.ok(started(), node.costs.join("\n"));
      return server.terminate(process);
    });
    await following;
    assert.ok(await server.waitGone(process, patienceMs));
  });
}
