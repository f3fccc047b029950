import assert from "node:assert/strict";
import type { NodeId } from "../../../../raft/model/types.ts";
import { addMembers } from "./formation.ts";
import { joinIdle } from "./admission.ts";
import type { AddOptions } from "./add_request.ts";
import type { NodeInfo } from "../../../schemas/cluster.ts";
import { nodeInfoOf, replicationOf } from "../../../../tests/fakes/node_info.ts";

const uuid = "aaaaaaaa-0000-4000-8000-000000000001";

/** The first node is the local one; the others answer with their node info. */
function options(
  [self, ...others]: readonly NodeInfo[],
  leader?: NodeInfo,
): AddOptions {
  assert.ok(self !== undefined);
  return {
    self: self.id as NodeId,
    leader: () => leader?.id ?? "",
    nodeInfo: () => self,
    peers: {
      call(id, { method }) {
        const node = [self, ...others].find((node) => node.id === id);
        return Promise.resolve({
          ok: node && method === "node.replication" ? replicationOf(node) : node,
        });
      },
    },
    deliverLocally: () => Promise.reject(new Error("no bootstrap is expected")),
    checkNodes: () => Promise.resolve([]),
    newUuid: () => "c",
    clock: { after: () => () => {} },
    deadlineMs: 1_000,
    minimum: () => 1,
  };
}

const lacks = new RegExp(`b:1 lacks ${uuid}:1-5, which .*a:1 .*"xenon mysql rebuildme`);

Deno.test("a node that lacks purged transactions is refused before it joins", async () => {
  const member = { cluster: "c", members: ["a:1"], held: `${uuid}:1-9`, purged: `${uuid}:1-5` };
  const self = nodeInfoOf("a:1", member);
  const formed = await addMembers(options([self, nodeInfoOf("b:1")]), ["b:1"]);
  assert.ok(formed.kind === "refused");
  assert.match(formed.reason.join(), lacks);
  const copied = nodeInfoOf("b:1", { held: `${uuid}:1-7`, purged: `${uuid}:1-7` });
  assert.equal((await addMembers(options([self, copied]), ["b:1"])).kind, "join");
});

Deno.test("a copy is not called errant while the primary's server is down", async () => {
  const self = nodeInfoOf("a:1", { cluster: "c", members: ["a:1"] });
  const copied = nodeInfoOf("b:1", { held: `${uuid}:1-7` });
  const formed = await addMembers(options([self, copied]), ["b:1"]);
  assert.ok(formed.kind === "refused");
  assert.match(formed.reason.join(), /no running primary/);
});

Deno.test("a removed member is added again, even if the local list still has it", async () => {
  const self = nodeInfoOf("a:1", { cluster: "c", members: ["a:1", "b:1", "l:1"] });
  const leader = nodeInfoOf("l:1", { cluster: "c", members: ["a:1", "l:1"] });
  const removed = nodeInfoOf("b:1", { cluster: "c" });
  const formed = await addMembers(options([self, removed, leader], leader), ["b:1"]);
  assert.deepEqual(formed, { kind: "join", newNodes: [removed] });
  assert.equal((await addMembers(options([self, removed]), ["b:1"])).kind, "done");
});

const witness = (id: string) => nodeInfoOf(id, { witness: true });

Deno.test("a witness can join two servers, or together with the second, but not one", async () => {
  const joins = async (members: readonly NodeInfo[], ...others: readonly NodeInfo[]) => {
    const [self = witness("none"), ...rest] = members.map((node) => ({
      ...node,
      cluster: "c",
      members: members.map(({ id }) => id),
    }));
    const formed = await addMembers(
      options([self, ...rest, ...others]),
      others.map(({ id }) => id),
    );
    return formed.kind === "refused" ? formed.reason.join() : formed.kind;
  };
  const a = nodeInfoOf("a:1");
  const b = nodeInfoOf("b:1");
  const w = witness("w:1");
  assert.equal(await joins([a, b], w), "join");
  assert.equal(await joins([a], b, w), "join");
  assert.equal(await joins([a, b, w], witness("x:1")), "join");
  assert.match(await joins([a], w), /w:1 is a witness.*add the second server first/);
  assert.match(await joins([a, w], witness("x:1")), /add the second server first/);
  assert.equal(await joins([a, b], w, witness("x:1")), "only one witness is allowed");
});

Deno.test("a witness is refused as an idle node", async () => {
  const self = nodeInfoOf("a:1", { cluster: "c", members: ["a:1", "b:1"] });
  const formed = await joinIdle(options([self, nodeInfoOf("b:1"), witness("w:1")]), ["w:1"]);
  assert.ok(formed.kind === "refused");
  assert.match(formed.reason.join(), /no MySQL that could replicate/);
});

Deno.test("a bootstrap is refused if one node could never catch up", async () => {
  const self = nodeInfoOf("a:1", { held: `${uuid}:1-9`, purged: `${uuid}:1-5` });
  const formed = await addMembers(options([self, nodeInfoOf("b:1")]), ["b:1"]);
  assert.ok(formed.kind === "refused");
  assert.match(formed.reason.join(), lacks);
});

Deno.test("a node whose agent has just started is asked again until it has polled MySQL", async () => {
  const self = nodeInfoOf("a:1", { cluster: "c", members: ["a:1"] });
  const unseen = { starting: true, problems: ["its MySQL is unknown"] };
  const answers = [nodeInfoOf("b:1", unseen), nodeInfoOf("b:1", unseen), nodeInfoOf("b:1")];
  const waits: number[] = [];
  const asked: AddOptions = {
    ...options([self]),
    peers: { call: () => Promise.resolve({ ok: answers.shift() }) },
    clock: {
      after: (ms, call) => {
        waits.push(ms);
        Promise.resolve().then(call);
        return () => {};
      },
    },
  };
  const formed = await addMembers(asked, ["b:1"]);
  assert.equal(formed.kind, "join");
  assert.deepEqual(waits, [100, 100]);
});

Deno.test("a node that cannot poll MySQL is refused with its reason", async () => {
  const self = nodeInfoOf("a:1", { cluster: "c", members: ["a:1"] });
  const unseen = nodeInfoOf("b:1", { starting: true, problems: ["its MySQL is unknown"] });
  const asked: AddOptions = {
    ...options([self, unseen]),
    clock: {
      after: (_, call) => {
        Promise.resolve().then(call);
        return () => {};
      },
    },
  };
  assert.deepEqual(await addMembers(asked, ["b:1"]), {
    kind: "refused",
    reason: [
      "b:1: its MySQL is unknown; if that host has no data yet, rebuild it first with " +
      '"xenon mysql rebuildme"',
    ],
  });
});

Deno.test("a single-node cluster needs --alone", async () => {
  const slip = await addMembers(options([nodeInfoOf("a:1")]), ["a:1"]);
  assert.ok(slip.kind === "refused");
  assert.match(slip.reason.join(), /a:1 is this node.*name one of its members.*--alone/);
  const both = await addMembers(options([nodeInfoOf("a:1"), nodeInfoOf("b:1")]), ["b:1"], {
    alone: true,
  });
  assert.ok(both.kind === "refused");
  assert.match(both.reason.join(), /--alone bootstraps a cluster of a:1 only/);
});

Deno.test("cluster add of a member, run on a new node, joins the cluster of that member", async () => {
  const calls: unknown[] = [];
  const member = nodeInfoOf("b:1", { cluster: "c", members: ["b:1"] });
  const asked: AddOptions = {
    ...options([nodeInfoOf("a:1"), member]),
    peers: {
      call: (id, { method, params }) => {
        if (method === "node.introduce") return Promise.resolve({ ok: member });
        calls.push([id, method, params]);
        return Promise.resolve({ ok: { sentences: ["a:1 joined"] } });
      },
    },
  };
  const formed = await addMembers(asked, ["b:1"]);
  assert.deepEqual(calls, [["b:1", "cluster.add", { nodes: ["a:1"], run: true }]]);
  assert.deepEqual(formed, {
    kind: "done",
    report: [],
    messages: ["b:1 belongs to cluster c: this node joins it", "a:1 joined"],
  });
});

Deno.test("a failed preflight blocks a bootstrap or join, and names nodes that need a reload", async () => {
  const config = { ...nodeInfoOf("b:1").config, outdated: true };
  const corrected = nodeInfoOf("b:1", { config });
  const checkNodes = () => Promise.resolve(["b:1 cannot log in to MySQL on a:1"]);
  for (const cluster of [{}, { cluster: "c", members: ["a:1"] }]) {
    const asked = { ...options([nodeInfoOf("a:1", cluster), corrected]), checkNodes };
    const formed = await addMembers(asked, ["b:1"]);
    assert.ok(formed.kind === "refused");
    assert.equal(formed.reason[0], "b:1 cannot log in to MySQL on a:1");
    assert.match(formed.reason[1] ?? "", /^b:1 has configuration changes .*xenon config reload/);
  }
});

Deno.test("a refused connection suggests /etc/hosts for a host name, but not for an address", async () => {
  const reason = "Node refused the connection: no agent runs there";
  const refusals = await Promise.all(["db2:8801", "10.0.0.2:8801"].map(async (id) => {
    const call = () => Promise.resolve({ failed: { kind: "refused", message: reason } } as const);
    const formed = await addMembers({ ...options([nodeInfoOf("a:1")]), peers: { call } }, [id]);
    return formed.kind === "refused" ? formed.reason.join() : "";
  }));
  assert.match(refusals[0] ?? "", /no agent runs there; .*\/etc\/hosts .* db2 to 127\.0\.1\.1/);
  assert.equal(refusals[1], `10.0.0.2:8801 is unavailable: ${reason}`);
});

Deno.test("a cluster in which no node would accept writes is not bootstrapped", async () => {
  const closed = ["a:1", "b:1"].map((id) => nodeInfoOf(id, { takesNoWrites: true }));
  const witness = nodeInfoOf("w:1", { witness: true });
  const formed = await addMembers(options([...closed, witness]), ["b:1", "w:1"]);
  assert.ok(formed.kind === "refused");
  assert.match(
    formed.reason.join(),
    /^no node would accept writes: set \[raft\] priority above 0/,
  );
});
