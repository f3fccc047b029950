/** Verification in one agent: its job kind, its schedule and its reports. */
import * as v from "valibot";
import { messageOf } from "../../../../lib/text.ts";
import { Periodic } from "../../../../lib/periodic.ts";
import { dueRun } from "../../../config/schedule.ts";
import { gatherCluster } from "../../../diagnosis/cluster/gather.ts";
import type { JobKind, Jobs } from "../../process/jobs/jobs.ts";
import { refusing, serve } from "../../../transport/rpc/serve.ts";
import { RpcError } from "../../../schemas/rpc.ts";
import { callMs, VerifyJob, type VerifyOptions } from "./job.ts";
import { firstCheckpoint } from "../../../operations/verify/members.ts";
import { type Checkpoint, checkpointSchema, requestSchema } from "../../../schemas/verify.ts";
import { Connection } from "../../../../mysql/client/client.ts";
import { loginMsMax } from "../../../../mysql/client/slow_logins.ts";
import { ComparisonSession } from "../../../../mysql/verify/comparison_session.ts";
import { createCluster } from "../../../transport/rpc/agents.ts";
import { hasMixedVersions } from "../../peer_calls.ts";
import { SessionCalls } from "./session_calls.ts";
import type { AgentContext } from "../../context.ts";

const scheduleEveryMs = 5_000;

export function openVerification(
  context: AgentContext & Pick<VerifyOptions, "upstream">,
  jobs: () => Jobs,
  resources: AsyncDisposableStack,
) {
  const { self, clock, config, peers, endpoint } = context;
  // These are not the agent's own sessions, so a fence or a promotion kills them like any client.
  const connect = () =>
    Connection.connect({ ...endpoint, connectMs: loginMsMax, programName: "xenon-verify" });
  const sessions = resources.use(new SessionCalls(clock, () => ComparisonSession.open(connect)));
  const cluster = createCluster(peers, self);
  resources.use(startSchedule(context, jobs));
  const kind: JobKind = {
    accept: decodeRequest,
    async run(task) {
      const request = decodeRequest(task.request);
      if (request.upstream && task.checkpoint === null) await context.upstream();
      const continued = task.checkpoint === null ? request.resume : task.number;
      const checkpoint = continued === null
        ? firstCheckpoint(await gatherCluster(cluster, callMs), request)
        : checkpointOf(jobs(), continued);
      const maxLagMs = request.maxLagMs ?? config.verify.maxLagMs;
      return await new VerifyJob({ ...context, cluster, maxLagMs }, task, checkpoint).run();
    },
  };
  const methods = serve({
    "verify.report": ({ job }) => refusing(() => checkpointOf(jobs(), job).report),
  });
  return { kind, methods: { ...sessions.methods(), ...methods } };
}

/** The primary starts the job at the scheduled time, after any other job and after an upgrade. */
function startSchedule(context: AgentContext, jobs: () => Jobs) {
  const { config, clock, date, log, node } = context;
  let handledUntil = date();
  const run = async () => {
    const { schedule: cron, timeZone } = config.verify;
    const now = date();
    const due = node()?.isPrimary() && dueRun({ cron, timeZone }, handledUntil, now) !== null;
    if (due && await hasMixedVersions(context)) return;
    const running = due ? jobs().current?.kind : undefined;
    if (running !== undefined && running !== "verify") return;
    handledUntil = now;
    if (due && running === undefined) await jobs().submit("verify", {});
  };
  const onError = (error: unknown) =>
    log.write("warning", `Cannot start the scheduled verification: ${messageOf(error)}`, {});
  return new Periodic({ clock, run, onError, intervalMs: scheduleEveryMs }).start();
}

function checkpointOf(jobs: Jobs, job: number): Checkpoint {
  const decoded = v.safeParse(checkpointSchema, jobs.checkpoint(job));
  if (decoded.success) return decoded.output;
  throw new Error(`Job ${job} has compared nothing: run "xenon cluster verify"`);
}

function decodeRequest(request: unknown) {
  const decoded = v.safeParse(requestSchema, request);
  if (decoded.success) return decoded.output;
  throw new RpcError("invalidParams", `Invalid verify request: ${v.summarize(decoded.issues)}`);
}
