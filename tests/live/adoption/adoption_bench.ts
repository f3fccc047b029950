/**
 * Measures the longest commit and the client errors during an adoption, beside the same client just before it.
 *
 *     deno run -A tests/live/adoption/adoption_bench.ts [RUNS]
 */
import { outputOf } from "../../../lab/cluster_node.ts";
import { print } from "../../../cmd/real/terminal.ts";
import { pause } from "../../../lib/real_clock.ts";
import { add } from "./adoption_checks.ts";
import { ExistingTopology, type TopologyOptions } from "../support/existing_topology.ts";

const settleMs = 3_000;
const runs = Number(Deno.args[0] ?? 3);
const cases: Readonly<Record<string, TopologyOptions>> = {
  "asynchronous replicas": {},
  "existing semi-sync": { semiSync: { waitPoint: "AFTER_COMMIT", timeoutMs: 10_000 } },
  "two empty hosts": { empty: [1, 3] },
};

const report = (stdout: string) => print({ stdout, stderr: "" });

/** Runs `work` beside a client, and describes what that client saw. */
async function underWrites(
  topology: ExistingTopology,
  work: () => Promise<unknown>,
): Promise<string> {
  const { acknowledged } = topology.cluster.ledger;
  const before = acknowledged.length;
  await using writer = await topology.startWriter();
  await work();
  await pause(settleMs);
  await writer.stop();
  const commitsMs = acknowledged.slice(before).map(({ at, sentAt }) => at - sentAt);
  const longest = Math.max(...commitsMs).toFixed(0);
  return `longest commit ${longest} ms, ${writer.errors.length} errors in ${commitsMs.length} commits`;
}

for (const [name, options] of Object.entries(cases)) {
  for (let run = 1; run <= runs; run++) {
    await using topology = await ExistingTopology.open(options);
    await topology.startAgents();
    if (run === 1) {
      report(`$ xenon cluster add --dry-run\n${outputOf(await add(topology, "--dry-run"))}`);
    }
    const before = await underWrites(topology, async () => {});
    const during = await underWrites(topology, async () => {
      const printed = outputOf(await add(topology, "--wait"));
      if (run === 1) report(`$ xenon cluster add --wait\n${printed}`);
    });
    report(`${name}: before: ${before}; adoption: ${during}\n`);
  }
}
