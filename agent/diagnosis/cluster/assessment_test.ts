import assert from "node:assert/strict";
import { guideNodes, statusOf } from "../../../tests/fakes/cluster.ts";
import type { NodeStatus } from "../../schemas/status.ts";
import { explainCluster } from "./explain.ts";
import { assessMember, assessWithAdvice, rateReplication, rateUpstream } from "./assessment.ts";
import { problemsOf, statusWithConditions } from "./member_problems.ts";
import { assessCluster } from "./verdict.ts";
import { type AdvisedCommand, commands } from "../registry/commands.ts";

const [replica = "", , primary = ""] = guideNodes;

const rateMember: typeof rateReplication = (cluster, node) => assessMember(cluster, node).rating;

function rate(by: typeof rateMember, id: string, mysql: Partial<NodeStatus["mysql"]>): string {
  const node = { id, ok: statusOf(id, { mysql: { ...statusOf(id).mysql, ...mysql } }) };
  const view = id === primary ? node.ok : statusOf(primary);
  const { level, message } = by({ nodes: [node, { id: primary, ok: view }], view }, node);
  return `${level}: ${message}`;
}

Deno.test("a member is rated by its most serious problem", () => {
  const semiSync = { source: true, replica: false, k: 1, clients: 0 };
  assert.equal(rate(rateMember, primary, {}), "ok: Writable");
  assert.equal(rate(rateMember, primary, { semiSync }), "bad: Commits are blocked");
  assert.equal(rate(rateMember, replica, {}), "ok: Read-only");
  assert.equal(
    rate(rateMember, replica, { applierRunning: false }),
    "warn: Read-only, not ready for a failover",
  );
  assert.equal(rate(rateMember, replica, { state: "DEAD" }), "bad: MySQL is down");
  assert.match(rate(rateMember, replica, { option: "READWRITE" }), /^bad: Writable, but/);
});

Deno.test("replication is rated by its threads and its lag", () => {
  assert.equal(rate(rateReplication, replica, { secondsBehind: "9" }), "ok: Semi-sync, lag 9 s");
  assert.match(rate(rateReplication, replica, { secondsBehind: "10" }), /^warn/);
  assert.equal(rate(rateReplication, replica, { receiverRunning: false }), "bad: Receiver stopped");
});

Deno.test("a voter that the leader does not count is not rated healthy", () => {
  const node = { id: replica, ok: statusOf(replica) };
  const levels = ["silent", "priority_zero"].map((name) => {
    const view = statusOf(primary, {
      tolerance: { losses: 0, message: "", reasons: [{ name, node: replica }] },
    });
    return rateMember({ nodes: [node], view }, node).level;
  });
  assert.deepEqual(levels, ["warn", "ok"]);
});

Deno.test("the verdict and rating of a standby show its upstream, lag and state", () => {
  const cases = [
    ["replicating", 2, null, "ok", /STANDBY of old:3306: replicating, lag 2 s/],
    ["replicating", 600, null, "warn", /lag 10 min/],
    ["failed", null, "Duplicate entry 'x'", "bad", /REPLICATION HAS FAILED\. /],
  ] as const;
  for (const [state, lagSeconds, error, level, message] of cases) {
    const channel = { source: "old:3306", state, lagSeconds, error, last: null };
    const upstream = { cluster: null, addresses: ["old:3306"], channel };
    const view = statusOf(primary, { upstream, readOnlyPrimary: true });
    assert.equal(rateUpstream(upstream).level, level);
    assert.match(assessCluster({ nodes: [{ id: primary, ok: view }], view }).message, message);
  }
});

Deno.test("a site that was replaced is told to follow, not to accept writes", () => {
  const readOnly = { reason: "", replacedBy: "west" };
  const view = statusOf(primary, { readOnly, readOnlyPrimary: true });
  const { message } = assessCluster({ nodes: [{ id: primary, ok: view }], view });
  assert.match(message, /READ-ONLY; "xenon cluster follow"/);
});

Deno.test("failures on a standby are explained by their effect on replication", () => {
  const upstream = { cluster: null, addresses: ["old:3306"], channel: null };
  const view = statusOf(primary, { upstream, readOnlyPrimary: true });
  const nodes = guideNodes.map((id) => ({ id, ok: id === primary ? view : statusOf(id) }));
  const text = JSON.stringify(explainCluster({ nodes, view }, null).sections);
  assert.match(text, /replication continues/);
  assert.doesNotMatch(text, /writes/);
});

function adviceWith(changes: Readonly<Record<string, Partial<NodeStatus>>>) {
  const nodes = guideNodes.map((id) => ({ id, ok: statusOf(id, changes[id]) }));
  return assessWithAdvice({ nodes, view: statusOf(primary, changes[primary]) }).advice;
}

Deno.test("every state that would impair a failover has advice", () => {
  const mysql = (changes: Partial<NodeStatus["mysql"]>) => ({
    mysql: { ...statusOf(replica).mysql, ...changes },
  });
  const tolerance = (name: string, node: string | null) => ({
    tolerance: { losses: 0, message: "", reasons: [{ name, node }] },
  });
  const warnings = [{ name: "repository_unusable", message: "" }];
  const cases: readonly (readonly [string, Partial<NodeStatus>, string])[] = [
    [replica, {}, ""],
    [replica, mysql({ receiverRunning: false }), "replica_not_ready"],
    [replica, mysql({ secondsBehind: "600" }), "replica_lagging"],
    [replica, mysql({ option: "READWRITE" }), "server_open"],
    [
      replica,
      { ...mysql({ state: "DEAD" }), warnings },
      "server_unavailable,repository_unusable",
    ],
    [replica, { leader: "" }, "replica_not_ready"],
    [replica, { cluster: null }, "state_file_new"],
    [primary, tolerance("silent", replica), "silent"],
    [primary, tolerance("semi_sync_loose", null), "semi_sync_loose"],
  ];
  for (const [id, changes, names] of cases) {
    assert.equal(adviceWith({ [id]: changes }).map(({ name }) => name).join(), names);
  }
});

Deno.test("no rebuild is advised from a primary that has lost its binary log", () => {
  const fix = "xenon mysql rebuildme";
  const failed = { [replica]: { warnings: [{ name: "receiver_failed", message: "", fix }] } };
  assert.equal(adviceWith(failed)[0]?.fix, fix);
  const warnings = [{ name: "binlog_missing", message: "" }];
  assert.equal(adviceWith({ ...failed, [primary]: { warnings } })[0]?.fix, undefined);
});

Deno.test("no rebuild is advised that blocks writes, and one that does is to be canceled", () => {
  const { mysql, backup, leader } = statusOf(replica);
  const [, other = ""] = guideNodes;
  const down = { mysql: { ...mysql, state: "DEAD", receiverRunning: false } } as const;
  const rebuild = { fix: "xenon mysql rebuildme", needs: { kind: "rebuild" } };
  const warnings = [{ name: "applier_stopped", message: "", ...rebuild }];
  const blocked = {
    mysqld: { running: "RUNNING", monitor: "ON", restarting: false, commitsBlocked: true },
  } as const;
  const fixes = (own: Partial<NodeStatus>, others = {}, primary = {}) =>
    adviceWith({ [replica]: { warnings, ...own }, [other]: others, [leader]: primary })
      .filter(({ node }) => node === replica).map(({ fix }) => fix);
  const rebuilding = {
    ...down,
    role: "LEARNER",
    backup: { ...backup, state: "BACKUPING" },
  } as const;
  assert.deepEqual([fixes({}), fixes({}, down)], [["xenon mysql rebuildme"], [undefined]]);
  assert.deepEqual([fixes(rebuilding), fixes(rebuilding, down, blocked)], [[undefined], [
    "xenon jobs cancel",
  ]]);
});

Deno.test("no command is offered that would be refused, and the status names its condition", () => {
  const { mysql, backup } = statusOf(replica);
  const [, other = ""] = guideNodes;
  const down = { mysql: { ...mysql, state: "DEAD", receiverRunning: false } } as const;
  const failed = { mysql: { ...mysql, applierRunning: false } };
  const copying = { backup: { ...backup, state: "BACKUPING" } } as const;
  const held = { ineligible: { message: "", reasons: [{ name: "replication_held" }] } };
  const leaderless = { role: "FOLLOWER", leader: "" } as const;
  const rebuild = commands.rebuild();
  const forced = commands.rebuild({ force: true });
  const cases:
    readonly (readonly [AdvisedCommand, Record<string, Partial<NodeStatus>>, RegExp | null])[] = [
      [rebuild, { [replica]: failed }, null],
      [rebuild, { [replica]: failed, [other]: down }, /would block all writes/],
      [rebuild, { [other]: copying }, /no copy is running/],
      [forced, { [other]: copying }, null],
      [
        commands.rebuild({ from: other, force: true }),
        { [other]: copying },
        /a donor is available/,
      ],
      [rebuild, { [replica]: down }, /its MySQL is running/],
      [forced, { [replica]: down }, null],
      [commands.setVariable("rebuild", "1"), { [other]: down }, null],
      [commands.verify, { [primary]: leaderless }, /there is a primary/],
      [commands.switchover, { [replica]: held }, null],
      [commands.switchover, { [replica]: held, [other]: held }, /can be promoted/],
    ];
  for (const [{ line: fix, needs = null }, changes, condition] of cases) {
    const warnings = [{ name: "from_the_future", message: "", fix, needs }];
    const all = { ...changes, [replica]: { ...changes[replica], warnings } };
    const nodes = guideNodes.map((id) => ({ id, ok: statusOf(id, all[id]) }));
    const node = nodes[0]!;
    const view = statusOf(primary, all[primary]);
    const [advice] = assessMember({ nodes, view }, node).advice;
    assert.equal(advice?.fix, condition === null ? fix : undefined, `${fix} ${condition}`);
    for (const text of [advice?.message, statusWithConditions(node, { nodes, view })]) {
      assert.match(text ?? "", condition ?? /^(?!.*once)/);
    }
  }
});

Deno.test("a warning that needs no action yet is no advice", () => {
  const warnings = [{ name: "binlog_space", message: "", note: true }];
  assert.deepEqual(adviceWith({ [primary]: { warnings } }), []);
});

Deno.test("a failure that the tolerance does not cover names the member on which writes depend", () => {
  const tolerance = {
    losses: 0,
    message: "",
    reasons: [{ name: "binlog_missing", node: replica }],
  };
  const view = statusOf(primary, { tolerance });
  const nodes = guideNodes.map((id) => ({ id, ok: id === primary ? view : statusOf(id) }));
  const text = JSON.stringify(explainCluster({ nodes, view }, null).sections);
  assert.equal(text.split(`but only with the unhealthy ${replica}`).length - 1, 2);
});

function remediesOf(status: NodeStatus, view: NodeStatus): readonly string[] {
  const node = { id: status.id, ok: status };
  return problemsOf(node, { nodes: [node], view }).map(({ message }) => message);
}

Deno.test("a former primary that no replica could reach has its firewall checked", () => {
  const status = statusOf(replica, { reasons: [{ name: "replicas_unconnected" }] });
  assert.match(remediesOf(status, statusOf(primary)).join(), /firewall, bind_address and TLS/);
});

Deno.test("a forced failover is not advised while another member has the transactions", () => {
  const ineligible = { message: "it lacks a:7", reasons: [{ name: "committed_missing" }] };
  const lacking = statusOf(replica, { ineligible, leader: "" });
  assert.match(remediesOf(lacking, lacking).join(), /xenon cluster failover/);
  assert.match(remediesOf(lacking, statusOf(primary)).join(), /^wait until it has received/);
});

Deno.test("without a primary, the advice for a voter in a job says that writes return", () => {
  const { mysql, backup } = statusOf(replica);
  const status = statusOf(replica, {
    role: "LEARNER",
    mysql: { ...mysql, state: "DEAD" },
    backup: { ...backup, state: "BACKUPING" },
  });
  const leaderless = statusOf(primary, { role: "FOLLOWER", leader: "" });
  assert.match(remediesOf(status, leaderless).join(), /^wait for its job.*It then votes again/);
  assert.deepEqual(remediesOf(status, statusOf(primary)), ["wait for its job"]);
  assert.deepEqual(remediesOf(status, { ...leaderless, voters: [primary] }), ["wait for its job"]);
});

Deno.test("the advice for an evicted member has its commands, whatever is known of its data", () => {
  for (const transactions of [null, "", "a:7"]) {
    const status = statusOf(replica, {
      reasons: [{ name: "left_out", node: primary, transactions }],
    });
    for (const view of [status, statusOf(primary)]) {
      const [message = ""] = remediesOf(status, view);
      assert.ok(message.includes(commands.add(replica).line), message);
      const rebuild = commands.rebuild({ from: primary, force: true });
      assert.equal(message.includes(rebuild.line), transactions !== "", message);
    }
  }
});

Deno.test("an evicted server is rebuilt first if the primary has purged what it lacks", () => {
  const uuid = "84030605-66aa-11e6-9465-52540e7fd51c";
  const status = statusOf(replica, {
    reasons: [{ name: "left_out", node: primary, transactions: "" }],
    mysql: { ...statusOf(replica).mysql, executed: `${uuid}:1-10`, received: "" },
  });
  const fixWith = (purged: string) => {
    const view = statusOf(primary, { mysql: { ...statusOf(primary).mysql, purged } });
    const node = { id: replica, ok: status };
    return problemsOf(node, { nodes: [node, { id: primary, ok: view }], view })[0]?.message ?? "";
  };
  assert.ok(fixWith(`${uuid}:1-10`).endsWith(commands.add(replica).line));
  assert.ok(fixWith(`${uuid}:1-11`).endsWith(commands.rebuild({ from: primary }).line));
});

Deno.test("a replica that needs a rebuild is not advised to wait for transactions", () => {
  for (const name of ["committed_missing", "transactions_uncertain"]) {
    const ineligible = { message: "", reasons: [{ name }, { name: "transactions_extra" }] };
    const node = { id: replica, ok: statusOf(replica, { role: "INVALID", ineligible }) };
    const view = statusOf(primary);
    const problems = problemsOf(node, { nodes: [node, { id: primary, ok: view }], view });
    assert.deepEqual(problems.map(({ name }) => name), ["transactions_extra"]);
  }
});
