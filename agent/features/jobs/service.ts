/** Builds the agent's jobs: their journal, the job kinds and the rebuild methods. */
import type { Config as FileConfig } from "../../base/config/config_shape.ts";
import { CLONE_USER, type CloneAccount, cloneAccount, createCopyCalls } from "./copy_calls.ts";
import { JobJournal } from "./job_journal.ts";
import { type JobKind, Jobs } from "./jobs.ts";
import type { Node } from "../../assembly/node.ts";
import type { Clock, Log, Peers } from "../../base/ports.ts";
import { list, read, remove, writeDurably } from "../../base/host/files.ts";
import { createRebuildTools } from "./rebuild_tools.ts";
import { forward } from "./forwarder.ts";
import { isolateScratch } from "./scratch_keyring.ts";
import type { LoadedSecrets } from "../../base/credentials/secrets.ts";
import { createRebuildHost, type RebuildTools } from "./rebuild_host.ts";
import { rebuildKind } from "./job_kinds.ts";
import { watchRejoin } from "./rejoin.ts";
import { createClone } from "../../../backup/clone/clone.ts";
import { realDirectories } from "../../../backup/files/real_directories.ts";
import type { CopyMethod } from "../../../backup/copy_method.ts";
import type { Ticker } from "../../../backup/ports.ts";
import type { RebuildOptions } from "../../../backup/rebuild/rebuild.ts";
import type { Endpoint } from "../../../mysql/client/client.ts";
import type { MysqlServer } from "../../../mysql/server/server.ts";
import { backupKinds, createXtrabackup } from "./local_backups.ts";
import { localTime, type ServerLocation } from "../server/server.ts";
import { waitUnless } from "../../../lib/clock.ts";

export interface JobParts {
  readonly config: FileConfig;
  readonly secrets: LoadedSecrets;
  readonly clock: Clock;
  readonly log: Log;
  readonly peers: Peers;
  readonly server: MysqlServer;
  readonly place: ServerLocation;
  /** The agent's account on the local server. */
  readonly endpoint: Endpoint;
  /** The node, or null until it has been built. */
  readonly node: () => Node | null;
}

/** The data directory of the distribution packages, and the configuration's default. */
const packagedDirectory = "/var/lib/mysql";

/** Opens the journal and registers every job kind. No job runs before `resume`. */
export async function openJobs(
  parts: JobParts,
  more: Readonly<Record<string, JobKind>>,
): Promise<Jobs> {
  return await Jobs.open({
    journal: new JobJournal({ read, writeDurably, list, remove }, parts.config.raft.stateDirectory),
    clock: parts.clock,
    log: parts.log,
    date: localTime,
    kinds: {
      rebuild: rebuildKind(() => rebuildOptions(parts)),
      ...backupKinds(parts.config, parts.place, () => rebuildOptions(parts)),
      ...more,
    },
  });
}

/**
 * Rebuilds an INVALID node automatically if that is configured. Returns a function that stops this.
 */
export function startRejoin(parts: JobParts, jobs: Jobs): () => void {
  const { config, clock, log } = parts;
  if (config.raft.witness) return () => {};
  return watchRejoin({
    clock,
    log,
    wanted: () => config.raft.rejoin === "rebuild",
    look: () => {
      const status = parts.node()?.status();
      return {
        role: status?.role ?? "",
        leader: status?.leader ?? "",
        jobRuns: jobs.current !== null,
        // An operator may be rescuing data from a held or delayed replica.
        onlyCopy: [...status?.troubles ?? [], ...status?.unfit?.reasons ?? []].some(({ name }) =>
          ["only_copy", "replication_held", "replica_delayed"].includes(name)
        ),
      };
    },
    begin: () => jobs.submit("rebuild", { from: null, automatic: true }),
  });
}

/** The clone account, derived from the cluster secret or else from the replication password. */
export function copyAccount(secrets: LoadedSecrets): CloneAccount {
  return {
    user: CLONE_USER,
    // Follows a rotation of the secret.
    get password() {
      return cloneAccount(secrets.rpcSecret ?? secrets.replicationPassword).password;
    },
  };
}

export function rebuildOptions(parts: JobParts): RebuildOptions {
  const { config, clock, peers, server, place, endpoint } = parts;
  const { backup, mysql } = config;
  const tools = createRebuildTools({
    ...place,
    server,
    basedir: mysql.basedir,
    endpoint,
    savedDirectory: config.raft.stateDirectory,
  });
  const node = nodeOf(parts);
  return {
    host: createRebuildHost({
      status: () => node.status(),
      inStep: () => node.inStep(),
      hurry: () => node.hurry(),
      peers,
      calls: createCopyCalls(peers),
      tools,
    }),
    markSuspect: (serverUuid, donor) => node.markSuspect(serverUuid, donor),
    directories: realDirectories,
    ticker: tickerOf(clock),
    methods: copyMethods(parts, tools),
    limits: {
      parallel: backup.parallel,
      iopsMax: backup.iopsMax,
      useMemory: backup.useMemory,
    },
    localTransactionsMax: backup.localTransactionsMax,
    configuredDirectory: backup.dataDirectory === packagedDirectory ? null : backup.dataDirectory,
    keepOld: backup.keepOld,
    date: () => Date.now(),
  };
}

/** The rebuild methods, in order of preference. */
function copyMethods(parts: JobParts, tools: RebuildTools): readonly CopyMethod[] {
  const { config, secrets, peers, place } = parts;
  const calls = createCopyCalls(peers);
  return [
    createClone({
      mysqld: place.mysqld,
      directories: realDirectories,
      ownDirectory: config.raft.stateDirectory,
      account: copyAccount(secrets),
      transport: config.replication.transport,
      offer: (donor) => calls.offer(donor),
      admit: (member) => calls.admit(member),
      isolate: async (request) => isolateScratch(await tools.variables(), request),
      forward,
    }),
    createXtrabackup(parts),
  ];
}

function nodeOf({ node }: JobParts): Node {
  const built = node();
  if (built === null) throw new Error("Cannot run a job before the node is built");
  return built;
}

function tickerOf(clock: Clock): Ticker {
  return {
    now: () => clock.now(),
    wait: (ms, signal) => waitUnless(signal, clock, ms),
  };
}
