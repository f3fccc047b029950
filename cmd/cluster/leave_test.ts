import assert from "node:assert/strict";
import type { CallResult } from "../../agent/transport/rpc/calls.ts";
import { contextOf, runLine } from "../../tests/fakes/commands.ts";
import { nodeInfoOf } from "../../tests/fakes/node_info.ts";
import type { Cluster, Services, StoppedAgentState } from "../ports.ts";

const self = "10.0.0.1:8801";
const other = "10.0.0.2:8801";
const silent: CallResult = { failed: { kind: "unreachable", message: "nobody there" } };

const info = nodeInfoOf(other);

interface Place {
  readonly members: readonly string[];
  /** The other member's response. */
  readonly answer?: CallResult;
  /** The reply to the confirmation prompt; null without a terminal. */
  readonly typed?: string | null;
}

async function leave(
  { members, answer = silent, typed = null }: Place,
  { yes = true, force = false },
) {
  const done: string[] = [];
  const state: StoppedAgentState = {
    cluster: "c",
    members,
    forget: () => {
      done.push("forgotten");
      return Promise.resolve("/meta/state.json.left");
    },
    readdress: () => Promise.reject(new Error("not asked for")),
    [Symbol.dispose]: () => void done.push("free"),
  };
  const cluster: Cluster = { local: self, call: () => Promise.resolve(answer) };
  const context = contextOf(cluster);
  const services = {
    ...context.services,
    openStoppedState: () => Promise.resolve(state),
    openSetup: () =>
      Promise.resolve({ interactive: typed !== null, ask: () => Promise.resolve(typed) }),
  } as unknown as Services;
  const line = `cluster leave${yes ? " --yes" : ""}${force ? " --force" : ""}`;
  const { code, stdout, stderr } = await runLine(line, { ...context, services });
  return { told: code === 0 ? stdout : stderr, done: done.join() };
}

Deno.test("the only member leaves its cluster and is shown the next step", async () => {
  const { told, done } = await leave({ members: [self] }, {});
  assert.match(told, /^10\.0\.0\.1:8801 left cluster c \(no other members\)/);
  assert.match(told, /MySQL was not changed.*cluster add 10\.0\.0\.1:8801/);
  assert.equal(done, "forgotten,free");
});

Deno.test("a node that other members still list cannot leave", async () => {
  const answer: CallResult = {
    ok: { ...info, cluster: "c", members: [self, other] },
  };
  for (const force of [false, true]) {
    const { told, done } = await leave({ members: [self, other], answer }, { force });
    assert.match(told, /^xenon: .*still a member according to 10\.0\.0\.2:8801/);
    assert.equal(done, "free");
  }
});

Deno.test("a node can leave if the others have left or removed it", async () => {
  for (const result of [{ cluster: null, members: [] }, { cluster: "c", members: [other] }]) {
    const answer: CallResult = { ok: { ...info, ...result } };
    assert.equal((await leave({ members: [self, other], answer }, {})).done, "forgotten,free");
  }
});

Deno.test("unreachable members block leaving, unless --force is given", async () => {
  const place = { members: [self, other] };
  assert.match(
    (await leave(place, {})).told,
    /^xenon: Cannot verify that cluster c no longer needs/,
  );
  assert.equal((await leave(place, { force: true })).done, "forgotten,free");
});

Deno.test("leaving requires confirmation", async () => {
  const members = [self];
  assert.match(
    (await leave({ members }, { yes: false })).told,
    /cannot ask for confirmation without a terminal/,
  );
  assert.equal((await leave({ members, typed: "no" }, { yes: false })).done, "free");
  assert.equal((await leave({ members, typed: "yes" }, { yes: false })).done, "forgotten,free");
});
