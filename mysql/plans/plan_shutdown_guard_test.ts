import assert from "node:assert/strict";
import { followerWith } from "../../tests/fakes/mysql_server.ts";
import { type GuardPlan, planGuard } from "./plan_shutdown_guard.ts";
import { semiSyncTimeoutMs } from "./primary_settings.ts";

const base = followerWith({});
const waiting = `${base.serverUuid}:7`;
const healthy = {
  clients: 2,
  owned: "",
  file: "b.1",
  readOnly: false,
  timeoutMs: semiSyncTimeoutMs,
};

/** The plan after each of these polls of a primary that needs two acknowledgements. */
function plansFor(...polls: readonly Partial<typeof healthy>[]): readonly GuardPlan[] {
  let plan: GuardPlan | null = null;
  return polls.map((poll, index) => {
    const { owned, file, readOnly, ...source } = { ...healthy, ...poll };
    const semiSyncSource = {
      ...base.semiSyncSource,
      ...{ enabled: true, waitNoReplica: true, waitPoint: "AFTER_SYNC", waitForCount: 2 } as const,
      ...source,
      waitSessions: Number(owned !== ""),
    };
    const facts = { ...base, owned, readOnly, semiSyncSource, binlogEnd: { file, position: 9 } };
    return plan = planGuard(plan, facts, 250 * index);
  });
}

Deno.test("only a writable primary that lacks acknowledgements is guarded", () => {
  const plans = plansFor({}, { clients: 1 }, { clients: 0, readOnly: true }, {
    clients: 0,
    timeoutMs: 1,
  });
  assert.deepEqual(plans.map(({ sessions }) => sessions), [0, 2, 0, 0]);
});

Deno.test("commits that wait at two polls are guarded, until another replica connects", () => {
  const plans = plansFor({}, { owned: waiting }, { owned: waiting }, {
    owned: waiting,
    clients: 3,
  });
  assert.deepEqual(plans.map(({ sessions }) => sessions), [0, 0, 2, 0]);
});

Deno.test("a session never starts after a commit that may be waiting", () => {
  const rotated = { file: "b.2", owned: waiting };
  const plans = plansFor({}, {}, rotated, rotated, rotated, { file: "b.2" }, { file: "b.1" });
  assert.deepEqual(plans.map(({ file }) => file), ["", "", "b.1", "b.1", "b.1", "b.2", ""]);
});
