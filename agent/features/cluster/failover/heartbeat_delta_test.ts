import assert from "node:assert/strict";
import fc from "fast-check";
import { formatLine, parse } from "../../../../mysql/gtid.ts";
import type { Message } from "../../../../raft/model/message.ts";
import type { NodeId } from "../../../../raft/model/types.ts";
import { abbreviate, BaselineCache, expand, offer } from "./heartbeat_delta.ts";
import { RaftSender, type RaftSenderOptions } from "./raft_sender.ts";

const uuid = (n: number) => `${n.toString(16).padStart(8, "0")}-0000-4000-8000-000000000000`;
const history = (uuids: number) => Array.from({ length: uuids }, (_, n) => `${uuid(n)}:1-5`).join();

Deno.test("any set is restored exactly from its difference", () => {
  const baseline = new BaselineCache().use(history(100));
  assert.ok(baseline !== null);
  const part = fc.tuple(fc.nat(120), fc.constantFrom("1-5", "1-4", "2:7-9", "1-5:tag:3"));
  fc.assert(fc.property(fc.nat(100), fc.array(part), (kept, parts) => {
    const changed = parts.map(([n, numbers]) => `${uuid(n)}:${numbers}`);
    const message = { held: formatLine(parse([history(kept), ...changed].join())), term: 1 };
    const sent = JSON.parse(JSON.stringify(abbreviate({ message }, baseline)));
    assert.deepEqual(expand(sent, baseline), offer({ message }, baseline));
  }));
});

Deno.test("heartbeats are small after the first, also after a restart of the follower", async () => {
  const position = history(5_000);
  const sent: string[] = [];
  let follower = new BaselineCache();
  const call = (_to: string, { params }: { readonly params: unknown }) => {
    sent.push(JSON.stringify(params).length < 500 ? "small" : "full");
    const baseline = follower.of(params);
    if (!JSON.stringify(expand(params, baseline)).includes(position)) {
      return Promise.resolve({ failed: { kind: "rpc", name: "invalidParams", message: "" } });
    }
    return Promise.resolve({ ok: baseline === null ? {} : offer({}, baseline) });
  };
  const sender = new RaftSender({
    protocol: { id: "a:8801", requestMs: 100 },
    store: { current: { durable: { membership: null, member: "m" } } },
    peers: { call },
    reads: { attachment: () => ({}) },
    log: { write() {} },
  } as unknown as RaftSenderOptions);
  async function twoHeartbeats(): Promise<readonly string[]> {
    const heartbeat = { kind: "heartbeat", base: { position, origin: "" } } as Message;
    for (let n = 0; n < 2; n++) await sender.send("b:8801" as NodeId, heartbeat);
    return sent.splice(0);
  }
  assert.deepEqual(await twoHeartbeats(), ["full", "small"]);
  follower = new BaselineCache();
  assert.deepEqual(await twoHeartbeats(), ["small", "full", "small"]);
});
