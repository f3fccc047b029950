/** Connects a command to the agents, and defines its default timeouts. */
import { roundDeadlineMs } from "../../agent/features/cluster/gather.ts";
import { findConfig } from "../lookup.ts";
import type { CommonOptions } from "../options.ts";
import type { Cluster, CommandContext } from "../ports.ts";
import { remoteAccess } from "./remote.ts";

export { roundDeadlineMs };
/** A change waits for other nodes' servers too, not only for agents. */
const usualChangeMs = 30_000;

/** Crash recovery, or a clean stop of a busy server. */
const usualWorkMs = 600_000;

/** A server may have to recover before the cluster is healthy again. */
const usualWaitMs = 60_000;

/** A token in the environment takes precedence over a config file, unless --config names one. */
export async function openCluster(common: CommonOptions, around: CommandContext): Promise<Cluster> {
  const remote = common.config === undefined ? remoteAccess(around.world) : null;
  return await (remote === null
    ? openLocalCluster(common, around)
    : around.programs.openRemote(remote));
}

/** Ignores a token, for commands that also change this host's files. */
export async function openLocalCluster(
  common: CommonOptions,
  { world, programs }: CommandContext,
): Promise<Cluster> {
  return await programs.openCluster(await findConfig(world, common.config));
}

/** The deadline of one round of status calls. */
export function factsDeadlineMs({ timeoutMs }: CommonOptions): number {
  return timeoutMs ?? roundDeadlineMs;
}

/** The deadline of a change. */
export function changeDeadlineMs({ timeoutMs }: CommonOptions): number {
  return timeoutMs ?? usualChangeMs;
}

/** How long `--wait` may take. */
export function waitMs({ timeoutMs }: CommonOptions): number {
  return timeoutMs ?? usualWaitMs;
}

/** How long a command follows an operation that continues without it. */
export function workDeadlineMs({ timeoutMs }: CommonOptions): number {
  return timeoutMs ?? usualWorkMs;
}
