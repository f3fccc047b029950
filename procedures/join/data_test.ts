import assert from "node:assert/strict";
import type { NodeReplication } from "../../agent/schemas/replication.ts";
import { copyData, needsCopy } from "./data.ts";

const [theirs, ours] = ["1", "2"].map((digit) => `${digit.repeat(8)}-0000-0000-0000-000000000000`);

function node(changes: Readonly<Record<string, unknown>> = {}): NodeReplication {
  const empty = {
    serverUuid: ours,
    hasData: false,
    gtidMode: "ON",
    gtidExecuted: "",
    gtidOwned: "",
    channels: [],
    readers: [],
  };
  return { id: "a:1", server: { ...empty, ...changes } } as unknown as NodeReplication;
}

const primary = node({ hasData: true, gtidExecuted: `${theirs}:1-9` });

Deno.test("only an empty server gets a copy without being asked", () => {
  assert.equal(needsCopy(node(), primary), true);
  assert.equal(needsCopy(node(), node()), false);
  assert.equal(needsCopy(node({ hasData: true, channels: [{}] }), primary), false);
  assert.equal(needsCopy(node({ hasData: true, gtidExecuted: `${theirs}:1-4` }), primary), false);
});

Deno.test("unrelated data is replaced only on request, and never on a source of replicas", () => {
  for (const own of [node({ hasData: true }), node({ gtidExecuted: `${ours}:1` })]) {
    assert.throws(() => needsCopy(own, primary), /did not come from/);
    assert.equal(needsCopy(own, primary, true), true);
  }
  assert.throws(() => needsCopy(node({ readers: [{}] }), primary, true), /has replicas/);
});

Deno.test("a server without GTIDs is not copied", () => {
  assert.throws(() => needsCopy(node(), node({ hasData: true, gtidMode: "OFF" })), /not use GTIDs/);
});

Deno.test("a copy that starts in the second of its request counts, also for a repeated join", async () => {
  const startedAt = "2026-07-31 15:58:00";
  const result = { state: "done", step: "", word: "NONE", sentence: "", progress: null };
  const job = { number: 1, kind: "rebuild", startedAt, endedAt: startedAt, ...result };
  const jobs: unknown[] = [];
  const call = (_: string, { method }: { method: string }) => {
    if (method === "jobs.submit") jobs.push(job);
    return Promise.resolve({ ok: { number: 1, jobs, job, from: 0, lines: [] } });
  };
  const steps = { followJob: () => Promise.resolve() };
  const host = { cluster: { local: "a:1", call }, limits: { callMs: 1_000 }, steps };
  const members = { nodes: [], view: { id: "b:1" } };
  const copy = { after: Date.parse(startedAt) + 500, force: false };
  await copyData(host as never, members as never, copy);
  await copyData(host as never, members as never, copy);
  assert.equal(jobs.length, 1);
});
