import assert from "node:assert/strict";
import type { NodeId } from "../../raft/types.ts";
import { addMembers, joinIdle } from "./formation.ts";
import type { FormationOptions, NodeInfo } from "./node_info.ts";

const uuid = "aaaaaaaa-0000-4000-8000-000000000001";

function introduction(id: string, change: Partial<NodeInfo> = {}): NodeInfo {
  return {
    id,
    member: id,
    cluster: null,
    members: [],
    idle: [],
    superIdle: false,
    takesNoWrites: false,
    founding: false,
    witness: false,
    held: "",
    purged: "",
    problems: [],
    starting: false,
    ...change,
  };
}

/** This node is the first; the others introduce themselves when they are asked. */
function options(
  [self, ...others]: readonly NodeInfo[],
  leader?: NodeInfo,
): FormationOptions {
  assert.ok(self !== undefined);
  return {
    self: self.id as NodeId,
    leader: () => leader?.id ?? "",
    introduce: () => self,
    peers: {
      call: (id) => Promise.resolve({ ok: others.find((node) => node.id === id) }),
    },
    own: () => Promise.reject(new Error("nobody founds anything here")),
    prove: () => Promise.resolve([]),
    newUuid: () => "c",
    clock: { after: () => () => {} },
    deadlineMs: 1_000,
  };
}

const lacks = new RegExp(
  `b:1 lacks ${uuid}:1-5, which the binary logs of a:1 have no more: .*"xenon mysql rebuildme"`,
);

Deno.test("a copy that is older than the binary logs is refused before it joins", async () => {
  const member = { cluster: "c", members: ["a:1"], held: `${uuid}:1-9`, purged: `${uuid}:1-5` };
  const self = introduction("a:1", member);
  const formed = await addMembers(options([self, introduction("b:1")]), ["b:1"]);
  assert.ok(formed.kind === "refused");
  assert.match(formed.because.join(), lacks);
  const copied = introduction("b:1", { held: `${uuid}:1-7`, purged: `${uuid}:1-7` });
  assert.equal((await addMembers(options([self, copied]), ["b:1"])).kind, "join");
});

Deno.test("a member that the leader's list has no more is added again, whatever this node knows", async () => {
  const self = introduction("a:1", { cluster: "c", members: ["a:1", "b:1", "l:1"] });
  const leader = introduction("l:1", { cluster: "c", members: ["a:1", "l:1"] });
  const removed = introduction("b:1", { cluster: "c" });
  const formed = await addMembers(options([self, removed, leader], leader), ["b:1"]);
  assert.deepEqual(formed, { kind: "join", strangers: [removed] });
  assert.equal((await addMembers(options([self, removed]), ["b:1"])).kind, "done");
});

const witness = (id: string) => introduction(id, { witness: true });

Deno.test("a witness joins two servers, also with the second one, and no single one", async () => {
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
    return formed.kind === "refused" ? formed.because.join() : formed.kind;
  };
  const [a, b, w] = [introduction("a:1"), introduction("b:1"), witness("w:1")];
  assert.equal(await joins([a, b], w), "join");
  assert.equal(await joins([a], b, w), "join");
  assert.equal(await joins([a, b, w], witness("x:1")), "join");
  assert.match(await joins([a], w), /w:1 is a witness.*add the second server first/);
  assert.match(await joins([a, w], witness("x:1")), /add the second server first/);
  assert.equal(await joins([a, b], w, witness("x:1")), "only one witness is allowed");
});

Deno.test("a witness is refused as an idle node", async () => {
  const self = introduction("a:1", { cluster: "c", members: ["a:1", "b:1"] });
  const formed = await joinIdle(options([self, introduction("b:1"), witness("w:1")]), ["w:1"]);
  assert.ok(formed.kind === "refused");
  assert.match(formed.because.join(), /no MySQL that could replicate/);
});

Deno.test("a founding is refused where one copy could never catch up with the first leader's", async () => {
  const self = introduction("a:1", { held: `${uuid}:1-9`, purged: `${uuid}:1-5` });
  const formed = await addMembers(options([self, introduction("b:1")]), ["b:1"]);
  assert.ok(formed.kind === "refused");
  assert.match(formed.because.join(), lacks);
});

Deno.test("a node whose agent has just started is asked again until it has seen its server", async () => {
  const self = introduction("a:1", { cluster: "c", members: ["a:1"] });
  const unseen = { starting: true, problems: ["its MySQL is unknown"] };
  const answers = [introduction("b:1", unseen), introduction("b:1", unseen), introduction("b:1")];
  const waits: number[] = [];
  const asked: FormationOptions = {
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

Deno.test("a node that never sees its server is refused with what it says", async () => {
  const self = introduction("a:1", { cluster: "c", members: ["a:1"] });
  const unseen = introduction("b:1", { starting: true, problems: ["its MySQL is unknown"] });
  const asked: FormationOptions = {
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
    because: ["b:1: its MySQL is unknown"],
  });
});

Deno.test("a cluster of one is founded by somebody who says so, and by no slip", async () => {
  const slip = await addMembers(options([introduction("a:1")]), ["a:1"]);
  assert.ok(slip.kind === "refused");
  assert.match(slip.because.join(), /a:1 is this node.*name one of its members.*--alone/);
  const both = await addMembers(options([introduction("a:1"), introduction("b:1")]), ["b:1"], {
    alone: true,
  });
  assert.ok(both.kind === "refused");
  assert.match(both.because.join(), /--alone founds a cluster of a:1 only/);
});

Deno.test("cluster add of a member, said on a new node, joins the cluster of that member", async () => {
  const calls: unknown[] = [];
  const member = introduction("b:1", { cluster: "c", members: ["b:1"] });
  const asked: FormationOptions = {
    ...options([introduction("a:1"), member]),
    peers: {
      call: (id, { method, params }) => {
        if (method === "node.introduce") return Promise.resolve({ ok: member });
        calls.push([id, method, params]);
        return Promise.resolve({ ok: { sentences: ["a:1 joined"] } });
      },
    },
  };
  const formed = await addMembers(asked, ["b:1"]);
  assert.deepEqual(calls, [["b:1", "cluster.add", { nodes: ["a:1"] }]]);
  assert.deepEqual(formed, {
    kind: "done",
    report: [],
    sentences: ["b:1 belongs to cluster c: this node joins that one", "a:1 joined"],
  });
});

Deno.test("nothing is founded or joined that was not proven, and who uses old settings is named", async () => {
  const config = { vip: "", heartbeatMs: 1, electionMs: 2, listensLocally: "", outdated: true };
  const corrected = introduction("b:1", { config });
  const prove = () => Promise.resolve(["b:1 cannot log in at the MySQL of a:1"]);
  for (const cluster of [{}, { cluster: "c", members: ["a:1"] }]) {
    const asked = { ...options([introduction("a:1", cluster), corrected]), prove };
    const formed = await addMembers(asked, ["b:1"]);
    assert.ok(formed.kind === "refused");
    assert.equal(formed.because[0], "b:1 cannot log in at the MySQL of a:1");
    assert.match(formed.because[1] ?? "", /^b:1 does not use all .*xenon config reload/);
  }
});

Deno.test("a name that nobody answers at may be local to its own host, and an address is not", async () => {
  const because = "Node refused the connection: no agent runs there";
  const refusals = await Promise.all(["db2:8801", "10.0.0.2:8801"].map(async (id) => {
    const call = () => Promise.resolve({ failed: { kind: "refused", because } });
    const formed = await addMembers({ ...options([introduction("a:1")]), peers: { call } }, [id]);
    return formed.kind === "refused" ? formed.because.join() : "";
  }));
  assert.match(refusals[0] ?? "", /no agent runs there; .*\/etc\/hosts .* db2 is 127\.0\.1\.1/);
  assert.equal(refusals[1], `10.0.0.2:8801 does not take part: ${because}`);
});

Deno.test("a cluster in which no node would take writes is not founded", async () => {
  const closed = ["a:1", "b:1"].map((id) => introduction(id, { takesNoWrites: true }));
  const witness = introduction("w:1", { witness: true });
  const formed = await addMembers(options([...closed, witness]), ["b:1", "w:1"]);
  assert.ok(formed.kind === "refused");
  assert.match(
    formed.because.join(),
    /^none of them would take writes: set \[raft\] priority above 0/,
  );
});
