/** Concurrent bootstraps by several nodes, using the real protocol. */
import assert from "node:assert/strict";
import { configOf } from "../../../../tests/fakes/raft_config.ts";
import type { Message } from "../../../../raft/model/message.ts";
import type { State } from "../../../../raft/model/state.ts";
import { start, step } from "../../../../raft/step.ts";
import { freshDurable, type NodeId } from "../../../../raft/model/types.ts";
import { addMembers } from "./formation.ts";
import type { AddOptions, AddResult } from "./add_request.ts";
import { nodeInfoOf, replicationOf } from "../../../../tests/fakes/node_info.ts";
import type { NodeInfo } from "../../../schemas/cluster.ts";
import { decodeEnvelope, encodeEnvelope } from "../../../schemas/raft.ts";

const silent = { failed: { kind: "timeout", message: "no answer" } } as const;
const ids = ["a:1", "b:1", "c:1", "d:1"];

/** Fresh nodes connected without delay. Time advances only while a node waits. */
class Nodes {
  readonly #states = new Map(ids.map((id) => [id, this.#fresh(id)]));
  #now = 100;
  #requests = 0;
  #uuids = 0;
  /** A node that does not answer. */
  away = "";

  state(id: string): State {
    const state = this.#states.get(id);
    assert.ok(state !== undefined, id);
    return state;
  }

  form(self: string, others: readonly string[]): Promise<AddResult> {
    return addMembers(this.#options(self), others);
  }

  /** Replays what a bootstrapping node had sent before its agent was killed. */
  promise(coordinator: string, members: readonly string[]): void {
    const bootstrap = {
      cluster: "uuid-0",
      coordinator: coordinator as NodeId,
      members: members as NodeId[],
    };
    for (const id of members) {
      this.#tell(coordinator, id, { kind: "bootstrapReserve", bootstrap });
    }
  }

  /** Only the bootstrapping node has stored the list. */
  store(coordinator: string, ids: readonly string[]): void {
    const members = ids.map((id) => ({ id: id as NodeId, member: id, kind: "voter" }) as const);
    const membership = { cluster: "uuid-0", epoch: 1, members };
    this.#tell(coordinator, coordinator, { kind: "bootstrapStore", membership, begun: false });
  }

  #tell(from: string, to: string, message: Message): void {
    const sender = from as NodeId;
    const receiver = to as NodeId;
    this.hears(to, { cluster: null, from: sender, member: from, to: receiver, message });
  }

  #options(self: string): AddOptions {
    return {
      self: self as NodeId,
      leader: () => "",
      nodeInfo: () => this.#introduce(self),
      deliverLocally: (envelope) => Promise.resolve(this.hears(self, envelope)),
      peers: {
        call: async (id, { method, params }) => {
          await Promise.resolve();
          if (id === this.away && method !== "node.introduce") return silent;
          if (method === "node.introduce") return { ok: this.#introduce(id) };
          if (method === "node.replication") return { ok: replicationOf(this.#introduce(id)) };
          if (method === "adoption.step") return { ok: {} };
          const decoded = decodeEnvelope(params);
          assert.ok(decoded.kind === "decoded");
          const message = this.hears(id, decoded.envelope);
          const { envelope: { from } } = decoded;
          return {
            ok: encodeEnvelope({
              cluster: null,
              from: id as NodeId,
              member: id,
              to: from,
              message,
            }),
          };
        },
      },
      checkNodes: () => Promise.resolve([]),
      newUuid: () => `uuid-${++this.#uuids}`,
      clock: { after: (ms, call) => this.#later(ms, call) },
      deadlineMs: 1_000,
      minimum: () => 1,
    };
  }

  /** A peer's response takes one millisecond. */
  #later(ms: number, call: () => void): () => void {
    let wanted = true;
    const pass = async () => {
      for (let turn = 0; turn < ms; turn++) await Promise.resolve();
      if (wanted) call();
    };
    void pass();
    return () => void (wanted = false);
  }

  hears(id: string, envelope: Parameters<typeof encodeEnvelope>[0]): Message {
    const request = ++this.#requests;
    const event = { kind: "received", at: ++this.#now, request, envelope } as const;
    const [state, effects] = step(configOf(id), this.state(id), event);
    this.#states.set(id, state);
    const reply = effects.find((effect) => effect.kind === "reply" && effect.request === request);
    assert.ok(reply?.kind === "reply");
    return reply.message;
  }

  #fresh(id: string): State {
    const config = configOf(id);
    const [state] = start(config, freshDurable(id), { at: 0, date: 0, seed: 7 });
    return step(config, state, { kind: "fenced", at: 10, op: 1 })[0];
  }

  #introduce(id: string): NodeInfo {
    const { membership, bootstrap: founding } = this.state(id).durable;
    return nodeInfoOf(id, {
      cluster: membership?.cluster ?? null,
      members: membership?.members.map((member) => member.id) ?? [],
      founding: founding !== null,
    });
  }
}

function clusters(nodes: Nodes, of: readonly string[]): readonly (string | null)[] {
  return of.map((id) => nodes.state(id).durable.membership?.cluster ?? null);
}

Deno.test("of three nodes that bootstrap the same cluster at once, one succeeds and the others find it done", async () => {
  const nodes = new Nodes();
  const three = ids.slice(0, 3);
  const formed = await Promise.all(three.map((id) => nodes.form(id, three)));
  assert.deepEqual(formed.map(({ kind }) => kind), ["done", "done", "done"]);
  const found = clusters(nodes, three);
  assert.ok(found[0] !== null);
  assert.equal(new Set(found).size, 1);
  for (const id of three) assert.equal(nodes.state(id).durable.bootstrap, null, id);
});

Deno.test("of two bootstraps with different lists at most one succeeds, and no other node stays reserved", async () => {
  const nodes = new Nodes();
  const formed = await Promise.all([
    nodes.form("a:1", ["b:1", "c:1"]),
    nodes.form("d:1", ["c:1"]),
  ]);
  const done = formed.filter(({ kind }) => kind === "done");
  assert.equal(done.length, 1, JSON.stringify(formed));
  const members = ids.filter((id) => nodes.state(id).durable.membership !== null);
  for (const id of ids) assert.equal(nodes.state(id).durable.bootstrap, null, id);
  assert.ok(members.length === 3 || members.length === 2);
});

Deno.test("an abandoned bootstrap is canceled in favour of another one", async () => {
  const nodes = new Nodes();
  nodes.promise("a:1", ["a:1", "b:1"]);
  const done = await nodes.form("c:1", ["b:1"]);
  assert.equal(done.kind, "done", JSON.stringify(done));
  assert.equal(nodes.state("a:1").durable.bootstrap, null);
});

Deno.test("a bootstrap whose initiator is unreachable is kept, and the error says where to finish it", async () => {
  const nodes = new Nodes();
  nodes.promise("a:1", ["a:1", "b:1"]);
  nodes.away = "a:1";
  const refused = await nodes.form("c:1", ["b:1"]);
  assert.ok(refused.kind === "refused");
  assert.match(
    refused.reason.join("; "),
    /b:1: .*reserved for a bootstrap started by a:1 .*on a:1/,
  );
  assert.equal(nodes.state("c:1").durable.bootstrap, null);
  nodes.away = "";
  assert.equal((await nodes.form("a:1", ids)).kind, "done");
});

Deno.test("a bootstrap that its initiator has stored is never canceled", async () => {
  const nodes = new Nodes();
  nodes.promise("a:1", ["a:1", "b:1"]);
  nodes.store("a:1", ["a:1", "b:1"]);
  assert.equal((await nodes.form("c:1", ["b:1"])).kind, "refused");
  assert.equal((await nodes.form("b:1", ["a:1"])).kind, "done");
});
