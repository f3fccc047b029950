/** Builds the agent's jobs: their journal, the job kinds and the rebuild methods. */
import { confirmedBound } from "../../../raft/rebuild.ts";
import { position } from "../../base/schemas/positions.ts";
import { CLONE_USER } from "../../base/schemas/jobs.ts";
import {
  type CloneAccount,
  cloneAccount,
  copyCallMethods,
  createCopyCalls,
  type DonorServer,
} from "../copies/copy_calls.ts";
import { JobJournal } from "../jobs/job_journal.ts";
import { type JobKind, Jobs } from "../jobs/jobs.ts";
import { list, read, remove, writeDurably } from "../../base/host/files.ts";
import { createRebuildTools } from "./rebuild_tools.ts";
import type { LoadedSecrets } from "../../base/credentials/secrets.ts";
import { createRebuildHost, type RebuildTools } from "./rebuild_host.ts";
import { watchRejoin } from "./rejoin.ts";
import { createClone } from "../../../backup/physical/clone/clone.ts";
import { realDirectories } from "../../../backup/files/real_directories.ts";
import type { CopyMethod } from "../../../backup/physical/copy_method.ts";
import type { RebuildOptions } from "../../../backup/rebuild/checks.ts";
import { createXtrabackup, jobKinds } from "./job_kinds.ts";
import { localTime } from "../server/server.ts";
import { pollUntil, waitUnless } from "../../../lib/clock.ts";
import { type AgentContext, nodeOf } from "../context.ts";
import type { RpcMethods } from "../../base/schemas/rpc.ts";
import { checkPages } from "../../../backup/physical/pages.ts";
import { serve } from "../../transport/rpc/serve.ts";
import { has } from "../../../mysql/capabilities.ts";
import { messageOf } from "../../../lib/text.ts";

/** The data directory of the distribution packages, and the configuration's default. */
const packagedDirectory = "/var/lib/mysql";

/** Opens the journal and registers every job kind. No job runs before `resume`. */
export async function openJobs(
  context: AgentContext,
  extraObjects: () => Promise<readonly string[]>,
  more: Readonly<Record<string, JobKind>>,
): Promise<Jobs> {
  const options = () => ({ ...rebuildOptions(context), extraObjects });
  return await Jobs.open({
    journal: new JobJournal(
      { read, writeDurably, list, remove },
      context.config.raft.stateDirectory,
    ),
    clock: context.clock,
    log: context.log,
    date: localTime,
    kinds: {
      ...jobKinds(context.config, context.location, options),
      ...more,
    },
  });
}

/**
 * Rebuilds an INVALID node automatically if that is configured. Returns a function that stops this.
 */
export function startRejoin(context: AgentContext, jobs: Jobs): () => void {
  const { config, clock, log } = context;
  if (config.raft.witness) return () => {};
  return watchRejoin({
    clock,
    log,
    wanted: () => config.raft.rejoin === "rebuild",
    facts: () => {
      const status = context.node()?.status();
      return {
        role: status?.role ?? "",
        leader: status?.leader ?? "",
        jobRuns: jobs.current !== null,
        // An operator may be rescuing data from a held or delayed replica.
        // On a standby, the leader usually gets the extra transactions from the upstream.
        onlyCopy: status?.upstream !== undefined ||
          [...status?.warnings ?? [], ...status?.ineligible?.reasons ?? []].some((
            { name },
          ) =>
            ["only_copy", "unlogged_writes", "replication_held", "replica_delayed"].includes(name)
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

/** The donor's side of a clone. */
export function donorMethods(
  context: AgentContext,
  server: DonorServer,
): RpcMethods {
  const { self, secrets, peers, node, clock, log, protocol } = context;
  const methods = copyCallMethods({
    server,
    clock,
    account: copyAccount(secrets),
    self,
    // Outside a cluster the account is created here, if this server is writable.
    leader: () => {
      const status = node()?.status();
      return status?.cluster === null ? status.id : status?.leader ?? "";
    },
    confirm: (logged, since) =>
      pollUntil(
        clock,
        { everyMs: protocol.heartbeatMs / 4, limitMs: protocol.electionMs },
        () => confirmedBound(protocol, nodeOf(context).state, { logged: position(logged), since }),
      ),
    calls: createCopyCalls(peers),
    hasUncheckedRedo: () => typeof context.store.current.memory.uncheckedRedo === "number",
    isSchema: (name) => isSchema(context, name),
  });
  return {
    ...methods,
    ...serve({
      "copy.checked": ({ damaged }) => {
        // A large file takes longer than a call may.
        confirmPages(context, damaged).catch((error) =>
          log.write("error", `Cannot record a page check: ${messageOf(error)}`, {})
        );
        return {};
      },
    }),
  };
}

/** Before MySQL 8, every directory is listed as a schema, but only a real one has a db.opt or tables. */
async function isSchema({ node, location }: AgentContext, name: string): Promise<boolean> {
  const version = node()?.facts?.version;
  if (version === undefined || has(version, "the table INNODB_TABLESPACES")) return true;
  const files = await realDirectories.list(`${location.dataDirectory}/${name}`).catch(() => []);
  // The directory of a name with special characters is encoded.
  return files?.some((file) => file === "db.opt" || file.endsWith(".frm")) ?? true;
}

/** The recipient's own disk may have damaged the copy, so this member checks its file before it is marked. */
async function confirmPages(context: AgentContext, damaged: string | null): Promise<void> {
  const { location: { mysqld }, mysqlServer, log } = context;
  if (damaged !== null) {
    const directories = [(await mysqlServer.paths()).dataDirectory];
    const request = {
      mysqld,
      directories,
      running: true,
      only: damaged.replace(/ \(page \d+\)$/, ""),
    };
    const control = { signal: new AbortController().signal, report() {}, progress() {} };
    if (await checkPages(request, control).catch(() => false)) {
      return log.write(
        "warning",
        `A copy of ${damaged} was damaged, but this file is sound: check the receiving disk`,
        {},
      );
    }
  }
  await nodeOf(context).recordPages(damaged);
}

export function rebuildOptions(context: AgentContext): RebuildOptions {
  const { config, clock, mysqlServer: server, location, endpoint } = context;
  const { backup, mysql } = config;
  const tools = createRebuildTools({
    ...location,
    server,
    basedir: mysql.basedir,
    endpoint,
    savedDirectory: config.raft.stateDirectory,
  });
  const node = nodeOf(context);
  return {
    host: createRebuildHost(
      context,
      tools,
      (files, control) => checkPages({ ...files, mysqld: location.mysqld }, control),
    ),
    markSuspect: (serverUuid, donor) => node.markSuspect(serverUuid, donor),
    directories: realDirectories,
    ticker: { now: () => clock.now(), wait: (ms, signal) => waitUnless(signal, clock, ms) },
    methods: copyMethods(context, tools),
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
function copyMethods(context: AgentContext, tools: RebuildTools): readonly CopyMethod[] {
  const { config, secrets, peers, location } = context;
  const { offer, admit, position } = createCopyCalls(peers);
  return [
    createClone({
      mysqld: location.mysqld,
      ownDirectory: config.raft.stateDirectory,
      account: copyAccount(secrets),
      transport: config.replication.transport,
      offer,
      admit,
      position,
      variables: tools.variables,
    }),
    createXtrabackup(context),
  ];
}
