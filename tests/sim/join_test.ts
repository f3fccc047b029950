/**
 * A member is lost, and an operator follows the first advice. Before one step of the first `join`, the
 * command is interrupted or a second fault strikes. `AdviceFollower` demands full redundancy at the
 * end, with every acknowledged row that a running host had.
 */
import assert from "node:assert/strict";
import { Violation } from "./checkers.ts";
import type { SimCluster } from "./forced_quorum.ts";
import { loseBoth, loseStateFile } from "./losses.ts";
import { AdviceFollower } from "./outage_operator.ts";
import { gather, indexOf } from "./prediction.ts";
import { Random } from "./random.ts";
import { type Layout, replacementShape } from "./replacements.ts";
import { run } from "./world.ts";

/** Use JOIN_SEEDS=2000 for a long run. */
const length = Number(Deno.env.get("JOIN_SEEDS") ?? 48);
/**
 * In 72, an evicted server lacks purged transactions. In 117, the witness of a pair dies between the
 * removal and the addition.
 */
const seeds = [...Array.from({ length }, (_, index) => index + 1), 72, 117];

const layouts: readonly Layout[] = [
  { servers: 3, hasWitness: false, minimum: 1 },
  { servers: 4, hasWitness: false, minimum: 1 },
  { servers: 5, hasWitness: false, minimum: 1 },
  { servers: 2, hasWitness: true, minimum: 1 },
  { servers: 2, hasWitness: true, minimum: 0 },
  { servers: 4, hasWitness: true, minimum: 1 },
];
const losses = ["host", "host", "state", "stateAndOldData", "reinstalled"] as const;
const faults = ["interrupt", "twice", "primary", "witness", "newHost", "oldHost"] as const;
const steps = ["prepare", "suspend", "remove", "copy", "add", "finish"] as const;

function drawCase(seed: number) {
  const random = new Random(seed);
  return {
    layout: layouts[seed % layouts.length]!,
    loss: random.pick(losses),
    member: random.pick(["primary", "replica", "replica", "last"] as const),
    fault: random.pick(faults),
    /** If the plan lacks this step, the fault precedes the next. */
    before: random.pick(steps),
    /** A host that the second fault strikes returns when the advice asks for it. */
    returns: random.chance(0.5),
  };
}

type Case = ReturnType<typeof drawCase>;

function lose(cluster: SimCluster, { layout, loss, member }: Case): number {
  const { hosts, agents, servers, clock, network } = cluster;
  const primary = indexOf(cluster, gather(cluster).view.id);
  const last = layout.servers - Number(!layout.hasWitness);
  const index = { primary, replica: primary === 0 ? 1 : 0, last }[member];
  if (loss === "host") hosts.lose(index);
  else if (loss === "reinstalled" && !agents[index]!.isWitness) loseBoth(cluster, index, 300);
  else if (loss === "stateAndOldData" && index !== primary && !agents[index]!.isWitness) {
    const restore = servers[index]!.snapshot();
    clock.run(clock.now + 500);
    hosts.changing(index, () => {
      hosts.powerLoss(index, 300);
      restore();
    });
    loseStateFile(cluster, index, 300);
    network.cut(primary, index, "all");
    for (const server of servers) if (server.index !== index) server.purge();
    network.restore(primary, index, "all");
  } else loseStateFile(cluster, index, 300);
  return index;
}

/** Returns the step before which the fault struck. */
function follow(cluster: SimCluster, operator: AdviceFollower, drawn: Case): string {
  const { hosts, agents } = cluster;
  const { layout, fault, before, returns } = drawn;
  const { commands, commands: { join } } = operator;
  commands.spares = agents.slice(layout.servers + Number(layout.hasWitness)).map(({ index }) =>
    index
  );
  // Three voters tolerate as many failures as four, so nothing advises the fourth.
  operator.spareCount = commands.spares.length + Number(layout.servers === 4 && !layout.hasWitness);
  for (const index of commands.spares) hosts.lose(index);
  const lost = lose(cluster, drawn);
  let struck = "";
  join.beforeStep = ({ kind }, joiner) => {
    const place = steps.findIndex((step) => step === kind);
    if (struck !== "" || place < steps.indexOf(before)) return false;
    struck = kind;
    operator.note(`${fault} before ${kind}`);
    const primary = indexOf(cluster, gather(cluster).view.id);
    const witness = layout.hasWitness ? layout.servers : undefined;
    const victim = ({ primary, witness, newHost: joiner } as Record<string, number>)[fault];
    if (victim !== undefined) {
      hosts.lose(victim);
      if (returns) operator.canRestore([victim]);
    }
    if (fault === "oldHost") hosts.returnLost([lost]);
    commands.runsTwice = fault === "twice";
    return fault === "interrupt";
  };
  operator.settle();
  operator.step();
  operator.finish();
  return struck;
}

Deno.test("the first advice restores full redundancy after a fault at any step of join", () => {
  const struck = new Set<string>();
  const failures: string[] = [];
  for (const seed of seeds) {
    const drawn = drawCase(seed);
    let operator: AdviceFollower;
    const { violation } = run(seed, {
      shape: replacementShape(drawn.layout),
      ...{ priorities: false, forcesFailover: false, rebuilds: false, lossless: true },
      ...{ faults: [], faultsEndMs: 300, ignoresLeases: true },
      extend: ({ cluster }) => void (operator = new AdviceFollower(cluster)),
      afterRecovery: (cluster) => void struck.add(follow(cluster, operator, drawn)),
    });
    if (!(violation instanceof Violation)) continue;
    const log = operator!.log.join("\n");
    failures.push(`seed ${seed}: ${violation.message}\n${JSON.stringify(drawn)}\n${log}`);
  }
  assert.equal(failures.length, 0, failures.join("\n\n"));
  assert.deepEqual(steps.filter((step) => !struck.has(step)), []);
});
