import assert from "node:assert/strict";
import { createFakeCluster, guideNodes, statusOf } from "../../tests/fakes/cluster.ts";
import { createFakeEnvironment } from "../../tests/fakes/environment.ts";
import type { Cluster, Services } from "../ports.ts";
import { run } from "../program.ts";

const [replica = "", , leader = ""] = guideNodes;

function clusterWith(pending: readonly string[]) {
  return createFakeCluster(Object.fromEntries(guideNodes.map((id) => [id, {
    kind: "up",
    status: statusOf(id),
    answers: {
      "jobs.list": { jobs: [] },
      "restart.inspect": {
        problems: [],
        pending: pending.includes(id) ? ["options"] : [],
        last: null,
      },
    },
  }])));
}

Deno.test("cluster restart refuses if its plan has changed at the prompt", async () => {
  let fake = clusterWith([replica]);
  const cluster: Cluster = { local: replica, call: (...args) => fake.call(...args) };
  const ask = () => {
    fake = clusterWith([replica, leader]);
    return Promise.resolve("yes");
  };
  const services = {
    openCluster: () => Promise.resolve(cluster),
    openSetup: () => Promise.resolve({ interactive: true, ask }),
  } as unknown as Services;
  const env = createFakeEnvironment({
    readText: () => Promise.resolve("[server]"),
    report: () => {},
  });
  const { stderr } = await run(["cluster", "restart", "--pending"], { env, services });
  assert.match(stderr, /members to restart have changed/);
  assert.ok(!fake.calls.some(({ method }) => method === "jobs.submit"));
});
