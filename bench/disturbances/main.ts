/**
 * Applies each disturbance of bench/disturbances/list.ts to three hosts, under sysbench and a client
 * that keeps opening connections. Reports failovers, killed servers, client errors and the longest
 * stall, for xenon with a virtual IP and for a tuned Group Replication. Needs root.
 *
 * Options: [--only REGEXP] [--ms 2000] [--minutes N] [--no-group]
 *
 * `--minutes` instead applies random disturbances of up to `--ms` to xenon alone. The exit code is 1
 * if xenon had a failover, a killed server, a client error, a lost write or differing checksums.
 */
import { randomInt } from "node:crypto";
import { parseArgs } from "node:util";
import { cacheDirectory, findMysqld } from "../../tests/lab/checkout.ts";
import type { NamespaceCluster } from "../../tests/lab/hosts/namespace_cluster.ts";
import { mysqlPort } from "../../tests/lab/hosts/namespace_node.ts";
import { HostNetwork } from "../../tests/lab/hosts/network.ts";
import { assertSameData } from "../../sandbox/safety.ts";
import { startCluster } from "../../tests/lab/start_cluster.ts";
import { requireTls } from "../../tests/lab/tls.ts";
import { ambiguousCommits, connectingLoad, sysbenchLoad, type Target } from "../clients/loads.ts";
import { GroupLab } from "../group_replication.ts";
import { conditions, positiveInteger, print } from "../measure.ts";
import { type Disturbance, disturbancesMatching } from "./list.ts";
import {
  isHarmless,
  measureHang,
  measureImpact,
  primaryLosses,
  type Subject,
  xenonSubject,
} from "./measure.ts";

type Schedule = Iterable<readonly [Disturbance, ms: number]>;

if (import.meta.main) await main(Deno.args);

async function main(args: string[]): Promise<void> {
  const { values } = parseArgs({
    args,
    options: {
      only: { type: "string", default: "" },
      ms: { type: "string", default: "2000" },
      minutes: { type: "string" },
      "no-group": { type: "boolean", default: false },
    },
  });
  const chosen = disturbancesMatching(new RegExp(values.only));
  const ms = positiveInteger("--ms", values.ms);
  if (values.minutes !== undefined) {
    const minutes = positiveInteger("--minutes", values.minutes);
    return await runXenon(randomSchedule(chosen, ms, minutes), []);
  }
  const schedule = chosen.map((disturbance) => [disturbance, ms] as const);
  await runXenon(schedule, values.only === "" ? primaryLosses : []);
  if (!values["no-group"]) await runGroup(schedule.filter(([{ needsAgents }]) => !needsAgents));
}

function* randomSchedule(chosen: readonly Disturbance[], msMax: number, minutes: number): Schedule {
  const endsAt = performance.now() + minutes * 60_000;
  while (performance.now() < endsAt) {
    yield [chosen[randomInt(chosen.length)]!, 1 + randomInt(msMax)];
  }
}

async function runXenon(schedule: Schedule, losses: typeof primaryLosses | []): Promise<void> {
  await using cluster = await startCluster({ hosts: "namespace", prepare: requireTls() });
  const target = { ...cluster.account, host: cluster.vip, port: mysqlPort };
  try {
    print("xenon");
    const { harmless, results } = await runSchedule(xenonSubject(cluster), target, schedule);
    for (const kind of losses) {
      const [ms = NaN] = await measureHang(cluster, kind, [target]);
      print(
        `${kind} until a failover: a waiting client got its error ${Math.round(ms)} ms after it`,
      );
    }
    const { primary, replicas } = await cluster.roles();
    await ambiguousCommits(primary, results);
    await assertSameData([primary, ...replicas]);
    print(`All ${results.succeeded.length} acknowledged writes exist, and the checksums agree.\n`);
    if (!harmless) reportFailure(cluster);
  } catch (error) {
    reportFailure(cluster);
    throw error;
  }
}

function reportFailure({ nodes }: NamespaceCluster): void {
  const directory = Deno.makeTempDirSync({ prefix: "disturbance-logs-" });
  for (const { host, logPath, sandbox } of nodes) {
    Deno.copyFileSync(logPath, `${directory}/${host.name}-agent.log`);
    Deno.copyFileSync(sandbox.errorLog, `${directory}/${host.name}-mysqld.log`);
  }
  print(`FAILED. The logs are in ${directory}\n`);
  Deno.exitCode = 1;
}

/** Clients connect directly to the primary, so a failover ends the run. */
async function runGroup(schedule: Schedule): Promise<void> {
  await using network = await HostNetwork.open(3);
  await network.join();
  const { hosts } = network;
  await using group = await GroupLab.open({ mysqld: await findMysqld(), cacheDirectory, hosts });
  async function healthy() {
    await group.heal();
    const members = await Promise.all(group.members.map(async ({ server }, index) => {
      return { host: network.host(index + 1), serverPid: (await server.identify())?.pid ?? null };
    }));
    return { term: await group.primary(), members };
  }
  // The first member has bootstrapped the group and is its primary.
  const { port } = await group.primary();
  const target = { ...group.account, host: network.host(1).address, port };
  print("Group Replication");
  await runSchedule({ network, healthy }, target, schedule);
}

async function runSchedule(subject: Subject, target: Target, schedule: Schedule) {
  await using sysbench = sysbenchLoad(target);
  await using connecting = connectingLoad(target);
  const loads = [sysbench, connecting];
  let harmless = true;
  print(
    "| UTC | disturbance | ms | failovers | killed servers | client errors | longest stall, ms |",
  );
  print("| --- | --- | --- | --- | --- | --- | --- |");
  for (const [disturbance, ms] of schedule) {
    const time = new Date().toISOString().slice(11, 19);
    const impact = await measureImpact(subject, disturbance, { loads, ms });
    const { failovers, killedServers, errors, stallMs } = impact;
    const failed = errors.length === 0 ? 0 : `${errors.length} (${errors[0]})`;
    const cells = [
      disturbance.fixedMs ?? ms,
      failovers,
      killedServers,
      failed,
      Math.round(stallMs),
    ];
    print(`| ${time} | ${disturbance.name} | ${cells.join(" | ")} |`);
    harmless &&= isHarmless(impact);
  }
  print(`\n${await conditions(await findMysqld(), "sysbench")}`);
  return { harmless, results: sysbench.results };
}
