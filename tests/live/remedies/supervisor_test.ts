/** Starts of mysqld that the agent does not control: by mysqld_safe, and with other settings. */
import assert from "node:assert/strict";
import { dirname } from "node:path";
import { readHostFacts } from "../../../agent/features/monitoring/checks/read_host_facts.ts";
import { checkHost } from "../../../agent/diagnosis/checks/host.ts";
import { connectAsRoot, runStatements } from "../../../sandbox/sandbox.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { startDetached } from "../../../lib/process.ts";
import { signalServer } from "../../../mysql/server/server.ts";
import { livingProcess } from "../../../mysql/server/server_process.ts";
import { configOf } from "../../fakes/host_facts.ts";
import { LabServer } from "../support/lab.ts";
import { testWithSeries } from "../support/series.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { startSteps } from "./start_steps.ts";
import { runSteps } from "./steps.ts";

Deno.test("a former primary restarts read-only", async (test) => {
  await using cluster = await startCluster();
  await runSteps(test, cluster, startSteps(cluster.nodes[0]!));
});

await testWithSeries(
  "doctor names mysqld_safe",
  { series: ["8.0"] },
  async (_test, [mysqld = ""]) => {
    await using lab = await LabServer.start(1, [], mysqld);
    const { socket, port, myCnfPath, errorLog, server } = lab.sandbox;
    const config = configOf(`[mysql]\nsocket = "${socket}"\nport = ${port}\n`);
    const check = async () =>
      checkHost(await readHostFacts(config)).filter(({ name }) =>
        ["rewind", "other_supervisor"].includes(name)
      );
    assert.deepEqual((await check()).map(({ severity }) => severity), ["good"]);

    await server.shutdown({ termMs: 60_000 });
    const programs = dirname(mysqld);
    const command = [
      `${programs}/mysqld_safe`,
      `--defaults-file=${myCnfPath}`,
      `--ledir=${programs}`,
    ];
    const wrapper = livingProcess(await startDetached(command, { outputFile: errorLog }));
    assert.ok(wrapper);
    try {
      await waitFor(
        () => runStatements(connectAsRoot(lab.sandbox), "SELECT 1").catch(() => null),
        () => server.whyItDied(),
      );
      const findings = await check();
      assert.deepEqual(findings.map(({ about }) => about), ["mysqld_safe"]);
      assert.ok(findings[0]?.fix?.includes(`"kill -KILL ${wrapper.pid}"`));
    } finally {
      signalServer(wrapper, "SIGKILL");
    }
    await server.waitGone(wrapper, 60_000);
    assert.deepEqual((await check()).map(({ severity }) => severity), ["good"]);
  },
);
