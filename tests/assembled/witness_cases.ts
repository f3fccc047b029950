/** Two servers and a witness, while the primary continues alone. */
import assert from "node:assert/strict";
import { text } from "node:stream/consumers";
import { createApiClient } from "../../agent/api/client.ts";
import { type AssembledCluster, layoutTest } from "./cluster.ts";
import type { Member, Settings } from "./member.ts";
import { waitFor } from "./wait.ts";

/** The member `other` is the witness. */
function witnessTest(
  name: string,
  test: (cluster: AssembledCluster) => Promise<void>,
  settings: Settings = {},
): void {
  layoutTest("2+witness", name, test, () => ({ "raft.min-acknowledgements": 0, ...settings }));
}

witnessTest(
  "the dashboard's data has a warning until the wait count is raised",
  async (cluster) => {
    const { primary, replica, write, healthy } = cluster;
    const token = await primary.xenon("token create dashboard");
    using api = createApiClient({ agent: `http://${primary.id}`, token });
    replica.host.losePower();
    await write();
    const alone = await waitFor(async () => {
      const document = await api.cluster();
      return document.verdict.name === "writes_open" && document;
    }, "writes are blocked");
    await replica.startAgent();
    const back = await waitFor(async () => {
      const document = await api.cluster();
      const ratings = document.members.flatMap(({ health, replication }) => [health, replication]);
      return ratings.every((one) => one?.level !== "bad" && one?.level !== "warn") && document;
    }, "the replica is not healthy");
    for (const { verdict, warnings, outageIfPrimaryFails } of [alone, back]) {
      assert.match(verdict.message, /REDUNDANCY IS REDUCED.* Writes since .* may exist only on/);
      assert.ok(warnings.some(({ name }) => name === "redundancy_reduced"));
      assert.ok(outageIfPrimaryFails);
    }
    await healthy();
    await waitFor(async () => (await api.cluster()).warnings.length === 0, "the warning remains");
  },
  { "tls.mode": "off" },
);

witnessTest(
  "a lost replica leaves the metric, and the witness keeps the event",
  async (cluster) => {
    const { primary, replica, other: witness, write } = cluster;
    // The rounds that copy the history after an election have ended.
    for (const seconds of [25, 50]) {
      await witness.waitForStatus((one) => one.uptimeSeconds > seconds);
    }
    replica.host.losePower();
    await write();
    await waitFor(
      async () => await metric(primary, "xenon_acknowledging_replicas") === "0",
      "it still counts",
    );
    const { uptimeSeconds: lowered } = await witness.waitForStatus(({ reduced }) => reduced);
    await witness.waitForStatus(({ uptimeSeconds }) => uptimeSeconds > lowered + 3);
    await primary.stopAgent("SIGKILL");
    assert.match((await witness.run("history -o json")).stdout, /redundancy_reduced/);
    await primary.startAgent();
    await replica.startAgent();
  },
);

witnessTest("webhooks report a lowered and a raised wait count once", async (cluster) => {
  const { primary, replica, write, healthy } = cluster;
  const posted: string[] = [];
  // The fake runtime restores `fetch`.
  globalThis.fetch = (_url, init) => {
    const { type, node } = JSON.parse(String((init as RequestInit).body));
    if (type.startsWith("redundancy")) posted.push(`${type} ${node}`);
    return Promise.resolve(new Response());
  };
  replica.host.losePower();
  await write();
  await waitFor(() => posted.length > 0, "the beginning was not posted");
  await primary.stopAgent("SIGKILL");
  await primary.startAgent();
  await write();
  await replica.startAgent();
  await healthy();
  await waitFor(() => posted.length > 1, "the end was not posted");
  assert.deepEqual(posted, [
    `redundancy_reduced ${primary.id}`,
    `redundancy_restored ${primary.id}`,
  ]);
}, { "webhooks.urls": ["http://127.0.0.1:9/events"] });

witnessTest(
  "an eviction is asynchronous until the server is replaced",
  async (cluster) => {
    const { primary, replica, other: witness, write, healthy } = cluster;
    replica.host.losePower();
    await write();
    await primary.waitForStatus(({ sentence }) => sentence.includes("2 of 3"));
    const command = `cluster failover --to ${primary.id} --allow-data-loss`;
    const plan = await primary.xenon(`${command} --dry-run`);
    const refusal = await primary.refusal(`cluster failover --to ${primary.id}`);
    await primary.xenon(`${command} --cluster ${(await primary.status())?.cluster}`);
    await write();
    for (const output of [plan, refusal]) assert.match(output, /rites stop .* about 5 s/);
    for (const output of [plan, refusal, await witness.xenon("history")]) {
      assert.match(output, /o acknowledged write (is|was) lost/);
      assert.doesNotMatch(output, /data loss|may have lost|would be lost/);
    }
    assert.equal((await primary.status())?.reduced, null);
    assert.equal(await forcedAsynchronous(primary), "1");

    await addAsNew(replica, primary);
    await healthy();
    assert.equal(await forcedAsynchronous(primary), "0");

    await primary.xenon(`cluster remove ${witness.id} --yes`);
    assert.equal((await primary.status())?.quorum.k, 0);
    assert.equal(await forcedAsynchronous(primary), "0", "the operator has chosen two voters");
    await witness.stopAgent();
    await addAsNew(witness, primary);
  },
);

witnessTest("advice: a minimum that was lowered on one host is reported", async (cluster) => {
  const { primary, replica, advised, write } = cluster;
  replica.host.losePower();
  const { fix, message } = await advised(primary, "servers_gone");
  assert.match(message, /--cluster/);
  const startedAt = Date.now();
  const refusal = await primary.refusal(`${fix} --cluster --yes`);
  assert.ok(Date.now() - startedAt < 6_000);
  assert.match(refusal, /next: .*without --cluster/);
  assert.doesNotMatch(refusal, /upgrade/);
  await primary.xenon(`${fix} --yes`);
  await write();
  await replica.startAgent();
  await primary.xenon("status --wait");
  for (const command of ["status", "why", "doctor"]) {
    const output = (await primary.run(command)).stdout.replaceAll(/\s+/g, " ");
    assert.match(output, /lets db1 continue .* but not db2.*acknowledgements 0 --cluster/);
  }
  assert.equal((await primary.json("why")).next.winner, replica.id);
  await primary.xenon(`${(await advised(primary, "minimums_differ")).fix} --yes`);
}, { "raft.min-acknowledgements": 1 });

witnessTest("advice: the outdated former primary returns first", async (cluster) => {
  const { primary, replica, other: witness, advised, writable, write } = cluster;
  primary.host.losePower();
  await writable([replica]);
  await write();
  assert.match((await replica.run("why")).stdout, /only 1 available without db2\n/);
  replica.host.losePower();
  await witness.waitForStatus(({ leader }) => leader === "");
  const started = primary.startAgent();
  await primary.waitForStatus(({ sentence }) => sentence.includes("comparison with its successor"));
  const { stdout } = await primary.run("why");
  assert.match(stdout, /only 1 available; db1 is reachable, but cannot vote/);
  assert.match(stdout, /"xenon mysql start".* rebuild/);
  assert.match((await advised(primary, "server_unavailable")).message, /keeps MySQL stopped/);
  const { fix, message } = await advised(primary, "forced_failover");
  assert.match(message, /starts MySQL/);
  assert.doesNotMatch(message, /--dry-run/);
  const refusal = await primary.refusal(`${fix} --dry-run`);
  assert.match(refusal, /ALL WRITES SINCE[^]*next: .*without --dry-run.* rebuild/);
  const lossless = await primary.refusal(`cluster failover --to ${primary.id}`);
  assert.match(lossless, /next: .*with --allow-data-loss/);
  assert.equal((await primary.status())?.mysqld.awaitsLeader, true);
  // Without a confirmation, the command ends after the plan.
  const plan = await primary.refusal(fix!);
  assert.match(plan, new RegExp(`${replica.id} +was the last primary \\(term 2`));
  await started;
  await replica.startAgent();
});

witnessTest("a witness does not prevent a read address", async ({ other: witness }) => {
  await witness.xenon("config set vip.read-address 10.0.0.101 --dry-run");
});

async function addAsNew(member: Member, primary: Member): Promise<void> {
  Deno.removeSync(member.stateDirectory, { recursive: true });
  await member.startAgent();
  await primary.xenon(`cluster add ${member.id} --wait`);
}

function forcedAsynchronous(member: Member): Promise<string | undefined> {
  return metric(member, "xenon_forced_asynchronous");
}

async function metric(member: Member, name: string): Promise<string | undefined> {
  const { body } = await member.get("/metrics");
  return new RegExp(`^${name} (\\d)`, "m").exec(await text(body!))?.[1];
}
