import assert from "node:assert/strict";
import { followerFacts, followerWith, sourceUuid } from "../../tests/fakes/mysql_server.ts";
import type { ReplicationFacts } from "../facts/facts.ts";
import { maintainUpstream, type UpstreamGoal } from "./plan_upstream.ts";

function planned(
  channel: Partial<ReplicationFacts>,
  goal: Partial<UpstreamGoal> = {},
  acknowledges = false,
): string {
  const facts = followerWith({
    upstream: {
      ...followerFacts.replication!,
      receiver: "running",
      applier: "stopped",
      received: "",
      ...channel,
    },
    semiSyncReplica: { installed: true, enabled: acknowledges, status: false },
  });
  return maintainUpstream(facts, { mayReceive: true, until: null, limited: true, ...goal })
    .map(({ sql }) => sql.replace(" FOR CHANNEL 'xenon_upstream'", "")).join("; ");
}

Deno.test("a receiver that could acknowledge, or fails to connect, is stopped", () => {
  const stop = "STOP REPLICA IO_THREAD";
  assert.equal(planned({}, {}, true), stop);
  assert.equal(planned({}, { mayReceive: false }), stop);
  assert.equal(planned({ receiver: "connecting", receiverErrorNumber: 2003 }), stop);
  assert.equal(planned({ receiver: "connecting" }), "");
});

Deno.test("an applier without a limit is stopped only below a xenon cluster", () => {
  assert.equal(planned({ applier: "running" }), "STOP REPLICA SQL_THREAD");
  assert.equal(planned({ applier: "running", until: "SQL_BEFORE_GTIDS" }), "");
  assert.equal(planned({ applier: "running" }, { limited: false, until: "unlimited" }), "");
});

Deno.test("only a short backlog is applied with SQL_AFTER_GTIDS", () => {
  assert.match(planned({}, { until: { after: `${sourceUuid}:1-5` } }), /AFTER_GTIDS = '.*:1-5'$/);
  assert.match(planned({}, { until: { after: `${sourceUuid}:1-99` } }), /BEFORE_GTIDS = '.*:99'$/);
});
