/** Shared by the live rebuild tests: a cluster under write load, and helpers for its jobs. */
import assert from "node:assert/strict";
import * as v from "valibot";
import type { NodeStatus } from "../../../agent/status/wire_status.ts";
import { jobListSchema, type JobPage, jobPageSchema } from "../../../agent/rpc/wire_jobs.ts";
import { type StepName, stepNames } from "../../../backup/rebuild/plan.ts";
import { type Lab, type LabOptions, poll } from "../../../lab/lab.ts";
import type { LabNode } from "../../../lab/lab_node.ts";
import { Ledger } from "../../../lab/ledger.ts";
import { Locator } from "../../../lab/locator.ts";
import { Workload, type WorkloadOptions } from "../../../lab/workload.ts";
import { callAgent } from "../support/agent_call.ts";
import { assertNothingLost, openAgents, statusLines } from "../support/agents_lab.ts";
import { holdCopy } from "./held_copy.ts";
import { copyWriteEveryMs } from "../support/thorough.ts";

export const patienceMs = 90_000;
/** The timeout for any step, from bootstrap to copy. */
export const onlyTls = ["require_secure_transport=ON"];

/** Of its servers, and the milliseconds between two writes of a writer. */
type RebuildLabOptions =
  & Partial<Pick<LabOptions, "mysqld" | "serverLines" | "edit">>
  & Partial<Pick<WorkloadOptions, "everyMs">>;

/** A healthy cluster of three with two writers and a ledger of confirmed writes. */
export class RebuildLab implements AsyncDisposable {
  readonly lab: Lab;
  readonly #ledger = new Ledger();
  readonly #locator: Locator;
  readonly #workload: Workload;

  private constructor(lab: Lab, everyMs: number) {
    this.lab = lab;
    this.#locator = new Locator(lab.nodes.map(({ id }) => id));
    this.#locator.start();
    const { account } = lab;
    this.#workload = new Workload({
      locator: this.#locator,
      ledger: this.#ledger,
      account,
      writers: 2,
      everyMs,
    });
  }

  static async open(
    { everyMs = copyWriteEveryMs, ...servers }: RebuildLabOptions = { serverLines: onlyTls },
  ): Promise<RebuildLab> {
    // Load on the machine must not cause elections.
    const lab = await openAgents(patienceMs, { timing: "patient", ...servers });
    const opened = new RebuildLab(lab, everyMs);
    opened.#workload.start();
    return opened;
  }

  /** The primary, the node to rebuild, and the remaining replica. */
  async cast(): Promise<{ leader: LabNode; joiner: LabNode; other: LabNode }> {
    await this.whole();
    const leader = await this.lab.waitForLeader(patienceMs);
    const [joiner, other] = this.lab.nodes.filter((node) => node !== leader);
    assert.ok(leader !== null && joiner !== undefined && other !== undefined);
    return { leader, joiner, other };
  }

  /** Starts a rebuild without waiting for it, and returns the job number. */
  async begin(node: LabNode, wish: Readonly<Record<string, unknown>> = {}): Promise<number> {
    const answer = await this.call(node, "jobs.submit", {
      kind: "rebuild",
      wish: { from: null, ...wish },
    });
    return (answer as { number: number }).number;
  }

  /** Waits until the job (by default the newest) has ended, across agent restarts. */
  async ended(node: LabNode, number: number | null): Promise<JobPage> {
    const page = await poll(patienceMs, async () => {
      const answer = await this.call(node, "jobs.read", { number, from: 0 }).catch(() => null);
      if (answer === null) return null;
      const read = v.parse(jobPageSchema, answer);
      return read.job.state === "running" ? null : read;
    });
    assert.ok(page !== undefined, `job ${number} of ${node.id} does not end`);
    return page;
  }

  /**
   * Waits until the running job reaches this step ID or a later one; see backup/rebuild/plan.ts.
   */
  async reached(node: LabNode, step: StepName): Promise<void> {
    const awaited = stepNames.slice(stepNames.indexOf(step)) as readonly string[];
    const found = await poll(patienceMs, async () => {
      const answer = await this.call(node, "jobs.list", {}).catch(() => null);
      const [newest] = answer === null ? [] : v.parse(jobListSchema, answer).jobs;
      assert.ok(newest?.state !== "failed", newest?.sentence);
      return newest !== undefined && awaited.includes(newest.step) ? newest : null;
    });
    assert.equal(found?.state, "running", `${step}: ${found?.sentence ?? "never reached"}`);
  }

  /** See `held_copy.ts`. */
  async holdCopy(node: LabNode, number: number): Promise<() => void> {
    const { dataDirectory } = node.sandbox;
    return await holdCopy({ dataDirectory, job: number, patienceMs });
  }

  /** Waits until the job has printed a matching line. */
  async said(node: LabNode, number: number, line: RegExp): Promise<void> {
    const found = await poll(patienceMs, async () => {
      const answer = await this.call(node, "jobs.read", { number, from: 0 }).catch(() => null);
      if (answer === null) return null;
      const { job, lines } = v.parse(jobPageSchema, answer);
      assert.equal(job.state, "running", job.sentence);
      return lines.some((one) => line.test(one)) ? true : null;
    });
    assert.ok(found, `job ${number} never said ${line}`);
  }

  /**
   * Waits until every node is healthy. On a stalled machine an unplanned election may have left a
   * node INVALID; it is rebuilt, as an operator would.
   */
  async whole(): Promise<void> {
    for (let tries = 0; tries < 3; tries++) {
      if (await this.lab.waitHealthy(patienceMs / 3)) return;
      for (const node of this.lab.nodes) {
        if ((await node.status())?.role !== "INVALID") continue;
        await this.ended(node, await this.begin(node, { force: true }));
      }
    }
    assert.fail(await this.sentences());
  }

  async until(node: LabNode, holds: (status: NodeStatus) => boolean): Promise<void> {
    const found = await poll(patienceMs, async () => {
      const status = await node.status();
      return status !== null && holds(status) ? status : null;
    });
    assert.ok(found !== undefined, await this.sentences());
  }

  async verdict(): Promise<void> {
    await this.#workload.stop();
    await this.whole();
    await assertNothingLost(this.lab, this.#ledger);
  }

  /** Calls a node's agent; rejects with its error. */
  call(node: LabNode, method: string, params: unknown): Promise<unknown> {
    return callAgent(this.lab, node, { method, params });
  }

  sentences(): Promise<string> {
    return statusLines(this.lab);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#workload.stop();
    await this.#locator[Symbol.asyncDispose]();
    await this.lab.close();
  }
}

/** Job directories left in a node's data directory. */
export function leftovers(node: LabNode): readonly string[] {
  return [...Deno.readDirSync(node.sandbox.dataDirectory)].map(({ name }) => name)
    .filter((name) => name.startsWith(".xenon-"));
}

/** The server_uuid, which a rebuild changes. */
export async function uuidOf(node: LabNode): Promise<string> {
  return (await node.status())?.mysql.serverUuid ?? "";
}
