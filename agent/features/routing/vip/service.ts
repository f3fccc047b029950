/** Opens the leases of the virtual IP, which follows the leadership, and of the read address. */
import { VipLease, type VipLeaseOptions } from "./lease.ts";
import { callPeer } from "../../../transport/rpc/calls.ts";
import { serve } from "../../../transport/rpc/serve.ts";
import type { RpcMethods } from "../../../schemas/rpc.ts";
import { confirmedAt, noVirtualIp, type ReadAddress, type VirtualIp } from "./vip.ts";
import { isManaged } from "../../../../raft/model/state.ts";
import { keepsLeading, mayResume } from "../../../../raft/roles/resume.ts";
import type { AgentContext } from "../../context.ts";
import { leaseEnd } from "../../../../raft/model/timing.ts";
import { messageOf } from "../../../../lib/text.ts";
import { type Link, openLink } from "./link.ts";
import { removeLeftoverTables } from "./nft_tables.ts";
import { openVipAccess, type VipAccess } from "./privileges.ts";
import { privilegeFindings, type VipPrivileges } from "../../../diagnosis/checks/vip_privileges.ts";
import { describe } from "../../../diagnosis/registry/finding.ts";
import { readListeners } from "./listeners.ts";
import type { ReadAddressProbes, VipProbes } from "./reachability.ts";
import { readTcpCounters } from "./tcp_counters.ts";
import { readAddressOf, type VipConfig } from "../../../config/config_shape.ts";
import { isInSubnet, sameAddress } from "../../../config/ip_address.ts";
import { ownAddresses } from "../../../host/own_address.ts";
import type { Params } from "../../../schemas/methods.ts";

const sshPort = 22;

interface OpenedVip {
  readonly vip: VirtualIp;
  readonly vipMethods: RpcMethods;
  readonly vipProbes: VipProbes | null;
  readonly vipPrivileges: VipPrivileges | null;
  readonly readAddress: { readonly lease: ReadAddress; readonly probes: ReadAddressProbes } | null;
}

type Opening = AgentContext & {
  readonly access: VipAccess;
  readonly resources: AsyncDisposableStack;
};

/** Removes a stale virtual IP now, and releases both addresses when the agent stops. */
export async function openVip(
  context: AgentContext,
  resources: AsyncDisposableStack,
  hookAccess: VipAccess | null,
): Promise<OpenedVip> {
  const { config, self, store, date, log } = context;
  if (!config.raft.witness) void removeLeftoverTables();
  if (config.vip === null || config.raft.witness) {
    const absent = { vipProbes: null, vipPrivileges: null, readAddress: null };
    return { vip: noVirtualIp, vipMethods: connectionMethods(), ...absent };
  }
  const access = hookAccess ?? resources.use(await openVipAccess(config.vip.address));
  for (const finding of privilegeFindings(config.vip.address, access.privileges)) {
    if (finding.severity === "error") throw new Error(describe(finding));
    log.write(finding.severity === "note" ? "info" : "warning", describe(finding), {});
  }
  const opening = { ...context, access, resources };
  const { durable } = store.current;
  const { lease: vip, probes: vipProbes } = await openLease(opening, {
    ...leadershipOf(context),
    vip: config.vip,
    replacesHooks: hookAccess !== null,
    stays: !isManaged(durable) || mayResume(self, durable, date()),
  });
  const readAddress = await openReadAddress(opening);
  const vipMethods = connectionMethods(vip, readAddress?.lease);
  return { vip, vipMethods, vipProbes, vipPrivileges: access.privileges, readAddress };
}

/** `../reads/keeper.ts` decides when it is renewed, and removes a stale one. */
async function openReadAddress(opening: Opening) {
  const vip = readAddressOf(opening.config);
  if (vip === null) return null;
  const confirmed = { confirmedAt: opening.clock.now, paused: () => false };
  const { lease, probes } = await openLease(opening, { ...confirmed, vip, stays: true });
  const isInOwnSubnet = () =>
    ownAddresses().some((own) =>
      !sameAddress(own.address, vip.address) && isInSubnet(vip.address, own)
    );
  return { lease, probes: { ...probes, isInOwnSubnet } };
}

function connectionMethods(vip?: VipLease, readAddress?: VipLease): RpcMethods {
  const receiver = (lease?: VipLease) => ({ connections }: Params<"node.vipConnections">) => {
    lease?.tracker.receive(connections);
    return {};
  };
  return serve({
    "node.vipConnections": receiver(vip),
    "node.readConnections": receiver(readAddress),
  });
}

async function openLease(
  opening: Opening,
  options: Pick<VipLeaseOptions, "vip" | "confirmedAt" | "paused" | "replacesHooks"> & {
    readonly stays: boolean;
  },
): Promise<{ readonly lease: VipLease; readonly probes: VipProbes }> {
  const { config, clock, log, peers, node, store, access, resources } = opening;
  const method = options.vip.forReaders ? "node.readConnections" : "node.vipConnections";
  const lease = new VipLease({
    ...options,
    runCommand: access.run,
    kernelRelease: Deno.osRelease(),
    tcpCounters: readTcpCounters,
    share: (connections) => {
      const call = { params: { connections }, deadlineMs: config.raft.electionMs };
      for (const { id } of node()?.state.durable.membership?.members ?? []) {
        if (id !== config.server.id) void callPeer(peers, id, { method, ...call });
      }
    },
    clock,
    log,
    lifeMs: () => (config.vip ?? options.vip).leaseMs,
    get leadershipMs() {
      return config.raft.leaseMs;
    },
  });
  resources.use(lease.tracker);
  resources.defer(() => lease.removeRules());
  await lease.removeAtBoot(options.stays);
  resources.defer(async () => {
    if (!isManaged(store.current.durable)) return;
    const state = node()?.state;
    if (state !== undefined && keepsLeading(state)) return await lease.leave();
    await lease.drop();
    await lease.tracker.finish();
  });
  return { lease, probes: createProbes(opening, options.vip, lease) };
}

function createProbes(
  { config: { server }, clock, log, resources, access }: Opening,
  vip: VipConfig,
  lease: VipLease,
): VipProbes {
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
    sudoFailure: () => lease.isWanted ? null : access.check?.() ?? null,
    link: () => link?.read() ?? "up",
    listeners: readListeners,
    hasClients: (port) =>
      port !== sshPort && port !== server.endpoint.port && lease.tracker.hasSeen(port),
  };
}

function leadershipOf(
  { protocol, clock, node }: AgentContext,
): Pick<VipLeaseOptions, "confirmedAt" | "paused"> {
  return {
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
  };
}
