/** Changes to logins in a running cluster do not break a failover. */
import assert from "node:assert/strict";
import type { Lab } from "../../../lab/lab.ts";
import type { LabNode } from "../../../lab/lab_node.ts";
import { Connection } from "../../../mysql/client/client.ts";
import { pause } from "../../../lib/real_clock.ts";
import { openAgents, statusLines } from "../support/agents_lab.ts";

const patienceMs = 60_000;
const quick = { deadlineMs: patienceMs } as const;
const password = "an entirely new one";

Deno.test("a cluster fails over although its logins were changed", async (test) => {
  await using lab = await openAgents(patienceMs);

  await test.step("insecure connections were forbidden", async () => {
    for (const node of lab.nodes) {
      await using root = await node.root(patienceMs);
      await root.query("SET PERSIST require_secure_transport = ON", quick);
    }
    await failOver(lab);
    for (const node of lab.nodes) {
      await using root = await node.root(patienceMs);
      const [row] = await root.query("SHOW REPLICA STATUS", quick);
      if (row !== undefined) assert.equal(row.Source_SSL_Allowed, "Yes");
    }
  });

  const leader = await leaderOf(lab);
  const follower = lab.nodes.find((node) => node !== leader);
  assert.ok(follower !== undefined);
  const process = await follower.serverProcess();

  await test.step("the agent's password was changed, and too many wrong ones lock it", async () => {
    await using root = await leader.root(patienceMs);
    const policy = "FAILED_LOGIN_ATTEMPTS 4 PASSWORD_LOCK_TIME 1";
    await root.query(`ALTER USER root@localhost IDENTIFIED BY '${password}' ${policy}`, quick);
    // New logins fail everywhere while existing sessions still work.
    const named = (node: LabNode) =>
      until(async () => {
        const troubles = (await node.status())?.troubles ?? [];
        return troubles.some(({ name }) => name === "agent_login_failed");
      }, lab);
    await Promise.all(lab.nodes.map(named));
    assert.equal((await lab.leader())?.id, leader.id);
    follower.signalAgent("SIGKILL");
    await follower.agentGone();
    await follower.startAgent();
    await until(async () => /1045/.test((await follower.status())?.sentence ?? ""), lab);
    // Long enough for repeated logins to lock the account, and for the agent to kill the server.
    await pause(6_000);
    assert.deepEqual(await follower.serverProcess(), process, "the server is not killed");
    await using _ = await Connection.connect({
      user: "root",
      password,
      host: "127.0.0.1",
      port: follower.sandbox.port,
      connectMs: patienceMs,
    });
  });

  await test.step("the password file is corrected without restarting an agent", async () => {
    await Deno.writeTextFile(`${lab.directory}/root.password`, `${password}\n`);
    assert.ok(await lab.waitHealthy(patienceMs), await statusLines(lab));
    await failOver(lab);
  });
});

async function leaderOf(lab: Lab): Promise<LabNode> {
  const leader = await lab.leader();
  assert.ok(leader !== null, await statusLines(lab));
  return leader;
}

async function failOver(lab: Lab): Promise<void> {
  const former = await leaderOf(lab);
  await former.signalServer("SIGKILL");
  assert.ok(await lab.waitForLeader(patienceMs, [former]), await statusLines(lab));
  assert.ok(await lab.waitHealthy(patienceMs), await statusLines(lab));
}

async function until(holds: () => Promise<boolean>, lab: Lab): Promise<void> {
  const endsAt = performance.now() + patienceMs;
  while (!await holds()) {
    assert.ok(performance.now() < endsAt, await statusLines(lab));
    await pause(50);
  }
}
