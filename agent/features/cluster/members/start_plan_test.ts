import assert from "node:assert/strict";
import type { ReplicationState } from "../../../../mysql/replication/state.ts";
import type { NodeInfo } from "../../../schemas/cluster.ts";
import {
  fakeChannel as from,
  fakeReplication as node,
  uuidOf,
} from "../../../../tests/fakes/replication.ts";
import { nodeInfoOf } from "../../../../tests/fakes/node_info.ts";
import { warningLines } from "./plan_text.ts";
import { planStart, type StartOptions } from "./start_plan.ts";
import { topologyOf } from "../../../diagnosis/cluster/topology.ts";
import type { NodeReplication } from "../../../schemas/replication.ts";

const one = uuidOf(1);
const two = uuidOf(2);
const three = uuidOf(3);
const history = `${two}:1-9`;
const primary = node(2, { gtidExecuted: history });
const empty = (number: number) => node(number, { hasData: false });
const replica = (number: number, changes: Partial<ReplicationState> = {}) =>
  node(number, { channels: [from(2)], gtidExecuted: history, ...changes });
const readOnly = (number: number, gtidExecuted: string) =>
  node(number, { readOnly: true, gtidExecuted });

interface Given extends StartOptions {
  readonly of?: Readonly<Record<string, Partial<NodeInfo>>>;
}

/** "adopt db2:8801", with the errant sets after it, or the reasons of a refusal. */
function planned(answers: readonly NodeReplication[], given: Given = {}): string {
  const nodes = answers.map(({ id }) => nodeInfoOf(id, given.of?.[id]));
  const plan = planStart(topologyOf(answers), nodes, { minimum: 1, ...given });
  if (plan.kind === "refused") return plan.reason.join("\n");
  const errant = plan.replicas.map(({ errant }) => errant).filter((set) => set !== "");
  return [plan.kind, plan.primary.id, ...errant].join(" ");
}

Deno.test("the writable primary stays, whatever the priorities and the errant transactions", () => {
  const answers = [replica(1, { gtidExecuted: `${one}:1,${history}` }), primary, replica(3)];
  const of = { "db2:8801": { priority: 1 } };
  assert.equal(planned(answers, { of }), `adopt db2:8801 ${one}:1`);
});

Deno.test("the primary's newest commits on a replica are not errant", () => {
  const answers = [replica(1, { gtidExecuted: `${two}:1-12` }), primary, replica(3)];
  assert.equal(planned(answers), "adopt db2:8801");
});

Deno.test("a live server is adopted with two empty hosts, unless its binary logs are purged", () => {
  assert.equal(planned([empty(1), primary, empty(3)]), "adopt db2:8801");
  const purged = node(2, { gtidExecuted: history, gtidPurged: `${two}:1-3` });
  assert.match(planned([empty(1), purged, empty(3)]), /rebuildme --from=db2:8801" on db1:8801/);
});

Deno.test("two writable servers with different writes are refused, also with --primary", () => {
  const second = node(1, { gtidExecuted: `${one}:1` });
  assert.match(planned([second, primary]), /both writable and their data differs/);
  assert.match(planned([second, primary], { primary: primary.id }), /both writable/);
  const open = replica(1, { readOnly: false, gtidExecuted: `${one}:1,${history}` });
  assert.match(planned([open, primary, replica(3)]), /both writable/);
  assert.equal(planned([replica(1, { readOnly: false }), primary]), "adopt db2:8801");
});

Deno.test("an ambiguous case needs --primary", () => {
  const ring = [
    replica(1, { readOnly: false }),
    node(2, { channels: [from(1)], readOnly: false, gtidExecuted: history }),
  ];
  assert.match(planned(ring), /ambiguous.*--primary NODE/);
  assert.equal(planned(ring, { primary: "db2:8801" }), "adopt db2:8801");
  const unrelated = [readOnly(1, `${one}:1-99`), primary];
  assert.match(planned(unrelated), /--primary NODE/);
  assert.doesNotMatch(planned(unrelated), /rebuild/);
  assert.match(planned(unrelated, { primary: "db9:8801" }), /not one of the servers/);
});

Deno.test("without a writable server the most advanced one is elected, not counting errant transactions", () => {
  const errant = replica(1, { gtidExecuted: `${one}:1,${three}:7,${history}` });
  assert.equal(
    planned([errant, readOnly(2, history)]),
    `bootstrap db2:8801 ${one}:1,${three}:7`,
  );
  assert.equal(planned([readOnly(1, `${two}:1-5`), readOnly(3, history)]), "bootstrap db3:8801");
  assert.equal(planned([replica(1), readOnly(2, `${two}:1-5`)]), "bootstrap db1:8801");
  assert.match(planned([errant, readOnly(2, `${two}:1-5`)]), /most advanced.*errant/);
  assert.match(planned([readOnly(1, `${one}:1`), readOnly(2, history)]), /the data differs/);
});

Deno.test("among equal servers the priority decides", () => {
  const of = { "db1:8801": { priority: 50 }, "db2:8801": { priority: 50 } };
  assert.equal(planned([empty(1), empty(2), empty(3)], { of }), "bootstrap db3:8801");
});

Deno.test("replicas whose primary is not named are refused", () => {
  assert.match(planned([replica(1), replica(3)]), /replicates from db2:3306, which is not/);
});

Deno.test("a stopped thread is left alone while enough other replicas acknowledge", () => {
  const stopped = { channels: [from(2, { applier: "stopped" })] };
  assert.equal(planned([replica(1, stopped), primary, replica(3)]), "adopt db2:8801");
  assert.match(planned([replica(1, stopped), primary, replica(3, stopped)]), /is stopped on db1/);
  const failed = { channels: [from(2, { applier: "stopped", applierError: "Duplicate" })] };
  assert.match(planned([replica(1, failed), primary, replica(3)]), /applier of db1:8801 stopped/);
});

Deno.test("an adoption warns of errant transactions, stopped replication and a later restart", () => {
  const answers = [
    replica(1, { channels: [from(2, { applier: "stopped" })] }),
    primary,
    replica(3, { gtidExecuted: `${history},${three}:1` }),
  ];
  const nodes = answers.map(({ id }) => nodeInfoOf(id));
  const plan = planStart(topologyOf(answers), nodes, { minimum: 1 });
  assert.ok(plan.kind === "adopt", JSON.stringify(plan));
  const unrestarted = nodes.map((info) => ({ ...info, needRestart: ["a setting differs"] }));
  const [errant = "", stopped = "", restart = ""] = warningLines(plan, unrestarted);
  assert.match(errant, /db3:8801 has errant transactions, which no other server will get/);
  assert.match(stopped, /replication is stopped on db1:8801, so it cannot become the primary/);
  assert.match(restart, /db2:8801 needs a restart later, because a setting differs/);
});

Deno.test("a replica by file position must have a record of all earlier transactions", () => {
  const channels = [from(2, { autoPosition: false, read: { file: "binlog.000001", position: 1 } })];
  assert.equal(
    planned([replica(1, { channels, gtidExecuted: `${two}:1-7` }), primary]),
    "adopt db2:8801",
  );
  const seeded = replica(1, { channels, gtidExecuted: `${two}:5-7` });
  assert.match(planned([seeded, primary]), new RegExp(`no record of ${two}:1-4, so`));
});

Deno.test("a chained replica's file position is not compared with the primary's binary log", () => {
  const channels = [from(1, { autoPosition: false })];
  const behind = replica(3, { channels, gtidExecuted: `${two}:1-2` });
  assert.equal(planned([replica(1), primary, behind]), "adopt db2:8801");
});

Deno.test("other managers, a misplaced virtual IP and foreign acknowledgements are named", () => {
  const managed = { ...replica(1), managers: [{ name: "MHA", pid: 7, advice: "stop it" }] };
  assert.match(planned([managed, primary]), /MHA is running on db1:8801: stop it\n.*--ignore-m/);
  assert.equal(planned([managed, primary], { ignoreManagers: true }), "adopt db2:8801");
  const vip = { address: "10.0.0.9", state: "permanent", interface: "eth0" } as const;
  assert.match(planned([{ ...replica(1), vip }, primary]), /10.0.0.9 is on db1:8801/);
  const reader = { host: "dr", user: "repl", serverUuid: uuidOf(9), serverId: 9, byGtid: true };
  const source = node(2, { gtidExecuted: history, readers: [{ ...reader, semiSync: true }] });
  assert.match(planned([replica(1), source, replica(3)]), /replica at dr .* uses semi-sync/);
});

Deno.test("only the running primary may keep a setting that needs a restart", () => {
  const needRestart = ["log_replica_updates is OFF"];
  const answers = [replica(1), primary];
  assert.equal(planned(answers, { of: { "db2:8801": { needRestart } } }), "adopt db2:8801");
  assert.match(planned(answers, { of: { "db1:8801": { needRestart } } }), /^db1:8801: log_rep/);
});
