/**
 * Measures the longest commit and the client errors during an adoption, beside the same client just before it.
 *
 *     deno run -A tests/live/adoption/adoption_bench.ts [RUNS]
 */
import { print } from "../../../cmd/real/print.ts";
import { pause } from "../../../lib/real_clock.ts";
import { add, outputOf } from "./adoption_checks.ts";
import {
  ExistingTopology,
  type TopologyOptions,
  type WriterReport,
} from "../support/existing_topology.ts";

const settleMs = 3_000;
const runs = Number(Deno.args[0] ?? 3);
const cases: Readonly<Record<string, TopologyOptions>> = {
  "asynchronous replicas": {},
  "existing semi-sync": { semiSync: { waitPoint: "AFTER_COMMIT", timeoutMs: 10_000 } },
  "two empty hosts": { empty: [1, 3] },
};

const report = (stdout: string) => print({ stdout, stderr: "" });
const shown = ({ longestStallMs, commits, errors }: WriterReport) =>
  `longest commit ${longestStallMs.toFixed(0)} ms, ${errors.length} errors in ${commits} commits`;

for (const [name, options] of Object.entries(cases)) {
  for (let run = 1; run <= runs; run++) {
    await using topology = await ExistingTopology.open(options);
    await topology.startAgents();
    if (run === 1) {
      report(`$ xenon cluster add --dry-run\n${outputOf(await add(topology, "--dry-run"))}`);
    }
    await using before = await topology.startWriter();
    await pause(settleMs);
    const usual = await before.stop();
    await using during = await topology.startWriter();
    const printed = outputOf(await add(topology, "--wait"));
    await pause(settleMs);
    if (run === 1) report(`$ xenon cluster add --wait\n${printed}`);
    report(`${name}: before: ${shown(usual)}; adoption: ${shown(await during.stop())}\n`);
  }
}
