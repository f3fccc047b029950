/** A replica's failed sudo, from its probe through both cores to the plan of a switchover. */
import assert from "node:assert/strict";
import { VipReachability } from "../agent/features/routing/vip/reachability.ts";
import { planSwitchover } from "../agent/operations/switchover.ts";
import { rankedSuccessors } from "../agent/operations/switchover_targets.ts";
import { encodeKeys } from "../agent/schemas/released_keys.ts";
import { step } from "../raft/step.ts";
import { FakeClock } from "./fakes/clock.ts";
import { createFakeCluster, guideNodes, statusOf } from "./fakes/cluster.ts";
import { createFakeEnvironment } from "./fakes/environment.ts";
import { tellAll } from "./scenario.ts";
import { readWords, toEvent } from "./scenario_commands.ts";

const [first = "", second = "", primary = ""] = guideNodes;

/** What a replica's heartbeat reply says about the virtual IP. */
function reportOf(sudoFailure: string | null) {
  const { config, state } = tellAll([
    "started 20 members=a,b,c term=2",
    "heartbeat 100 from=c term=2",
    "receiverStopped 110",
  ]).node;
  const parts = { clock: new FakeClock(), protocol: config, reportFindings() {} };
  const seen = new VipReachability({ ...parts, query: () => Promise.resolve([]) }, {
    ...{ address: "192.168.0.100", interface: "eth0" },
    lease: { renewalFailure: null, renewalTimedOut: false },
    link: () => "up",
    listeners: () => Promise.resolve([]),
    hasClients: () => false,
    sudoFailure: () => sudoFailure,
  }).observe(state.server);
  const [polled] = step(config, state, {
    kind: "server",
    at: 120,
    view: { ...state.server, ...seen },
  });
  const { effects } = tellAll(["heartbeat 130 from=c term=2"], { config, state: polled });
  const reply = effects.find((effect) => effect.kind === "reply")?.message;
  assert.ok(reply?.kind === "heartbeatReply");
  return reply.reachable === undefined ? {} : { reachable: reply.reachable };
}

/** The leader's candidates. `sudoFailure` is that of `first`, which is otherwise the best. */
function candidates(sudoFailure: string | null) {
  const { config, state: leading } = tellAll([
    "leading 3040 members=a,b,c term=2",
    "server 3050 open waitsFor=1 clients=2",
  ]).node;
  const view = { ...leading.server, reachable: true };
  let [state] = step(config, leading, { kind: "server", at: 3060, view });
  for (const [from, failure] of [["b", sudoFailure], ["c", null]] as const) {
    const event = toEvent(
      readWords(`heartbeatReply 3100 from=${from} sentAt=3040 receiving=a caughtUp`),
      state,
    );
    assert.ok(event.kind === "received" && event.envelope.message.kind === "heartbeatReply");
    const message = { ...event.envelope.message, ...reportOf(failure) };
    [state] = step(config, state, { ...event, envelope: { ...event.envelope, message } });
  }
  const clock = { now: () => 3_100, after: () => () => {} };
  return rankedSuccessors({
    protocol: config,
    clock,
    peers: createFakeCluster({}),
    state: () => state,
  })
    .map((successor) => ({ ...successor, id: successor.id === "b" ? first : second }));
}

/** The dry run. Returns the chosen member. */
async function plan(sudoFailure: string | null, target?: string): Promise<string> {
  const successors = encodeKeys(candidates(sudoFailure));
  const answers = { "raft.successors": { busy: null, successors } };
  const nodes = guideNodes.map((id) => ({ id, ok: statusOf(id) }));
  const cluster = createFakeCluster(
    Object.fromEntries(
      nodes.map(({ id, ok }) => [id, { kind: "up", status: ok, answers } as const]),
    ),
  );
  const options = { target, asksAll: true, timing: createFakeEnvironment() };
  return (await planSwitchover(cluster, { nodes, view: statusOf(primary) }, options)).to;
}

Deno.test("a switchover refuses a successor whose sudo cannot start, and chooses another", async () => {
  const failure = "sudo: a password is required";
  assert.equal(await plan(null), first);
  assert.equal(await plan(failure), second);
  await assert.rejects(plan(failure, first), /Cannot switch over to .* at the virtual IP/);
});
