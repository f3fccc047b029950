/** Connects a command to the agents, with this host's config or a token, and sets its timeouts. */
import { busyHostMs } from "../../procedures/gather.ts";
import { roundDeadlineMs } from "../../agent/diagnosis/cluster/gather.ts";
import { splitList } from "../../lib/text.ts";
import { CommandError } from "../exit.ts";
import { findConfig } from "../lookup.ts";
import type {
  Cluster,
  CommandContext,
  CommonOptions,
  Environment,
  RemoteAccess,
} from "../ports.ts";

export { roundDeadlineMs };
/** A change waits for other nodes' servers too, not only for agents. */
const defaultChangeMs = 30_000;

/** A replica may have to catch up. */
const defaultWorkMs = 600_000;

/** A server may have to recover before the cluster is healthy again. */
const defaultWaitMs = 60_000;

/** A token in the environment takes precedence over a config file, unless --config names one. */
export async function openCluster(context: CommandContext): Promise<Cluster> {
  const remote = context.config === undefined ? remoteAccess(context.env) : null;
  return await (remote === null ? openLocalCluster(context) : context.services.openRemote(remote));
}

/** Ignores a token, for commands that also change this host's files. */
export async function openLocalCluster(
  { env, services, config }: CommandContext,
): Promise<Cluster> {
  return await services.openCluster(await findConfig(env, config));
}

/** The deadline of one round of status calls. */
export function readDeadlineMs({ timeoutMs }: CommonOptions): number {
  return timeoutMs ?? roundDeadlineMs;
}

/** The deadline of a query to one agent, whose delay holds up no other response. */
export function queryDeadlineMs({ timeoutMs }: CommonOptions): number {
  return timeoutMs ?? busyHostMs;
}

/** The deadline of a change. */
export function changeDeadlineMs({ timeoutMs }: CommonOptions): number {
  return timeoutMs ?? defaultChangeMs;
}

/** How long `--wait` may take. */
export function waitMs({ timeoutMs }: CommonOptions): number {
  return timeoutMs ?? defaultWaitMs;
}

/** How long a command follows an operation that continues without it. */
export function workDeadlineMs({ timeoutMs }: CommonOptions): number {
  return timeoutMs ?? defaultWorkMs;
}

/** Null if the environment has no token. */
export function remoteAccess({ variable }: Pick<Environment, "variable">): RemoteAccess | null {
  const text = variable("XENON_TOKEN") ?? "";
  const file = variable("XENON_TOKEN_FILE") ?? "";
  if (text && file) {
    throw new CommandError("Both XENON_TOKEN and XENON_TOKEN_FILE are set", {
      next: "unset one of them",
    });
  }
  if (!text && !file) return null;
  const token = text ? { text } : { file };
  const agents = splitList(variable("XENON_AGENT") ?? "");
  if (agents.length > 0) return { agents, token, caFile: variable("XENON_CA_FILE") || undefined };
  throw new CommandError("A token is set, but XENON_AGENT is not", {
    next: "set XENON_AGENT to the address of a member, such as db1:8801",
  });
}
