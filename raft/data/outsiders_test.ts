import assert from "node:assert/strict";
import { configOf } from "../../tests/fakes/raft_config.ts";
import { firstOutsiders, pollAgeField, surplusOf, withDumps } from "./outsiders.ts";

const config = configOf("a");
const members = ["a", "b", "c"].map((id) => ({ id, kind: "voter" }));
const dump = { id: 7, user: "repl_b", host: "b", serverUuid: "B", accountOf: "b", isBehind: false };

/** The session begins at 1,000. Each reply of b says that it has no receiver, by a poll at `polledAt`. */
function surplusAfter(...replies: readonly { sentAt: number; polledAt: number }[]): number {
  let memory = firstOutsiders({ waitForCount: 1, k: 1, begunAt: 0 } as never);
  for (const { sentAt, polledAt } of [{ sentAt: 1_000, polledAt: 900 }, ...replies]) {
    const age = pollAgeField({ health: "alive", logEndAt: polledAt } as never, sentAt);
    const b = { sentAt, origin: "B", receivingFrom: null, ...age };
    const state = { durable: { membership: { members } }, replies: { b } };
    memory = withDumps(config, state as never, memory, { dumps: [dump as never], at: sentAt });
  }
  return surplusOf(memory);
}

Deno.test("a voter whose server is slow to answer a poll does not raise the wait count", () => {
  assert.equal(surplusAfter({ sentAt: 4_000, polledAt: 900 }), 0);
});

Deno.test("a poll after the start of the session shows that it is a clone's", () => {
  assert.equal(surplusAfter({ sentAt: 4_000, polledAt: 3_900 }), 1);
  assert.equal(surplusAfter({ sentAt: 4_000, polledAt: 1_100 }), 1);
  assert.equal(
    surplusAfter({ sentAt: 4_000, polledAt: 900 }, { sentAt: 5_000, polledAt: 4_900 }),
    1,
  );
});
