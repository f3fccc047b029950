/** Shared by the live rebuild tests: a cluster under write load, and helpers for its jobs. */
import assert from "node:assert/strict";
import * as v from "valibot";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { startCluster, type StartOptions } from "../../lab/start_cluster.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { jobListSchema, jobPageSchema } from "../../../agent/schemas/jobs.ts";
import { holdCopy } from "./held_copy.ts";
import { copyWriteEveryMs } from "../support/thorough.ts";

export const patienceMs = 90_000;
export const onlyTls = ["require_secure_transport=ON"];

/** A healthy cluster with two writers, each of which writes once in `everyMs`. */
export async function startUnderLoad(
  { everyMs = copyWriteEveryMs, ...options }: StartOptions & { readonly everyMs?: number } = {
    serverLines: onlyTls,
  },
): Promise<Cluster> {
  const cluster = await startCluster(options);
  cluster.startWorkload({ everyMs });
  return cluster;
}

export async function assertRecovered(cluster: Cluster): Promise<void> {
  await cluster.stopWorkloads();
  await cluster.waitHealthy();
  await cluster.assertNothingLost();
}

/** Starts a rebuild without waiting for it, and returns the job number. */
export async function submitRebuild(
  node: ClusterNode,
  request: Readonly<Record<string, unknown>> = {},
): Promise<number> {
  const answer = await node.call("jobs.submit", {
    kind: "rebuild",
    wish: { from: null, ...request },
  });
  return (answer as { number: number }).number;
}

/** Waits until the job (by default the newest) has ended, across agent restarts. */
export async function waitForJob(
  node: ClusterNode,
  number: number | null,
): Promise<v.InferOutput<typeof jobPageSchema>> {
  return await waitFor(async () => {
    const answer = await node.call("jobs.read", { number, from: 0 }).catch(() => null);
    if (answer === null) return null;
    const read = v.parse(jobPageSchema, answer);
    return read.job.state === "running" ? null : read;
  }, () => `job ${number} of ${node.id} does not end`);
}

/**
 * Waits until the running job reaches this step ID or a later one; see backup/rebuild/checkpoint.ts.
 */
export async function waitForStep(node: ClusterNode, step: `S${number}`): Promise<void> {
  const isReached = (id: string) => Number(id.slice(1)) >= Number(step.slice(1));
  const found = await waitFor(async () => {
    const answer = await node.call("jobs.list", {}).catch(() => null);
    const [newest] = answer === null ? [] : v.parse(jobListSchema, answer).jobs;
    assert.ok(newest?.state !== "failed", newest?.sentence);
    return newest !== undefined && isReached(newest.step) ? newest : null;
  });
  assert.equal(found.state, "running", `${step}: ${found.sentence}`);
}

/** See `held_copy.ts`. */
export async function pauseCopy(node: ClusterNode, number: number): Promise<() => void> {
  const { dataDirectory } = node.sandbox;
  return await holdCopy({ dataDirectory, job: number, patienceMs });
}

/** Waits until the job has printed a matching line. */
export async function waitForOutput(
  node: ClusterNode,
  number: number,
  line: RegExp,
): Promise<void> {
  await waitFor(async () => {
    const answer = await node.call("jobs.read", { number, from: 0 }).catch(() => null);
    if (answer === null) return null;
    const { job, lines } = v.parse(jobPageSchema, answer);
    assert.equal(job.state, "running", job.sentence);
    return lines.some((one) => line.test(one));
  }, () => `job ${number} never said ${line}`);
}

/** Job directories left in a node's data directory. */
export function leftovers(node: ClusterNode): readonly string[] {
  return [...Deno.readDirSync(node.sandbox.dataDirectory)].map(({ name }) => name)
    .filter(isLeftover);
}

/** The CA file of replication has the same prefix, and stays. */
export function isLeftover(name: string): boolean {
  return name.startsWith(".xenon-") && name !== ".xenon-source-ca.pem";
}

/** The server_uuid, which a rebuild changes. */
export async function uuidOf(node: ClusterNode): Promise<string> {
  return (await node.status())?.mysql.serverUuid ?? "";
}

/** The newest job must have moved the old data back. */
export async function assertRolledBack(node: ClusterNode): Promise<void> {
  const { job: { number, step, sentence } } = await waitForJob(node, null);
  assert.equal(step, "undo", sentence);
  assert.ok(!leftovers(node).includes(`.xenon-old-${number}`), sentence);
}
