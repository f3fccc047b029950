/** The requests that the dashboard makes. */
import assert from "node:assert/strict";
import type { ActionResult, NodeDetails } from "../../agent/api/schemas.ts";
import { pause } from "../../lib/real_clock.ts";
import { send } from "../fakes/hosts/http.ts";
import { clusterTest } from "./cluster.ts";
import type { Member } from "./member.ts";
import { addRepository } from "./retention_cases.ts";
import { waitFor } from "./wait.ts";

/** The fake hosts have no TLS. */
function apiTest(name: string, test: Parameters<typeof clusterTest>[1]): void {
  clusterTest(`API: ${name}`, test, () => ({ "tls.mode": "off" }));
}

/** Returns a function that makes a request to this member as an operator. */
async function logIn(member: Member) {
  const token = (await member.xenon("token create browser --role operator")).trim();
  return async <Body>(path: string, body?: unknown) => {
    const answer = await send(new URL(`/api/v1${path}`, `http://${member.id}`), {
      method: body === undefined ? "GET" : "POST",
      headers: { authorization: `Bearer ${token}` },
      body: new TextEncoder().encode(body === undefined ? "" : JSON.stringify(body)),
      signal: AbortSignal.timeout(60_000),
    });
    const text = await new Response(answer.body).text();
    assert.ok([200, 409].includes(answer.status), text);
    return { status: answer.status, body: JSON.parse(text) as Body };
  };
}

apiTest("an election after the dry run refuses its plan", async (cluster) => {
  const { primary, replica, healthy } = cluster;
  const ask = await logIn(replica);
  const planned = async () => (await ask<ActionResult>("/switchover", { dryRun: true })).body.plan;
  const plan = await planned();
  await primary.xenon(`switchover --to ${plan?.to} --yes`);
  const next = await healthy();
  assert.equal((await ask("/switchover", { term: plan?.term })).status, 409);
  assert.equal((await ask("/rebuild", { node: primary.id, term: plan?.term })).status, 409);
  assert.equal(await healthy(), next);
  const current = await planned();
  assert.equal((await ask("/switchover", current)).status, 200);
  assert.equal((await healthy()).id, current?.to);
});

apiTest(
  "different hooks are listed, and are unknown without a primary",
  async (cluster) => {
    const { primary, replica, other } = cluster;
    const ask = await logIn(replica);
    const details = async () => (await ask<NodeDetails>(`/nodes/${replica.id}`)).body;
    const key = "raft.leader-stop-command";
    for (const [member, command] of [[primary, "true one"], [replica, "true hunter2"]] as const) {
      member.editConfig({ [key]: command });
      await member.xenon("config reload");
    }
    const { settings, settingsCompared } = await details();
    assert.ok(settingsCompared && settings.find((setting) => setting.key === key)?.differs);
    assert.doesNotMatch(JSON.stringify(settings), /hunter2/);
    for (const member of [other, primary]) await member.stopAgent();
    await waitFor(async () => (await details()).primary === null, "there is a primary");
    assert.equal((await details()).settingsCompared, false);
    for (const member of [primary, replica]) member.editConfig({ [key]: "nop" });
    await replica.xenon("config reload");
    for (const member of [other, primary]) await member.startAgent();
  },
);

apiTest("a refused dry run of a rebuild has each problem once", async ({ primary, replica }) => {
  const ask = await logIn(replica);
  const request = { node: primary.id, dryRun: true };
  const { ok, messages } = (await ask<ActionResult>("/rebuild", request)).body;
  const problem = messages.find((line) => line.startsWith("problem: "))?.slice("problem: ".length);
  assert.ok(!ok && problem, messages.join());
  assert.equal(messages.filter((line) => line.includes(problem)).length, 1);
  assert.match(await primary.xenon("jobs list -o tsv"), /\trebuild\tfailed\tdry run\t/);
});

apiTest("the dry run of a backup fails without a primary", async (cluster) => {
  const { primary, replica, other } = cluster;
  await addRepository(cluster);
  const ask = await logIn(replica);
  const passes = async () => (await ask<ActionResult>("/backup", { dryRun: true })).body.ok;
  await waitFor(passes, "the dry run fails");
  // The replica copies the primary's view of the repository.
  await pause(10_000);
  for (const member of [other, primary]) await member.stopAgent();
  await replica.waitForStatus(({ leader }) => !leader);
  const { ok, messages } = (await ask<ActionResult>("/backup", { dryRun: true })).body;
  assert.ok(!ok && messages[0]?.includes("without a primary"), messages.join());
  for (const member of [other, primary]) await member.startAgent();
});
