import assert from "node:assert/strict";
import { waitUntil } from "../../procedures/gather.ts";
import {
  clusterIsHealthy,
  primaryServesClients,
} from "../../agent/diagnosis/cluster/conditions.ts";
import {
  createFakeCluster,
  type FakeNode,
  guideNodes,
  statusOf,
} from "../../tests/fakes/cluster.ts";
import { createFakeEnvironment } from "../../tests/fakes/environment.ts";
import { exitCodes } from "../exit.ts";
import type { Services } from "../ports.ts";
import { run } from "../program.ts";

const [first = "", , leader = ""] = guideNodes;
const wait = {
  condition: primaryServesClients,
  wanted: "an open leader",
  limitMs: 5000,
  deadlineMs: 1500,
};

function healthy(): Record<string, FakeNode> {
  return Object.fromEntries(guideNodes.map((id) => [id, { kind: "up", status: statusOf(id) }]));
}

/** A cluster that changes after a number of polls. */
function changing(
  before: Record<string, FakeNode>,
  { after, pauses }: { readonly after: Record<string, FakeNode>; readonly pauses: number },
) {
  const nodes = { ...before };
  const cluster = createFakeCluster(nodes);
  const clock = createFakeEnvironment();
  let slept = 0;
  const env = createFakeEnvironment({
    now: clock.now,
    readText: () => Promise.resolve("[server]"),
    async sleep(ms) {
      await clock.sleep(ms);
      if (++slept === pauses) Object.assign(nodes, after);
    },
  });
  return { cluster, env };
}

Deno.test("waitUntil() ends as soon as the condition holds", async () => {
  const followers = { ...healthy(), [leader]: { kind: "refusing", reason: "no" } } as const;
  const { cluster, env } = changing(followers, { after: healthy(), pauses: 3 });
  const { failed, tookMs, gathered } = await waitUntil(cluster, wait, env);
  assert.equal(failed, null);
  assert.equal(tookMs, 750);
  assert.equal(gathered?.view.id, leader);
});

Deno.test("waitUntil() keeps polling while the local agent is down", async () => {
  const { cluster, env } = changing({}, { after: healthy(), pauses: 2 });
  const started = { ...cluster, local: first };
  assert.equal((await waitUntil(started, wait, env)).failed, null);
});

Deno.test("waitUntil() times out and reports what was missing", async () => {
  const nodes = { ...healthy(), [leader]: { kind: "refusing", reason: "no" } } as const;
  const { cluster, env } = changing(nodes, { after: {}, pauses: 1 });
  const { failed, tookMs } = await waitUntil(cluster, wait, env);
  assert.match(failed?.message ?? "", /^Timed out after 5 s waiting for .*: there is no primary$/);
  assert.ok(tookMs <= 5000, `${tookMs}`);
});

Deno.test("cluster status --wait prints the last status, and fails after a timeout", async () => {
  const nodes: Record<string, FakeNode> = {
    ...healthy(),
    [first]: { kind: "up", status: statusOf(first, { role: "LEARNER", message: "copying" }) },
  };
  const { cluster, env } = changing(nodes, { after: {}, pauses: 1 });
  const services = { openCluster: () => Promise.resolve(cluster) } as unknown as Services;
  const words = ["cluster", "status", "--wait", "--timeout", "2"];
  const vain = await run(words, { env, services });
  assert.equal(vain.code, exitCodes.failed);
  assert.match(vain.stdout, /\(3 rows\)/);
  assert.match(
    vain.stderr,
    /^xenon: Timed out after 2 s waiting for a healthy cluster: 192\.168\.0\.109:8801 is LEARNER: copying; next: /,
  );
  const leads = await run(["cluster", "status", "--wait-primary"], { env, services });
  assert.deepEqual([leads.code, leads.stderr], [exitCodes.ok, ""]);
});

Deno.test("cluster add --wait and raft add --wait wait until the leader counts the vote", async () => {
  const voters = guideNodes.slice(1);
  const before = Object.fromEntries(guideNodes.map((id): [string, FakeNode] => [
    id,
    { kind: "up", status: statusOf(id, { voters }) },
  ]));
  for (const group of ["cluster", "raft"]) {
    const { cluster, env } = changing(before, { after: healthy(), pauses: 4 });
    const services = { openCluster: () => Promise.resolve(cluster) } as unknown as Services;
    const words = [group, "add", first, "--wait"];
    const { code, stdout } = await run(words, { env, services });
    assert.equal(code, exitCodes.ok);
    assert.equal(stdout, `${first} did cluster.add\nComplete after 1.0 s\n`);
  }
});

Deno.test("a cluster is not healthy while its leader counts a voter that could not take over", async () => {
  const tolerance = {
    losses: 0,
    message: "2/3 voters healthy; tolerates no further failure",
    reasons: [],
  };
  const short = {
    ...healthy(),
    [leader]: { kind: "up", status: { ...statusOf(leader), tolerance } },
  };
  const { cluster, env } = changing(short as Record<string, FakeNode>, {
    after: healthy(),
    pauses: 2,
  });
  const { failed, tookMs } = await waitUntil(
    cluster,
    { ...wait, condition: clusterIsHealthy, wanted: "a healthy cluster" },
    env,
  );
  assert.equal(failed, null);
  assert.equal(tookMs, 500);
});
