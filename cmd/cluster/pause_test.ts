import assert from "node:assert/strict";
import type { NodeStatus } from "../../agent/schemas/status.ts";
import {
  createFakeCluster,
  type FakeNode,
  guideNodes,
  statusOf,
} from "../../tests/fakes/cluster.ts";
import { createFakeEnvironment } from "../../tests/fakes/environment.ts";
import type { Services } from "../ports.ts";
import { run } from "../program.ts";

const [, second = "", leader = ""] = guideNodes;
const now = Date.parse("2026-12-23T01:00:00Z");

interface Place {
  readonly pause?: NodeStatus["pause"];
  readonly cooldown?: NodeStatus["cooldown"];
  readonly leaderless?: boolean;
  readonly silent?: readonly string[];
}

async function xenon(words: readonly string[], place: Place = {}) {
  const { pause = null, cooldown = null, leaderless = false, silent = [] } = place;
  const up = (id: string): FakeNode => {
    const status = statusOf(
      id,
      leaderless ? { leader: "", role: "FOLLOWER" } : {},
    );
    return { kind: "up", status: { ...status, pause, cooldown } };
  };
  const nodes = guideNodes.filter((id) => !silent.includes(id)).map((id) => [id, up(id)]);
  const fake = createFakeCluster(Object.fromEntries(nodes));
  const services = { openCluster: () => Promise.resolve(fake) } as unknown as Services;
  const readText = () => Promise.resolve("[server]");
  const env = createFakeEnvironment({ readText, date: () => now });
  const outcome = await run(words, { env, services });
  const said = fake.calls.filter(({ method }) => method === "raft.pause");
  return { ...outcome, said };
}

Deno.test("cluster pause sends every node a higher sequence number", async () => {
  const pause = { number: now + 5, leftMs: 0, until: "", reason: "" };
  const words = ["cluster", "pause", "--for", "2h", "--reason", "new  switches"];
  const { code, stdout, said } = await xenon(words, { pause });
  assert.equal(code, 0);
  assert.match(stdout, /^Failovers are paused for 2 h, until 2026-12-23 03:00:00Z: \S+ remains/);
  assert.deepEqual(said.map(({ endpoint }) => endpoint).sort(), [...guideNodes].sort());
  const params = { number: now + 6, forMs: 7_200_000, reason: "new switches" };
  for (const call of said) assert.deepEqual(call.params, params);
});

Deno.test("cluster pause -o json keeps its released keys", async () => {
  const { stdout } = await xenon(["cluster", "pause", "-o", "json"]);
  assert.deepEqual(Object.keys(JSON.parse(stdout)), [
    "paused",
    "until",
    "reason",
    "sentence",
    "told",
    "silent",
  ]);
});

Deno.test("cluster pause lasts an hour by default and at most seven days", async () => {
  const usual = await xenon(["cluster", "pause"]);
  assert.equal(usual.said[0]?.params["forMs"], 3_600_000);
  const until = await xenon(["cluster", "pause", "--until", "2026-12-23T01:30:00Z"]);
  assert.equal(until.said[0]?.params["forMs"], 1_800_000);
  for (
    const [words, reason] of [
      [["--for", "8d"], /the limit is 7 days/],
      [["--until", "2026-12-22"], /in the past/],
      [["--for", "soon"], /a duration such as "30m"/],
      [["--for", "1h", "--until", "04:00"], /cannot be used with/],
    ] as const
  ) {
    const { code, stderr, said } = await xenon(["cluster", "pause", ...words]);
    assert.deepEqual([code, said], [2, []]);
    assert.match(stderr, reason);
  }
});

Deno.test("cluster pause is refused without a primary", async () => {
  const leaderless = await xenon(["cluster", "pause"], { leaderless: true });
  assert.match(leaderless.stderr, /^xenon: Cannot pause failovers without a writable primary\. /);
  assert.deepEqual(leaderless.said, []);
});

Deno.test("cluster pause names the unreachable members", async () => {
  const { code, stdout } = await xenon(["cluster", "pause"], { silent: [second] });
  assert.equal(code, 0);
  assert.match(
    stdout,
    new RegExp(`\n${second} did not respond, and will learn of it from the leader\n`),
  );
});

Deno.test("cluster resume ends a pause even without a leader", async () => {
  const pause = { number: 7, leftMs: 60_000, until: "2026-12-23T01:01:00.000Z", reason: "disks" };
  const { code, stdout, said } = await xenon(["cluster", "resume"], {
    pause,
    leaderless: true,
    silent: [leader],
  });
  assert.deepEqual([code, said.map(({ params }) => params["forMs"])], [0, [0, 0]]);
  assert.match(stdout, /^The pause has ended: automatic failover is on\n/);
  assert.equal((await xenon(["cluster", "resume"])).stdout, "Failovers were not paused\n");
});

Deno.test("cluster resume says that it has ended a cooldown", async () => {
  const cooldown = { leftMs: 60_000, until: "", patienceMs: 30_000, message: "" };
  const { stdout } = await xenon(["cluster", "resume"], { cooldown });
  assert.equal(stdout, "The cooldown has ended: a slow primary is replaced as usual\n");
});

Deno.test("status and why report a pause first", async () => {
  const pause = { number: 7, leftMs: 60_000, until: "2026-12-23T01:01:00.000Z", reason: "disks" };
  const message = "FAILOVERS ARE PAUSED until 2026-12-23 01:01:00Z (disks). ";
  for (const words of [["cluster", "status"], ["cluster", "status", "-o", "table"], ["why"]]) {
    const { stdout } = await xenon(words, { pause });
    assert.ok(stdout.replaceAll("\n", " ").startsWith(message), stdout.slice(0, 200));
  }
  const { stdout } = await xenon(["cluster", "status", "-o", "json"], { pause });
  assert.deepEqual(JSON.parse(stdout).pause, pause);
  assert.equal(
    (await xenon(["cluster", "status", "json"], { pause })).stdout.includes("PAUSED"),
    false,
  );
});
