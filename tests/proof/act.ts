/** Runs one fault under write load (steady state, fault, healing, recovery) and measures it. */
import { poll } from "../../lab/lab.ts";
import { type Ledger, longestGap } from "../../lab/ledger.ts";
import { type LogLine, readLogs } from "../../lab/timeline.ts";
import { Workload } from "../../lab/workload.ts";
import { HeavyLoad } from "../../bench/heavy_load.ts";
import { Watchers } from "../../bench/watchers.ts";
import { AddressSampler } from "../live/support/address_sampler.ts";
import { FixedLocator } from "../../lab/locator.ts";
import type { Cluster } from "../live/support/hosts_cluster.ts";
import type { HostNode } from "../live/support/hosts_lab_node.ts";
import { type Member, mysqlPort } from "../live/support/hosts_member.ts";
import { type Fault, type Scene } from "./fault.ts";
import type { Outcome } from "./outcome.ts";
import { converge } from "./converge.ts";
import { countLost } from "./count.ts";
import { pause } from "../../lib/real_clock.ts";
import { assertSameData } from "../live/support/safety.ts";

export interface Stage<Node extends Member = HostNode> {
  readonly lab: Cluster<Node>;
  readonly ledger: Ledger;
  readonly awayMs: number;
  /** Pause between a writer's inserts. */
  readonly writeEveryMs?: number;
  readonly writers?: number;
  /** Duration of the load before the fault. Replicas that cannot keep up build lag in this time. */
  readonly calmMs?: number;
  /** Adds large rows and long transactions. */
  readonly mixed?: boolean;
}

const calmMsDefault = 500;
const patienceMs = 60_000;
const patientEveryMs = 20;
const superviseEveryMs = 1_000;
/** Log lines from shortly before the downtime may explain it. */
const beforeMs = 300;
const saidMax = 40;
/** Matches pre-votes, which a successor named by the leader skips. */
const asks = /^Candidate in term \d+, requesting pre-votes$/;

/** Rejects if the run cannot be completed. The cluster must then be discarded. */
export async function act<Node extends Member>(
  stage: Stage<Node>,
  fault: Fault<Node>,
): Promise<Outcome> {
  const { lab, ledger, awayMs } = stage;
  const leader = await lab.leader(patienceMs);
  const followers = lab.nodes.filter((node) => node !== leader);
  const scene: Scene<Node> = { lab, leader, followers, awayMs };
  const before = await countTerms(lab);
  const first = ledger.draw();
  const counts = countsOf(ledger);
  const seen = await watch(stage, { fault, scene });
  const { where, lost, ghosts } = await countLost(lab, ledger, first);
  const after = await lab.leader(patienceMs);
  // Lost writes are reported in the outcome, with their numbers.
  if (lost === 0) await assertSameData([after, ...lab.nodes.filter((node) => node !== after)]);
  return {
    ...seen,
    lost,
    ghosts,
    said: [...seen.said, ...where],
    fault: fault.name,
    awayMs,
    acknowledged: ledger.acknowledged.length - counts.acknowledged,
    failed: ledger.failed.length - counts.failed,
    unknown: ledger.unknown.length - counts.unknown,
    leader: after === leader ? "same" : "another",
    terms: await countTerms(lab) - before,
    trouble: null,
  };
}

type Seen = Pick<
  Outcome,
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
async function watch<Node extends Member>(
  stage: Stage<Node>,
  { fault, scene }: { readonly fault: Fault<Node>; readonly scene: Scene<Node> },
): Promise<Seen> {
  const { lab, ledger, awayMs, calmMs = calmMsDefault } = stage;
  const { writeEveryMs: everyMs = 5, writers = 4, mixed = false } = stage;
  await using sampler = await AddressSampler.start(lab.network.hosts, lab.address);
  const places = lab.nodes.map((node) => () => node.localServer);
  await using watchers = new Watchers(places, lab.account);
  const locator = new FixedLocator(`${lab.address}:${mysqlPort}`);
  await using workload = new Workload({ locator, ledger, account: lab.account, writers, everyMs });
  await using heavy = new HeavyLoad({ locator, account: lab.account });
  const ordinary = { locator, ledger, account: lab.account, writers: 1, patient: true } as const;
  await using patient = new Workload({ ...ordinary, everyMs: patientEveryMs });
  workload.start();
  patient.start();
  if (mixed) heavy.start();
  await written(ledger, performance.now());
  await pause(calmMs);
  const supervision = supervise(lab.nodes);
  const foretoldMs = (await scene.leader.status())?.away?.ms ?? null;
  const faultAt = performance.now();
  const wallAt = performance.timeOrigin + faultAt;
  try {
    await fault.make(scene);
    let endedAt = performance.now();
    if (fault.lasts === "a while") await pause(awayMs);
    if (fault.expect.leader === "another") await lab.leader(patienceMs, scene.leader);
    if (fault.expect.writes !== "afterwards") await written(ledger, performance.now());
    await fault.heal(scene);
    if (fault.lasts === "a while") endedAt = performance.now();
    await written(ledger, performance.now());
    const { invalid, wholeAt } = await converge(lab);
    await heavy.stop();
    await patient.stop();
    await workload.stop();
    if (sampler.describe(faultAt) === "") throw new Error("No host was seen with the address");
    const time = { fromAt: faultAt, untilAt: performance.now() };
    const gap = longestGap(ledger.acknowledged, time);
    const ofPatient = ledger.acknowledged.filter((one) => one.patient === true);
    const lines = readLogs(lab.nodes, wallAt);
    return {
      outageMs: gap.ms,
      patientMs: longestGap(ofPatient, time).ms,
      foretoldMs,
      healthyMs: Math.max(0, wholeAt - endedAt),
      twoAcknowledgingMs: watchers.twoAcknowledgingMs(),
      twoOpenMs: watchers.twoOpenMs(),
      twoHoldersMs: sampler.overlapMs(faultAt),
      timeouts: lines.filter(({ sentence }) => asks.test(sentence)).length,
      invalid,
      revived: await supervision.end(),
      said: during(lines, { ...gap, faultAt }),
    };
  } finally {
    await supervision.end();
  }
}

function during(
  lines: readonly LogLine[],
  gap: { readonly fromAt: number; readonly untilAt: number; readonly faultAt: number },
): readonly string[] {
  return lines.map((line) => ({ ...line, at: line.at - performance.timeOrigin }))
    .filter(({ at }) => at >= gap.fromAt - beforeMs && at <= gap.untilAt)
    .slice(-saidMax)
    .map(({ at, node, sentence }) => `+${Math.round(at - gap.faultAt)} ms ${node}: ${sentence}`);
}

/**
 * Restarts exited agents once per second, as systemd would. `end` returns the number of restarts.
 */
function supervise(nodes: readonly Member[]): { readonly end: () => Promise<number> } {
  let [stopped, revived] = [false, 0];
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

async function written(ledger: Ledger, afterAt: number): Promise<void> {
  const found = await poll(patienceMs, () => {
    const last = ledger.acknowledged.at(-1);
    return Promise.resolve(last !== undefined && last.sentAt > afterAt ? true : null);
  });
  if (found !== true) throw new Error(`Nothing was written for ${patienceMs / 1000} s`);
}

async function countTerms(lab: Cluster): Promise<number> {
  const statuses = await Promise.all(lab.nodes.map((node) => node.status()));
  return Math.max(...statuses.map((status) => status?.term ?? 0));
}

function countsOf({ acknowledged, failed, unknown }: Ledger) {
  return {
    acknowledged: acknowledged.length,
    failed: failed.length,
    unknown: unknown.length,
  };
}
