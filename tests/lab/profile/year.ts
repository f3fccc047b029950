/** Gives a running cluster the binary logs, GTID set, history, audit log and job journal of a year. */
import { basename } from "node:path";
import { jobLineLengthMax, jobLinesMax, jobsKeptMax } from "../../../agent/schemas/jobs.ts";
import { decodeState, encodeState } from "../../../agent/state/codec.ts";
import { isRecord } from "../../../lib/json.ts";
import { text } from "../../../mysql/sql/rows.ts";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { killSandbox, startSandbox } from "../../../sandbox/sandbox.ts";

export interface Year {
  /** Binary log files on each member. */
  readonly logs: number;
  /** Server UUIDs in gtid_executed. */
  readonly uuids: number;
}

const changesOfPrimary = 1_000;
/** Below the limit of ext4. */
const linksMax = 50_000;
const patienceMs = 300_000;

/** Stops the cluster, multiplies what it has stored, and starts it again. It needs a repository. */
export async function addYear(cluster: Cluster, { logs, uuids }: Year): Promise<void> {
  const primary = await cluster.waitForPrimary();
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
    addLogs(indexes[at]!, logs);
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

/** The path of the binary log index. */
export async function indexOf(node: ClusterNode): Promise<string> {
  return text((await node.sql("SELECT @@log_bin_index AS path"))[0]!, "path");
}

/** Repeats the last closed file, which has the whole GTID set and no transaction, before the current one. */
function addLogs(index: string, logs: number): void {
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
