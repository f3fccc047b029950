/** Connects `xenon cluster verify` to the node, its server and its jobs. */
import { Connection } from "../../../mysql/client/client.ts";
import { ComparisonSession } from "../../../mysql/verify/comparison_session.ts";
import { createCluster } from "../cluster/agents.ts";
import type { Jobs } from "../jobs/jobs.ts";
import { VerifyService } from "./service.ts";
import { SessionCalls } from "./session_calls.ts";
import type { AgentContext } from "../../base/context.ts";

const connectMs = 10_000;

export function openVerification(
  context: AgentContext,
  jobs: () => Jobs,
  resources: AsyncDisposableStack,
) {
  const { self, clock, peers, endpoint, node } = context;
  // These are not the agent's own sessions, so a fence or a promotion kills them like any client.
  const connect = () => Connection.connect({ ...endpoint, connectMs, programName: "xenon-verify" });
  const sessions = resources.use(new SessionCalls(clock, () => ComparisonSession.open(connect)));
  const service = new VerifyService({
    ...context,
    jobs,
    cluster: createCluster(peers, self),
    isPrimary: () => node()?.isWritable() ?? false,
  });
  resources.use(service.startSchedule());
  return { kind: service.kind, methods: { ...sessions.methods(), ...service.methods() } };
}
