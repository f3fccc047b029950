import assert from "node:assert/strict";
import type { Acknowledger } from "../../../mysql/replication/acknowledgers.ts";
import { Durations } from "./durations.ts";
import { checkAcknowledgers } from "./members.ts";
import { describe } from "../registry/finding.ts";

const member = {
  id: 1,
  user: "repl_0123456789",
  host: "10.0.0.2",
  serverUuid: "b",
  ofCluster: true,
};
const report = { id: 2, user: "report", host: "10.0.0.9", serverUuid: "r", ofCluster: false };
/** A server restored from a member's backup uses that member's account. */
const copy = { ...member, id: 3, host: "10.0.0.8", serverUuid: "k" };

/** The hosts that are named when these sessions have been there for so long. */
function named(
  sessions: readonly Acknowledger[],
  { seconds, members = ["a", "b"] }: {
    readonly seconds: number;
    readonly members?: readonly (string | null)[];
  },
): readonly string[] {
  const durations = new Durations<number>();
  checkAcknowledgers(sessions, members, { durations, at: 0 });
  return checkAcknowledgers(sessions, members, { durations, at: 1000 * seconds }).map((
    { message },
  ) => /replica (\S+)/.exec(message)?.[1] ?? "");
}

Deno.test("an unmanaged semi-sync replica is reported with the fix", () => {
  assert.deepEqual(named([member, report], { seconds: 5 }), ["10.0.0.9"]);
  assert.deepEqual(named([member, report], { seconds: 4 }), [], "it may be a member's new UUID");
  assert.deepEqual(named([member], { seconds: 10_000 }), []);
  const durations = new Durations<number>();
  durations.update([report.id], 0);
  const [warning] = checkAcknowledgers([report], ["a", "b"], { durations, at: 5_000 });
  assert.equal(warning?.name, "outsider_acknowledges");
  assert.match(
    describe(warning),
    /login report, server_uuid r.*disable the semi-sync replica plugin there/,
  );
});

Deno.test("a session with an account of the cluster may be a member's stale session", () => {
  assert.deepEqual(named([copy], { seconds: 900 }), []);
  assert.deepEqual(named([copy], { seconds: 1_200 }), ["10.0.0.8"]);
  const members = ["a", null];
  assert.deepEqual(named([copy], { seconds: 9_000, members }), [], "a member that does not answer");
  assert.deepEqual(named([report], { seconds: 5, members }), ["10.0.0.9"]);
});
