/** Runs one fault under write load (steady state, fault, healing, recovery) and measures it. */
import type { Cluster } from "../../sandbox/cluster.ts";
import { type Verdict, verifyWrites } from "../../sandbox/verdict.ts";
import type { NamespaceCluster } from "../lab/hosts/namespace_cluster.ts";
import type { NamespaceNode } from "../lab/hosts/namespace_node.ts";
import { type Ledger, longestGap } from "../../sandbox/ledger.ts";
import { type LogLine, readLogs } from "../../sandbox/timeline.ts";
import { HeavyLoad } from "./heavy_load.ts";
import { Watchers } from "./watchers.ts";
import { AddressSampler } from "../lab/hosts/address_sampler.ts";
import { type Fault, type Scene } from "./fault.ts";
import type { Outcome } from "./outcome.ts";
import { converge } from "./converge.ts";
import { pause } from "../../lib/real_clock.ts";
import { assertSameData } from "../../sandbox/safety.ts";

export interface Stage {
  readonly cluster: NamespaceCluster;
  readonly faultMs: number;
  /** Pause between a writer's inserts. */
  readonly writeEveryMs?: number;
  readonly writers?: number;
  /** Duration of the load before the fault. Replicas that cannot keep up build lag in this time. */
  readonly calmMs?: number;
  /** Adds large rows and long transactions. */
  readonly mixed?: boolean;
}

const calmMsDefault = 500;
/** This writer logs in for each write, which costs more than the write. */
const patientEveryMsMin = 20;
const superviseEveryMs = 1_000;
/** Log lines from shortly before the downtime may explain it. */
const beforeMs = 300;
const saidMax = 40;
/** Matches pre-votes, which a successor named by the leader skips. */
const asks = /^Candidate in term \d+, requesting pre-votes$/;

/** Rejects if the run cannot be completed. The cluster must then be discarded. */
export async function act(
  stage: Stage,
  fault: Fault,
): Promise<Outcome> {
  const { cluster, cluster: { ledger }, faultMs } = stage;
  const leader = await cluster.waitForPrimary();
  const followers = cluster.nodes.filter((node) => node !== leader);
  const scene: Scene = { cluster, leader, followers, faultMs };
  const before = await countTerms(cluster);
  const killedBefore = cluster.serverKills();
  const first = ledger.draw();
  const counts = countsOf(ledger);
  const seen = await watch(stage, { fault, scene });
  const { missing, lost, ghosts } = await verifyAllNodes(cluster, first);
  const after = await cluster.waitForPrimary();
  // Lost writes are reported in the outcome, with their numbers.
  if (lost === 0) await assertSameData(cluster.nodes);
  return {
    ...seen,
    lost,
    ghosts,
    said: [...seen.said, ...missing],
    fault: fault.name,
    acknowledged: ledger.acknowledged.length - counts.acknowledged,
    failed: ledger.failed.length - counts.failed,
    unknown: ledger.unknown.length - counts.unknown,
    leader: after === leader ? "same" : "another",
    terms: await countTerms(cluster) - before,
    killed: cluster.serverKills() - killedBefore,
    abortReason: null,
  };
}

/** Checks the writes from `first` on, after the writers have stopped. Every node must catch up. */
export async function verifyAllNodes(cluster: Cluster, first = 0): Promise<Verdict> {
  const verdict = await verifyWrites(cluster, cluster.ledger, { nodes: cluster.nodes, first });
  if (verdict.behind.length > 0) throw new Error(`${verdict.behind} did not catch up`);
  return verdict;
}

type Seen = Pick<
  Outcome,
  | "faultMs"
  | "outageMs"
  | "patientMs"
  | "foretoldMs"
  | "healthyMs"
  | "twoAcknowledgingMs"
  | "twoOpenMs"
  | "twoHoldersMs"
  | "timeouts"
  | "invalid"
  | "revived"
  | "said"
>;

/** The part under write load. */
async function watch(
  stage: Stage,
  { fault, scene }: { readonly fault: Fault; readonly scene: Scene },
): Promise<Seen> {
  const { cluster, cluster: { ledger }, faultMs, calmMs = calmMsDefault } = stage;
  const { writeEveryMs: everyMs = 5, writers = 4, mixed = false } = stage;
  await using sampler = await AddressSampler.start(cluster.network.hosts, cluster.vip);
  const places = cluster.nodes.map((node) => () => ({ socketPath: node.socket }));
  await using watchers = new Watchers(places, cluster.account);
  const endpoint = cluster.vipEndpoint;
  await using workload = cluster.startWorkload({ endpoint, writers, everyMs });
  await using patient = cluster.startWorkload({
    endpoint,
    writers: 1,
    patient: true,
    everyMs: Math.max(everyMs, patientEveryMsMin),
  });
  await using heavy = new HeavyLoad({ locator: workload.locator, account: cluster.account });
  if (mixed) heavy.start();
  await workload.waitForWrites();
  await pause(calmMs);
  const supervision = supervise(cluster.nodes);
  const foretoldMs = (await scene.leader.status())?.away?.ms ?? null;
  const faultAt = performance.now();
  const wallAt = performance.timeOrigin + faultAt;
  try {
    await fault.make(scene);
    let endedAt = performance.now();
    if (fault.lasts === "a while") await pause(faultMs);
    if (fault.expect.leader === "another") await cluster.waitForPrimary({ except: scene.leader });
    if (fault.expect.writes !== "afterwards") await workload.waitForWrites();
    await fault.heal(scene);
    if (fault.lasts === "a while") endedAt = performance.now();
    const lastedMs = fault.expect.crashRecovery ? await serversUpAt(cluster) - faultAt : faultMs;
    await workload.waitForWrites();
    const { invalid, wholeAt } = await converge(cluster);
    await heavy.stop();
    await patient.stop();
    await workload.stop();
    if (sampler.describe(faultAt) === "") throw new Error("No host was seen with the address");
    const time = { fromAt: faultAt, untilAt: performance.now() };
    const gap = longestGap(ledger.acknowledged, time);
    const ofPatient = ledger.acknowledged.filter((one) => one.patient === true);
    const lines = readLogs(cluster.nodes, wallAt);
    return {
      faultMs: lastedMs,
      outageMs: gap.ms,
      patientMs: longestGap(ofPatient, time).ms,
      foretoldMs,
      healthyMs: Math.max(0, wholeAt - endedAt),
      twoAcknowledgingMs: watchers.twoAcknowledgingMs(),
      twoOpenMs: watchers.twoOpenMs(),
      twoHoldersMs: sampler.overlapMs(faultAt),
      timeouts: lines.filter(({ message }) => asks.test(message)).length,
      invalid,
      revived: await supervision.end(),
      said: during(lines, { ...gap, faultAt }),
    };
  } finally {
    await supervision.end();
  }
}

/** The duration of a boot and a crash recovery depends on the machine, not on the agent. */
async function serversUpAt({ nodes }: Cluster): Promise<number> {
  await Promise.all(nodes.map((node) => node.waitForServer()));
  return performance.now();
}

function during(
  lines: readonly LogLine[],
  gap: { readonly fromAt: number; readonly untilAt: number; readonly faultAt: number },
): readonly string[] {
  return lines.map((line) => ({ ...line, at: line.at - performance.timeOrigin }))
    .filter(({ at }) => at >= gap.fromAt - beforeMs && at <= gap.untilAt)
    .slice(-saidMax)
    .map(({ at, node, message }) => `+${Math.round(at - gap.faultAt)} ms ${node}: ${message}`);
}

/**
 * Restarts exited agents once per second, as systemd would. `end` returns the number of restarts.
 */
function supervise(nodes: readonly NamespaceNode[]): { readonly end: () => Promise<number> } {
  let stopped = false;
  let revived = 0;
  let wake = () => {};
  const loop = async () => {
    while (!stopped) {
      for (const node of nodes) if (await node.reviveAgent()) revived++;
      await new Promise<void>((resolve) => {
        const timer = setTimeout(resolve, superviseEveryMs);
        wake = () => {
          clearTimeout(timer);
          resolve();
        };
      });
    }
  };
  const ended = loop();
  return {
    end: async () => {
      stopped = true;
      wake();
      await ended;
      return revived;
    },
  };
}

async function countTerms(cluster: NamespaceCluster): Promise<number> {
  const statuses = await Promise.all(cluster.nodes.map((node) => node.status()));
  return Math.max(...statuses.map((status) => status?.term ?? 0));
}

function countsOf({ acknowledged, failed, unknown }: Ledger) {
  return {
    acknowledged: acknowledged.length,
    failed: failed.length,
    unknown: unknown.length,
  };
}
