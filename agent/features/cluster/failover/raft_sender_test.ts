import assert from "node:assert/strict";
import type { Event } from "../../../../raft/model/event.ts";
import type { Message } from "../../../../raft/model/message.ts";
import type { NodeId } from "../../../../raft/model/types.ts";
import { settle } from "../../../../tests/fakes/clock.ts";
import { RaftSender, type RaftSenderOptions } from "./raft_sender.ts";
import { encodeEnvelope } from "../../../schemas/raft.ts";
import type { CallResult } from "../../../transport/rpc/calls.ts";

const b = "b:8801" as NodeId;
const resign: Message = { kind: "resign", term: 1 };
const takeover: Message = { kind: "takeover", term: 1 };
const timeout = { failed: { kind: "timeout", message: "it is silent" } } as const;

class Fixture {
  readonly logged: string[] = [];
  readonly posted: Event[] = [];
  answer: CallResult = timeout;
  /** The time that the peer takes to answer. */
  answerMs = 0;
  readonly #sender = new RaftSender({
    protocol: { id: "a:8801", requestMs: 100, electionMs: 1_000, transferMs: 5_000 },
    clock: { now: () => 1 },
    store: { current: { durable: { membership: null, member: "m" } } },
    peers: {
      call: (_to: string, _call: unknown, { deadlineMs }: { deadlineMs: number }) =>
        Promise.resolve(this.answerMs < deadlineMs ? this.answer : timeout),
    },
    log: { write: (_level: string, message: string) => void this.logged.push(message) },
    post: (event: Event) => void this.posted.push(event),
  } as unknown as RaftSenderOptions);

  async send(message: Message, answer: CallResult): Promise<void> {
    this.answer = answer;
    void this.#sender.send(b, message);
    await settle();
  }
}

const tooLarge = {
  failed: { kind: "decode", message: "Call has 9 bytes, the most is 8" },
} as const;
const good = {
  ok: encodeEnvelope({ cluster: null, from: b, member: "m", to: b, message: resign }),
};

Deno.test("a message that cannot be sent is logged once, until it gets through again", async () => {
  const fixture = new Fixture();
  for (let n = 0; n < 3; n++) await fixture.send(resign, tooLarge);
  assert.deepEqual(fixture.logged, [
    'Cannot send "resign" to b:8801: Call has 9 bytes, the most is 8',
  ]);
  await fixture.send(takeover, good);
  await fixture.send(resign, tooLarge);
  assert.equal(fixture.logged.length, 1, "another message that gets through changes nothing");
  await fixture.send(resign, good);
  await fixture.send(resign, tooLarge);
  assert.equal(fixture.logged.length, 2);
  assert.equal(fixture.posted.length, 2);
});

Deno.test("a different failure of the same peer is logged too, including an unreadable answer", async () => {
  const fixture = new Fixture();
  await fixture.send(resign, tooLarge);
  const params = { kind: "rpc", name: "invalidParams", message: "held is too long" } as const;
  await fixture.send(resign, { failed: params });
  await fixture.send(resign, { ok: { version: 99 } });
  await fixture.send(resign, { ok: { version: 99 } });
  assert.equal(fixture.logged.length, 3, fixture.logged.join("\n"));
});

Deno.test("an unreachable or busy peer is not logged", async () => {
  const fixture = new Fixture();
  for (const kind of ["timeout", "unreachable", "canceled", "refused"] as const) {
    await fixture.send(resign, { failed: { kind, message: "nobody answers" } });
  }
  const busy = { kind: "rpc", name: "busy", message: "too many calls" } as const;
  await fixture.send(resign, { failed: busy });
  assert.deepEqual(fixture.logged, []);
  assert.deepEqual(fixture.posted.map(({ kind }) => kind), ["peerGone"]);
});

Deno.test("the reply to a takeover request arrives after a long drain", async () => {
  const fixture = new Fixture();
  fixture.answerMs = 9_000;
  await fixture.send(takeover, good);
  assert.deepEqual(fixture.posted.map(({ kind }) => kind), ["received"]);
});
