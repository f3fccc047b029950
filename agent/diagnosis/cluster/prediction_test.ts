import assert from "node:assert/strict";
import { quorumOf } from "../../../raft/model/quorum.ts";
import { guideNodes, statusOf } from "../../../tests/fakes/cluster.ts";
import type { Gathered } from "./gather.ts";
import { zoneAdvice } from "./assessment.ts";
import { zoneLines } from "./explain.ts";
import { zoneLosses } from "./prediction.ts";
import { zoneWarnings } from "./redundancy.ts";

const [follower = "", , leader = ""] = guideNodes;

/** One letter for the zone of each voter, the primary's first. "w" is a witness, "-" has no zone. */
function clusterIn(zones: string, change: Partial<Gathered["view"]> = {}): Gathered {
  const voters = [...zones].map((_, index) => `db${index}`);
  const witness = voters[zones.indexOf("w")] ?? null;
  const common = {
    voters,
    members: voters,
    witness,
    leader: "db0",
    quorum: quorumOf(voters.length),
    ...change,
  };
  const nodes = voters.map((id, index) => {
    const zone = zones.charAt(index).replace("-", "");
    const role = id === witness && { role: "WITNESS" as const };
    const status = statusOf(index === 0 ? leader : follower, { ...common, ...role, id, zone });
    return { id, ok: status };
  });
  assert.ok(nodes[0]);
  return { nodes, view: nodes[0].ok };
}

Deno.test("the loss of each zone is predicted, for writes and for data", () => {
  const expected = {
    "---": "",
    aaa: "a writes_down lossy",
    ab: "a writes_down lossy, b writes_go_on",
    abc: "a another_leads, b writes_go_on, c writes_go_on",
    aab: "a writes_down lossy, b writes_go_on",
    abb: "a another_leads, b writes_wait",
    abw: "a writes_wait, b writes_wait, w writes_go_on",
    aabb: "a writes_down lossy, b writes_down",
    aabbc: "a another_leads, b writes_go_on, c writes_go_on",
    aabbw: "a writes_wait, b writes_wait, w writes_go_on",
  };
  for (const [zones, outcome] of Object.entries(expected)) {
    const losses = zoneLosses(clusterIn(zones))
      .map(({ zone, then, lossless }) => `${zone} ${then}${lossless ? "" : " lossy"}`);
    assert.equal(losses.join(", "), outcome, zones);
  }
});

Deno.test("four voters in two zones get a warning", () => {
  assert.deepEqual(zoneLines(clusterIn("aabb")), [
    "If zone a is lost: writes are down, and ACKNOWLEDGED WRITES MAY BE LOST",
    "If zone b is lost: writes are down, and no data is lost",
  ]);
  const counts = ["aabb", "abc", "aaa"].map((zones) => zoneAdvice(clusterIn(zones)).length);
  assert.deepEqual(counts, [1, 0, 0]);
});

Deno.test("two zones and a witness keep writing if the wait count can be lowered", () => {
  for (
    const cluster of [clusterIn("abw", { lowestCount: 0 }), clusterIn("aabbw", { lowestCount: 1 })]
  ) {
    const outcomes = zoneLosses(cluster).map(({ then, lossless }) => lossless && then);
    assert.deepEqual(outcomes, ["another_leads", "writes_go_on", "writes_go_on"]);
  }
});

Deno.test("2+1 advises a switchover to the single server, and warns before the way back", () => {
  assert.equal(zoneAdvice(clusterIn("aab"))[0]?.fix, "xenon cluster switchover --to db2");
  assert.equal(zoneAdvice(clusterIn("aabb"))[0]?.fix, undefined);
  const counts = ["abb", "aab", "abc", "aaa", "---"].map((zones) =>
    zoneWarnings(clusterIn(zones), "db1").length
  );
  assert.deepEqual(counts, [1, 0, 0, 0, 0]);
});

Deno.test("an unreachable voter counts in the zone that it last reported", () => {
  const failed = { kind: "timeout", message: "" } as const;
  const lossless = [{ db2: "c" }, {}, { db2: "a" }].map((zones) => {
    const { nodes, view } = clusterIn("ab-", { zones: zones as Record<string, string> });
    return zoneLosses({ nodes: nodes.with(2, { id: "db2", failed }), view })[0]?.lossless;
  });
  assert.deepEqual(lossless, [true, true, false]);
});
