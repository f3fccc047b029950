/** Members lose their files, go back in time or never return, and the operator follows the first advice. */
import { Violation } from "./checkers.ts";
import type { SimCluster } from "./forced_quorum.ts";
import { loseBoth, loseData, loseStateFile, snapshotDisk } from "./losses.ts";
import { AdviceFollower } from "./outage_operator.ts";
import type { Random } from "./random.ts";
import { threeVoters } from "./shape.ts";
import type { RunOptions } from "./world.ts";
import { zoneOf, zoneShape } from "./zones.ts";

export const layouts = {
  three: threeVoters,
  five: { hosts: 5, founders: 5, idle: [] },
  pair: zoneShape(1),
  pairWaiting: { ...zoneShape(1), minAcknowledgements: 1 },
  zones: zoneShape(2),
};

export const losses = [
  /** The agent restarts without its state file, and MySQL keeps running. */
  "state",
  "stateAndReboot",
  /** The data directory is empty, so MySQL cannot start. */
  "data",
  "dataInitialized",
  "both",
  "bothInitialized",
  "revert",
  "host",
  /** The host is down until the advice asks for it. */
  "power",
] as const;
type Loss = typeof losses[number];

export interface LossPlan {
  readonly layout: keyof typeof layouts;
  readonly loss: Loss;
  /** Without a witness, another replica takes its place. For "all", each snapshot has another age. */
  readonly member: "primary" | "replica" | "witness" | "all";
  readonly paused: boolean;
  /** With a witness, half of the servers are down first. They return on advice, or never. */
  readonly record: "none" | "returns" | "stays";
  /** One replica misses the last writes before the loss, or all since the snapshot. */
  readonly lags: "no" | "briefly" | "long";
  /** Strikes any member: together with the first loss, before the first step, or after it. */
  readonly second: { readonly loss: Loss; readonly when: "together" | "before" | "after" } | null;
}

/** The parts of the plan that are not given are drawn. The names of the steps are added to `steps`. */
export function lossRun(
  given: Pick<LossPlan, "layout"> & Partial<LossPlan>,
  steps = new Set<string>(),
): RunOptions {
  let operator: AdviceFollower;
  let random: Random;
  return {
    shape: { ...layouts[given.layout], careful: false },
    ...{ priorities: false, forcesFailover: false, rebuilds: false, lossless: true },
    ...{ faults: [], faultsEndMs: 300, ignoresLeases: true },
    extend(run) {
      random = run.random;
      operator = new AdviceFollower(run.cluster);
    },
    afterRecovery(cluster) {
      const plan = { ...drawPlan(random), ...given };
      try {
        strike(cluster, { plan, random, operator });
      } catch (error) {
        if (error instanceof Violation) {
          error.message += `\n${JSON.stringify(plan)}\n${operator.log.join("\n")}`;
        }
        throw error;
      }
      for (const step of operator.kinds) steps.add(step);
    },
  };
}

function drawPlan(random: Random): Omit<LossPlan, "layout"> {
  const second = {
    loss: random.pick([...losses, "host", "power"] as const),
    when: random.pick(["together", "before", "after"] as const),
  };
  return {
    loss: random.pick(losses),
    member: random.pick(["primary", "primary", "replica", "witness"] as const),
    paused: random.chance(0.3),
    record: random.pick(["none", "none", "returns", "stays"] as const),
    lags: random.pick(["no", "briefly", "long"] as const),
    second: random.chance(0.6) ? second : null,
  };
}

function strike(
  cluster: SimCluster,
  { plan, random, operator }: { plan: LossPlan; random: Random; operator: AdviceFollower },
): void {
  const { agents, hosts, clock, network } = cluster;
  const wait = (ms: number) => clock.run(clock.now + ms);
  const reverts = agents.map(({ index }) => {
    // A member stores what it has heard only every second, so a smaller difference can go unnoticed.
    if (plan.member === "all") wait(random.pick([0, 2_500]));
    return snapshotDisk(cluster, index);
  });
  const primary = agents.find(({ state }) => state?.role === "leader")!.index;
  const witness = agents.find(({ isWitness }) => isWitness)?.index;
  const replicas = agents.map(({ index }) => index)
    .filter((index) => index !== primary && index !== witness);
  hosts.operators.keepsPause = true;
  if (plan.paused) hosts.operators.report("pause", primary, 600_000);
  const absent = witness && plan.record !== "none" ? zoneOf(witness, 1 - primary % 2) : [];
  for (const index of absent) hosts.lose(index);
  if (plan.record === "returns") operator.canRestore(absent);
  const last = replicas.at(-1)!;
  if (plan.lags === "long") network.cut(primary, last, "all");
  wait(absent.length > 0 ? 4_000 : 1_500);
  const replica = replicas.find((index) => !absent.includes(index)) ?? replicas[0]!;
  if (plan.lags === "briefly") network.cut(primary, last, "all");
  wait(random.between(0, 300));
  const lose = (loss: Loss, index: number) => {
    operator.note(`${loss} on ${agents[index]!.config.id}`);
    if (loss === "revert") reverts[index]!(300);
    else loseFiles(cluster, loss, index);
    if (loss === "host") operator.cannotRestore(index);
    if (loss === "power") operator.canRestore([index]);
  };
  const first = { primary, replica, witness: witness ?? last, all: primary }[plan.member];
  for (const { index } of plan.member === "all" ? agents : [agents[first]!]) lose(plan.loss, index);
  const { second } = plan;
  const loseSecond = (when: NonNullable<typeof second>["when"]) => {
    const others = agents.filter(({ index, alive }) => index !== first && alive);
    if (second?.when === when && others.length > 0) lose(second.loss, random.pick(others).index);
  };
  loseSecond("together");
  network.restore(primary, last, "all");
  operator.settle();
  loseSecond("before");
  if (second?.when === "after") operator.step();
  loseSecond("after");
  operator.finish();
}

function loseFiles(cluster: SimCluster, loss: Exclude<Loss, "revert">, index: number): void {
  const { agents, servers, hosts } = cluster;
  if (loss === "host" || loss === "power") return hosts.lose(index);
  if (loss === "stateAndReboot") hosts.powerLoss(index, 300);
  if (loss.startsWith("state") || agents[index]!.isWitness) {
    return loseStateFile(cluster, index, 300);
  }
  (loss.startsWith("both") ? loseBoth : loseData)(cluster, index, 300);
  if (!loss.endsWith("Initialized")) servers[index]!.damage = "broken";
}
