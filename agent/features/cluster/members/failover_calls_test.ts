/** `cluster failover` on the target's agent, with reachable and unreachable members. */
import assert from "node:assert/strict";
import * as v from "valibot";
import type { InventoryReply, Message } from "../../../../raft/model/message.ts";
import type { ServerFacts } from "../../../../mysql/facts/facts.ts";
import { followerWith } from "../../../../tests/fakes/mysql_server.ts";
import type { Config, Membership, NodeId, Position } from "../../../../raft/model/types.ts";
import type { CallResult } from "../../../transport/rpc/calls.ts";
import { gtidPositions } from "../../../schemas/positions.ts";
import { decodeEnvelope, encodeEnvelope } from "../../../schemas/raft.ts";
import { FakeClock } from "../../../../tests/fakes/clock.ts";
import { memberState } from "../../../../tests/fakes/context.ts";
import type { Database } from "../../../ports.ts";
import { FailoverCalls } from "./failover_calls.ts";
import { failoverInventorySchema } from "../../../schemas/cluster.ts";
import { UNSEEN_SERVER } from "../../../../raft/model/server_view.ts";

const a = "a:1";
const b = "b:1";
const c = "c:1";
const d = "d:1";
const e = "e:1";
const cluster = "cccccccc-cccc-cccc-cccc-cccccccccccc";
const origin = "11111111-1111-1111-1111-111111111111";
const membership = {
  cluster,
  epoch: 1,
  members: [a, b, c, d, e].map((id) => ({ id, member: `member-${id}`, kind: "voter" })),
} as unknown as Membership;

const silent: CallResult = { failed: { kind: "timeout", message: "no answer" } };

function inventory(changes: Partial<InventoryReply> = {}): InventoryReply {
  return {
    kind: "inventoryReply",
    term: 5,
    membership,
    leader: null,
    leaderSilentMs: 60_000,
    lastLeader: { term: 5, id: a as NodeId },
    checked: [],
    position: `${origin}:1-9` as Position,
    promised: "" as Position,
    uncertain: false,
    ready: true,
    votes: true,
    ineligible: null,
    ...changes,
  };
}

/** The agent of `c`, the failover target. */
class Named {
  /** The nodes that were sent the new list, in order. */
  readonly stored: string[] = [];
  stood = 0;
  own = inventory();
  facts: ServerFacts | null = null;
  logged: [NodeId, Position][] = [];
  gaveUp = false;
  readonly #peers: Readonly<Record<string, CallResult | InventoryReply>>;

  constructor(peers: Readonly<Record<string, CallResult | InventoryReply>>) {
    this.#peers = peers;
  }

  async call(method: string, params: unknown = {}): Promise<unknown> {
    const calls = new FailoverCalls({
      facts: () => this.facts,
      clock: new FakeClock(),
      state: () => ({ ...memberState(), server: UNSEEN_SERVER }),
      database: { giveUpRelayLog: () => this.gaveUp = true } as unknown as Database,
      protocol: { id: c, positions: gtidPositions } as unknown as Config,
      store: { current: { durable: { membership, member: `member-${c}` } } } as never,
      peers: { call: (to, { params }) => Promise.resolve(this.#peer(to, params)) },
      log: { write: () => {} } as never,
      exchanges: {
        ask: ({ message }) => Promise.resolve(this.#answer(c, message, this.own)),
        operator: () => {
          this.stood++;
          return Promise.resolve({ refused: null, temporary: false });
        },
      },
    });
    for (const entry of this.logged) calls.logged.set(...entry);
    const found = calls.methods()[method];
    assert.ok(found !== undefined);
    const context = { from: null, cluster: null, remote: "", signal: new AbortController().signal };
    return await found(params, context);
  }

  #peer(to: string, params: unknown): CallResult {
    const decoded = decodeEnvelope(params);
    assert.ok(decoded.kind === "decoded");
    const { message, ...envelope } = decoded.envelope;
    const known = this.#peers[to] ?? silent;
    if (!("kind" in known)) return known;
    const back = { ...envelope, from: to as NodeId, message: this.#answer(to, message, known) };
    return { ok: encodeEnvelope(back) };
  }

  #answer(id: string, message: Message, reply: InventoryReply): Message {
    if (message.kind === "inventory") return reply;
    this.stored.push(id);
    const told = { refused: null, position: "" as Position, member: id, membership: null };
    return { kind: "verdict", ...told, bootstrap: null };
  }
}

Deno.test("the survey reports the unreachable members, the last leader and the new quorum", async () => {
  const told = v.parse(
    failoverInventorySchema,
    await new Named({ [d]: inventory() }).call("cluster.survey"),
  );
  assert.ok(told !== null);
  assert.deepEqual(told.silent.map(({ id }) => id), [a, b, e]);
  assert.deepEqual([told.refused, told.electable, told.lastLeader], [null, [], { id: a, term: 5 }]);
  assert.deepEqual(told.next, { members: [c, d], n: 2, q: 2, k: 1 });
});

Deno.test("the new list is stored here first, then by the others, before the election", async () => {
  const named = new Named({ [d]: inventory() });
  await named.call("cluster.failover", { without: [a, b, e] });
  assert.deepEqual([named.stored, named.stood], [[c, d], 1]);
});

Deno.test("nothing is stored if the operator confirmed other evictions", async () => {
  const named = new Named({ [d]: inventory() });
  await assert.rejects(
    named.call("cluster.failover", { without: [a, b, d, e] }),
    /the reachability of d:1 has changed/,
  );
  const led = new Named({ [d]: inventory({ leader: a as NodeId }) });
  await assert.rejects(led.call("cluster.failover", { without: [a, b, e] }), /a:1 is the leader/);
  assert.deepEqual([...named.stored, ...led.stored], []);
});

Deno.test("an agent that answers with an error is not evicted", async () => {
  const busy = { failed: { kind: "rpc", name: "busy", message: "too many calls" } } as CallResult;
  const named = new Named({ [d]: busy });
  await assert.rejects(
    named.call("cluster.survey"),
    /d:1 is reachable but cannot take part: too many calls/,
  );
});

Deno.test("the loss includes what a stopped server has promised, and what its logs showed", async () => {
  const down = {
    ready: false,
    votes: false,
    ineligible: "down",
    ineligibleName: "server_unavailable",
  };
  const named = new Named({ [d]: inventory({ ...down, promised: `${origin}:1-10` as Position }) });
  const lost = async () =>
    v.parse(failoverInventorySchema, await named.call("cluster.survey")).lost;
  assert.equal(await lost(), `${origin}:10`);
  named.logged = [[d as NodeId, `${origin}:1-12` as Position]];
  assert.equal(await lost(), `${origin}:10-12`);
});

Deno.test("a relay log is given up only after a permanent error, and as far as confirmed", async () => {
  const named = new Named({});
  named.own = inventory({ ineligible: "the applier stopped", ineligibleName: "applier_failed" });
  const force = (applierErrorNumber: number, lost: string) => {
    const replication = { applier: "stopped", applierErrorNumber, applierError: "failed" } as const;
    named.facts = followerWith({
      executed: `${origin}:1-7`,
      received: `${origin}:1-9`,
      replication,
    });
    return named.call("cluster.failover", { without: [a, b, d, e], lost });
  };
  await assert.rejects(force(1205, `${origin}:8-9`), /cannot become the primary/);
  for (const lost of ["", `${origin}:8`]) await assert.rejects(force(1032, lost), /not confirmed/);
  assert.deepEqual([named.gaveUp, named.stored], [false, []]);
  await force(1032, `${origin}:8-9`);
  assert.deepEqual([named.gaveUp, named.stored], [true, [c]]);
});
