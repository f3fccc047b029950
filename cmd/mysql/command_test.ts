import assert from "node:assert/strict";
import { type CallResult, errorResult } from "../../agent/transport/rpc/calls.ts";
import { createFakeCluster, guideNodes, statusOf } from "../../tests/fakes/cluster.ts";
import { createFakeEnvironment } from "../../tests/fakes/environment.ts";
import { render } from "../output/output.ts";
import type { Cluster } from "../ports.ts";
import { mysqlStatus, showRewound } from "./command.ts";

const [follower = "", , leader = ""] = guideNodes;
const deadlineMs = 1500;

async function jsonOf(id: string, changes: Parameters<typeof statusOf>[1]): Promise<unknown> {
  const cluster = createFakeCluster({ [id]: { kind: "up", status: statusOf(id, changes) } });
  return (await mysqlStatus(cluster, deadlineMs)).exact;
}

Deno.test("mysqlStatus() reports a primary as replicating without lag", async () => {
  assert.deepEqual(await jsonOf(leader, {}), {
    slave_io_running: true,
    slave_sql_running: true,
    mysqld_running: true,
    mysql_working: true,
    seconds_behind_master: "0",
    last_error: "",
    monitor: "ON",
  });
});

Deno.test("mysqlStatus() of a dead server shows no thread as running", async () => {
  const { mysql } = statusOf(leader);
  const changes = {
    mysqld: { running: "NOTRUNNING", monitor: "ON", restarting: false },
    mysql: { ...mysql, state: "DEAD", lastError: "connection refused" },
  } as const;
  assert.deepEqual(await jsonOf(leader, changes), {
    slave_io_running: false,
    slave_sql_running: false,
    mysqld_running: false,
    mysql_working: false,
    seconds_behind_master: "",
    last_error: "connection refused",
    monitor: "ON",
  });
});

Deno.test("mysqlStatus() adds the status message, except to the compatible JSON", async () => {
  const status = statusOf(follower, { message: "binary logs are kept: b does not answer" });
  const cluster = createFakeCluster({ [follower]: { kind: "up", status } });
  const { value, exact } = await mysqlStatus(cluster, deadlineMs);
  assert.deepEqual(value, { ...exact as object, sentence: status.message });
});

Deno.test("mysqlStatus() reports a replica's two threads separately", async () => {
  const { mysql } = statusOf(follower);
  const changes = { mysql: { ...mysql, receiverRunning: false, secondsBehind: "12" } };
  const json = await jsonOf(follower, changes) as Record<string, unknown>;
  assert.equal(json.slave_io_running, false);
  assert.equal(json.slave_sql_running, true);
  assert.equal(json.seconds_behind_master, "12");
});

function clusterThat(answer: CallResult): Cluster {
  return { local: "a:8801", call: () => Promise.resolve(answer) };
}

const one = { at: "2026-11-23 15:58:33", gtids: "u:7-8", transactions: 2, file: "/m/binlog.1" };

Deno.test("mysql rewound lists the rewound transactions and how to read them", async () => {
  const result = { taken: [one] };
  const output = await showRewound(clusterThat({ ok: result }), 100);
  const shown = render(output, { format: "table", env: createFakeEnvironment() }).stdout;
  assert.match(shown, /2026-11-23 15:58:33 \| +2 \| u:7-8 \| \/m\/binlog\.1 \|/);
  assert.match(shown, /mysqlbinlog --verbose FILE/);
  assert.deepEqual(output.value, result);
});

Deno.test("mysql rewound reports why the list is unavailable", async () => {
  const refused = clusterThat(errorResult("refused", "unknown method"));
  await assert.rejects(
    showRewound(refused, 100),
    /Cannot list the rewound transactions: unknown method/,
  );
  const strange = clusterThat({ ok: [] });
  await assert.rejects(showRewound(strange, 100), /Cannot read the result of node\.takenBack/);
});
