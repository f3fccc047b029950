/** Connects `xenon cluster verify` to the node, its server and its jobs. */
import { Connection } from "../../../mysql/client/client.ts";
import { ComparisonSession } from "../../../mysql/verify/comparison_session.ts";
import { createCluster } from "../cluster/agents.ts";
import type { Jobs } from "../jobs/jobs.ts";
import { VerifyService } from "./service.ts";
import { SessionCalls } from "./session_calls.ts";
import type { JobParts } from "../jobs/service.ts";

const connectMs = 10_000;

export function openVerification(
  parts: JobParts,
  jobs: () => Jobs,
  resources: AsyncDisposableStack,
) {
  const { config, clock, log, peers, endpoint, node } = parts;
  // These are not the agent's own sessions, so a fence or a promotion kills them like any client.
  const connect = () => Connection.connect({ ...endpoint, connectMs, programName: "xenon-verify" });
  const sessions = resources.use(new SessionCalls(clock, () => ComparisonSession.open(connect)));
  const service = new VerifyService({
    config,
    clock,
    log,
    jobs,
    date: Date.now,
    cluster: createCluster(peers, config.server.id),
    isPrimary: () => node()?.open() ?? false,
  });
  resources.use(service.startSchedule());
  return { kind: service.kind, methods: { ...sessions.methods(), ...service.methods() } };
}
