/** What readers and batch jobs learn from the agents. */
import assert from "node:assert/strict";
import { clusterTest } from "./cluster.ts";
import type { Member } from "./member.ts";
import { waitFor } from "./wait.ts";

clusterTest("/throttle waits for a voter whose server stalls, but not forever", async (cluster) => {
  const { primary, replica } = cluster;
  const status = async () => (await primary.get("/throttle?max-lag=60")).status;
  await waitFor(async () => await status() === 200, "a healthy cluster throttles");
  replica.signalServer("SIGSTOP");
  await waitFor(async () => await status() === 503, "the stalled voter is ignored");
  const { uptimeSeconds: since } = await primary.waitForStatus(() => true);
  await primary.waitForStatus(({ uptimeSeconds }) => uptimeSeconds > since + 3);
  assert.equal(await status(), 503);
  await waitFor(async () => await status() === 200, "the lost voter still counts");
  replica.signalServer("SIGCONT");
});

clusterTest(
  "suspect replicas fail the readers' checks, and the primary passes",
  async (cluster) => {
    const { primary, replica, other, replicas } = cluster;
    const paths = ["/replica", "/replica?max-lag=5", "/reader?max-lag=5", "/reader?stale"];
    const passes = (member: Member, expected: readonly boolean[]) =>
      waitFor(async () => {
        const replies = await Promise.all(paths.map((path) => member.get(path)));
        return replies.every(({ status }, at) => (status === 200) === expected[at]);
      }, `${member.id} does not answer ${expected}`);
    await passes(replica, [true, true, true, true]);
    await replica.sql("SET GLOBAL replica_exec_mode = IDEMPOTENT");
    await passes(replica, [false, false, false, false]);
    await passes(other, [true, true, true, true]);
    await passes(primary, [false, false, false, true]);
    await other.sql("SET GLOBAL replica_exec_mode = IDEMPOTENT");
    await passes(other, [false, false, false, false]);
    await passes(primary, [false, false, true, true]);
    for (const member of replicas) {
      await member.sql("SET GLOBAL replica_exec_mode = STRICT");
      await member.waitForStatus(({ troubles }) => troubles.length === 1);
    }
    await passes(replica, [false, false, false, false]);
    await primary.xenon("cluster verify");
    for (const member of replicas) await passes(member, [true, true, true, true]);
  },
);
