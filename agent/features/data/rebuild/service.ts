/** Builds the rebuild job, and starts it for an automatic rejoin. */
import * as v from "valibot";
import type { JobKind, Jobs } from "../../process/jobs/jobs.ts";
import { createRebuildTools } from "./rebuild_tools.ts";
import { provideCertificate } from "../../mysql/tls/renewal.ts";
import { createRebuildHost } from "./rebuild_host.ts";
import { watchRejoin } from "./rejoin.ts";
import { realDirectories } from "../../../../backup/files/real_directories.ts";
import { copyChoices } from "../../../../backup/physical/copy_method.ts";
import type { RebuildOptions } from "../../../../backup/rebuild/checks.ts";
import { compareOwnData } from "../verify/own_data.ts";
import { isUncompared } from "../verify/unlogged_record.ts";
import { copyMethods } from "../copies/service.ts";
import { findRebuildReaders } from "../external/rebuild.ts";
import { waitUnless } from "../../../../lib/clock.ts";
import { type AgentContext, nodeOf } from "../../context.ts";
import { hasMixedVersions } from "../../peer_calls.ts";
import { RpcError } from "../../../schemas/rpc.ts";
import { checkPages } from "../../../../backup/physical/pages.ts";
import { rebuildServer } from "../../../../backup/rebuild/rebuild.ts";
import { parseEndpoint } from "../../../config/endpoint.ts";
import { preventing } from "../../../diagnosis/registry/checks.ts";
import { named } from "../../../diagnosis/registry/problems.ts";

/** The data directory of the distribution packages, and the configuration's default. */
const packagedDirectory = "/var/lib/mysql";

/** The job journal stores this. `RebuildRequest` describes the fields. */
const rebuildRequestSchema = v.object({
  from: v.nullable(
    v.pipe(v.string(), v.check((from) => parseEndpoint(from) !== null, "HOST:PORT of an agent")),
  ),
  method: v.optional(v.picklist(copyChoices), "auto"),
  force: v.optional(v.boolean(), false),
  dryRun: v.optional(v.boolean(), false),
  discardOld: v.optional(v.boolean(), false),
  joining: v.optional(v.boolean(), false),
  automatic: v.optional(v.boolean(), false),
});

function decodeRebuildRequest(request: unknown) {
  const result = v.safeParse(rebuildRequestSchema, request);
  if (result.success) return result.output;
  throw new RpcError("invalidParams", `Invalid rebuild request: ${v.summarize(result.issues)}`);
}

/** The options are created when a job starts, from the configuration at that time. */
export function rebuildKind(
  context: AgentContext,
  extraObjects: () => Promise<readonly string[]>,
): JobKind {
  return {
    accept: decodeRebuildRequest,
    run(task) {
      const findReaders = () => findRebuildReaders(context);
      const { host, ...common } = rebuildOptions(context);
      const uncompared = () => isUncompared(context.store.current.memory);
      const options: RebuildOptions = {
        ...common,
        host: { ...host, local: () => ({ ...host.local(), uncompared: uncompared() }) },
        extraObjects,
        findReaders,
        compareOwnData: (request, control) => compareOwnData(context, request, control),
      };
      return rebuildServer(options, task, decodeRebuildRequest(task.request));
    },
  };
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
          (status?.warnings ?? []).some(preventing("rebuild")) ||
          (status?.ineligible?.reasons ?? []).some(named("replication_held", "replica_delayed")),
      };
    },
    hasMixedVersions: () => hasMixedVersions(context),
    begin: () => jobs.submit("rebuild", { from: null, automatic: true }),
  });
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
      {
        ...tools,
        startServer: () => provideCertificate(context, tools.variables).then(tools.startServer),
      },
      (files, control) => checkPages({ ...files, mysqld: location.mysqld }, control),
    ),
    markSuspect: (serverUuid, donor) => node.markSuspect(serverUuid, donor),
    inheritUnlogged: (serverUuid, copy) => node.unlogged.copied(serverUuid, copy ?? null, true),
    directories: realDirectories,
    ticker: { now: () => clock.now(), wait: (ms, signal) => waitUnless(signal, clock, ms) },
    methods: copyMethods(context, tools.variables),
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
