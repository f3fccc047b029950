import assert from "node:assert/strict";
import {
  createFakeCluster,
  type FakeNode,
  guideNodes,
  statusOf,
} from "../../tests/fakes/cluster.ts";
import { createFakeEnvironment } from "../../tests/fakes/environment.ts";
import { exitCodes, explain, type Outcome } from "../exit.ts";
import type { Output, OutputFormat } from "../output/formats.ts";
import { render } from "../output/output.ts";
import { clusterGtid, clusterStatus } from "./status.ts";

const [first = "", second = "", leader = ""] = guideNodes;
const deadlineMs = 1500;

async function print(format: OutputFormat, output: Promise<Output>): Promise<Outcome> {
  return render(await output, { format, env: createFakeEnvironment() });
}

function healthy(): Record<string, FakeNode> {
  return Object.fromEntries(guideNodes.map((id) => [id, { kind: "up", status: statusOf(id) }]));
}

Deno.test("clusterStatus() exits with 0 if every member responded", async () => {
  const cluster = createFakeCluster(healthy());
  const { result, elapsedMs } = await cluster.finish(
    print("table", clusterStatus(cluster, deadlineMs)),
  );
  assert.equal(result.code, exitCodes.ok);
  assert.equal(elapsedMs, 0);
  assert.equal(cluster.calls.length, 3, "each member is asked once, the local one too");
  assert.match(
    result.stdout,
    new RegExp(
      "\\(3 rows\\)\\n3/3 voters healthy; tolerates 1 failure\\n" +
        "3 voters; .* 2 votes; .* 1 replica\\n" +
        `Expected write downtime if ${leader} fails now: about 1.4 s\\n` +
        `${first}: following ${leader}\\n${second}: following ${leader}\\n` +
        `${leader}: leading term 182: 3 of 3 voters answered\\n$`,
    ),
  );
});

Deno.test("clusterStatus() waits one deadline for any number of dead hosts", async () => {
  const nodes: Record<string, FakeNode> = {
    ...healthy(),
    [second]: { kind: "hanging" },
    [leader]: { kind: "hanging" },
  };
  const cluster = createFakeCluster(nodes);
  const { result, elapsedMs } = await cluster.finish(
    print("table", clusterStatus(cluster, deadlineMs)),
  );
  assert.equal(elapsedMs, deadlineMs);
  assert.equal(result.code, exitCodes.partial);
  assert.match(result.stdout, new RegExp(`\\| ${leader} \\| UNKNOW {26}\\| UNKNOW  \\|`));
  assert.match(
    result.stdout,
    /\nAccording to 192\.168\.0\.109:8801: 3\/3 voters healthy/,
  );
  assert.match(result.stdout, /192\.168\.0\.154:8801: no status: no answer within 1\.5 s/);
});

Deno.test("clusterStatus() reports an unreachable local agent with a remedy", async () => {
  const cluster = createFakeCluster({ [first]: { kind: "hanging" } });
  const command = print("table", clusterStatus(cluster, deadlineMs));
  const error: unknown = await cluster.finish(command).then(() => undefined, (caught) => caught);
  assert.deepEqual(explain(error), {
    code: exitCodes.failed,
    stdout: "",
    stderr: `xenon: Cannot reach the agent at "${first}": no answer within 5 s; next: ` +
      "check that its host is reachable and its agent is not frozen or overloaded, " +
      "allow more time with --timeout, or run the command on another member\n",
  });
});

Deno.test("clusterStatus() asks the members in the state file if the local agent is down", async () => {
  const [local = "", ...others] = guideNodes;
  const up = others.map((id) => [id, { kind: "up", status: statusOf(id) }] as const);
  const fake = createFakeCluster(Object.fromEntries(up));
  const members = () => Promise.resolve({ members: guideNodes, voters: guideNodes });
  const { result } = await fake.finish(clusterStatus({ ...fake, local, members }, 1000));
  assert.equal(result.complete, false);
  assert.match(result.below ?? "", /^3\/3 voters healthy/m);
});

Deno.test("clusterStatus() fails when the local agent refuses", async () => {
  const reason = "the signature does not match";
  const cluster = createFakeCluster({ ...healthy(), [first]: { kind: "refusing", reason } });
  await assert.rejects(
    print("table", clusterStatus(cluster, deadlineMs)),
    /The agent at "192\.168\.0\.109:8801" refused the request: the signature does not match/,
  );
  assert.equal(cluster.calls.length, 1);
});

Deno.test("clusterStatus() shows a member as unknown after a rejection or a malformed response", async () => {
  const nodes: Record<string, FakeNode> = {
    ...healthy(),
    [second]: { kind: "refusing", reason: "wrong\ncluster" },
    [leader]: { kind: "garbled", result: { version: 9 } },
  };
  const cluster = createFakeCluster(nodes);
  const { result } = await cluster.finish(print("table", clusterStatus(cluster, deadlineMs)));
  assert.equal(result.code, exitCodes.partial);
  assert.match(result.stdout, /154:8801: no status: wrong cluster\n/);
  assert.match(result.stdout, /155:8801: no status: Cannot read the result of node\.status/);
});

Deno.test("clusterStatus() of a node without a cluster is one row", async () => {
  const status = statusOf(first, {
    cluster: null,
    members: [],
    voters: [],
    leader: "",
    quorum: { n: 0, q: 0, k: 0 },
    tolerance: { losses: 0, message: "", reasons: [] },
    downtime: null,
  });
  const cluster = createFakeCluster({ [first]: { kind: "up", status } });
  const { result } = await cluster.finish(print("table", clusterStatus(cluster, deadlineMs)));
  assert.equal(result.code, exitCodes.ok);
  assert.match(result.stdout, /\(1 rows\)\n192\.168\.0\.109:8801: /);
});

Deno.test("clusterStatus() takes the quorum from the leader with the highest term", async () => {
  const nodes: Record<string, FakeNode> = {
    ...healthy(),
    [first]: {
      kind: "up",
      status: statusOf(first, { role: "LEADER", term: 181, quorum: { n: 9, q: 9, k: 9 } }),
    },
  };
  const cluster = createFakeCluster(nodes);
  const { result } = await cluster.finish(print("json", clusterStatus(cluster, deadlineMs)));
  assert.deepEqual(JSON.parse(result.stdout).quorum, { n: 3, q: 2, k: 1 });
});

Deno.test("clusterStatus() shows a dead server and a failed backup", async () => {
  const base = statusOf(first);
  const status = statusOf(first, {
    role: "INVALID",
    mysqld: { running: "NOTRUNNING", monitor: "OFF", restarting: false },
    backup: { state: "NONE", lastError: "no room on disk", last: null },
    mysql: { ...base.mysql, state: "DEAD", option: "" },
  });
  const cluster = createFakeCluster({ ...healthy(), [first]: { kind: "up", status } });
  const { result } = await cluster.finish(print("compatible", clusterStatus(cluster, deadlineMs)));
  assert.deepEqual(JSON.parse(result.stdout).status[0], {
    "id": first,
    "raft": "[ViewID:182 EpochID:2]@INVALID",
    "mysqld-info": "NOTRUNNING",
    "monitor-info": "OFF",
    "backup-info": "state:[NONE]\nLastError:\nno room on disk",
    "mysql-info": "[DEAD]",
    "slave-info": "[false/false]",
    "myleader": leader,
  });
});

Deno.test("clusterStatus() cuts a long error of a job in the table, and JSON has all of it", async () => {
  const lastError = "The copy failed ".repeat(10).trim();
  const status = statusOf(first, { backup: { state: "NONE", lastError, last: null } });
  const nodes = { ...healthy(), [first]: { kind: "up", status } as const };
  const shown = async (format: "table" | "json") => {
    const cluster = createFakeCluster(nodes);
    const { result } = await cluster.finish(print(format, clusterStatus(cluster, deadlineMs)));
    return result.stdout;
  };
  const table = await shown("table");
  assert.ok(table.includes("| The copy failed The copy failed The c... |"), table);
  assert.ok((await shown("json")).includes(lastError));
});

Deno.test("clusterGtid() lists the primary last and keeps the order of the others", async () => {
  const members = [leader, first, second];
  const nodes = Object.fromEntries(
    members.map((
      id,
    ): [string, FakeNode] => [id, { kind: "up", status: statusOf(id, { members }) }]),
  );
  const cluster = createFakeCluster(nodes);
  const { result } = await cluster.finish(print("compatible", clusterGtid(cluster, deadlineMs)));
  const { gtid } = JSON.parse(result.stdout);
  assert.deepEqual(gtid.map((row: { id: string }) => row.id), [first, second, leader]);
});

Deno.test("clusterStatus() shows mixed versions", async () => {
  for (const format of ["table", "brief"] as const) {
    const status = statusOf(first, { agentVersion: "0.10.0" });
    const cluster = createFakeCluster({ ...healthy(), [first]: { kind: "up", status } });
    const { result } = await cluster.finish(print(format, clusterStatus(cluster, deadlineMs)));
    const line = `Mixed xenon versions: 0.10.0 on ${first}; 0.9.0 on ${second}, ${leader}`;
    assert.ok(result.stdout.replaceAll("\n", " ").includes(line), result.stdout);
    assert.equal(result.code, exitCodes.ok);
  }
});
