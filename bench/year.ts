/**
 * Commands on a cluster whose binary logs, GTID set, history, audit log and job journal have the size
 * of a year, under the executable's heap limit. It fails if an agent exits.
 *
 *     --members N  members of the cluster (3)
 *     --logs N     binary log files on each member (10000)
 *     --uuids N    server UUIDs in gtid_executed (1000)
 */
import assert from "node:assert/strict";
import { basename } from "node:path";
import { parseArgs } from "node:util";
import { jobLineLengthMax, jobLinesMax, jobsKeptMax } from "../agent/schemas/jobs.ts";
import { decodeState, encodeState } from "../agent/state/codec.ts";
import type { ClusterNode } from "../sandbox/cluster_node.ts";
import { killSandbox, startSandbox } from "../sandbox/sandbox.ts";
import { isRecord } from "../lib/json.ts";
import { stopwatch } from "../lib/real_clock.ts";
import { text } from "../mysql/sql/rows.ts";
import { startCluster } from "../tests/lab/start_cluster.ts";
import { unencrypted } from "../tests/lab/unencrypted.ts";
import { conditions, positiveInteger, print, table } from "./measure.ts";

const { values } = parseArgs({
  args: Deno.args,
  options: {
    members: { type: "string", default: "3" },
    logs: { type: "string", default: "10000" },
    uuids: { type: "string", default: "1000" },
  },
});
const size = positiveInteger("--members", values.members);
const logs = positiveInteger("--logs", values.logs);
const uuids = positiveInteger("--uuids", values.uuids);
const changesOfPrimary = 1_000;
const auditReaders = 8;
/** Below the limit of ext4. */
const linksMax = 50_000;
const patienceMs = 300_000;
const purging = "purge-binlog-interval = 5000\npurge-binlog-retention = 0";

await using cluster = await startCluster({
  size,
  edit(config, { setup: { directory } }) {
    Deno.mkdirSync(`${directory}/repository`, { recursive: true });
    unencrypted(`${directory}/repository`);
    return `${config}[repository]\nurl = "${directory}/repository"\n`;
  },
});
await age(await cluster.waitForPrimary());
const pids = cluster.nodes.map(({ agentPid }) => agentPid);
print(
  await conditions(
    cluster.nodes[0]!.setup.mysqld,
    `${size} members, ${logs} binary logs, ${uuids} UUIDs`,
  ),
);
print(table(["Work", "Seconds", "Largest agent so far, MB"], []));
const commands = ["status", "history", "jobs", "backup list"];
for (const command of size > 1 ? [...commands, "cluster switchover"] : commands) {
  await measure(`xenon ${command}`, (node) => node.xenonOk(...command.split(" ")));
}
await measure(
  `xenon audit, ${auditReaders} at once`,
  (node) => Promise.all(Array.from({ length: auditReaders }, () => node.xenonOk("audit"))),
);
await measure("Waiting for the first purge", async (node) => {
  const config = Deno.readTextFileSync(node.configPath);
  Deno.writeTextFileSync(node.configPath, config.replace("purge-binlog-disabled = true", purging));
  const index = await indexOf(node);
  const [oldest] = Deno.readTextFileSync(index).split("\n");
  await node.xenonOk("config", "reload");
  const isPurged = () => !node.agentAlive || !Deno.readTextFileSync(index).startsWith(oldest!);
  await cluster.waitFor(isPurged, "nothing was purged", 2 * patienceMs);
});

async function measure(name: string, work: (primary: ClusterNode) => Promise<unknown>) {
  const primary = await cluster.waitHealthy(patienceMs);
  const elapsed = stopwatch();
  await work(primary);
  const seconds = (elapsed() / 1_000).toFixed(1);
  for (const node of cluster.nodes) assert.ok(node.agentAlive, `${name}: ${node.logTail()}`);
  const peaks = pids.map((pid) =>
    Number(/VmHWM:\s*(\d+)/.exec(Deno.readTextFileSync(`/proc/${pid}/status`))?.[1])
  );
  print(`| ${name} | ${seconds} | ${(Math.max(...peaks) / 1_024).toFixed(0)} |`);
}

/** Stops the cluster, multiplies what it has stored, and starts it again. */
async function age(primary: ClusterNode): Promise<void> {
  await primary.sql(
    ...Array.from(
      { length: uuids },
      () => [`SET gtid_next = '${crypto.randomUUID()}:1'`, "BEGIN", "COMMIT"],
    ).flat(),
  );
  await cluster.waitApplied(patienceMs);
  const job = await cluster.waitFor(
    () => cluster.nodes.map(finishedJob).find(Boolean),
    "no backup",
    patienceMs,
  );
  const indexes = await Promise.all(cluster.nodes.map(indexOf));
  for (const node of cluster.nodes) {
    await node.sql("FLUSH NO_WRITE_TO_BINLOG BINARY LOGS", "FLUSH NO_WRITE_TO_BINLOG BINARY LOGS");
  }
  await Promise.all(cluster.nodes.map((node) => node.stopAgent("SIGKILL")));
  for (const [at, node] of cluster.nodes.entries()) {
    await killSandbox(node.sandbox);
    addLogs(indexes[at]!);
    addHistory(node);
    addAudit(node);
    const lines = Array.from({ length: jobLinesMax }, () => "x".repeat(jobLineLengthMax));
    for (let number = 1; number <= jobsKeptMax; number++) {
      const path = `${node.stateDirectory}/job-${number}.json`;
      Deno.writeTextFileSync(path, encodeState({ ...job, number, lines }));
    }
  }
  await Promise.all(
    cluster.nodes.map((node) => startSandbox(node.sandbox, { deadlineMs: patienceMs })),
  );
  await cluster.startAgents();
}

function finishedJob({ stateDirectory }: ClusterNode) {
  if (!Deno.readDirSync(stateDirectory).some(({ name }) => name === "job-1.json")) return null;
  const decoded = decodeState(Deno.readTextFileSync(`${stateDirectory}/job-1.json`));
  const job = decoded.kind === "intact" && isRecord(decoded.payload) ? decoded.payload : null;
  return job?.state === "done" ? job : null;
}

async function indexOf(node: ClusterNode): Promise<string> {
  return text((await node.sql("SELECT @@log_bin_index AS path"))[0]!, "path");
}

/** Repeats the last closed file, which has the whole GTID set and no transaction, before the current one. */
function addLogs(index: string): void {
  const entries = Deno.readTextFileSync(index).trim().split("\n");
  const pathOf = (entry: string) => index.replace(/[^/]*$/, basename(entry));
  const current = entries.pop()!;
  const next = () =>
    entries.at(-1)!.replace(/\d+$/, (digits) => String(Number(digits) + 1).padStart(6, "0"));
  Deno.renameSync(pathOf(current), `${index}.current`);
  while (entries.length < logs - 1) {
    const repeat = entries.length % linksMax === 0 ? Deno.copyFileSync : Deno.linkSync;
    repeat(pathOf(entries.at(-1)!), pathOf(next()));
    entries.push(next());
  }
  Deno.renameSync(`${index}.current`, pathOf(next()));
  Deno.writeTextFileSync(index, `${[...entries, next()].join("\n")}\n`);
}

function addHistory({ stateDirectory }: ClusterNode): void {
  const path = `${stateDirectory}/history.json`;
  const history = JSON.parse(Deno.readTextFileSync(path));
  const earlier = Array.from({ length: changesOfPrimary }, (_, term) => ({
    ...history.parts[0],
    cluster: "earlier",
    term: changesOfPrimary - term,
    at: new Date(Date.now() - (term + 1) * 8 * 3_600_000).toISOString(),
  }));
  Deno.writeTextFileSync(
    path,
    JSON.stringify({ ...history, parts: [...history.parts, ...earlier] }),
  );
}

/** Fills all four files. One character outside Latin-1 doubles the memory of a string. */
function addAudit({ id, stateDirectory }: ClusterNode): void {
  const entry = { at: new Date().toISOString(), node: id, caller: "token Łucja", remote: "" };
  const rest = { action: "raft.pause", details: "", result: "ok", error: null, count: 1 };
  const line = `${JSON.stringify({ version: 1, ...entry, ...rest })}\n`;
  for (const [name, megabytes] of [["audit", 4], ["audit-denied", 1]] as const) {
    const content = line.repeat(megabytes * 2 ** 20 / line.length);
    for (const suffix of ["", ".1"]) {
      Deno.writeTextFileSync(`${stateDirectory}/${name}.jsonl${suffix}`, content);
    }
  }
}
