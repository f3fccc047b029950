/** Connects the virtual IP to the node: its lease follows the leadership. */
import { VipLease } from "./lease.ts";
import { callPeer } from "../../../transport/rpc/calls.ts";
import { serve } from "../../../transport/rpc/serve.ts";
import type { RpcMethods } from "../../../schemas/rpc.ts";
import { confirmedAt, noVirtualIp, type VirtualIp } from "./vip.ts";
import { isManaged } from "../../../../raft/model/state.ts";
import { keepsLeading, mayResume } from "../../../../raft/roles/resume.ts";
import type { AgentContext } from "../../context.ts";
import { leaseEnd } from "../../../../raft/model/timing.ts";
import { messageOf } from "../../../../lib/text.ts";
import { type Link, openLink } from "./link.ts";
import { openVipAccess, type VipAccess } from "./privileges.ts";
import { privilegeFindings, type VipPrivileges } from "../../../diagnosis/checks/vip_privileges.ts";
import { describe } from "../../../diagnosis/registry/finding.ts";
import { readListeners } from "./listeners.ts";
import type { VipProbes } from "./reachability.ts";
import { readTcpCounters } from "./tcp_counters.ts";

const sshPort = 22;

interface OpenedVip {
  readonly vip: VirtualIp;
  readonly vipMethods: RpcMethods;
  readonly vipProbes: VipProbes | null;
  readonly vipPrivileges: VipPrivileges | null;
}

/** Removes a stale virtual IP now, and releases it when the agent stops. */
export async function openVip(
  context: AgentContext,
  resources: AsyncDisposableStack,
  hookAccess: VipAccess | null,
): Promise<OpenedVip> {
  const { config, self, store, date, node } = context;
  const access = config.vip === null || config.raft.witness
    ? null
    : hookAccess ?? resources.use(await openVipAccess(config.vip.address));
  const lease = access && createVipLease(context, access, hookAccess !== null);
  const tracker = resources.use(lease?.tracker);
  const vip = lease ?? noVirtualIp;
  const { durable } = store.current;
  await vip.removeAtBoot(
    !isManaged(durable) || mayResume(self, durable, date()),
  );
  resources.defer(async () => {
    if (!isManaged(store.current.durable)) return;
    const state = node()?.state;
    if (state !== undefined && keepsLeading(state)) return await vip.leave();
    await vip.drop();
    await tracker?.finish();
  });
  const vipMethods = serve({
    "node.vipConnections": ({ connections }) => {
      tracker?.receive(connections);
      return {};
    },
  });
  const vipProbes = createProbes(context, lease, resources);
  return { vip, vipMethods, vipProbes, vipPrivileges: access?.privileges ?? null };
}

function createProbes(
  { config: { vip, server }, clock, log }: AgentContext,
  lease: VipLease | null,
  resources: AsyncDisposableStack,
): VipProbes | null {
  if (vip === null || lease === null) return null;
  let link: Link | null = null;
  try {
    link = resources.use(openLink(vip.interface, clock));
  } catch (error) {
    log.write("warning", `Cannot monitor the link of ${vip.interface}: ${messageOf(error)}`, {});
  }
  return {
    address: vip.address,
    interface: vip.interface,
    lease,
    link: () => link?.read() ?? "up",
    listeners: readListeners,
    hasClients: (port) =>
      port !== sshPort && port !== server.endpoint.port && lease.tracker.hasSeen(port),
  };
}

function createVipLease(
  { config, protocol, clock, log, peers, node }: AgentContext,
  access: VipAccess,
  replacesHooks: boolean,
): VipLease | null {
  if (config.vip === null) return null;
  for (const finding of privilegeFindings(config.vip.address, access.privileges)) {
    if (finding.severity === "error") throw new Error(describe(finding));
    log.write(finding.severity === "note" ? "info" : "warning", describe(finding), {});
  }
  return new VipLease({
    vip: config.vip,
    runCommand: access.run,
    replacesHooks,
    kernelRelease: Deno.osRelease(),
    tcpCounters: readTcpCounters,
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
