/**
 * Injects one fault into a healthy cluster under write load, measures it, and heals the cluster.
 */
import { type Cluster, loopbackCluster } from "../lab/cluster.ts";
import type { ClusterNode } from "../lab/cluster_node.ts";
import { nullOnTimeout, waitFor } from "../lab/wait.ts";
import { Ledger, longestGap } from "../lab/ledger.ts";
import type { Timing } from "../lab/node_config.ts";
import { type Phase, phasesOf, readLogs } from "../lab/timeline.ts";
import { verifyWrites } from "../lab/verdict.ts";
import type { Fault } from "./fault_list.ts";
import { HeavyLoad } from "./heavy_load.ts";
import { type Place, Watchers } from "./watchers.ts";
import { messageOf } from "../lib/text.ts";
import { pause } from "../lib/real_clock.ts";

export interface RunnerOptions {
  readonly mysqld: string;
  readonly freezeMs: number;
  readonly timing: Timing;
  readonly writers: number;
  /** Adds large rows and long transactions. */
  readonly mixed?: boolean;
  /** Path of the executable. Default: run from source. */
  readonly program: string | undefined;
  /** Saves the agent logs of a failed run. */
  readonly keepLogsOfTrouble: boolean;
  /** Polls every server directly for its read-only flags and acknowledged writes. */
  readonly watched: boolean;
  readonly report: (sentence: string) => void;
}

export interface RunResult {
  readonly fault: string;
  readonly outageMs: number;
  /** The longest write stall in the second before the fault: the machine's baseline noise. */
  readonly calmMs: number;
  readonly lost: number;
  readonly acknowledged: number;
  readonly unknown: number;
  readonly before: string;
  readonly after: string;
  /** How the old primary rejoined. */
  readonly rejoined: string;
  readonly flagsMs: number;
  readonly acknowledgedMs: number;
  readonly phases: readonly Phase[];
  /** The agents' log lines during the write downtime. */
  readonly during: readonly string[];
  /** Why the run was aborted, or null. */
  readonly failed: string | null;
}

const calmMs = 1_500;
/** Log lines from shortly before the downtime may explain it. */
const aroundMs = 300;
const duringMax = 30;
const leaderMs = 60_000;
const root = new URL("../", import.meta.url).pathname;

/** Reuses one cluster across runs, and replaces it if it does not heal. */
export class LabRunner implements AsyncDisposable {
  readonly #options: RunnerOptions;
  #cluster: Cluster | null = null;

  constructor(options: RunnerOptions) {
    this.#options = options;
  }

  async run(fault: Fault): Promise<RunResult> {
    try {
      return await this.#run(fault, await this.#healthyLab());
    } catch (error) {
      const failed = messageOf(error);
      await this.#giveUp(fault.name);
      return { ...nothing, fault: fault.name, failed };
    }
  }

  async close(): Promise<void> {
    const cluster = this.#cluster;
    this.#cluster = null;
    await cluster?.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #run(fault: Fault, cluster: Cluster): Promise<RunResult> {
    const leader = await cluster.waitForPrimary();
    await cluster.warmLogins();
    const seen = await this.#watch(fault, { cluster, leader });
    const whole = await nullOnTimeout(cluster.waitHealthy()) !== null;
    const verdict = await verifyWrites(cluster, cluster.ledger);
    const behind = verdict.behind.map((server) => `; ${server} did not catch up`).join("");
    const rejoined = `${await describeReturn(leader, whole)}${behind}`;
    const after = (await cluster.primary())?.mysql ?? "nobody";
    const healthy = whole && verdict.lost === 0 && verdict.behind.length === 0;
    if (!healthy) await this.#giveUp(fault.name);
    return {
      ...seen,
      lost: verdict.lost,
      acknowledged: verdict.acknowledged,
      unknown: verdict.unknown,
      before: leader.mysql,
      after,
      rejoined,
      failed: null,
    };
  }

  /** The part under write load: steady state, fault, recovery. */
  async #watch(
    fault: Fault,
    { cluster, leader }: { readonly cluster: Cluster; readonly leader: ClusterNode },
  ): Promise<Watched> {
    const ledger = cluster.ledger;
    const { writers, freezeMs, watched, mixed = false } = this.#options;

    await using watchers = new Watchers(watched ? cluster.nodes.map(placeOf) : [], cluster.account);
    await using workload = cluster.startWorkload({ writers });
    await using heavy = new HeavyLoad({ locator: workload.locator, account: cluster.account });
    if (mixed) heavy.start();
    const calmFrom = await firstWriteAfter(ledger, performance.now());
    await pause(calmMs);
    const faultAt = performance.now();
    const wallAt = performance.timeOrigin + faultAt;
    const scene = { cluster, leader, freezeMs };
    await fault.make(scene);
    await fault.heal(scene);
    // The downtime may outlast the fault, so wait a limited time for it to end.
    await firstWriteAfter(ledger, performance.now());
    const untilAt = performance.now();
    await workload.stop();
    const gap = longestGap(ledger.acknowledged, { fromAt: faultAt, untilAt });
    const calm = longestGap(ledger.acknowledged, { fromAt: calmFrom, untilAt: faultAt });
    const lines = readLogs(cluster.nodes, wallAt);
    const during = lines.filter(({ at }) =>
      at - performance.timeOrigin >= gap.fromAt - aroundMs &&
      at - performance.timeOrigin <= gap.untilAt
    );
    const first: Phase = {
      name: "first write",
      afterMs: gap.untilAt - faultAt,
      node: "writers",
      sentence: `writes stalled from +${Math.round(gap.fromAt - faultAt)} ms`,
    };
    return {
      fault: fault.name,
      outageMs: gap.ms,
      calmMs: calm.ms,
      flagsMs: watchers.twoOpenMs(),
      acknowledgedMs: watchers.twoAcknowledgingMs(),
      phases: [...phasesOf(lines, wallAt), first],
      during: during.slice(-duringMax).map(({ at, node, sentence }) =>
        `+${Math.round(at - wallAt)} ms ${node}: ${sentence}`
      ),
    };
  }

  async #healthyLab(): Promise<Cluster> {
    if (this.#cluster !== null && await nullOnTimeout(this.#cluster.waitHealthy())) {
      return this.#cluster;
    }
    await this.close();
    const { mysqld, timing, report, program } = this.#options;
    this.#cluster = loopbackCluster({
      mysqld,
      cacheDirectory: `${root}.cache/templates`,
      program: program === undefined
        ? [Deno.execPath(), "run", "--quiet", "-A", `${root}main.ts`]
        : [Deno.realPathSync(program)],
      timing,
      report: (sentence) => report(`   ${sentence}`),
    });
    await this.#cluster.start();
    return this.#cluster;
  }

  /** Discards the cluster. */
  async #giveUp(name: string): Promise<void> {
    const cluster = this.#cluster;
    if (cluster === null) return;
    if (this.#options.keepLogsOfTrouble) {
      for (const node of cluster.nodes) {
        const copy = `trouble-${name}-${Date.now()}-${node.id.split(":").at(-1)}.log`;
        await Deno.copyFile(node.logPath, copy).catch(() => {});
      }
    }
    await this.close();
  }
}

const nothing: Omit<RunResult, "fault" | "failed"> = {
  outageMs: NaN,
  calmMs: NaN,
  lost: 0,
  acknowledged: 0,
  unknown: 0,
  before: "",
  after: "",
  rejoined: "",
  flagsMs: 0,
  acknowledgedMs: 0,
  phases: [],
  during: [],
};

type Watched = Pick<
  RunResult,
  "fault" | "outageMs" | "calmMs" | "flagsMs" | "acknowledgedMs" | "phases" | "during"
>;

function placeOf({ mysql }: ClusterNode): Place {
  const [host = "", port = ""] = mysql.split(":");
  return () => ({ host, port: Number(port) });
}

async function describeReturn(former: ClusterNode, whole: boolean): Promise<string> {
  const status = await former.status();
  if (status === null) return "the old primary does not respond";
  const complete = whole ? "3 of 3 healthy" : "NOT healthy";
  return `the old primary is ${status.role} (${status.sentence}), ${complete}`;
}

async function firstWriteAfter(ledger: Ledger, fromAt: number): Promise<number> {
  const found = await waitFor(() => {
    const last = ledger.acknowledged.at(-1);
    return last !== undefined && last.at > fromAt ? last.at : null;
  }, () => `Nothing was written for ${leaderMs / 1000} s`);
  return found;
}
