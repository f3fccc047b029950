import assert from "node:assert/strict";
import { encodeKeys } from "../../agent/schemas/released_keys.ts";
import type { NodeReplication } from "../../agent/schemas/replication.ts";
import type { NodeStatus } from "../../agent/schemas/status.ts";
import { guideNodes, statusOf } from "../../tests/fakes/cluster.ts";
import { checkCopy, compareData, copyData } from "./data.ts";

const [theirs, ours] = ["1", "2"].map((digit) => `${digit.repeat(8)}-0000-0000-0000-000000000000`);

function node(changes: Readonly<Record<string, unknown>> = {}): NodeReplication {
  const empty = {
    serverUuid: ours,
    hasData: false,
    gtidMode: "ON",
    gtidExecuted: "",
    gtidOwned: "",
    gtidPurged: "",
    channels: [],
    readers: [],
  };
  return { id: "a:1", server: { ...empty, ...changes } } as unknown as NodeReplication;
}

const primary = node({ hasData: true, gtidExecuted: `${theirs}:1-9` });

function compare(own: NodeReplication, source = primary, status: NodeStatus | null = null) {
  return compareData(own, source, { status, hasCluster: true }).kind;
}

Deno.test("a server is empty, can catch up, or has data of its own", () => {
  assert.equal(compare(node()), "empty");
  assert.equal(compare(node(), node()), "usable");
  assert.equal(compare(node({ hasData: true, gtidExecuted: `${theirs}:1-4` })), "usable");
  assert.equal(compare(node({ hasData: true })), "foreign");
  assert.equal(compare(node({ gtidExecuted: `${ours}:1` })), "foreign");
});

Deno.test("a server is outdated if it has not received what the primary has purged", () => {
  const purged = node({
    hasData: true,
    gtidExecuted: `${theirs}:1-9`,
    gtidPurged: `${theirs}:1-6`,
  });
  const old = { hasData: true, gtidExecuted: `${theirs}:1-4` };
  assert.equal(compare(node(old), purged), "outdated");
  assert.equal(
    compare(node({ ...old, channels: [{ retrieved: `${theirs}:5-6` }] }), purged),
    "usable",
  );
});

Deno.test("a replica's extra transactions count only on a former member, unless they are errant", () => {
  const replica = node({ gtidExecuted: `${theirs}:1-9,${ours}:1`, channels: [{ retrieved: "" }] });
  const [id = ""] = guideNodes;
  assert.equal(compare(replica), "usable");
  assert.equal(compare(replica, primary, statusOf(id)), "foreign");
  assert.equal(compare(replica, primary, statusOf(id, { errant: `${ours}:1` })), "usable");
});

Deno.test("a copy that starts in the second of its request counts, also for a repeated join", async () => {
  const startedAt = "2026-07-31 15:58:00";
  const result = { state: "done", step: "S18", word: "NONE", sentence: "", progress: null };
  const job = { number: 1, kind: "rebuild", startedAt, endedAt: startedAt, ...result };
  const dryRun = { ...job, number: 2, step: "" };
  const jobs: unknown[] = [dryRun];
  const call = (_: string, { method }: { method: string }) => {
    if (method === "jobs.submit") jobs.push(job);
    return Promise.resolve({ ok: { number: 1, jobs, job, from: 0, lines: [] } });
  };
  const operator = { followJob: () => Promise.resolve() };
  const host = {
    cluster: { local: "a:1", call },
    limits: { callMs: 1_000 },
    operator,
    request: {},
  };
  const members = { nodes: [], view: { id: "b:1" } };
  const copy = Date.parse(startedAt) + 500;
  await copyData(host as never, members as never, copy);
  await copyData(host as never, members as never, copy);
  assert.equal(jobs.length, 2);
});

Deno.test("a server in replication is compared at a member's address, even without an agent", () => {
  const how = { status: null, hasCluster: true, isListed: true };
  for (const link of [{ channels: [{ retrieved: "" }] }, { readers: [{}] }]) {
    const kindOf = (gtidExecuted: string) =>
      compareData(node({ ...link, gtidExecuted }), primary, how).kind;
    assert.equal(kindOf(`${theirs}:1-4`), "usable");
    assert.equal(kindOf(`${theirs}:1-9,${ours}:1`), "foreign");
  }
});

Deno.test("checkCopy() gives each problem of a refusal its own line", async () => {
  const lines = ["Donor: b:1", "problem: a: do b", "problem: c"];
  const job = { number: 7, state: "failed", message: "Cannot rebuild: a: do b; c" };
  const summary = { ...job, kind: "rebuild", step: "", word: "NONE", progress: null };
  const encoded = encodeKeys({ ...summary, startedAt: "", endedAt: "" });
  const answers: Readonly<Record<string, unknown>> = {
    "jobs.submit": { number: 7 },
    "jobs.list": { jobs: [encoded] },
    "jobs.read": { job: encoded, from: 0, lines },
  };
  const host = {
    cluster: {
      local: "a:1",
      call: (_: string, { method }: { method: string }) => Promise.resolve({ ok: answers[method] }),
    },
    limits: { callMs: 1_000 },
    operator: { followJob: () => Promise.resolve() },
    request: {},
  } as unknown as Parameters<typeof checkCopy>[0];
  await assert.rejects(checkCopy(host, { nodes: [], view: statusOf(guideNodes[0]!) }), {
    message: /failed: .* reasons above$/,
    details: lines.slice(1),
  });
});
