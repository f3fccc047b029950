/** What clients of the virtual IP and of HAProxy see in short disturbances, and when the primary is lost. */
import assert from "node:assert/strict";
import {
  ambiguousCommits,
  connectingLoad,
  mysql2Load,
  type Target,
} from "../../../bench/clients/loads.ts";
import { disturbancesMatching } from "../../../bench/disturbances/list.ts";
import {
  isHarmless,
  measureHang,
  measureImpact,
  primaryLosses,
  xenonSubject,
} from "../../../bench/disturbances/measure.ts";
import type { NamespaceCluster } from "../../lab/hosts/namespace_cluster.ts";
import { mysqlPort } from "../../lab/hosts/namespace_node.ts";
import { assertSameData } from "../../../sandbox/safety.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { whyMissing } from "../../programs.ts";
import { testWithHosts } from "../support/hosts.ts";
import { haproxyOnClient } from "./client_steps.ts";

/** Below the promised 2 s, which the benchmark uses, to leave room for a busy machine. */
const shortMs = 1_500;
/** Before any timeout of the client or of HAProxy could end the wait. */
const hangMsMax = 8_000;

for (const ipv6Only of [false, true]) {
  await testWithHosts(
    `${ipv6Only ? "IPv6" : "IPv4"} clients of a disturbed cluster`,
    async (test) => {
      await using cluster = await startCluster({ hosts: "namespace", ipv6Only });
      await using proxy = await haproxyOnClient(cluster);
      const targets = [{ ...cluster.account, host: cluster.vip, port: mysqlPort }, proxy.target];
      const survives = (name: string, pattern: RegExp, ms: number) =>
        test.step(name, () => assertHarmless(cluster, targets, { pattern, ms }));

      await survives(
        "short disturbances cause no error",
        /(suspend|partition|freeze):primary/,
        shortMs,
      );
      await survives("agent restarts cause no error", /agent-(crash:primary|restart:all)/, 0);
      await survives("connections survive 9 s without a quorum", /suspend:replicas/, 9_000);
      for (const kind of primaryLosses) {
        await test.step(`no client hangs after a failover by ${kind}`, async () => {
          const waitedMs = await measureHang(cluster, kind, targets);
          assert.ok(Math.max(...waitedMs) < hangMsMax, `clients waited for ${waitedMs} ms`);
        });
      }
      const { primary, replicas } = await cluster.roles();
      await assertSameData([primary, ...replicas]);
    },
    whyMissing("haproxy"),
  );
}

async function assertHarmless(
  cluster: NamespaceCluster,
  targets: readonly Target[],
  { pattern, ms }: { readonly pattern: RegExp; readonly ms: number },
): Promise<void> {
  await using running = new AsyncDisposableStack();
  const sessionLoad = (target: Target) => mysql2Load(target, 100, 1);
  // New connections can fail while the virtual IP is absent for long.
  const kinds = ms > shortMs ? [sessionLoad] : [sessionLoad, connectingLoad];
  const loads = targets.flatMap((target) => kinds.map((start) => running.use(start(target))));
  for (const disturbance of disturbancesMatching(pattern)) {
    const impact = await measureImpact(xenonSubject(cluster), disturbance, { loads, ms });
    const logs = cluster.nodes.map((node) => node.logTail()).join("\n");
    assert.ok(isHarmless(impact), `${disturbance.name}: ${JSON.stringify(impact)}\n${logs}`);
  }
  await running.disposeAsync();
  for (const { results } of loads) await ambiguousCommits(await cluster.waitForPrimary(), results);
}
