/** A busy donor, slow scans of the data dictionary, a lagging donor, and a server that keeps failing to start. */
import assert from "node:assert/strict";
import { connect, createServer, type Socket } from "node:net";
import * as v from "valibot";
import { diagnosticsSchema } from "../../../agent/schemas/checks.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { rebuildFromBusyDonor } from "./rebuild_busy_donor.ts";
import {
  assertRecovered,
  patienceMs,
  startUnderLoad,
  submitRebuild,
  waitForJob,
  waitForOutput,
} from "./rebuild_jobs.ts";

Deno.test("slow work is waited for", async (t) => {
  await using cluster = await startUnderLoad({ everyMs: 200 });
  await t.step(
    "a rebuild waits until its donor has finished another clone",
    () => rebuildFromBusyDonor(cluster),
  );

  cluster.startWorkload({ everyMs: 200 });
  const { replica: donor, other } = await cluster.roles();
  const releaseScans = await holdScans(donor, cluster.resources);
  await cluster.waitHealthy();

  await t.step("doctor names the scans that it could not finish", async () => {
    const { findings } = v.parse(diagnosticsSchema, await donor.call("node.checkup"));
    assert.deepEqual(findings.filter(({ severity }) => severity === "error"), []);
    assert.match(
      findings.find(({ name }) => name === "keyless_tables")?.sentence ?? "",
      /not checked/,
    );
  });

  await t.step("a rebuild waits for the donor's scans", async () => {
    const job = await submitRebuild(other);
    // deno-lint-ignore xenon/no-prose-pattern -- a job reports this wait only in its output
    await waitForOutput(other, job, /measuring its data for 20 s/);
    // deno-lint-ignore xenon/no-prose-pattern -- a job reports this wait only in its output
    await waitForOutput(other, job, /listing its tables for 20 s/);
    releaseScans();
    assert.equal((await waitForJob(other, job)).job.sentence, "completed OK!");
    assert.doesNotMatch((await donor.xenon(["doctor"])).stdoutTail, /not checked/);
  });

  await t.step("MySQL keeps running while the donor lags", async () => {
    await using locker = await donor.root();
    await locker.query("LOCK TABLES xenon_demo.numbers READ", { deadlineMs: patienceMs });
    await donor.waitForStatus(({ mysql }) => Number(mysql.secondsBehind) > 1);
    const job = await submitRebuild(other);
    await waitForOutput(other, job, /Waiting for \S+ to apply/);
    await other.sql("SELECT 1");
    await locker.close();
    assert.equal((await waitForJob(other, job)).job.sentence, "completed OK!");
  });

  await t.step("--force rebuilds a server that keeps failing to start", async () => {
    await other.kill();
    Deno.truncateSync(`${other.sandbox.dataDirectory}/ibdata1`, 100);
    await other.startAgent();
    await other.waitForStatus(({ leader }) =>
      leader !== "" && other.log().includes("exited during startup")
    );
    assert.doesNotMatch(await other.xenonOk("mysql", "rebuildme", "--force"), /outside this job/);
  });
  await assertRecovered(cluster);
});

/** Puts a proxy between the agent and its server. It holds scans of all tables until the result is called. */
async function holdScans(node: ClusterNode, resources: AsyncDisposableStack): Promise<() => void> {
  const released = Promise.withResolvers<void>();
  const sockets: Socket[] = [];
  const path = `${node.setup.directory}/proxy.sock`;
  const proxy = createServer((client) => {
    const server = connect(node.socket);
    sockets.push(client, server);
    client.on("error", () => {}).on("close", () => server.destroy());
    server.on("error", () => client.destroy()).pipe(client);
    client.on("data", async (data) => {
      if (/information_schema\.(INNODB_)?TABLES/.test(String(data))) await released.promise;
      server.write(data);
    });
  }).listen(path);
  resources.defer(() => {
    proxy.close();
    for (const socket of sockets) socket.destroy();
  });
  await node.stopAgent("SIGTERM");
  Deno.writeTextFileSync(
    node.configPath,
    Deno.readTextFileSync(node.configPath).replace(node.socket, path),
  );
  await node.startAgent();
  return released.resolve;
}
