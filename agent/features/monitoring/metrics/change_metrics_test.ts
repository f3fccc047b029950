import assert from "node:assert/strict";
import { type Change, describeCause } from "../../../diagnosis/cluster/changes.ts";
import { ChangeCounts, lastChangeMetrics } from "./change_metrics.ts";
import { expose } from "../../../transport/http/exposition.ts";

function change(term: number, cause: string, more: Partial<Change> = {}): Change {
  return {
    term,
    at: "2026-07-31T15:58:00.000Z",
    leader: "b:1",
    before: "a:1",
    cause: { name: cause, message: "", reasons: [] },
    opened: true,
    downtime: { ms: 400, atMost: false },
    votes: [],
    steps: [],
    givenUp: "",
    ended: null,
    ...more,
  };
}

/** The nonzero counts. */
function counted(counts: ChangeCounts): Readonly<Record<string, number>> {
  const samples = counts.metrics[0]?.samples ?? [];
  return Object.fromEntries(
    samples.filter(({ value }) => value > 0).map(({ labels, value }) => [labels?.cause, value]),
  );
}

Deno.test("a change is counted once, with the former leader's cause or after a minute without it", () => {
  const counts = new ChangeCounts();
  const known = [change(2, "silence"), change(1, "founding", { before: null })];
  counts.observe("c", known, 0);
  assert.deepEqual(counted(counts), {}, "what was before the first look is no increase");
  counts.observe("c", [change(3, "named"), ...known], 1_000);
  assert.deepEqual(counted(counts), {});
  counts.observe("c", [change(3, "server_unavailable"), ...known], 16_000);
  counts.observe("c", [change(3, "server_unavailable"), ...known], 31_000);
  assert.deepEqual(counted(counts), { server_unavailable: 1 });

  const later = [change(5, "handed_over"), change(4, "silence"), change(3, "server_unavailable")];
  counts.observe("c", later, 40_000);
  counts.observe("c", later, 99_000);
  assert.deepEqual(counted(counts), { server_unavailable: 1 });
  counts.observe("c", later, 100_000);
  assert.deepEqual(counted(counts), { server_unavailable: 1, silence: 1, handed_over: 1 });
  // The history drops its oldest records, but a counter never decreases.
  counts.observe("c", [], 101_000);
  assert.deepEqual(counted(counts), { server_unavailable: 1, silence: 1, handed_over: 1 });
});

Deno.test("the terms of a different cluster are counted separately", () => {
  const counts = new ChangeCounts();
  counts.observe("c", [change(90, "silence")], 0);
  counts.observe("d", [change(2, "silence")], 1_000);
  counts.observe("d", [change(3, "handed_over"), change(2, "silence")], 2_000);
  assert.deepEqual(counted(counts), { handed_over: 1 });
});

Deno.test("switchovers because of a fault are also counted apart from planned ones", () => {
  const requests = [null, "leave", "disable", "virtual_address", "binlog_missing"];
  const changes = requests.map((pendingRequest, index) => {
    const cause = describeCause({
      kind: "lost",
      revision: 1,
      cluster: "c",
      term: index + 1,
      node: "a:1",
      at: "2026-07-31T15:58:00.000Z",
      reasons: [{ name: "handed_over", node: "b:1" }],
      message: "",
      opened: true,
      downtimeMs: 200,
      givenUp: "",
      pendingRequest,
    });
    return change(index + 2, cause.name, { cause });
  });
  const counts = new ChangeCounts();
  counts.observe("c", [], 0);
  counts.observe("c", changes.toReversed(), 1_000);
  assert.deepEqual(counted(counts), { handed_over: 5 });
  assert.match(expose(counts.metrics), /^xenon_automatic_switchovers_total 2$/m);
});

Deno.test("the last change reports the duration of each step", () => {
  const step = (name: string, ms: number) => ({ name, ms, message: "" });
  const steps = [
    step("asking", 0),
    step("voting", 10),
    step("elected", 50),
    step("promoting", 60),
    step("promoting", 100),
    step("open", 250),
  ];
  const text = expose(
    lastChangeMetrics([change(4, "silence", { opened: false }), change(3, "silence", { steps })]),
  );
  assert.deepEqual(text.split("\n").filter((line) => line !== "" && !line.startsWith("#")), [
    "xenon_last_change_timestamp_seconds 1785513480",
    "xenon_last_change_seconds 0.25",
    'xenon_last_change_step_seconds{step="asking"} 0.01',
    'xenon_last_change_step_seconds{step="voting"} 0.04',
    'xenon_last_change_step_seconds{step="elected"} 0.01',
    'xenon_last_change_step_seconds{step="promoting"} 0.19',
    "xenon_writes_away_last_seconds 0.4",
    "xenon_writes_away_last_is_bound 0",
  ]);
});
