import assert from "node:assert/strict";
import { chooseDonor, type DonorCandidate, problemOf } from "./donor.ts";

type Status = NonNullable<DonorCandidate["status"]>;

function member(id: string, status: Partial<Status> | null): DonorCandidate {
  if (status === null) return { id, status };
  return {
    id,
    status: {
      role: "FOLLOWER",
      alive: true,
      replicates: true,
      secondsBehind: 0,
      backup: "NONE",
      mysql: { host: "h", port: 3306 },
      version: "8.0.36",
      executed: "",
      ...status,
    },
  };
}

function chosen(candidates: readonly DonorCandidate[], from: string | null = null): string {
  const choice = chooseDonor(candidates, { self: "me:1", from });
  return choice.kind === "donor" ? choice.donor.id : choice.problems.join("; ");
}

const leader = member("l:1", { role: "LEADER", replicates: false });

Deno.test("chooseDonor() selects the replica with the least lag", () => {
  assert.equal(chosen([leader, member("b:1", { secondsBehind: 9 }), member("c:1", {})]), "c:1");
});

Deno.test("chooseDonor() takes a delayed replica only on request", () => {
  const members = [leader, member("d:1", { delayed: true })];
  assert.deepEqual([chosen(members), chosen(members, "d:1")], ["l:1", "d:1"]);
});

Deno.test("chooseDonor() takes a suspect member only on request or as the last choice", () => {
  const suspect = member("s:1", { suspect: true });
  const members = [leader, suspect];
  assert.deepEqual([chosen(members), chosen(members, "s:1"), chosen([suspect])], [
    "l:1",
    "s:1",
    "s:1",
  ]);
});

Deno.test("chooseDonor() takes a member without TLS only on request or as the last choice", () => {
  const plain = member("p:1", { lacksTls: true });
  const members = [leader, plain];
  assert.deepEqual([chosen(members), chosen(members, "p:1"), chosen([plain])], [
    "l:1",
    "p:1",
    "p:1",
  ]);
});

Deno.test("chooseDonor() prefers a voter to an idle node with less lag", () => {
  const idle = member("i:1", { role: "IDLE" });
  assert.equal(chosen([idle, member("b:1", { secondsBehind: 9 })]), "b:1");
  assert.equal(chosen([idle, leader]), "i:1", "but an idle node rather than the leader");
});

Deno.test("chooseDonor() selects the primary only if no replica qualifies", () => {
  const broken = [
    member("a:1", { alive: false }),
    member("b:1", { role: "INVALID" }),
    member("c:1", { replicates: false }),
    member("d:1", { backup: "BACKUPING" }),
    member("e:1", { secondsBehind: 100_000 }),
    member("f:1", null),
    member("w:1", { role: "WITNESS" }),
  ];
  assert.equal(chosen([...broken, leader]), "l:1");
  const problems = chosen(broken);
  for (const id of ["a:1", "b:1", "c:1", "d:1", "e:1", "f:1", "w:1"]) {
    assert.match(problems, new RegExp(`${id} cannot be the donor: `));
  }
});

Deno.test("chooseDonor() checks a named donor and never substitutes another", () => {
  assert.equal(chosen([leader, member("b:1", {})], "l:1"), "l:1");
  assert.match(chosen([leader, member("b:1", { alive: false })], "b:1"), /is not responding/);
  assert.match(chosen([leader], "x:1"), /The donor x:1 is not responding/);
  assert.match(chosen([leader], "me:1"), /its own donor/);
  assert.match(chosen([]), /No donor is available/);
});

Deno.test("problemOf() accepts a busy donor only if it may be sending this copy", () => {
  const busy = member("b:1", { backup: "BACKUPING" });
  assert.match(
    problemOf(busy) ?? "",
    /b:1 cannot be the donor: it is busy \(backup state BACKUPING/,
  );
  assert.equal(problemOf(busy, { maySend: true }), null);
  const gone = member("b:1", { backup: "BACKUPING", alive: false });
  assert.match(problemOf(gone, { maySend: true }) ?? "", /its MySQL server is not responding/);
});

Deno.test("chooseDonor() skips a replica without contact to an existing leader", () => {
  const isolated = member("b:1", { hasNoLeader: true });
  assert.equal(chosen([leader, isolated]), "l:1");
  assert.match(chosen([leader, isolated], "b:1"), /no contact with the leader/);
  assert.equal(chosen([isolated]), "b:1");
});

Deno.test("chooseDonor() skips a member whose redo log has blocks without checksums", () => {
  const members = [leader, member("b:1", { uncheckedRedo: true })];
  assert.equal(chosen(members), "l:1");
  assert.match(chosen(members, "b:1"), /innodb_log_checksums = OFF/);
});
