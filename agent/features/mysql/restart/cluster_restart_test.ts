import assert from "node:assert/strict";
import { messageOf } from "../../../../lib/text.ts";
import { FakeClock, settle } from "../../../../tests/fakes/clock.ts";
import { guideNodes, statusOf } from "../../../../tests/fakes/cluster.ts";
import { jobNames } from "../../../schemas/backup.ts";
import { type CallResult, errorResult } from "../../../transport/rpc/calls.ts";
import type { ClusterRestartRequest, RestartProgress } from "../../../schemas/restart.ts";
import type { NodeStatus } from "../../../schemas/status.ts";
import { restartCluster } from "./cluster_restart.ts";
import { encodeKeys } from "../../../schemas/released_keys.ts";

const [a = "", b = "", c = ""] = guideNodes;
const job = { number: 7, step: "", word: "NONE", startedAt: "", endedAt: null, progress: null };
const { mysql } = statusOf(a);
const ineligible = (name: string) => ({ ineligible: { message: name, reasons: [{ name }] } });
const diverged = { mayHaveDiverged: true, warnings: [{ name: "diverged", message: "" }] };

/** Three agents whose servers restart at once. `a` coordinates, and `c` is the primary. */
class Agents {
  readonly local = a;
  readonly clock = new FakeClock();
  readonly abort = new AbortController();
  readonly events: string[] = [];
  readonly changes: Record<string, Partial<NodeStatus> | "unreachable"> = {};
  leader = c;
  switchoversToRefuse = 0;
  /** The kind of job that `b` is running. */
  busy: string | null = null;
  /** The state of a backup that `b` starts just before it is asked to restart. */
  racingBackup: "running" | "done" | null = null;
  #busyState = "running";
  readonly lines: string[] = [];
  progress: RestartProgress | null = null;
  result: string | null = null;
  /** The accounts whose plugin a restarted server lacks. */
  unusable: string[][] = [];
  refusedMethod: string | null = null;
  comparisonFailure: string | null = null;
  afterFirstRestart: () => unknown = () => {};

  call(id: string, { method }: { readonly method: string }): Promise<CallResult> {
    const change = this.changes[id];
    if (method === "jobs.submit" && id === b && this.racingBackup !== null) {
      this.busy = jobNames.backup;
      this.#busyState = this.racingBackup;
      this.racingBackup = null;
      return Promise.resolve(errorResult("refused", "Cannot start another job"));
    }
    if (method === "raft.tryToLeader" && this.switchoversToRefuse-- > 0) {
      return Promise.resolve(errorResult("refused", "a statement is running"));
    }
    if (change === "unreachable") {
      return Promise.resolve({ failed: { kind: "refused", message: "connection refused" } });
    }
    if (method === this.refusedMethod) {
      return Promise.resolve(errorResult("refused", method));
    }
    return Promise.resolve({ ok: this.#answer(id, method, change) });
  }

  #answer(id: string, method: string, change: Partial<NodeStatus> = {}): unknown {
    const { leader, busy } = this;
    switch (method) {
      case "node.status":
        return encodeKeys({ ...statusOf(id === leader ? c : a), id, leader, ...change });
      case "restart.inspect":
        return { problems: [], pending: [], last: this.progress };
      case "restart.removals":
        return [];
      case "objects.compare": {
        const differences = this.unusable.map((key) => ({ key, state: "extra" }));
        const results = [{
          kind: "unusable_account",
          differences,
          partial: false,
          failure: this.comparisonFailure,
        }, { kind: "component", differences: [], partial: false, failure: null }];
        return { primary: leader, running: false, sameSeries: false, results };
      }
      case "jobs.list":
        return {
          jobs: busy && id === b
            ? [{ ...job, kind: busy, state: this.#busyState, sentence: "" }]
            : [],
        };
      case "jobs.submit":
        this.#restart(id);
        return job;
      case "jobs.read":
        return {
          job: { ...job, kind: "restart", state: "done", sentence: "" },
          from: 0,
          lines: [],
        };
      case "raft.successors": {
        const policy = { priority: 100, zone: "", unapplied: 0, unappliedMs: 0 };
        return { busy: null, successors: [{ id: a, refused: null, ...policy }] };
      }
      case "raft.tryToLeader":
        this.leader = id;
        this.events.push("switchover");
        return { sentences: [] };
    }
    return null;
  }

  #restart(id: string): string {
    if (this.events.push(id) === 1) this.afterFirstRestart();
    return "";
  }

  /** Returns the job's last message, or "running" after five minutes. */
  run(changes: Partial<ClusterRestartRequest> = {}, saved: RestartProgress | null = null) {
    const { clock } = this;
    const restartServer = () => Promise.resolve(this.#restart(a));
    this.result = null;
    restartCluster({ clock, date: clock.now, cluster: this, restartServer }, {
      number: 1,
      request: { upgrade: false, force: false, pending: false, skip: [], ...changes },
      checkpoint: saved,
      resumed: saved !== null,
      signal: this.abort.signal,
      agentIsStopping: () => false,
      report: (line) => void this.lines.push(line),
      progress() {},
      save: ({ checkpoint }) =>
        Promise.resolve(void (this.progress = checkpoint as RestartProgress)),
    }, saved).catch(messageOf).then((message) => this.result = message);
    return this.wait();
  }

  async wait(): Promise<string> {
    for (let seconds = 0; seconds < 300 && this.result === null; seconds += 10) {
      await settle(500);
      await this.clock.advance(10_000);
    }
    return this.result ?? "running";
  }
}

Deno.test("after a failover midway, the new primary is restarted last", async () => {
  const agents = new Agents();
  agents.afterFirstRestart = () => agents.leader = b;
  assert.match(await agents.run(), /^Restarted 3 servers/);
  assert.deepEqual(agents.events, [a, c, "switchover", b]);
});

Deno.test("the job stops at the first member on which an application cannot log in", async () => {
  const agents = new Agents();
  agents.unusable = [["app", "%", "mysql_native_password"]];
  assert.match(await agents.run(), /^Stopped before the switchover.*app.*mysql_native_password/);
  assert.deepEqual(agents.events, [a]);
});

Deno.test("the job stops at a member that diverges in its restart, until it is repaired", async () => {
  const agents = new Agents();
  agents.afterFirstRestart = () => agents.changes[a] = diverged;
  const advice = new RegExp(`xenon errant show ${a}`);
  assert.match(await agents.run(), advice);
  assert.match(await agents.run({}, agents.progress), advice);
  assert.match(await agents.run(), advice);
  assert.deepEqual(agents.events, [a]);
  agents.changes[a] = {};
  assert.match(await agents.run(), /^Restarted 3 servers/);
  assert.deepEqual(agents.events, [a, b, "switchover", c]);
});

Deno.test("the next member waits until new errant transactions are classified", async () => {
  const agents = new Agents();
  agents.afterFirstRestart = () => agents.changes[a] = { mayHaveDiverged: true };
  assert.match(await agents.run(), /^Stopped after waiting/);
  assert.deepEqual(agents.events, [a]);
  assert.match(await agents.run({ skip: [a] }), /^Restarted 2 servers/);
});

Deno.test("a member that had diverged before must be skipped", async () => {
  const agents = new Agents();
  agents.changes[b] = diverged;
  assert.match(await agents.run(), /^Nothing was restarted/);
  assert.match(await agents.run({ skip: [b] }), /^Restarted 2 servers/);
});

Deno.test("the job stops at a member of another series that cannot be checked", async () => {
  const run = async (fault: Partial<Agents>, version: string) => {
    const agents = Object.assign(new Agents(), fault);
    agents.afterFirstRestart = () => agents.changes[a] = { mysql: { ...mysql, version } };
    await agents.run();
    return agents.events;
  };
  assert.ok((await run({}, "10.0.0")).includes("switchover"));
  const faults = [
    { refusedMethod: "objects.compare" },
    { refusedMethod: "restart.removals" },
    { comparisonFailure: "runs another version of xenon" },
  ];
  for (const fault of faults) {
    assert.deepEqual(await run(fault, "10.0.0"), [a]);
    assert.ok((await run(fault, `${mysql.version}1`)).includes("switchover"));
  }
});

Deno.test("lag, an uncertain voter and a backup delay the next member without a time limit", async () => {
  for (
    const change of [
      { mysql: { ...mysql, secondsBehind: "60" } },
      ineligible("transactions_uncertain"),
      null,
    ]
  ) {
    const agents = new Agents();
    agents.afterFirstRestart = () => change ? agents.changes[a] = change : agents.busy = "backup";
    assert.deepEqual([await agents.run(), agents.events], ["running", [a]]);
    agents.changes[a] = {};
    agents.busy = null;
    assert.match(await agents.wait(), /^Restarted 3 servers/);
  }
});

Deno.test("a backup, drill or verification delays the first member, and a rebuild refuses it", async () => {
  for (const kind of [jobNames.backup, jobNames.drill, "backup", "verify"]) {
    const agents = new Agents();
    agents.busy = kind;
    assert.deepEqual([await agents.run(), agents.events], ["running", []]);
    assert.equal(agents.lines.length, 1);
    assert.ok(agents.lines[0]?.startsWith(`Waiting: ${b} is running job 7 (${kind})`));
    agents.busy = null;
    assert.match(await agents.wait(), /^Restarted 3 servers/);
  }
  const agents = new Agents();
  agents.busy = "rebuild";
  assert.match(await agents.run(), /^Nothing was restarted/);
});

Deno.test("the wait for a backup can be canceled", async () => {
  const agents = new Agents();
  agents.busy = jobNames.backup;
  await agents.run();
  agents.abort.abort(new Error("Canceled"));
  assert.match(await agents.wait(), /^Canceled\. Not finished/);
  assert.deepEqual(agents.events, []);
});

Deno.test("a backup that starts on the next member after the checks only delays it", async () => {
  for (const state of ["running", "done"] as const) {
    const agents = new Agents();
    agents.racingBackup = state;
    assert.match(await agents.run(), state === "running" ? /^running/ : /^Restarted 3/);
    agents.busy = null;
    assert.match(await agents.wait(), /^Restarted 3 servers/);
    assert.deepEqual(agents.events, [a, b, "switchover", c]);
  }
});

Deno.test("a lasting fault ends the run, the next one continues it, and a third begins again", async () => {
  const faults = [
    [a, { mysql: { ...mysql, applierRunning: false } }],
    [a, ineligible("server_unfit")],
    [b, "unreachable"],
  ] as const;
  for (const [id, fault] of faults) {
    const agents = new Agents();
    agents.afterFirstRestart = () => agents.changes[id] = fault;
    assert.match(await agents.run(), new RegExp(`^Stopped after waiting 120 s: ${id}`));
    assert.deepEqual(agents.events, [a]);
    agents.changes[id] = {};
    await agents.run();
    await agents.run({ skip: [a] });
    assert.deepEqual(agents.events, [a, b, "switchover", c, b, c]);
  }
});

Deno.test("a refused switchover is tried three times", async () => {
  for (const [refusals, result] of [[2, /^Restarted 3/], [3, /a statement is running/]] as const) {
    const agents = new Agents();
    agents.switchoversToRefuse = refusals;
    assert.match(await agents.run(), result);
    assert.equal(agents.events.includes(c), refusals === 2);
  }
});

Deno.test("a canceled job stops no further server", async () => {
  const agents = new Agents();
  agents.afterFirstRestart = () => agents.abort.abort(new Error("Canceled"));
  assert.match(await agents.run(), /^Canceled\. Not finished/);
  assert.deepEqual(agents.events, [a]);
});

Deno.test("an agent that returns hours later finishes only its own server", async () => {
  const agents = new Agents();
  const current = { node: a, phase: "start" } as const;
  const saved = {
    savedAt: -1e7,
    upgrade: false,
    remaining: [a, b],
    restarted: [],
    finished: false,
  };
  assert.match(await agents.run({}, { ...saved, current }), /over an hour/);
  assert.deepEqual(agents.events, [a]);
});

Deno.test("an unsafe restart is refused before any server stops", async () => {
  const cases: [Agents["changes"], string[], RegExp][] = [
    [{ [b]: { agentVersion: "99.0.0" } }, [b], /different versions/],
    [{ [b]: "unreachable" }, [], /pass --skip/],
    [{ [b]: "unreachable" }, [b], /too few replicas remain/],
    [{ [b]: ineligible("server_stopped") }, [], /an operator stopped MySQL/],
    [
      { [a]: ineligible("priority_zero"), [b]: ineligible("replica_delayed") },
      [],
      /no replica can take over/,
    ],
    [{}, ["other:8801"], /is not a member/],
  ];
  for (const [changes, skip, message] of cases) {
    const agents = new Agents();
    Object.assign(agents.changes, changes);
    assert.match(await agents.run({ skip }), message);
    assert.deepEqual(agents.events, []);
  }
});
