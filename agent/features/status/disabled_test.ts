import assert from "node:assert/strict";
import { Counters } from "./counters.ts";
import type { ServerFacts } from "../../../mysql/facts/facts.ts";
import { followerWith } from "../../../tests/fakes/mysql_server.ts";
import type { State } from "../../../raft/state.ts";
import type { Config } from "../../../raft/types.ts";
import { FakeClock } from "../../../tests/fakes/clock.ts";
import type { Peers } from "../../base/schemas/calls.ts";
import { freshMemory } from "../../base/state/store.ts";
import { snapshot, type SnapshotContext } from "./snapshot.ts";
import { disabledMessages } from "./disabled.ts";
import { noJobs } from "../../../tests/fakes/context.ts";

const off = 'Disabled until "xenon raft enable": this node neither votes nor acknowledges';

/** A member's state while "a" is the leader; "w" is the witness. */
function stateOf(ids: readonly string[]): State {
  const members = ids.map((id) => ({ id, kind: id === "w" ? "witness" : "voter" }));
  const membership = { cluster: "c", epoch: 1, members };
  return {
    role: "follower",
    durable: { membership, term: 1, disabled: false, pause: null, uncertain: null },
    leader: { id: "a", term: 1 },
    invalid: null,
    server: { health: "alive", ineligible: null },
    why: null,
  } as unknown as State;
}

/** The status of node `id`, whose server has these facts. */
function answerOf(id: string, ids: readonly string[], facts: ServerFacts): unknown {
  return snapshot({
    cooldown: null,
    memory: freshMemory,
    config: { id, witness: false },
    state: stateOf(ids),
    facts,
    factsAgeMs: 1,
    mysqlEndpoint: `${id}:3306`,
    serverRuns: true,
    serverIsRestarting: false,
    monitor: true,
    notes: [],
    warnings: [],
    jobs: noJobs,
    uptimeSeconds: 1,
    stateUptimeSeconds: 1,
    agentVersion: "0.1.0",
    settings: [],
    counters: new Counters().current,
  } as unknown as SnapshotContext);
}

/** The last message after "b" is disabled. A node without facts is unreachable. */
async function warned(
  ids: readonly string[],
  servers: Readonly<Record<string, readonly ServerFacts[]>>,
): Promise<{ readonly sentence: string; readonly asked: string }> {
  const clock = new FakeClock();
  const asked: string[] = [];
  const peers: Peers = {
    call(id) {
      const looks = servers[id] ?? [];
      const facts = looks[Math.min(asked.filter((one) => one === id).length, looks.length - 1)];
      asked.push(id);
      return Promise.resolve(
        facts === undefined
          ? { failed: { kind: "timeout", message: "no answer" } }
          : { ok: answerOf(id, ids, facts) },
      );
    },
  };
  const protocol = { id: "b" } as unknown as Config;
  const told = disabledMessages({ protocol, state: stateOf(ids), peers, clock, forMs: null });
  await clock.advance(10_000);
  const messages = await told;
  assert.equal(messages[0], off);
  return { sentence: messages.at(-1) ?? "", asked: asked.join("") };
}

const healthy = followerWith({});
const deaf = followerWith({ replication: { receiver: "connecting" } });
const silent = followerWith({
  semiSyncReplica: { ...healthy.semiSyncReplica, enabled: false },
});
const waits =
  "Writes are blocked: commits need 1 acknowledgement, and 0 other replicas can acknowledge now";
const three = "The cluster still has 3 voters: an election needs 2 of the others";

Deno.test("raft disable warns if no replica is left to acknowledge", async () => {
  const ids = ["a", "b", "c"];
  assert.deepEqual(await warned(ids, { c: [healthy] }), { sentence: three, asked: "c" });
  assert.equal((await warned(ids, {})).sentence, waits, "c is dead");
  assert.equal((await warned(ids, { c: [deaf] })).sentence, waits, "c cannot receive");
  assert.equal((await warned(ids, { c: [silent] })).sentence, waits, "c is disabled too");
  assert.equal((await warned(["a", "b", "w"], {})).sentence, waits, "a witness has no data");
});

Deno.test("raft disable counts all required acknowledgements", async () => {
  const five = ["a", "b", "c", "d", "e"];
  const { sentence } = await warned(five, { c: [healthy] });
  const reason =
    "Writes are blocked: commits need 2 acknowledgements, and 1 other replica can acknowledge now";
  assert.equal(sentence, reason);
  const more = await warned(five, { c: [healthy], e: [healthy] });
  assert.equal(more.sentence, "The cluster still has 5 voters: an election needs 3 of the others");
});

Deno.test("raft disable waits for replicas that are connecting to a new primary", async () => {
  const { sentence, asked } = await warned(["a", "b", "c"], { c: [deaf, healthy] });
  assert.deepEqual([sentence, asked], [three, "cc"]);
});

Deno.test("raft disable calls no member if no acknowledgement is needed", async () => {
  assert.equal((await warned(["a", "b"], {})).asked, "");
});
