import assert from "node:assert/strict";
import { formatLine, type GtidSet } from "../../../../mysql/gtid.ts";
import { type Access, freshDurable } from "../../../../raft/model/types.ts";
import { FakeClock } from "../../../../tests/fakes/clock.ts";
import { clusterUpstream, gtids } from "../../../../tests/fakes/standby.ts";
import { plus } from "../../../schemas/errant_record.ts";
import type { SiteContext } from "./context.ts";
import { demoteSite, prepareDemotion } from "./demote.ts";

/** The primary of the old site. `changes` holds what it has committed, and the requested record. */
function oldSite(record: Partial<Access> = {}) {
  const changes: { executed?: string; record?: Partial<Access>; conditions?: object } = {};
  const durable = {
    ...freshDurable("member"),
    membership: { cluster: "east", members: [], access: { version: "v1", ...record } },
  };
  const state = { role: "leader", stage: "leading", durable };
  const site = {
    access: { set: (record: Access) => changes.record = record },
    standby: {
      createAccount() {},
      follow: (upstream: object, conditions: object) =>
        Object.assign(changes, { record: { upstream }, conditions }),
    },
  };
  const errant = {
    gtids: () => ({ executed: changes.executed ?? "" }),
    commitEmpty: (set: GtidSet) => changes.executed = plus(changes.executed ?? "", formatLine(set)),
  };
  const clock = new FakeClock();
  const context = {
    seed: 1,
    clock,
    store: { current: { durable } },
    administration: { errant },
    node: () => ({ state, site }),
  } as unknown as SiteContext;
  return { context, clock, changes };
}

function request(short: string) {
  const skip = gtids(short);
  return {
    cluster: "west",
    skip,
    follow: { ...clusterUpstream, addresses: ["west:8801"], password: "", site: "", skip },
  };
}

Deno.test("a late demotion keeps the deadline of its preparation", async () => {
  const { context, clock, changes } = oldSite();
  const { left, ticket } = await prepareDemotion(context, request("b:1-5000"));
  assert.deepEqual([left, changes.record], [0, undefined]);
  clock.freeze(60_000);
  await demoteSite(context, { ...request("b:1-5000"), ticket });
  assert.equal(changes.record?.upstream?.cluster, "west");
  assert.deepEqual(changes.conditions, { expected: "v1", until: ticket.until });
});

Deno.test("the ticket of an earlier process changes nothing", async () => {
  const { context, changes } = oldSite();
  const ticket = { process: 2, until: Infinity };
  await assert.rejects(demoteSite(context, { ...request("b:1"), ticket }), /restarted/);
  assert.deepEqual({ ...changes }, {});
});

Deno.test("a site cannot give away the writes that a third site has", async () => {
  for (const record of [{ upstream: clusterUpstream }, { replacedBy: "north" }]) {
    const { context, changes } = oldSite(record);
    await assert.rejects(prepareDemotion(context, request("b:1")), /another source/);
    await assert.rejects(demoteSite(context, request("b:1")), /another source/);
    assert.deepEqual(changes, {});
  }
});

Deno.test("after a forced promotion, the old site is read-only and does not follow", async () => {
  const { context, changes } = oldSite();
  await demoteSite(context, { cluster: "west", follow: null });
  const { reason: _, ...record } = changes.record ?? {};
  assert.deepEqual(record, { readOnly: true, replacedBy: "west" });
});
