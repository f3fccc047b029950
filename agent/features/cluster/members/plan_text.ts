/** The changes and warnings of a plan for `cluster add`, as lines for a terminal. */
import { namesWhere } from "../../../../mysql/variables/table.ts";
import { formatAddress, plural } from "../../../../lib/text.ts";
import { adoptionTimeoutMs } from "../../../../mysql/plans/plan_adopt.ts";
import type { NodeInfo } from "../../../schemas/cluster.ts";
import type { PlannedReplica, StartPlan } from "./start_plan.ts";

/** Every change, in the order in which it is made. */
export function changeLines(plan: StartPlan): readonly string[] {
  const { kind, primary, replicas, k } = plan;
  const forAll = [
    "every server: persist super_read_only and skip_replica_start for its next start, remove a " +
    "persisted read_only, load the semi-sync plugins, and leave its restart after a crash to the agent",
  ];
  if (kind === "bootstrap") {
    return [
      "every server: set super_read_only and end the sessions that could write",
      ...forAll,
      `${primary.id}: run for election first, create the replication accounts and become the primary`,
      ...replicas.map(({ node }) => `${node.id}: replicate from the primary`),
    ];
  }
  return [
    ...primaryBefore(plan).map((line) => `${primary.id}: ${line}`),
    ...replicas.map((replica) => `${replica.node.id}: ${replicaChange(replica, plan)}`),
    ...primaryAfter(plan).map((line) => `${primary.id}: ${line}`),
    ...forAll,
    "every replica: set replica_net_timeout=4 and innodb_flush_log_at_trx_commit=1, and apply " +
    "[mysql] slave-sysvars",
    "every server: raise replica_parallel_workers to [mysql] applier-workers, unless you have set it",
    `not changed: existing accounts, binary log retention${k === 0 ? "" : ", client sessions"}`,
  ];
}

function primaryBefore(plan: StartPlan): readonly string[] {
  const sources = plan.primary.sources.map(({ channel }) =>
    formatAddress(channel.sourceHost, channel.sourcePort)
  );
  return [
    ...semiSyncBefore(plan),
    "create one replication account for each node",
    ...sources.map((source) => `stop and remove its own channel from ${source}`),
  ];
}

function semiSyncBefore({ primary, replicas, k }: StartPlan): readonly string[] {
  const { semiSyncSource } = primary.server;
  if (k === 0) {
    const reason = replicas.length === 0 ? "there is no replica" : "min-acknowledgements is 0";
    return semiSyncSource?.enabled ? [`turn semi-sync off, because ${reason}`] : [];
  }
  const load = semiSyncSource === null ? "load the semi-sync source plugin and " : "";
  const ms = adoptionTimeoutMs(
    semiSyncSource && { ...semiSyncSource, status: semiSyncSource.active },
    k,
  );
  return [`${load}set the semi-sync timeout to ${ms} ms during the adoption`];
}

function replicaChange({ node, stopped }: PlannedReplica, { primary, k }: StartPlan): string {
  const steps = node.server.superReadOnly ? [] : ["set super_read_only"];
  if (stopped) return [...steps, "leave its stopped replication thread as it is"].join(", ");
  if (k > 0) steps.push("turn semi-sync on");
  if (node.sources.some(({ channel }) => !channel.autoPosition)) steps.push("use auto-position");
  const verb = node.sources.length === 0 ? "start replicating from" : "reconnect the receiver to";
  return [...steps, `${verb} ${primary.mysql} with its own account`].join(", ");
}

function primaryAfter({ primary: { vip }, k }: StartPlan): readonly string[] {
  const lines = [
    `correct unsafe values of ${namesWhere(({ corrected }) => corrected).join(", ")}, ` +
    "and apply [mysql] master-sysvars",
    k === 0
      ? "commit an empty transaction, the term marker"
      : `turn semi-sync on (AFTER_SYNC, ${plural(k, "acknowledgement")}), commit the term ` +
        "marker, and remove the timeout once it is acknowledged",
  ];
  if (vip === null) return lines;
  return [
    ...lines,
    vip.interface === ""
      ? `add the virtual IP ${vip.address}`
      : `take over the virtual IP ${vip.address} without a gap; the agent must renew it from then on`,
  ];
}

/** Warnings about what the operator should do afterwards. */
export function warningLines(plan: StartPlan, nodes: readonly NodeInfo[]): readonly string[] {
  const { primary, replicas, k } = plan;
  const restart = nodes.find(({ id }) => id === primary.id)?.needRestart ?? [];
  return [
    ...replicas.flatMap(({ node, errant }) => errant === "" ? [] : errantWarning(node.id, errant)),
    ...replicas.filter(({ stopped }) => stopped && plan.kind === "adopt").map(({ node }) =>
      `Warning: replication is stopped on ${node.id}, so it cannot become the primary until ` +
      "it is started again"
    ),
    ...restart.map((problem) =>
      `Warning: ${primary.id} needs a restart later, because ${problem}. ` +
      'Run "xenon mysql restart" there, which switches over first'
    ),
    ...primary.unmanaged.map(({ host, user }) =>
      `Warning: the unmanaged replica or reader at ${host} (account ${user}) is not moved to ` +
      "the new primary after a failover"
    ),
    ...nodes.length < 3 && plan.kind === "adopt"
      ? ["Warning: automatic failover needs three nodes, or two and a witness"]
      : [],
    ...nodes.length === 2 && k > 0
      ? ["Warning: commits wait for the only replica, so writes stop while it is down"]
      : [],
  ];
}

export function errantWarning(id: string, errant: string): string {
  return `Warning: ${id} has errant transactions, which no other server will get: ${errant}; ` +
    'see them with "xenon errant list"';
}
