import assert from "node:assert/strict";
import { errorResult } from "../../agent/transport/rpc/calls.ts";
import type { failoverInventorySchema } from "../../agent/schemas/cluster.ts";
import { decodeKeys, encodeKeys } from "../../agent/schemas/released_keys.ts";
import { startServers } from "../../procedures/failover/survivors.ts";
import {
  createFakeCluster,
  type FakeNode,
  guideNodes,
  statusOf,
} from "../../tests/fakes/cluster.ts";
import { createFakeEnvironment } from "../../tests/fakes/environment.ts";
import type { Cluster, Services } from "../ports.ts";
import { run } from "../program.ts";
import type * as v from "valibot";
import { evictionText } from "./failover_output.ts";

type FailoverInventory = v.InferOutput<typeof failoverInventorySchema>;

const [left = "", other = "", gone = ""] = guideNodes;
const id = "5d4b9f7e-0000-4000-8000-000000000182";
const silence = "refused the connection: no agent runs there";

/** Two of three members are lost. The survivor was a replica of the last primary. */
const lost: FailoverInventory = {
  cluster: id,
  electable: [],
  refused: null,
  silent: [other, gone].map((one) => ({ id: one, because: silence })),
  lastLeader: { id: gone, term: 182 },
  silentMs: 840_000,
  held: "84030605-66aa-11e6-9465-52540e7fd51c:1-160",
  lost: "",
  next: { members: [left], n: 1, q: 1, k: 0 },
};

/** The survivor's status after the eviction. */
const alone = { members: [left], voters: [left], quorum: { n: 1, q: 1, k: 0 } };

const dead = {
  sentence: `the MySQL of ${left} is down, so its GTID set is unknown`,
  reasons: [{ name: "survivor_unready", node: left, reason: "server_unavailable" }],
};

const possible = { sentence: "", reasons: [{ name: "election_possible" }] };

const readOnlyMessage = "this node stays read-only: [raft] priority is 0";

interface Place {
  readonly inventory?: Partial<FailoverInventory>;
  /** The reply to the confirmation prompt; null without a terminal. */
  readonly typed?: string | null;
  readonly leads?: boolean;
  /** The survivor's MySQL is down until it is started. */
  readonly stopped?: boolean;
  /** The first election fails and a later one succeeds. */
  readonly slow?: boolean;
  /** The survivor has priority 0, and another node may or may not take over from it. */
  readonly handsOn?: "soon" | "never";
  /** The survivor refuses the survey. */
  readonly refuses?: boolean;
  /** For four seconds, another member is being promoted although its server keeps crashing. */
  readonly crashing?: boolean;
}

async function failover(words: string, place: Place = {}) {
  const { inventory, typed = null, leads = false, refuses = false, stopped = false } = place;
  const { slow = false, handsOn } = place;
  const node: FakeNode = {
    kind: "up",
    status: statusOf(left, leads ? {} : { ...(slow ? alone : {}), leader: "", role: "FOLLOWER" }),
    answers: { "cluster.survey": { ...lost, ...inventory } },
  };
  const others: Record<string, FakeNode> = leads
    ? { [gone]: { ...node, status: statusOf(gone) } }
    : {};
  const fake = createFakeCluster({ [left]: node, ...others });
  const started = () => fake.calls.some(({ method }) => method === "mysql.start");
  const cluster: Cluster = {
    local: left,
    call: (endpoint, question, deadline) => {
      if (place.crashing && endpoint === gone && env.now() < 4_000) {
        const warnings = [{ name: "server_crashing", message: "" }];
        const status = statusOf(gone, { warnings, promotion: "WaitUntilAfterGTID" });
        return Promise.resolve({ ok: encodeKeys(status) });
      }
      if (slow && question.method === "cluster.failover") {
        return Promise.resolve(errorResult("refused", "not elected: no majority answered"));
      }
      if (slow && question.method === "node.status" && env.now() > 4_000) {
        const { mysql } = statusOf(gone);
        const status = statusOf(left, { ...alone, role: "LEADER", leader: left, mysql });
        return Promise.resolve({ ok: encodeKeys(status) });
      }
      const asked = fake.calls.some(({ method }) => method === "raft.tryToLeader");
      if (handsOn !== undefined && question.method === "raft.tryToLeader") {
        void fake.call(endpoint, question, deadline);
        return Promise.resolve(errorResult("refused", readOnlyMessage));
      }
      if (handsOn !== undefined && question.method === "node.status" && asked) {
        const isOver = handsOn === "soon" && env.now() > 4_000;
        if (endpoint === gone) {
          const result = statusOf(gone, isOver ? {} : { leader: left, role: "FOLLOWER" });
          return Promise.resolve({ ok: encodeKeys(result) });
        }
        const { mysql } = statusOf(gone);
        const handing = { mysql: { ...mysql, option: "READONLY" }, role: "LEADER" } as const;
        const reasons = [{ name: "successor_awaited" }];
        const result = isOver
          ? statusOf(left)
          : statusOf(left, { ...handing, leader: left, reasons, message: readOnlyMessage });
        return Promise.resolve({ ok: encodeKeys(result) });
      }
      if (question.method !== "cluster.survey") return fake.call(endpoint, question, deadline);
      if (refuses) {
        return Promise.resolve(errorResult("refused", "it is in no cluster"));
      }
      if (!stopped || started()) return fake.call(endpoint, question, deadline);
      return Promise.resolve({ ok: { ...lost, refused: dead } });
    },
  };
  const services = {
    openCluster: () => Promise.resolve(cluster),
    openSetup: () =>
      Promise.resolve({ interactive: typed !== null, ask: () => Promise.resolve(typed) }),
  } as unknown as Services;
  const said: string[] = [];
  const env = createFakeEnvironment({
    readText: () => Promise.resolve("[server]"),
    report: (line) => said.push(line),
  });
  const typedWords = words.split(" ").filter((word) => word !== "");
  const outcome = await run(["cluster", "failover", "--to", left, ...typedWords], {
    env,
    services,
  });
  const changes = ["raft.tryToLeader", "cluster.failover"];
  const asked = fake.calls.filter(({ method }) => changes.includes(method));
  return { ...outcome, said, asked: asked.map(({ method, params }) => ({ method, params })) };
}

const without = [{ method: "cluster.failover", params: { without: [other, gone] } }];

Deno.test("cluster failover shows the possible data loss and the command that accepts it", async () => {
  const { code, stderr, asked } = await failover("");
  assert.deepEqual([code, asked], [1, []]);
  assert.match(
    stderr,
    new RegExp(`${gone}: was the last primary \\(term 182, last contact 14 min 0 s ago`),
  );
  assert.match(stderr, new RegExp(`${left}: has 84030605-66aa-11e6-9465-52540e7fd51c:1-160`));
  assert.match(
    stderr,
    new RegExp(`to accept the risk: xenon cluster failover --to ${left} --allow-data-loss\n$`),
  );
});

Deno.test("cluster failover --allow-data-loss requires the cluster ID as confirmation", async () => {
  for (const typed of ["5d4b9f7e", id]) {
    const { code, stdout, said, asked } = await failover("--allow-data-loss", { typed });
    assert.deepEqual([code, asked], [0, without]);
    assert.match(
      stdout,
      new RegExp(
        `^Forced failover complete: ${left} is the primary without ${other} and ${gone}\\n1 voter; `,
      ),
    );
    assert.ok(said.some((line) => /power these hosts off first/.test(line)), said.join("\n"));
  }
  for (const typed of ["yes", "", "5d4b", "5d4b9f7f"]) {
    const { code, stderr, asked } = await failover("--allow-data-loss", { typed });
    assert.deepEqual([code, asked], [1, []], typed);
    assert.match(stderr, /the cluster ID 5d4b9f7e-.* was not entered; next: .* 5d4b9f7e/);
  }
});

Deno.test("cluster failover waits while the node retries the election", async () => {
  const { code, stdout, said } = await failover("--allow-data-loss --cluster 5d4b9f7e", {
    slow: true,
  });
  assert.equal(code, 0);
  assert.match(stdout, new RegExp(`^Forced failover complete: ${left} is the primary without`));
  assert.deepEqual(said, ["Waiting for the next election: not elected: no majority answered"]);
});

Deno.test("without a terminal, cluster failover requires --cluster", async () => {
  const named = await failover("--allow-data-loss --cluster 5d4b9f7e -o json");
  assert.deepEqual([named.code, named.asked], [0, without]);
  const value = JSON.parse(named.stdout);
  assert.deepEqual([value.to, value.done, value.lossless], [left, true, false]);
  assert.deepEqual(value.without, [other, gone]);
  const wrong = await failover("--allow-data-loss --cluster 5d4b9f7f");
  assert.match(wrong.stderr, /does not match the cluster ID/);
  assert.deepEqual([wrong.code, wrong.asked], [1, []]);
  const silent = await failover("--allow-data-loss");
  assert.match(silent.stderr, /without a terminal.*then add --cluster 5d4b9f7e/);
  assert.deepEqual([silent.code, silent.asked], [1, []]);
});

Deno.test("cluster failover --dry-run changes nothing", async () => {
  const { code, stdout, asked } = await failover("--allow-data-loss --dry-run");
  assert.deepEqual([code, asked], [0, []]);
  assert.match(
    stdout,
    new RegExp(`^Dry run: ${left} would become the primary without .* Nothing was changed\n`),
  );
  assert.match(stdout, /Possible data loss\n/);
});

Deno.test("cluster failover holds a normal election if one can be won", async () => {
  const inventory = { electable: [left], refused: possible, silent: [] };
  const { code, stdout, asked } = await failover("", { inventory });
  assert.deepEqual([code, asked], [0, [{ method: "raft.tryToLeader", params: {} }]]);
  assert.equal(stdout, `Failover complete: ${left} is the primary. No data was lost.\n`);
  const needless = await failover("--allow-data-loss", { inventory, typed: "5d4b9f7e" });
  assert.deepEqual([needless.code, needless.asked], [1, []]);
  assert.match(needless.stderr, new RegExp(`next: xenon cluster failover --to ${left}\n$`));
});

Deno.test("cluster failover reports the final primary after electing a node with priority 0", async () => {
  const inventory = { electable: [left], refused: possible, silent: [] };
  const soon = await failover("", { inventory, handsOn: "soon" });
  assert.equal(soon.stderr, "");
  assert.equal(soon.stdout, `Failover complete: ${gone} is the primary. No data was lost.\n`);
  assert.deepEqual(soon.said, [`Waiting for a writable primary: ${readOnlyMessage}`]);
  const never = await failover("", { inventory, handsOn: "never" });
  assert.equal(never.code, 1);
  assert.match(
    never.stderr,
    /this node stays read-only: \[raft\] priority is 0; next: .*bring back a node/,
  );
});

Deno.test("cluster failover first starts a fenced former primary's server", async () => {
  const { code, said, asked } = await failover("--allow-data-loss --cluster 5d4b9f7e", {
    stopped: true,
  });
  assert.deepEqual([code, asked], [0, without]);
  assert.match(said[0] ?? "", new RegExp(`^Starting MySQL on ${left}`));
  const planned = await failover("--allow-data-loss --dry-run", { stopped: true });
  assert.match(
    planned.stderr,
    /its GTID set is unknown; next: .*xenon mysql start; then retry/,
  );
});

Deno.test("each rejection of cluster failover names the next command", async () => {
  const ahead = {
    sentence: `${other} holds a2, which would be lost`,
    reasons: [{ name: "survivor_ahead", node: other }],
  };
  const cases: readonly (readonly [Place, RegExp])[] = [
    [
      { leads: true },
      /is the primary; next: switch over without data loss: xenon cluster switchover --to/,
    ],
    [
      { refuses: true },
      /Cannot get a failover plan .*: it is in no cluster; next: check that it is a member.*give up its data/,
    ],
    [
      { inventory: { refused: ahead } },
      new RegExp(`holds a2.*next: promote that node instead: xenon cluster failover --to ${other}`),
    ],
    [
      { inventory: { electable: [other], refused: possible } },
      new RegExp(`can elect ${other} without.*next: xenon cluster failover --to ${other}\n`),
    ],
  ];
  for (const [place, pattern] of cases) {
    const { code, stderr, asked } = await failover("--allow-data-loss", {
      typed: "5d4b9f7e",
      ...place,
    });
    assert.match(stderr, pattern);
    assert.deepEqual([code, asked], [1, []]);
  }
});

Deno.test("cluster failover passes on the loss that was confirmed", async () => {
  const { asked } = await failover(`--allow-data-loss --cluster ${id}`, {
    inventory: { lost: lost.held },
  });
  assert.partialDeepStrictEqual(asked, [{ params: { lost: lost.held } }]);
});

Deno.test("a server that is still starting is not evicted, unlike one that has exited", async () => {
  const start = (running: "RUNNING" | "NOTRUNNING") => {
    const { mysql, mysqld } = statusOf(other);
    const status = statusOf(other, {
      mysql: { ...mysql, state: "DEAD" },
      mysqld: { ...mysqld, running },
    });
    const inventory = decodeKeys({ ...lost, stopped: [other] });
    return startServers(inventory, () => Promise.resolve(inventory), {
      cluster: createFakeCluster({ [other]: { kind: "up", status } }),
      clock: createFakeEnvironment(),
      limitMs: 10_000,
      notify: () => {},
    });
  };
  await assert.rejects(start("RUNNING"), /runs, but does not respond yet/);
  await start("NOTRUNNING");
});

Deno.test("a refusal that another member causes tells how to continue without it", async () => {
  for (const name of ["cluster_led", "survivor_ahead", "survivor_stray", "survivor_unready"]) {
    const refused = { sentence: "", reasons: [{ name, node: other }] };
    const { stderr } = await failover("--allow-data-loss", { inventory: { refused } });
    assert.match(
      stderr,
      new RegExp(`only on ${other}, run "systemctl stop xenon" .* --to ${left} --allow`),
    );
  }
});

Deno.test("evicting a primary that continued alone names the writes at risk", () => {
  const plan = (leader: string) =>
    evictionText(
      {
        kind: "eviction",
        inventory: decodeKeys({ ...lost, reduced: { leader, k: 0, since: 0 } }),
        leads: false,
        keepsWrites: false,
      },
      left,
      500,
    );
  assert.match(plan(gone), /ALL WRITES SINCE 1970-01-01 00:00:00Z may exist only on/);
  assert.doesNotMatch(plan(left), /ALL WRITES/);
});

Deno.test("cluster failover says that it waits for a failing promotion", async () => {
  const { said } = await failover("", { crashing: true });
  assert.deepEqual(said, [`Waiting for the promotion of ${gone} to end: its MySQL keeps crashing`]);
});
