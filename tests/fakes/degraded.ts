/** The guide's cluster with host names and a virtual IP, and with typical faults. */
import type { NodeStatus } from "../../agent/schemas/status.ts";
import { type FakeNode, guideNodes, statusOf } from "./cluster.ts";

const [db1 = "", db2 = "", db3 = ""] = guideNodes;
export const hostNames = { [db1]: "db1", [db2]: "db2", [db3]: "db3" };

type Changes = Partial<Omit<NodeStatus, "mysql">> & {
  readonly mysql?: Partial<NodeStatus["mysql"]>;
};

function up(id: string, changes: Changes = {}): FakeNode {
  const status = statusOf(id, {
    names: { cluster: "", host: hostNames[id] ?? "", members: hostNames },
    lastSeen: Object.fromEntries(guideNodes.map((id) => [id, "2026-07-31T15:58:30.000Z"])),
    vip: { address: "192.168.0.100", held: id === db3 },
    ...changes,
    mysql: { ...statusOf(id).mysql, ...changes.mysql },
  });
  // As in a real status message.
  const message = [status, ...status.warnings].map(({ message }) => message).join("; ");
  return { kind: "up", status: { ...status, message } };
}

function cluster(...nodes: readonly FakeNode[]): Readonly<Record<string, FakeNode>> {
  return Object.fromEntries(nodes.map((node, at) => [guideNodes[at], node]));
}

function tolerance(message: string, reasons: NodeStatus["tolerance"]["reasons"]): Changes {
  return { tolerance: { losses: 0, message, reasons } };
}

const hanging = { kind: "hanging" } as const;
const keyless = {
  name: "keyless_tables",
  message: "shop.audit has no primary key, which slows replication: add one",
};
const diskFull = (directory: string) => ({
  name: "disk_nearly_full",
  message: `the disk of "${directory}" is nearly full, and commits stop when it is: ` +
    "free some space there",
});
const applierStopped = {
  name: "applier_stopped",
  message: "the applier stopped with error 1062 (Duplicate entry '7' for key 'orders.PRIMARY'): " +
    'rebuild the replica: run "xenon mysql rebuildme" on it',
  fix: "xenon mysql rebuildme",
  needs: { kind: "rebuild" },
};
const readLock = {
  name: "global_read_lock",
  message: "session 81 of backup@localhost holds the global read lock: end it with KILL 81",
  sql: "KILL 81",
};
const noLeader: Changes = {
  leader: "",
  ...tolerance("only the leader knows the failure tolerance", []),
  mysql: { receiverRunning: false, secondsBehind: "" },
};
const stopped: Changes = {
  reasons: [{ name: "server_stopped" }],
  ineligible: { message: "MySQL is down", reasons: [{ name: "server_unavailable" }] },
  mysqld: { running: "NOTRUNNING", monitor: "OFF", restarting: false },
  mysql: { state: "DEAD", option: "", receiverRunning: false, applierRunning: false },
};
const damaged: Changes = {
  suspect: {
    serverUuid: "",
    changedAt: 1,
    settings: [],
    skipping: false,
    differs: false,
    damaged: "shop/orders.ibd (page 6)",
  },
  warnings: [{ name: "data_suspect", message: "this server has a damaged InnoDB page" }],
};
const held = "the applier was stopped by an operator";
const unsafe = "WRITES ARE NOT SAFE: semi-sync is OFF and must wait for 1; " +
  'repair it with "xenon raft enablechecksemisync"';

export const degradedClusters = {
  "healthy": cluster(up(db1), up(db2), up(db3)),
  "a lost host, a failed applier, and a warning on every member": cluster(
    up(db1, { warnings: [keyless, applierStopped], mysql: { applierRunning: false } }),
    hanging,
    up(db3, {
      warnings: [keyless],
      ...tolerance("1/3 voters healthy; no lossless failover is possible now", [
        { name: "applier_stopped", node: db1 },
        { name: "silent", node: db2 },
      ]),
    }),
  ),
  "a read lock, full disks and lag": cluster(
    up(db1, { warnings: [diskFull("/var/lib/mysql")] }),
    up(db2, { mysql: { secondsBehind: "340" } }),
    up(db3, { warnings: [diskFull("/data"), readLock] }),
  ),
  "maintenance on both replicas during a pause": cluster(
    up(db1, stopped),
    up(db2, {
      ineligible: { message: held, reasons: [{ name: "replication_held", cause: held }] },
      mysql: { receiverRunning: false, applierRunning: false },
    }),
    up(db3, {
      pause: { number: 1, leftMs: 600_000, until: "2026-07-31T16:08:00.000Z", reason: "patching" },
      mysql: { semiSync: { source: true, replica: false, k: 1, clients: 0 } },
      ...tolerance("1/3 voters healthy; commits need 1 acknowledgement", [
        { name: "server_unavailable", node: db1 },
        { name: "replication_held", node: db2 },
      ]),
    }),
  ),
  "semi-sync is off, and the virtual IP is lost": cluster(
    up(db1),
    up(db2),
    up(db3, {
      vip: { address: "192.168.0.100", held: false },
      ...tolerance(unsafe, [{ name: "semi_sync_loose", node: null }]),
    }),
  ),
  "a lost host": cluster(
    up(db1),
    hanging,
    up(
      db3,
      tolerance("2/3 voters healthy; tolerates no further failure", [{
        name: "silent",
        node: db2,
      }]),
    ),
  ),
  "a damaged page": cluster(up(db1, damaged), up(db2), up(db3)),
  "a failover in progress": cluster(up(db1, noLeader), up(db2, noLeader), hanging),
  "no quorum": cluster(up(db1, noLeader), hanging, hanging),
};
