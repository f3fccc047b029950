/** Connects a command to the agents with the local config, and reads the local agent's files. */
import type { Config } from "../../agent/config/config_shape.ts";
import { hasAgent, ownAgentRoute } from "../../agent/host/own_route.ts";
import { isOwnAgent } from "../../agent/host/socket_owner.ts";
import { createPeers } from "../../agent/transport/rpc/peers.ts";
import { loadTls } from "../../agent/transport/tls/files.ts";
import { existingSecretFile, readSecretRing } from "../../agent/credentials/secrets.ts";
import { missingSecretAdvice } from "../../agent/state/path_advice.ts";
import { type LeadershipRecord, recordsIn } from "../../agent/schemas/history.ts";
import type { SecretRing } from "../../agent/credentials/secret_ring.ts";
import { createCluster } from "../../agent/transport/rpc/agents.ts";
import { canVote } from "../../raft/model/quorum.ts";
import { CommandError } from "../exit.ts";
import { readConfig } from "../lookup.ts";
import type { Cluster, FoundConfig, KnownMembers } from "../ports.ts";
import { adviseForHost } from "./environment.ts";
import { readStateFile } from "../../agent/state/store.ts";

/** Reads only the config and the cluster secret. Commands do not need the MySQL passwords. */
export async function openCluster(found: FoundConfig, version: string): Promise<Cluster> {
  const config = readConfig(found);
  adviseForHost(found.path, config);
  const secretFile = await existingSecretFile(config);
  const ring = secretFile === null
    ? null
    : await readClusterSecret(secretFile, () => missingSecretAdvice(found, config));
  const tls = await loadTls(config.tls, null).catch((error: Error) => {
    throw new CommandError(error.message, { next: "correct the file, and run this as its owner" });
  });
  const secrets = { secret: ring?.current ?? null, otherSecrets: () => ring?.others ?? [] };
  const peers = createPeers({
    self: null,
    version,
    user: invokingUser(),
    ...secrets,
    tls: () => tls,
    ...config.rpc.hasDefaultSecret && { isOwnProcess: isOwnAgent },
    ...hasAgent(config) && { via: ownAgentRoute(config) },
  });
  const { stateDirectory } = config.raft;
  return {
    ...createCluster(peers, config.server.id),
    members: async () => await readStoredMembers(stateDirectory) ?? namedBy(config),
    history: () => readHistory(stateDirectory),
  };
}

/** For the audit log. The agents cannot verify it. */
function invokingUser(): string {
  const account = Deno.env.get("SUDO_USER") || Deno.env.get("USER") || `uid ${Deno.uid()}`;
  return `${account}@${Deno.hostname()}`;
}

/** For a machine without an agent, which has no state file with the member list. */
function namedBy({ server, rpc: { agents } }: Config): KnownMembers | null {
  if (agents.length === 0) return null;
  const members = [...new Set([server.id, ...agents])];
  return { members, voters: members };
}

async function readClusterSecret(
  path: string,
  advice: () => readonly string[],
): Promise<SecretRing> {
  try {
    return await readSecretRing(path, "rpc.secret-file");
  } catch (error) {
    const details = advice();
    throw new CommandError((error as Error).message, {
      next: details.length > 0
        ? "run the commands above"
        : "run it as the owner of that file; every node needs the same secret, with mode 0600",
      details,
    });
  }
}

/** After this time the disk counts as hung, and the command continues without the files. */
const diskMsMax = 10_000;

/** Safe while the agent runs, because it replaces the file atomically. */
export async function readStoredMembers(stateDirectory: string): Promise<KnownMembers | null> {
  const state = readStateFile(await readOr(`${stateDirectory}/state.json`));
  if (state.kind !== "intact") return null;
  const { durable: { membership }, memory: { hostNames } } = state.stored;
  if (membership === null) return null;
  const { members } = membership;
  const idsOf = (some: typeof members) => some.map(({ id }) => id);
  return {
    members: idsOf(members),
    voters: idsOf(members.filter(canVote)),
    ...hostNames && { hostNames },
  };
}

async function readHistory(stateDirectory: string): Promise<readonly LeadershipRecord[]> {
  return recordsIn(await readOr(`${stateDirectory}/history.json`));
}

/** Null if the file is missing or not readable by this user. */
function readOr(path: string): Promise<string | null> {
  return Deno.readTextFile(path, { signal: AbortSignal.timeout(diskMsMax) }).catch(() => null);
}
