import assert from "node:assert/strict";
import type { Membership } from "../../../raft/model/types.ts";
import { FakeClock } from "../../../tests/fakes/clock.ts";
import { guideNodes, statusOf } from "../../../tests/fakes/cluster.ts";
import type { Peers } from "../../transport/rpc/calls.ts";
import type { NodeStatus } from "../../schemas/status.ts";
import { effectOfDisabling } from "./prediction.ts";
import { encodeKeys } from "../../schemas/released_keys.ts";

type Answer = NonNullable<NodeStatus["acknowledges"]>;

/** The last message after "b" is disabled. "w" is a witness. A node without answers is unreachable. */
async function warned(
  ids: readonly string[],
  answers: Readonly<Record<string, readonly Answer[]>>,
  change: Partial<NodeStatus> = {},
): Promise<{ readonly message: string; readonly asked: string }> {
  const clock = new FakeClock();
  const asked: string[] = [];
  const peers: Peers = {
    call(id) {
      const all = answers[id] ?? [];
      const acknowledges = all[Math.min(asked.filter((one) => one === id).length, all.length - 1)];
      if (id !== "a") asked.push(id);
      return Promise.resolve(
        acknowledges === undefined
          ? { failed: { kind: "timeout", message: "no answer" } }
          : { ok: encodeKeys(statusOf(guideNodes[0] ?? "", { acknowledges, ...change })) },
      );
    },
  };
  const members = ids.map((id) => ({ id, kind: id === "w" ? "witness" : "voter" }));
  const told = effectOfDisabling({ self: "b", peers, clock }, { members } as unknown as Membership);
  await clock.advance(10_000);
  return { message: (await told).at(-1) ?? "", asked: asked.join("") };
}

const healthy = "yes";
const reconnecting = "restarting";
const silent = "no";
const waits =
  "Writes are blocked: commits need 1 acknowledgement, and 0 other replicas can acknowledge now";
const three = "The cluster still has 3 voters: an election needs 2 of the others";

Deno.test("raft disable warns if no replica is left to acknowledge", async () => {
  const ids = ["a", "b", "c"];
  assert.deepEqual(await warned(ids, { c: [healthy] }), { message: three, asked: "c" });
  assert.equal((await warned(ids, { c: ["spare"] })).message, three, "c is delayed");
  assert.equal((await warned(ids, {})).message, waits, "c is dead");
  assert.equal((await warned(ids, { c: [reconnecting] })).message, waits, "c cannot receive");
  assert.equal((await warned(ids, { c: [silent] })).message, waits, "c is disabled too");
  assert.equal((await warned(["a", "b", "w"], {})).message, waits, "a witness has no data");
});

Deno.test("raft disable counts all required acknowledgements", async () => {
  const five = ["a", "b", "c", "d", "e"];
  const { message } = await warned(five, { c: [healthy] });
  const reason =
    "Writes are blocked: commits need 2 acknowledgements, and 1 other replica can acknowledge now";
  assert.equal(message, reason);
  const more = await warned(five, { c: [healthy], e: [healthy] });
  assert.equal(more.message, "The cluster still has 5 voters: an election needs 3 of the others");
});

Deno.test("raft disable waits for replicas that are connecting to a new primary", async () => {
  const { message, asked } = await warned(["a", "b", "c"], { c: [reconnecting, healthy] });
  assert.deepEqual([message, asked], [three, "cc"]);
});

Deno.test("raft disable calls no member if no acknowledgement is needed", async () => {
  assert.equal((await warned(["a", "b"], {})).asked, "");
});

Deno.test("raft disable reports a primary that will lower its wait count", async () => {
  const { message } = await warned(["a", "b", "w"], { a: [silent] }, {
    role: "LEADER",
    lowestCount: 0,
  });
  assert.match(message, /^Writes continue with reduced redundancy/);
});
