/** An adoption on the older series, with the semi-sync that an operator had set up. */
import { outputOf } from "../../../sandbox/cluster_node.ts";
import { add, assertAdopted, assertFailover } from "./adoption_checks.ts";
import { ExistingTopology, type TopologyOptions } from "../support/existing_topology.ts";
import { type Series, testWithSeries } from "../support/series.ts";

const semiSync: Readonly<Record<Series, NonNullable<TopologyOptions["semiSync"]>>> = {
  "8.4": { waitPoint: "AFTER_COMMIT", timeoutMs: 10_000 },
  "8.0": { oldPlugins: true, timeoutMs: 1_000_000_000 },
  "5.7": { waitPoint: "AFTER_COMMIT", timeoutMs: 10_000 },
};

for (const series of ["8.4", "8.0", "5.7"] as const) {
  await testWithSeries(
    `MySQL ${series} with existing semi-sync is adopted under writes, and fails over`,
    { series: [series] },
    async (_, [mysqld = ""]) => {
      await using topology = await ExistingTopology.open({ mysqld, semiSync: semiSync[series] });
      await using writer = await topology.startWriter();
      await topology.startAgents();
      outputOf(await add(topology));
      await assertAdopted(topology, writer);
      await assertFailover(topology);
    },
  );
}
