import assert from "node:assert/strict";
import { printFacts } from "../output/facts.ts";
import { createFakeCluster, guideNodes, statusOf } from "../../tests/fakes/cluster.ts";
import { createFakeWorld } from "../../tests/fakes/world.ts";
import { raftNodes, raftStatus } from "./run.ts";

const [local = ""] = guideNodes;
const deadlineMs = 1500;
const exact = { form: "exact", world: createFakeWorld() } as const;
const table = { form: "table", world: createFakeWorld() } as const;

Deno.test("raftStatus() prints state, leader and nodes of the local agent alone", async () => {
  const cluster = createFakeCluster({ [local]: { kind: "up", status: statusOf(local) } });
  const { stdout } = printFacts(await raftStatus(cluster, deadlineMs), exact);
  assert.equal(
    stdout,
    '{"state":"FOLLOWER","leader":"192.168.0.155:8801","nodes":["192.168.0.109:8801",' +
      '"192.168.0.154:8801","192.168.0.155:8801"]}\n',
  );
  assert.equal(cluster.calls.length, 1);
});

Deno.test("raftNodes() prints one row per member", async () => {
  const cluster = createFakeCluster({ [local]: { kind: "up", status: statusOf(local) } });
  const { stdout } = printFacts(await raftNodes(cluster, deadlineMs), table);
  assert.match(stdout, /^\+-+\+\n\| {7}Nodes {8}\|\n/);
  assert.match(stdout, /\(3 rows\)\n$/);
});
