/** Connects the virtual IP to the node: its lease follows the leadership. */
import { Periodic } from "../../../lib/periodic.ts";
import type { Finding } from "../../base/schemas/checks.ts";
import { VipLease } from "./lease.ts";
import { callPeer } from "../../base/schemas/calls.ts";
import { serve } from "../../transport/rpc/serve.ts";
import type { RpcMethods } from "../../base/schemas/rpc.ts";
import { confirmedAt, noVirtualIp, type VirtualIp } from "./vip.ts";
import { isManaged } from "../../../raft/state.ts";
import { keepsLeading, mayResume } from "../../../raft/resume.ts";
import type { AgentContext } from "../context.ts";
import { leaseEnd } from "../../../raft/timing.ts";

const checkMs = 1_000;

/** Removes a stale virtual IP now, and releases it when the agent stops. */
export async function openVip(
  context: AgentContext,
  resources: AsyncDisposableStack,
): Promise<{ readonly vip: VirtualIp; readonly vipMethods: RpcMethods }> {
  const { self, store, clock, date, node } = context;
  const lease = createVipLease(context);
  const tracker = resources.use(lease?.tracker);
  const vip = lease ?? noVirtualIp;
  const { durable } = store.current;
  await vip.removeAtBoot(
    !isManaged(durable) || mayResume(self, durable, date()),
  );
  resources.defer(() => {
    if (!isManaged(store.current.durable)) return;
    const state = node()?.state;
    return state !== undefined && keepsLeading(state) ? vip.leave() : vip.drop();
  });
  if (lease !== null) {
    const run = () => node()?.reportFindings("vip", () => findingsOf(lease));
    resources.use(new Periodic({ clock, run, intervalMs: checkMs })).start();
  }
  const vipMethods = serve({
    "node.vipConnections": ({ connections }) => {
      tracker?.receive(connections);
      return {};
    },
  });
  return { vip, vipMethods };
}

function findingsOf({ renewalFailure }: VipLease): readonly Finding[] {
  const command = "xenon cluster switchover --no-warm";
  return renewalFailure === null ? [] : [{
    name: "virtual_address",
    message: `clients cannot reach this primary. ${renewalFailure}`,
    fix: `correct the cause, or run "${command}"`,
    command,
    countsAt: Infinity,
  }];
}

function createVipLease(
  { config, protocol, clock, log, peers, node }: AgentContext,
): VipLease | null {
  if (config.vip === null || config.raft.witness) return null;
  return new VipLease({
    vip: config.vip,
    share: (connections) => {
      const call = { params: { connections }, deadlineMs: config.raft.electionMs };
      for (const { id } of node()?.state.durable.membership?.members ?? []) {
        if (id === config.server.id) continue;
        void callPeer(peers, id, { method: "node.vipConnections", ...call });
      }
    },
    clock,
    log,
    leadershipMs: config.raft.leaseMs,
    confirmedAt: () => {
      const state = node()?.state;
      if (state?.role !== "leader") return -Infinity;
      return confirmedAt(
        { endAt: leaseEnd(protocol, state), leaseMs: protocol.leaseMs },
        clock.now(),
      );
    },
    paused: () => {
      const state = node()?.state;
      return state?.role === "leader" && state.paused;
    },
  });
}
