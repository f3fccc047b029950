import assert from "node:assert/strict";
import { configOf } from "../../tests/fakes/raft_config.ts";
import { firstOutsiders, pollAgeField, surplusOf, withDumps } from "./outsiders.ts";

const config = configOf("a");
const members = ["a", "b", "c"].map((id) => ({ id, kind: "voter" }));
const dump = { id: 7, user: "repl_b", host: "b", serverUuid: "B", accountOf: "b", isBehind: false };

type Reply = { sentAt: number; polledAt: number; health?: string; receivingFrom?: string };

/** The session begins at 1,000. By default, a reply of b says that it has no receiver. */
function surplusAfter(...replies: readonly Reply[]): number {
  let memory = firstOutsiders({ waitForCount: 1, k: 1, begunAt: 0 } as never);
  for (const reply of [{ sentAt: 1_000, polledAt: 900 } as Reply, ...replies]) {
    const { sentAt, polledAt, health = "alive", receivingFrom = null } = reply;
    const age = pollAgeField({ health, logEndAt: polledAt } as never, sentAt);
    const b = { sentAt, origin: "B", receivingFrom, ...age };
    const state = { durable: { membership: { members } }, replies: { b } };
    memory = withDumps(config, state as never, memory, { dumps: [dump as never], at: sentAt });
  }
  return surplusOf(memory);
}

Deno.test("a voter whose server is slow to answer a poll does not raise the wait count", () => {
  assert.equal(surplusAfter({ sentAt: 4_000, polledAt: 900 }), 0);
});

Deno.test("a voter whose agent cannot log in to its server does not raise the wait count", () => {
  assert.equal(surplusAfter({ sentAt: 4_000, polledAt: 3_900, health: "unknown" }), 0);
});

Deno.test("only a receiver whose source is the primary confirms a session", () => {
  const poll = { sentAt: 4_000, polledAt: 3_900 };
  assert.equal(surplusAfter({ ...poll, receivingFrom: "a:3306" }), 0);
  assert.equal(surplusAfter({ ...poll, receivingFrom: "c:3306" }), 1);
});

Deno.test("a poll after the start of the session shows that it is a clone's", () => {
  assert.equal(surplusAfter({ sentAt: 4_000, polledAt: 3_900 }), 1);
  assert.equal(surplusAfter({ sentAt: 4_000, polledAt: 1_100 }), 1);
  assert.equal(
    surplusAfter({ sentAt: 4_000, polledAt: 900 }, { sentAt: 5_000, polledAt: 4_900 }),
    1,
  );
});
