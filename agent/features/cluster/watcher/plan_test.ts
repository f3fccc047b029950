import assert from "node:assert/strict";
import type { Durable } from "../../../../raft/model/types.ts";
import { newWatcherMemory, planWatcher, type WatcherPoll } from "./plan.ts";

const healthy = { kind: "answered", readOnly: false, lacksReplicas: false, commitsWait: false };
const polls = {
  h: healthy,
  w: { ...healthy, commitsWait: true },
  l: { ...healthy, lacksReplicas: true },
  o: { ...healthy, readOnly: true },
  r: { kind: "refused" },
  f: { kind: "failed" },
} as Record<string, WatcherPoll>;

/** The first action for one poll a second, and its second. */
function outcome(letters: string, { voters = 3, pausedUntil = 0 } = {}): string {
  const members = Array.from({ length: voters }, (_, id) => ({ id, kind: "voter" }));
  const durable = { membership: { members }, pause: { until: pausedUntil } } as unknown as Durable;
  const protocol = { electionMs: 3_000, restartMs: 5_000 };
  let memory = newWatcherMemory(0);
  for (const [second, letter] of [...letters].entries()) {
    const at = second * 1_000;
    const step = planWatcher(memory, polls[letter]!, { protocol, durable, at, date: at });
    if (step.action !== "wait") return `${step.action} ${second}`;
    memory = step.memory;
  }
  return "wait";
}

Deno.test("the watcher fences once the agent is late and the replicas have stayed away", () => {
  assert.equal(outcome("llllllllll"), "fence 8");
  assert.equal(outcome("hhhhhhhhllll"), "fence 11");
  assert.equal(outcome("wwwwwwwwlllhlllflllffff"), "wait");
  assert.equal(outcome("llllo"), "exit 4");
});

Deno.test("without a failover, the watcher acts only on a shutdown that could confirm commits", () => {
  for (const cluster of [{ voters: 2 }, { pausedUntil: 60_000 }]) {
    assert.equal(outcome("llllllllllllllhrr", cluster), "wait");
    assert.equal(outcome("hlr", cluster), "fence 2");
    assert.equal(outcome("hwfr", cluster), "fence 3");
  }
  assert.equal(outcome("llllllllllll", { pausedUntil: 10_000 }), "fence 10");
  assert.equal(outcome("r"), "fence 0");
});
