import assert from "node:assert/strict";
import { errorResult } from "../../agent/transport/rpc/calls.ts";
import {
  createFakeCluster,
  type FakeNode,
  guideNodes,
  statusOf,
} from "../../tests/fakes/cluster.ts";
import { hostNames } from "../../tests/fakes/degraded.ts";
import { createFakeEnvironment } from "../../tests/fakes/environment.ts";
import type { Cluster, Services } from "../ports.ts";
import { run } from "../program.ts";

const [first = "", second = "", leader = ""] = guideNodes;
const policy = { unappliedMs: 0, priority: 100, zone: "" };
const able = (id: string) => ({ id, unapplied: 0, ...policy, refused: null });
const behind = {
  id: second,
  unapplied: 30_000,
  ...policy,
  refused: {
    sentence: `${second} has 30000 transactions to apply`,
    reasons: [{ name: "successor_behind" }],
  },
};

interface Place {
  /** What the doctor finds on each host. */
  readonly findings?: readonly unknown[];
  readonly successors?: readonly unknown[];
  /** The leader's first answers, before a heartbeat brings `successors`. */
  readonly outdated?: readonly (readonly unknown[])[];
  /** The reply to the confirmation prompt; null without a terminal. */
  readonly typed?: string | null;
  /** Another member becomes the primary while the prompt is open. */
  readonly changesAtPrompt?: boolean;
  /** What the next leader answers when it refuses. */
  readonly refusal?: string;
  /** The result of warming; without it the agents are too old to warm. */
  readonly warming?: unknown;
  /** Whether the agents report their host names. */
  readonly named?: boolean;
  /** The value on each member. */
  readonly maxConnections?: Readonly<Record<string, string>>;
  readonly zones?: Readonly<Record<string, string>>;
  readonly leaderless?: boolean;
  readonly targetDies?: boolean;
  /** The records of leadership that every member has. */
  readonly history?: readonly unknown[];
  /** After the request there is no leader for this time, and then the target leads. */
  readonly electionMs?: number;
  /** The target's server is read-only for this time after that election. */
  readonly promotionMs?: number;
  /** Calls with a shorter deadline time out. */
  readonly responseMs?: (id: string, method: string) => number;
}

const alreadyWarm = { running: false, measurement: null, loadedBytes: 0, reason: null };

async function switchover(words: string, place: Place = {}) {
  const { successors = [able(first), behind], typed = null, refusal, leaderless = false } = place;
  const up = (id: string): FakeNode => ({
    kind: "up",
    status: statusOf(id, {
      ...leaderless && { leader: "", role: "FOLLOWER" },
      ...place.zones && { zone: place.zones[id] ?? "" },
      ...place.named && { names: { cluster: "", host: hostNames[id] ?? "" } },
    }),
    answers: {
      "raft.orderSwitchover": { date: Date.UTC(2026, 6, 31, 15, 58), order: null },
      "raft.cancelSwitchover": { cancelled: null },
      "raft.successors": { busy: null, successors },
      "node.checkup": {
        date: 0,
        findings: (place.findings ?? []).map((one) => ({ restart: false, ...one as object })),
        variables: {},
        destination: null,
        canClone: true,
      },
      "warm.start": place.warming,
      "warm.measure": place.warming,
      "node.history": { parts: place.history ?? [], disturbances: [], events: [] },
      "variables.read": {
        ...{ variables: {}, revision: 0, pending: [], problems: {} },
        running: { max_connections: place.maxConnections?.[id] ?? "151" },
      },
    },
  });
  const fake = createFakeCluster(Object.fromEntries(guideNodes.map((id) => [id, up(id)])));
  const outdated = [...place.outdated ?? []];
  const cluster: Cluster = {
    local: first,
    call: (endpoint, question, deadline) => {
      if (question.method === "raft.tryToLeader" && refusal !== undefined) {
        return Promise.resolve(errorResult("refused", refusal));
      }
      if (question.method === "raft.tryToLeader" && place.targetDies) {
        return Promise.resolve({ failed: { kind: "unreachable", message: "connection reset" } });
      }
      if (question.method === "raft.successors" && outdated.length > 0) {
        return Promise.resolve({ ok: { busy: null, successors: outdated.shift() } });
      }
      if (question.method.startsWith("warm.") && !place.warming) {
        return Promise.resolve({ ok: alreadyWarm });
      }
      return fake.call(endpoint, question, deadline);
    },
  };
  let electedAt: number | null = null;
  const call: Cluster["call"] = (id, question, deadline) => {
    if (deadline.deadlineMs < (place.responseMs?.(id, question.method) ?? 0)) {
      return Promise.resolve({ failed: { kind: "timeout", message: "no answer in time" } });
    }
    if (question.method === "raft.tryToLeader" && place.electionMs) {
      electedAt = env.now() + place.electionMs;
    }
    if (electedAt === null || question.method !== "node.status") {
      return cluster.call(id, question, deadline);
    }
    const elected = env.now() < electedAt ? "" : first;
    const isWritable = id === elected && env.now() >= electedAt + (place.promotionMs ?? 0);
    const role = id === elected ? "LEADER" : "FOLLOWER";
    const status = statusOf(isWritable ? leader : second, { id, role, leader: elected, term: 183 });
    return createFakeCluster({ [id]: { kind: "up", status } }).call(id, question, deadline);
  };
  const reported: string[] = [];
  const ask = () => {
    if (place.changesAtPrompt) electedAt = env.now();
    return Promise.resolve(typed);
  };
  const services = {
    openCluster: () => Promise.resolve({ ...cluster, call }),
    openSetup: () => Promise.resolve({ interactive: typed !== null, ask }),
  } as unknown as Services;
  const env = createFakeEnvironment({
    readText: () => Promise.resolve("[server]"),
    report: (line) => void reported.push(line),
  });
  const typedWords = ["cluster", "switchover", ...words.split(" ").filter((word) => word !== "")];
  const outcome = await run(typedWords, { env, services });
  const asked = fake.calls.filter(({ method }) => /tryTo|orderS/.test(method));
  return {
    ...outcome,
    reported,
    asked: asked.map(({ endpoint }) => endpoint),
    unanswered: outdated.length,
  };
}

Deno.test("cluster switchover promotes the best candidate, from any member", async () => {
  const { code, stdout, asked } = await switchover("--yes");
  assert.deepEqual([code, asked], [0, [first]]);
  assert.equal(stdout, `Switchover complete: ${first} is the primary.\n`);
});

Deno.test("cluster switchover warns if the target accepts fewer connections", async () => {
  const lower = await switchover("--yes", { maxConnections: { [leader]: "3000" } });
  assert.deepEqual([lower.code, lower.asked], [0, [first]]);
  assert.match(lower.reported.join(), /is 151 and the primary's is 3000.*set max_connections=3000/);
  const higher = await switchover("--yes", { maxConnections: { [first]: "3000" } });
  assert.doesNotMatch(higher.reported.join(), /max_connections/);
});

Deno.test("cluster switchover calls the members by name, except in JSON", async () => {
  const named = true;
  const { code, stderr } = await switchover(`--yes --to ${second}`, { named });
  assert.equal(code, 1);
  assert.match(stderr, /Cannot switch over to db2: db2 has .*; next: switch over to db1$/m);
  assert.match((await switchover("--yes", { named })).stdout, /complete: db1 is the primary/);
  assert.match((await switchover("", { named, typed: "no" })).stderr, /db3 remains the primary/);
  assert.doesNotMatch((await switchover("--dry-run", { named })).stdout, /:8801/);
  assert.doesNotMatch((await switchover("--yes -o json", { named })).stdout, /db\d/);
});

for (const reason of ["unfit", "unconnected", "list_outdated", "login_failed", "silent"]) {
  const name = `successor_${reason}`;
  Deno.test(`cluster switchover waits for the leader to learn the end of ${name}`, async () => {
    const refused = { sentence: "MySQL is starting", reasons: [{ name }] };
    const starting = [{ ...able(first), refused }, behind];
    for (const words of ["--yes", `--yes --to ${first}`]) {
      const { code, asked } = await switchover(words, { outdated: [starting, starting] });
      assert.deepEqual([code, asked], [0, [first]]);
    }
    const { code, stderr, asked } = await switchover("--yes", { successors: starting });
    assert.deepEqual([code, asked], [1, []]);
    assert.match(stderr, /MySQL is starting/);
  });
}

Deno.test("cluster switchover --dry-run names every reason and changes nothing", async () => {
  const { stdout, asked } = await switchover("--dry-run");
  assert.match(
    stdout,
    new RegExp(`^Dry run: ${first} would replace ${leader} as the primary\\. Nothing was changed`),
  );
  assert.match(
    stdout,
    new RegExp(`${second}  not eligible: ${second} has 30000 transactions to apply`),
  );
  assert.deepEqual(asked, []);
});

Deno.test("cluster switchover reports lag in seconds, and tables without a key", async () => {
  const findings = [
    { severity: "warning", name: "keyless_tables", about: "", sentence: "no key: a.b", fix: null },
  ];
  const successors = [{ ...able(first), unapplied: 300, unappliedMs: 1_200 }];
  const { stdout } = await switchover("--dry-run", { findings, successors });
  assert.match(stdout, /300 transactions to apply first, about 1\.2 s\n/);
  assert.ok(stdout.endsWith(`Warnings\n  ${first}  no key: a.b\n`), stdout);
  const json = await switchover("--dry-run -o json", { findings, successors });
  assert.deepEqual(JSON.parse(json.stdout).doubts, [{
    name: "keyless_tables",
    sentence: "no key: a.b",
  }]);
  assert.doesNotMatch((await switchover("--dry-run", { findings })).stdout, /no key/);
});

Deno.test("cluster switchover refuses a host that cannot take the virtual IP", async () => {
  const findings = [
    {
      severity: "error",
      name: "virtual_address",
      about: "",
      sentence: "no eth1",
      fix: "correct it",
    },
  ];
  const { code, stderr, asked } = await switchover("--yes", { findings });
  assert.deepEqual([code, asked], [1, []]);
  assert.match(stderr, /: no eth1: correct it/);
});

Deno.test("cluster switchover refuses before any downtime, with the reason and an alternative", async () => {
  const cases: readonly (readonly [string, Place, RegExp])[] = [
    [
      `--to ${second}`,
      {},
      /: .* has 30000 transactions to apply; next: switch over to 192.168.0.109/,
    ],
    [`--to ${leader}`, {}, /is already the primary; next: name another node/],
    ["--to 10.0.0.9", {}, /to 10.0.0.9:8801: it is not a voter with a MySQL server/],
    ["", { successors: [behind] }, /no replica is eligible; next: fix the cause/],
    [
      "",
      { leaderless: true },
      /without a writable primary\. .*; next: run xenon why/,
    ],
    ["", { typed: "no" }, /Nothing was changed: .* remains the primary/],
  ];
  for (const [words, place, pattern] of cases) {
    const { code, stderr, asked } = await switchover(words, place);
    assert.match(stderr, pattern);
    assert.deepEqual([code, asked], [1, []], words);
  }
});

Deno.test("cluster switchover names the primary after an aborted switchover", async () => {
  const { code, stderr } = await switchover("--yes", { refusal: "switchover aborted" });
  assert.equal(code, 1);
  assert.match(stderr, new RegExp(`aborted. Now: ${leader} is the primary and writable`));
});

Deno.test("cluster switchover --at schedules it on the leader, by the leader's clock", async () => {
  const { code, stdout, asked } = await switchover(`--at 2026-07-31T17:58:00Z --to ${second}`);
  assert.deepEqual([code, asked], [0, [leader]]);
  assert.equal(
    stdout,
    `Switchover from ${leader} to ${second} scheduled for 2026-07-31 17:58:00Z, in 2 h
The schedule uses the clock of ${leader}
Warning: ${second} is not eligible now: ${second} has 30000 transactions to apply
To cancel: xenon cluster switchover --cancel. An earlier change of primary also cancels it
`,
  );
  const past = await switchover("--at 2026-07-31T10:58:00Z");
  assert.deepEqual([past.code, past.asked], [2, []]);
  assert.match(
    past.stderr,
    /for 2026-07-31 10:58:00Z: that time is in the past; next: .* it is now 2026-07-31 15:58/,
  );
  assert.equal((await switchover("--cancel")).stdout, "No switchover is scheduled\n");
});

Deno.test("cluster switchover --at warns if the new primary could commit within its zone", async () => {
  const warned = async (words: string, secondZone: string) => {
    const zones = { [leader]: "a", [first]: "b", [second]: secondZone };
    const { stdout } = await switchover(words, { zones });
    return [...stdout.matchAll(/^Warning: (\S+): .* within zone b/gm)].map(([, id]) => id);
  };
  assert.deepEqual(await warned(`--at 2h --to ${first}`, "b"), [first]);
  assert.deepEqual(await warned("--at 2h", "b"), [first, second]);
  assert.deepEqual(await warned("--at 2h", "c"), []);
});

Deno.test("a failure to warm the target is a warning, and does not stop the switchover", async () => {
  const warming = { running: false, measurement: null, loadedBytes: 0, reason: "disk full" };
  assert.match((await switchover("--dry-run", { warming })).stdout, /not measured: disk full/);
  const { code, asked } = await switchover("--yes", { warming });
  assert.deepEqual([code, asked], [0, [first]]);
});

Deno.test("cluster switchover describes the cluster only after the leader has lost its target", async () => {
  const refused = {
    sentence: "switching over",
    reasons: [{ name: "handover_pending", node: first }],
  };
  const pending = [{ ...able(first), refused }];
  const outdated = [[able(first)], pending, pending];
  const { code, stderr, unanswered } = await switchover("--yes", { outdated, targetDies: true });
  assert.deepEqual([code, unanswered], [1, 0]);
  assert.match(stderr, /failed: connection reset/);
});

Deno.test("cluster switchover prints the warnings when it does not ask", async () => {
  const findings = [{ severity: "error", name: "other", about: "", sentence: "bad", fix: null }];
  for (const words of ["--yes", ""]) {
    const { reported } = await switchover(words, { findings });
    assert.ok(reported.includes(`Warning: ${first}: bad`));
  }
});

Deno.test("cluster switchover waits for an election that outlasts its request", async () => {
  const refusal = "the request timed out";
  const late = await switchover("--yes", { refusal, electionMs: 5_000 });
  assert.match(late.stdout, /Switchover complete/);
  assert.equal(
    late.reported.filter((line) => line.startsWith("Waiting for the switchover")).length,
    1,
  );
  const open = await switchover("--yes", { refusal, electionMs: 60_000 });
  assert.match(open.stderr, /run xenon status, and try again only if/);
});

Deno.test("cluster switchover says so if its target has won a failover instead", async () => {
  const { cluster, term } = statusOf(leader);
  const won = { kind: "won", cluster, term: term + 1, node: first, at: "", revision: 1, openMs: 1 };
  const how = {
    before: { id: leader, term },
    stood: "agent_gone",
    silentMs: 0,
    votes: [],
    steps: [],
  };
  const interrupted = { refusal: "the request timed out", electionMs: 5_000 };
  const { code, stdout } = await switchover("--yes", {
    ...interrupted,
    history: [{ ...won, ...how }],
  });
  assert.equal(code, 0);
  assert.match(stdout, /primary in a failover: the agent on .* was down/);
});

Deno.test("cluster switchover follows a slow promotion for --timeout, and does not call it failed", async () => {
  const slow = { refusal: "the request timed out", electionMs: 1_000, promotionMs: 100_000 };
  assert.match((await switchover("--yes --timeout 120", slow)).stdout, /Switchover complete/);
  const { code, stderr } = await switchover("--yes", slow);
  assert.equal(code, 1);
  assert.match(stderr, /is still in progress.*xenon status --wait/);
});

Deno.test("cluster switchover does not call a slow demotion failed", async () => {
  const reasons = [{ name: "handover_pending", node: first }];
  const successors = [{ ...able(first), refused: { sentence: "switching over", reasons } }];
  const slow = { refusal: "the request timed out", outdated: [[able(first)]], successors };
  assert.match((await switchover("--yes", slow)).stderr, /is still in progress/);
});

Deno.test("--timeout extends the calls before and after a switchover", async () => {
  const slow: Place = {
    refusal: "the request timed out",
    electionMs: 1_000,
    responseMs: (id, method) => id === first || method === "raft.successors" ? 12_000 : 0,
  };
  assert.match((await switchover("--yes", slow)).stderr, /Cannot ask .* no answer in time/);
  assert.match((await switchover("--yes --timeout 300", slow)).stdout, /Switchover complete/);
});

Deno.test("cluster switchover refuses if the primary has changed at its prompt", async () => {
  const { code, stderr, asked } = await switchover(`--to ${second}`, {
    successors: [able(first), able(second)],
    typed: "yes",
    changesAtPrompt: true,
  });
  assert.deepEqual([code, asked], [1, []]);
  assert.match(stderr, /is no longer the primary/);
});
