/** Runs `xenon cluster ...`. */
import {
  clusterGtid,
  clusterMysql,
  clusterRaft,
  clusterStatus,
  clusterXenon,
  statusFacts,
} from "./facts.ts";
import { clusterLog, type LogRequest } from "./log.ts";
import { healthyAndCaughtUp, primaryIsWritable } from "../../agent/features/cluster/conditions.ts";
import { type Outcome, success } from "../exit.ts";
import { type Facts, printFacts } from "../output/facts.ts";
import { watch } from "../output/watch.ts";
import {
  factsDeadlineMs,
  openCluster,
  openLocalCluster,
  roundDeadlineMs,
  waitMs,
} from "../calls/open.ts";
import { findConfig } from "../lookup.ts";
import type { FactsForm } from "../options.ts";
import type { Cluster, CommandContext, World } from "../ports.ts";
import type { ClusterCommand } from "./command.ts";
import { waitUntil, withFailure } from "../calls/wait.ts";
import { resolveWhen } from "../when.ts";
import { runChange } from "./change.ts";
import { failOver } from "./failover.ts";
import { leaveCluster } from "./leave.ts";
import { pauseFailovers, resumeFailovers } from "./pause.ts";
import { readdressMembers } from "./readdress.ts";
import { releaseCluster } from "./release.ts";
import { switchOver } from "./switchover.ts";
import { verifyCluster } from "./verify.ts";

const views = {
  status: clusterStatus,
  gtid: clusterGtid,
  mysql: clusterMysql,
  raft: clusterRaft,
  xenon: clusterXenon,
} as const;

export async function runCluster(
  command: ClusterCommand,
  around: CommandContext,
): Promise<Outcome> {
  const { world } = around;
  const isLocal = command.kind === "leave" || command.kind === "readdress";
  const cluster = await (isLocal ? openLocalCluster : openCluster)(command.common, around);
  const show = (facts: Facts, { form }: { readonly form: FactsForm }) =>
    printFacts(facts, { form, world });
  switch (command.kind) {
    case "add":
    case "addidle":
    case "remove":
    case "removeidle":
      return await runChange(cluster, command, around);
    case "leave": {
      const found = await findConfig(world, command.common.config);
      const request = { ...command, deadlineMs: factsDeadlineMs(command.common) };
      return await leaveCluster(cluster, request, {
        programs: around.programs,
        found,
      });
    }
    case "verify":
      return await verifyCluster(cluster, command, around);
    case "release":
      return await releaseCluster(cluster, command, around);
    case "readdress":
      return await readdressMembers(command.addresses, {
        self: cluster.local,
        programs: around.programs,
        found: await findConfig(world, command.common.config),
      });
    case "switchover":
      return await switchOver(cluster, command, around);
    case "failover":
      return await failOver(cluster, command, around);
    case "pause":
      return await pauseFailovers(cluster, command, around);
    case "resume":
      return await resumeFailovers(cluster, command, around);
    case "log": {
      return show(await clusterLog(cluster, spanOf(command, world), world), command);
    }
    default: {
      if (command.kind === "status" && command.wait !== undefined) {
        return await waitForStatus(cluster, command, world);
      }
      const { kind, common, watchMs } = command;
      const read = async () => show(await views[kind](cluster, factsDeadlineMs(common)), command);
      return watchMs === undefined ? await read() : await watch(read, watchMs, around);
    }
  }
}

async function waitForStatus(
  cluster: Cluster,
  { form, wait, common }: ClusterCommand & { readonly kind: "status" },
  world: World,
): Promise<Outcome> {
  const { gathered, failed } = await waitUntil(cluster, {
    condition: wait === "leader" ? primaryIsWritable : healthyAndCaughtUp(),
    wanted: wait === "leader" ? "a writable primary" : "a healthy cluster",
    limitMs: waitMs(common),
    deadlineMs: roundDeadlineMs,
  }, world);
  const outcome = gathered === null
    ? success("")
    : printFacts(statusFacts(gathered), { form, world });
  return withFailure(outcome, failed);
}

/** A missing start or stop time leaves the range open on that side. */
function spanOf(command: ClusterCommand & { readonly kind: "log" }, world: World): LogRequest {
  const nowMs = world.date();
  const { since, until } = command;
  return {
    sinceMs: since === undefined ? -Infinity : resolveWhen(since, nowMs),
    untilMs: until === undefined ? Infinity : resolveWhen(until, nowMs),
    deadlineMs: factsDeadlineMs(command.common),
  };
}
