/** A cluster of real servers and agents on this machine, for end-to-end tests. */
import assert from "node:assert/strict";
import { probeMs } from "../../../lab/agent_client.ts";
import { Lab, type LabOptions, poll } from "../../../lab/lab.ts";
import type { LabNode } from "../../../lab/lab_node.ts";
import type { Ledger } from "../../../lab/ledger.ts";
import { verifyWrites } from "../../../lab/verdict.ts";
import { describeResult, type ProcessResult, succeeded } from "../../../lib/process.ts";
import { cacheDirectory, findMysqld, program } from "./lab.ts";
import { assertSafe, assertSameData } from "./safety.ts";
import { setupError, SetupTimeout } from "./setup_timeout.ts";

/** Starts the cluster and waits until it is healthy. Cleans up on failure. */
export async function openAgents(
  patienceMs: number,
  options: Partial<
    Pick<
      LabOptions,
      "mysqld" | "program" | "timing" | "voters" | "edit" | "serverLines" | "prepare"
    >
  > = {},
): Promise<Lab> {
  const { mysqld = await findMysqld(), ...rest } = options;
  const report = () => {};
  const lab = new Lab({ mysqld, cacheDirectory, program, timing: "default", report, ...rest });
  try {
    await lab.open();
    if (await lab.waitHealthy(patienceMs)) return lab;
    throw new SetupTimeout(`The new cluster is not healthy in time:\n${await statusLines(lab)}`);
  } catch (error) {
    await lab.close();
    throw setupError(error);
  }
}

/** Runs `raft trytoleader`, and repeats it while the node is still applying transactions. */
export async function switchOverTo(lab: Lab, node: LabNode, patienceMs: number): Promise<void> {
  let result: ProcessResult | undefined;
  await poll(patienceMs, async () => {
    result = await lab.xenon(node, ["raft", "trytoleader"]);
    return succeeded(result) || !/try again/.test(result.stderrTail) ? result : null;
  });
  assert.ok(result !== undefined && succeeded(result), result && describeResult(result));
}

/** The status message of each node, one per line. */
export async function statusLines(lab: Lab): Promise<string> {
  const statuses = await Promise.all(lab.nodes.map((node) => node.status(probeMs)));
  return lab.nodes.map(({ id }, index) => {
    const status = statuses[index];
    return `${id}: ${status?.role} ${status?.sentence ?? "no answer"}`;
  }).join("\n");
}

/**
 * Throws a SafetyError unless the primary and its replicas have every acknowledged write, no refused
 * one, and the same table checksums. Call it while nothing writes.
 */
export async function assertNothingLost(lab: Lab, ledger: Ledger): Promise<void> {
  const { lost, examples, ghosts, behind, checked } = await verifyWrites(lab, ledger);
  const states = await statusLines(lab);
  assertSafe(lost === 0, `${lost} acknowledged writes are lost, such as ${examples}\n${states}`);
  assertSafe(ghosts === 0, `${ghosts} refused writes are present\n${states}`);
  assertSafe(behind.length === 0, `${behind} did not catch up\n${states}`);
  const nodes = checked.flatMap((address) => lab.nodes.filter(({ mysql }) => mysql === address));
  if (nodes.length > 1) await assertSameData(nodes);
}
