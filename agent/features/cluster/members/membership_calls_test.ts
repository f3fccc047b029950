import assert from "node:assert/strict";
import type { MemberChange } from "../../../../raft/model/event.ts";
import type { NodeId } from "../../../../raft/model/types.ts";
import { MembershipCalls, type MembershipOptions } from "./membership_calls.ts";
import type { NodeInfo } from "../../../schemas/cluster.ts";
import type { OperatorAnswer } from "../../../transport/rpc/requests.ts";
import type { RpcError } from "../../../schemas/rpc.ts";

const self = "10.0.0.1:8801" as NodeId;
const other = "10.0.0.2:8801";

Deno.test("a change waits for one that is in progress", async () => {
  const leader = new Leader([temporary, temporary, done]);
  const result = await leader.remove(other);
  assert.deepEqual(result, {
    sentences: [
      `${other} leaves: it stops acknowledging commits, then voting`,
      "Two voters are left",
    ],
  });
  assert.equal(leader.asked.length, 3);
});

Deno.test("a change that waited reports its final refusal", async () => {
  const leader = new Leader([temporary, { refused: "it is no member", temporary: false }]);
  await assert.rejects(leader.remove(other), (error: RpcError) => {
    assert.equal(error.message, `${other}: it is no member`);
    return true;
  });
});

Deno.test("a change waits no longer than its deadline", async () => {
  const leader = new Leader([], temporary);
  await assert.rejects(leader.remove(other), /the change of c is not finished/);
  assert.ok(leader.now >= deadlineMs && leader.now < 2 * deadlineMs, `waited ${leader.now} ms`);
});

Deno.test("a change whose leader steps down continues with the next one", async () => {
  const leader = new Leader([gaveUp, {
    refused: "not the leader",
    name: "not_leading",
    temporary: false,
  }]);
  await leader.remove(other);
  assert.equal(leader.asked.length, 3);
});

Deno.test("a change that the next leader has in its list already is done", async () => {
  const leader = new Leader([gaveUp]);
  leader.members = [self];
  await leader.remove(other);
  assert.equal(leader.asked.length, 1);
});

Deno.test("a change times out if no new leader is elected", async () => {
  const leader = new Leader([], gaveUp);
  await assert.rejects(leader.remove(other), /the leader gave up/);
  assert.ok(leader.now >= 2 * deadlineMs && leader.now < 3 * deadlineMs, `waited ${leader.now} ms`);
});

Deno.test("a node outside a cluster reports that, rather than a missing leader", async () => {
  const node = new Leader([]);
  node.leader = "";
  await assert.rejects(node.remove(other), /this node is not in a cluster.*cluster add/);
  node.member = true;
  await assert.rejects(node.remove(other), /there is no leader/);
});

Deno.test("a caller's longer deadline extends the steps, but not the search for a node", async () => {
  const node = new Leader([]);
  node.leader = other as NodeId;
  await assert.rejects(node.call("cluster.remove", other, 4), /silent/);
  await assert.rejects(node.call("cluster.add", other, 4));
  assert.deepEqual(node.deadlines, { "cluster.change": 40_000, "node.introduce": deadlineMs });
});

const deadlineMs = 5_000;
const done: OperatorAnswer = { refused: null, temporary: false };
const temporary: OperatorAnswer = { refused: "the change of c is not finished", temporary: true };

const gaveUp: OperatorAnswer = {
  refused: "the leader gave up: no quorum answered for 700 ms",
  name: "leader_resigned",
  temporary: false,
};

/** A leader whose Raft node gives these answers, and its clock jumps to the next timer. */
class Leader {
  now = 0;
  leader: NodeId | "" = self;
  member = false;
  members: readonly string[] = [self, other];
  readonly asked: MemberChange[] = [];
  readonly deadlines: Record<string, number> = {};
  readonly #answers: OperatorAnswer[];
  readonly #impact = "Two voters are left";
  readonly #always: OperatorAnswer;

  constructor(answers: readonly OperatorAnswer[], always: OperatorAnswer = done) {
    this.#answers = [...answers];
    this.#always = always;
  }

  remove(node: string): Promise<unknown> {
    return this.call("cluster.remove", node, 1);
  }

  call(name: string, node: string, timeScale: number): Promise<unknown> {
    const method = new MembershipCalls(this.#options()).methods()[name];
    assert.ok(method !== undefined);
    const context = { from: null, cluster: null, remote: "", signal: new AbortController().signal };
    return Promise.resolve(method({ nodes: [node] }, { ...context, timeScale }));
  }

  #options(): MembershipOptions {
    return {
      self,
      deadlineMs,
      minimum: () => 1,
      leader: () => this.leader,
      change: (change) => {
        this.asked.push(change);
        return Promise.resolve(this.#answers.shift() ?? this.#always);
      },
      clock: {
        now: () => this.now,
        after: (ms, call) => {
          this.now += ms;
          Promise.resolve().then(call);
          return () => {};
        },
      },
      peers: {
        call: (_id, { method }, { deadlineMs }) => {
          this.deadlines[method] = deadlineMs;
          return Promise.resolve({ failed: { kind: "timeout", message: "silent" } });
        },
      },
      nodeInfo: () => ({ members: this.members, idle: [] }) as unknown as NodeInfo,
      deliverLocally: () => Promise.reject(new Error("not asked for")),
      newUuid: () => "uuid",
      entryOf: () => undefined,
      describeImpact: () => [this.#impact],
      member: () => this.member,
      temporaryAccounts: null,
      source: { host: "10.0.0.1", port: 3306 },
    };
  }
}
