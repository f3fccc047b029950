import assert from "node:assert/strict";
import type { Acknowledger } from "../../mysql/replication/acknowledgers.ts";
import { noOutsiders, outsiderTroubles } from "./outsider_troubles.ts";

const member = {
  id: 1,
  user: "repl_0123456789",
  host: "10.0.0.2",
  serverUuid: "b",
  ofCluster: true,
};
const report = { id: 2, user: "report", host: "10.0.0.9", serverUuid: "r", ofCluster: false };
/** A copy of a member's backup logs in as that one did. */
const copy = { ...member, id: 3, host: "10.0.0.8", serverUuid: "k" };

/** The hosts that are named when these sessions have been there for so long. */
function named(
  sessions: readonly Acknowledger[],
  { seconds, members = ["a", "b"] }: {
    readonly seconds: number;
    readonly members?: readonly (string | null)[];
  },
): readonly string[] {
  const { memory } = outsiderTroubles(noOutsiders, sessions, { members, at: 0 });
  const { troubles } = outsiderTroubles(memory, sessions, { members, at: 1000 * seconds });
  return troubles.map(({ sentence }) => /no member, (\S+)/.exec(sentence)?.[1] ?? "");
}

Deno.test("a server outside of the cluster that acknowledges is named with the cure", () => {
  assert.deepEqual(named([member, report], { seconds: 5 }), ["10.0.0.9"]);
  assert.deepEqual(named([member, report], { seconds: 4 }), [], "it may be a member's new UUID");
  assert.deepEqual(named([member], { seconds: 10_000 }), []);
  const seen = { members: ["a", "b"], at: 5_000 };
  const { troubles: [trouble] } = outsiderTroubles(new Map([[2, 0]]), [report], seen);
  assert.equal(trouble?.name, "outsider_acknowledges");
  assert.match(
    trouble.sentence,
    /login report, server_uuid r.*switch the replica half of semi-sync off there/,
  );
});

Deno.test("a session with an account of the cluster may be what a member left behind", () => {
  assert.deepEqual(named([copy], { seconds: 900 }), []);
  assert.deepEqual(named([copy], { seconds: 1_200 }), ["10.0.0.8"]);
  const members = ["a", null];
  assert.deepEqual(named([copy], { seconds: 9_000, members }), [], "a member that does not answer");
  assert.deepEqual(named([report], { seconds: 5, members }), ["10.0.0.9"]);
});
