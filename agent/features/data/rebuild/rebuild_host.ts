/** Gives a rebuild this node's status and that of the other members. */
import { gtidFault, type State } from "../../../../raft/model/state.ts";
import type { CheckedFiles, ClusterState, Host, LocalNode } from "../../../../backup/job/ports.ts";
import { formatLine, parse, union } from "../../../../mysql/gtid.ts";
import { createCopyCalls } from "../copies/copy_calls.ts";
import type { Peers } from "../../../transport/rpc/calls.ts";
import { position } from "../../../schemas/positions.ts";
import type { NodeStatus } from "../../../schemas/status.ts";
import { type CopyControl, DamagedPages } from "../../../../backup/physical/copy_method.ts";
import {
  canAcknowledge,
  commitsWait,
  hasLostState,
  isDelayed,
  maySuspendWrites,
  servesClients,
} from "../../../diagnosis/cluster/conditions.ts";
import { candidateOf } from "../../../diagnosis/cluster/donor_candidate.ts";
import { statusOrNull } from "../../peer_calls.ts";
import { type AgentContext, nodeOf, type RunningNode } from "../../context.ts";
import { named } from "../../../diagnosis/registry/problems.ts";
import { awaitFullCount, suspendWrites } from "../../../operations/wait_count.ts";
import { haveSameVersion } from "../../../operations/versions.ts";
import { createCluster } from "../../../transport/rpc/agents.ts";
import { announceStop } from "../../cluster/failover/planned_stop.ts";

/** Operations on the local server and its files. */
export type RebuildTools = Pick<
  Host,
  | "variables"
  | "stopServer"
  | "startServer"
  | "serverRuns"
  | "executed"
  | "inspect"
  | "tables"
  | "forgetSource"
  | "setPurged"
  | "whyItDied"
  | "forcedShutdown"
  | "saveTransactions"
>;

/** Agents answer from memory. A longer rpc.request-timeout replaces it. */
const statusMsMin = 2_000;
export const pagesNotChecked =
  "warning: page checksums were not checked, because backup.check-pages is off";

/** Implements a rebuild's `Host` port with a running node. */
export function createRebuildHost(
  context: AgentContext,
  tools: RebuildTools,
  checkPages: (files: CheckedFiles, control: CopyControl) => Promise<boolean>,
): Host {
  const node = nodeOf(context);
  const { backup } = context.config;
  const calls = createCopyCalls(context.peers, context.clock);
  const waiting = { cluster: createCluster(context.peers, context.self), clock: context.clock };
  const statusMs = () => Math.max(statusMsMin, context.config.rpc.requestMs);
  return {
    ...tools,
    self: node.status().id,
    announceStop: () => announceStop({ ...context, reads: node.reads }, node.state),
    awaitFullCount: (control) => awaitFullCount(waiting, () => node.status(), control),
    async suspendWrites({ report }) {
      const leader = await listOf(context.peers, node.status(), null, statusMs());
      if (waitsFor(node.status(), leader)) await suspendWrites(waiting, leader.id, report);
    },
    pollNow() {
      context.database.retryLogins();
      node.pollNow();
    },
    async forgetShutdown() {
      const { store } = context;
      if (store.current.memory.stopped) await store.remember({ stopped: false, unitStop: null });
    },
    async recordBound() {
      const { id, leader, voters, quorum } = node.status();
      if (leader === "" || leader === id || !voters.includes(id) || quorum.k === 0) return;
      const bound = await calls.bound(leader);
      if (bound !== null) node.recordBound(position(bound));
    },
    local: () => localOf(node),
    cluster: (from) => readCluster(context.peers, node, from, statusMs()),
    dataBytes: calls.size,
    fixedSettings: calls.settings,
    inventory: calls.inventory,
    donorTables: calls.tables,
    async checkPages(files, control) {
      if (!backup.checkPages) return control.report(pagesNotChecked);
      const { member } = files;
      try {
        const isChecked = await checkPages(files, control);
        if (isChecked && member !== null) await calls.checked(member, null);
      } catch (error) {
        if (!(error instanceof DamagedPages) || member === null) throw error;
        await calls.checked(member, error.file);
        throw new DamagedPages(error.file, `The ${files.running ? "data" : "copy"} of ${member}`);
      }
    },
  };
}

/** Whether commits wait for this voter until it is rebuilt. A waiting term marker blocks no copy. */
function waitsFor(own: NodeStatus, leader: NodeStatus | null | undefined): leader is NodeStatus {
  if (!leader || leader.id === own.id || !leader.voters.includes(own.id)) return false;
  return !canAcknowledge(own) && maySuspendWrites(leader) && servesClients(leader) &&
    commitsWait(leader);
}

/** Whether the server may have transactions that the primary lacks although it has their GTIDs. */
function mayHaveReusedGtids({ durable }: State): boolean {
  const name = gtidFault(durable)?.name;
  if (name === "server_reverted") return durable.reverted?.wasWritable === true;
  return name === "gtids_reset" || name === "gtids_reused";
}

function localOf(node: RunningNode): LocalNode {
  const status = node.status();
  const state = node.state;
  const { mysql, role } = status;
  const alive = mysql.state === "ALIVE";
  const follows = alive && status.leader !== "" && mysql.receiverRunning && mysql.applierRunning &&
    role !== "LEADER" && role !== "INVALID";
  return {
    role,
    alive,
    running: status.mysqld.running === "RUNNING",
    follows,
    hasLostState: hasLostState(status),
    leads: state.role === "leader" && state.stage === "leading",
    acknowledges: canAcknowledge(status),
    caughtUp: follows && state.role === "follower" && state.server.caughtUp &&
      state.durable.uncertain === null,
    lags: role !== "LEADER" && !isDelayed(status) && !["0", "1"].includes(mysql.secondsBehind),
    position: alive ? formatLine(union(parse(mysql.executed), parse(mysql.received))) : null,
    executed: mysql.executed,
    readPosition: `${mysql.sourceLogFile}:${mysql.sourceLogPosition}`,
    onlyCopy: status.warnings.find(named("only_copy"))?.message ?? null,
    unloggedWrites: status.warnings.find(named("unlogged_writes"))?.message,
    extraRows: status.suspect?.extraRows === true,
    reusedGtids: mayHaveReusedGtids(state),
    binlogClosed: gtidFault(state.durable)?.name === "binlog_closed",
    message: status.message,
  };
}

/** Gets the members from the leader if one is known, otherwise from the donor or a "cluster add". */
async function readCluster(
  peers: Peers,
  node: RunningNode,
  from: string | null,
  statusMs: number,
): Promise<ClusterState> {
  const own = node.status();
  const first = await listOf(peers, own, from ?? node.introducedTo ?? null, statusMs);
  const ids = new Set([...(first?.members ?? []), ...(from === null ? [] : [from]), own.id]);
  const answers = await Promise.all([...ids].map(async (id) => {
    const status = id === own.id ? own : await statusOrNull(peers, id, statusMs);
    const adopting = id === from && id !== own.id && own.cluster === null;
    return [id, adopting && status !== null ? asPrimary(status) : status] as const;
  }));
  const statuses = answers.flatMap(([, status]) => status === null ? [] : [status]);
  const [leading] = statuses.filter(({ role }) => role === "LEADER")
    .toSorted((left, right) => right.term - left.term);
  const view = leading ?? first;
  return {
    // Read the position again: the status is slightly old, and newer transactions would look
    // errant.
    leader: leading === undefined
      ? null
      : { id: leading.id, executed: await createCopyCalls(peers).position(leading.id) },
    member: own.members.includes(own.id),
    members: answers.map(([id, status]) => candidateOf(id, status)),
    voters: view?.voters ?? [],
    quorum: view?.quorum.q ?? 0,
    lowestCount: leading?.lowestCount,
    hasMixedVersions: !haveSameVersion(statuses),
    suspendable: waitsFor(own, leading),
  };
}

/** Before an adoption there is no leader. The writable server that the operator named takes its place. */
function asPrimary(status: NodeStatus): NodeStatus {
  const isPrimary = status.cluster === null && status.mysql.option === "READWRITE";
  return isPrimary ? { ...status, role: "LEADER", leader: status.id } : status;
}

/** The available status with the newest member list. */
async function listOf(
  peers: Peers,
  own: NodeStatus,
  from: string | null,
  statusMs: number,
): Promise<NodeStatus | null> {
  if (own.leader !== "" && own.leader !== own.id) {
    return await statusOrNull(peers, own.leader, statusMs) ?? own;
  }
  if (own.members.length > 0) return own;
  const donor = from === null ? null : await statusOrNull(peers, from, statusMs);
  // The donor's leader knows which members are healthy.
  if (donor === null || donor.leader === "" || donor.leader === donor.id) return donor;
  return await statusOrNull(peers, donor.leader, statusMs) ?? donor;
}
