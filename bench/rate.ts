/**
 * Measures the agents' effect on write throughput. It alternates between a normal cluster and the
 * same semi-sync servers with all agents frozen.
 *
 *     deno run -A bench/rate.ts [--writers 8] [--seconds 10] [--runs 5]
 */
import { parseArgs } from "node:util";
import { findMysqld, templateDirectory } from "../cmd/demo/find_mysqld.ts";
import { Lab } from "../lab/lab.ts";
import type { LabNode } from "../lab/lab_node.ts";
import { Ledger, median } from "../lab/ledger.ts";
import { FixedLocator } from "../lab/locator.ts";
import { Workload } from "../lab/workload.ts";
import { createWorld } from "../cmd/real/world.ts";
import { describeResult, succeeded } from "../lib/process.ts";
import { pause } from "../lib/real_clock.ts";

const wholeMs = 60_000;
/** Warm-up time for sessions and caches. */
const warmMs = 1_000;
/** Warm-up time for a new agent's compilation and login checks. */
const youngSeconds = 30;

interface Load {
  readonly writers: number;
  readonly seconds: number;
  /** Shared by all runs, because the table rejects duplicate integers. */
  readonly ledger: Ledger;
}

if (import.meta.main) await main(Deno.args);

async function main(words: readonly string[]): Promise<void> {
  const { values } = parseArgs({
    args: [...words],
    options: {
      writers: { type: "string", default: "8" },
      seconds: { type: "string", default: "10" },
      runs: { type: "string", default: "5" },
    },
  });
  const load = {
    writers: Number(values.writers),
    seconds: Number(values.seconds),
    ledger: new Ledger(),
  };
  const world = createWorld("bench");
  await using lab = new Lab({
    mysqld: await findMysqld(undefined, world),
    cacheDirectory: templateDirectory(world),
    program: [new URL("../dist/xenon", import.meta.url).pathname],
    timing: "default",
    report: print,
  });
  await lab.open();
  const ratios: number[] = [];
  const leader = await paused(lab);
  await rateOf(lab, leader, { ...load, seconds: youngSeconds });
  let before = await rateOf(lab, leader, load);
  for (let run = 1; run <= Number(values.runs); run++) {
    for (const node of lab.nodes) node.signalAgent("SIGSTOP");
    const byHand = await rateOf(lab, leader, load);
    for (const node of lab.nodes) node.signalAgent("SIGCONT");
    if (!await lab.waitHealthy(wholeMs)) throw new Error("The cluster did not become healthy");
    const after = await rateOf(lab, leader, load);
    // Measure before and after, to cancel out drift in disk speed.
    const withAgents = (before + after) / 2;
    before = after;
    ratios.push(withAgents / byHand);
    print(
      `run ${run}: ${withAgents.toFixed(0)} writes/s with agents, ${byHand.toFixed(0)} without: ` +
        (withAgents / byHand).toFixed(3),
    );
  }
  print(`median of the ratios: ${median(ratios).toFixed(3)}`);
}

/** Returns the primary, which from now on stays writable even if the agents are frozen. */
async function paused(lab: Lab): Promise<LabNode> {
  const whole = await lab.waitHealthy(wholeMs);
  const leader = await lab.leader();
  if (!whole || leader === null) throw new Error("The cluster did not become healthy");
  const result = await lab.xenon(leader, ["cluster", "pause"]);
  if (!succeeded(result)) throw new Error(describeResult(result));
  return leader;
}

async function rateOf({ account }: Lab, leader: LabNode, load: Load): Promise<number> {
  const { ledger } = load;
  await using locator = new FixedLocator(leader.mysql);
  await using workload = new Workload({ ...load, locator, account, everyMs: 0 });
  workload.start();
  await pause(warmMs);
  const [before, fromAt] = [ledger.acknowledged.length, performance.now()];
  await pause(1_000 * load.seconds);
  const rate = (ledger.acknowledged.length - before) / (performance.now() - fromAt) * 1_000;
  await workload.stop();
  return rate;
}

function print(line: string): void {
  Deno.stdout.writeSync(new TextEncoder().encode(`${line}\n`));
}
