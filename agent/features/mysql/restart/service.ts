/** Connects `mysql restart` and `cluster restart` to the agent's jobs, calls and status. */
import * as v from "valibot";
import type { JobTask } from "../../../../backup/job/ports.ts";
import { Periodic } from "../../../../lib/periodic.ts";
import { messageOf } from "../../../../lib/text.ts";
import { Connection } from "../../../../mysql/client/client.ts";
import { findRemovals } from "../../../../mysql/facts/removals.ts";
import { readVersion } from "../../../../mysql/version.ts";
import { expiryFindings } from "../../../diagnosis/checks/replication_tls.ts";
import {
  clusterRequestSchema,
  phaseSchema,
  progressSchema,
  restartKinds,
  type RestartProgress,
  serverRequestSchema,
} from "../../../schemas/restart.ts";
import { refusing, serve } from "../../../transport/rpc/serve.ts";
import { createCluster } from "../../../transport/rpc/agents.ts";
import type { AgentContext } from "../../context.ts";
import type { JobKind, Jobs } from "../../process/jobs/jobs.ts";
import { restartCluster, type ServerRestartTask } from "./cluster_restart.ts";
import { PendingRestart } from "./pending.ts";
import {
  hostProblems,
  restartIfUnusable,
  restartServer,
  type ServerRestartOptions,
} from "./server_restart.ts";

const pendingEveryMs = 5_000;
const removalsMs = 25_000;

export function openRestart(
  context: AgentContext & Pick<ServerRestartOptions, "recordEvent" | "appliedVariables">,
  jobs: () => Jobs,
  resources: AsyncDisposableStack,
) {
  const { clock, config, log, peers, self } = context;
  const pending = new PendingRestart(context);
  const options = { ...context, pending, cluster: createCluster(peers, self) };
  const run = async () => {
    await restartIfUnusable(options);
    await pending.refresh();
    const findings = () => expiryFindings(pending.certificate, context.date());
    context.node()?.reportFindings("loaded certificate", findings);
  };
  const onError = (error: unknown) =>
    log.write("debug", `Cannot check for a pending restart: ${messageOf(error)}`, {});
  resources.use(new Periodic({ clock, run, onError, intervalMs: pendingEveryMs })).start();
  const methods = serve({
    "restart.removals": () => refusing(() => readRemovals(context, pending)),
    "restart.inspect": ({ upgrade }) =>
      refusing(async () => ({
        problems: config.raft.witness ? [] : await hostProblems(context, upgrade),
        pending: await pending.refresh(),
        last: lastProgress(jobs()),
      })),
  });
  return { kinds: jobKinds(options), methods, pending };
}

/** The queries can take seconds, so they have a connection of their own. */
async function readRemovals({ endpoint, config }: AgentContext, pending: PendingRestart) {
  await pending.refresh();
  const login = { ...endpoint, connectMs: removalsMs, programName: "xenon-job" };
  await using connection = await Connection.connect(login);
  const query = (sql: string) => connection.query(sql, { deadlineMs: removalsMs });
  const server = {
    version: await readVersion(query),
    replicationUser: config.replication.user,
    optionFiles: pending.optionFiles,
  };
  return [...await findRemovals(query, server)];
}

function jobKinds(options: ServerRestartOptions): Readonly<Record<string, JobKind>> {
  const restart = (task: ServerRestartTask) => restartServer(options, task);
  return {
    [restartKinds.server]: {
      accept: v.parser(serverRequestSchema),
      run: untilAgentStops((task) =>
        restart({
          ...task,
          request: v.parse(serverRequestSchema, task.request),
          phase: v.parse(phaseSchema, task.checkpoint),
          save: (phase) => task.save({ step: phase, checkpoint: phase }),
        })
      ),
    },
    [restartKinds.cluster]: {
      accept: v.parser(clusterRequestSchema),
      run: untilAgentStops((task) =>
        restartCluster(
          { ...options, restartServer: restart },
          { ...task, request: v.parse(clusterRequestSchema, task.request) },
          v.parse(v.nullable(progressSchema), task.checkpoint),
        )
      ),
    },
  };
}

/** A stopping agent does not wait for MySQL or the upgrade command; its next process does. */
function untilAgentStops(run: JobKind["run"]): JobKind["run"] {
  return (task: JobTask) =>
    new Promise((resolve, reject) => {
      task.signal.addEventListener("abort", () => {
        if (task.agentIsStopping()) reject(task.signal.reason);
      });
      run(task).then(resolve, reject);
    });
}

function lastProgress(jobs: Jobs): RestartProgress | null {
  return jobs.list().filter(({ kind }) => kind === restartKinds.cluster)
    .map(({ number }) => jobs.checkpoint(number))
    .find((checkpoint): checkpoint is RestartProgress => v.is(progressSchema, checkpoint)) ?? null;
}
