/** Generated states of a cluster, as a command sees them that may reach only some of the agents. */
import fc from "fast-check";
import type { FailoverInventory } from "../../agent/schemas/cluster.ts";
import { encodeKeys } from "../../agent/schemas/released_keys.ts";
import type { NodeStatus } from "../../agent/schemas/status.ts";
import { electionOf } from "../../agent/diagnosis/cluster/conditions.ts";
import { type FakeNode, guideNodes, statusOf } from "./cluster.ts";

type Changes = Partial<Omit<NodeStatus, "mysql">> & {
  readonly mysql?: Partial<NodeStatus["mysql"]>;
};

interface Condition {
  readonly acknowledges: boolean;
  /** Null if the agent is down. */
  readonly status: Changes | null;
}

const serverDown: Changes = {
  ...ineligible("server_unavailable"),
  mysqld: { running: "NOTRUNNING", monitor: "ON", restarting: false },
  mysql: { state: "DEAD", option: "", receiverRunning: false, applierRunning: false },
};

const replicaConditions = {
  healthy: { acknowledges: true, status: {} },
  lagging: { acknowledges: true, status: { mysql: { secondsBehind: "340" } } },
  uncertain: { acknowledges: true, status: ineligible("transactions_uncertain") },
  delayed: { acknowledges: true, status: ineligible("replica_delayed") },
  crashing: { acknowledges: true, status: warning("server_crashing") },
  stateUnwritable: { acknowledges: true, status: warning("state_unwritable") },
  agentDown: { acknowledges: true, status: null },
  agentIsolated: { acknowledges: true, status: { leader: "", role: "CANDIDATE" } },
  applierFailed: {
    acknowledges: true,
    status: { ...ineligible("applier_failed"), mysql: { applierRunning: false } },
  },
  held: {
    acknowledges: false,
    status: { ...ineligible("replication_held"), mysql: { receiverRunning: false } },
  },
  disabled: { acknowledges: false, status: { ...ineligible("disabled"), role: "IDLE" } },
  serverDown: { acknowledges: false, status: serverDown },
  starting: {
    acknowledges: false,
    status: {
      ...serverDown,
      mysqld: { running: "RUNNING", monitor: "ON", restarting: false, starting: true },
    },
  },
  rebuilding: {
    acknowledges: false,
    status: {
      ...serverDown,
      role: "LEARNER",
      backup: { state: "BACKUPING", lastError: "", last: null },
    },
  },
  hostLost: { acknowledges: false, status: null },
} satisfies Record<string, Condition>;

const primaryConditions = {
  healthy: {},
  crashedBefore: warning("server_crashing"),
  overloaded: {
    ...serverDown,
    mysqld: { running: "RUNNING", monitor: "ON", restarting: false, overloaded: true },
  },
  inaccessible: {
    ...serverDown,
    mysqld: { running: "RUNNING", monitor: "ON", restarting: false, inaccessible: true },
  },
  promoting: { promotion: "MYSQL_WAIT_UNTIL_AFTER_GTID", mysql: { option: "READONLY" } },
  serverDown: { ...serverDown, role: "FOLLOWER" },
  agentDown: null,
  hostLost: null,
} satisfies Record<string, Changes | null>;

/** How the command's call to a running agent ends. */
const access = fc.constantFrom("answered", "answered", "answered", "hanging", "refusing");

const replica = fc.record({
  condition: fc.oneof(fc.constant("healthy"), keysOf(replicaConditions)),
  access,
});

export const clusterStates = fc.record({
  primary: fc.record({
    condition: fc.oneof(fc.constant("healthy"), keysOf(primaryConditions)),
    access,
  }),
  replicas: fc.oneof(fc.tuple(replica, replica), fc.array(replica, { maxLength: 4 })),
  paused: fc.boolean(),
});

export type ClusterState = typeof clusterStates extends fc.Arbitrary<infer State> ? State : never;

const primaryId = guideNodes.at(-1) ?? "";

export function memberIds({ replicas }: ClusterState): readonly string[] {
  return [primaryId, ...replicas.map((_, index) => replicaId(index))];
}

/** Whether applications can commit, whatever the command sees. */
export function isWritable(state: ClusterState): boolean {
  const promoted = primaryRuns(state) && state.primary.condition !== "promoting";
  return promoted && acknowledgers(state) >= quorumOf(state).k;
}

/** The agents by id. One that is down has no entry. */
export function agentsOf(state: ClusterState): Record<string, FakeNode> {
  const members = [
    { ...state.primary, changes: primaryChanges(state) },
    ...state.replicas.map((one) => ({ ...one, changes: replicaConditions[one.condition].status })),
  ];
  const agents: Record<string, FakeNode> = {};
  for (const [index, id] of memberIds(state).entries()) {
    const { access, changes } = members[index]!;
    if (changes === null) continue;
    const answers = { "cluster.survey": encodeKeys(surveyOf(state, id)) };
    agents[id] = access === "answered"
      ? { kind: "up", status: statusWith(state, id, changes), answers }
      : { kind: access, reason: "the signature is wrong" };
  }
  return agents;
}

function statusWith(state: ClusterState, id: string, changes: Changes): NodeStatus {
  const members = memberIds(state);
  const pause = { number: 1, leftMs: 60_000, until: "2026-07-31T16:08:00.000Z", reason: "" };
  const receiverRunning = id !== primaryId && primaryRuns(state);
  const status = statusOf(id, {
    members,
    voters: members,
    quorum: quorumOf(state),
    leader: hasLeader(state) ? primaryId : "",
    ...state.paused && { pause },
    ...changes,
    mysql: { ...statusOf(id).mysql, receiverRunning, ...changes.mysql },
  });
  const { votes, stands, readOnly, needed, uncertain, promised } = electionOf(status);
  const lastLeader = { id: primaryId, term: status.term };
  return {
    ...status,
    election: {
      ...statusOf(id).election!,
      ...status.election,
      votes,
      stands,
      readOnly,
      needed,
      uncertain: uncertain === true,
      promised,
      lastLeader,
    },
  };
}

function primaryChanges(state: ClusterState): Changes | null {
  const changes: Changes | null = primaryConditions[state.primary.condition];
  if (changes === null) return null;
  const { n, q, k } = quorumOf(state);
  const reasons = state.replicas.flatMap(({ condition }, index) => {
    const status: Changes | null = replicaConditions[condition].status;
    const cause = status?.ineligible?.reasons[0] ?? status?.warnings?.[0];
    const name = status === null || status.leader === "" ? "silent" : cause?.name;
    return name === undefined ? [] : [{ name, node: replicaId(index) }];
  });
  const healthy = n - reasons.length;
  const answering = n - reasons.filter(({ name }) => name === "silent").length;
  const semiSync = { source: k > 0, replica: false, k, clients: acknowledgers(state) };
  return {
    tolerance: {
      losses: Math.max(0, healthy - q),
      message: `${healthy}/${n} voters healthy`,
      reasons,
    },
    reasons: answering < q ? [{ name: "quorum_silent" }] : [],
    ...changes,
    mysql: { semiSync, ...changes.mysql },
  };
}

/** The reply to `cluster failover`, from an agent that reaches every running agent. */
function surveyOf(state: ClusterState, id: string): FailoverInventory {
  const led = { message: "there is a leader", reasons: [{ name: "cluster_led", node: primaryId }] };
  const silent = state.replicas.flatMap(({ condition }, index) =>
    replicaConditions[condition].status === null
      ? { id: replicaId(index), because: "timed out" }
      : []
  );
  return {
    cluster: statusOf(id).cluster ?? "",
    electable: [],
    refused: hasLeader(state) ? led : null,
    silent,
    lastLeader: { id: primaryId, term: 182 },
    silentMs: null,
    held: "",
    lost: "",
    next: { members: [id], n: 1, q: 1, k: 0 },
  };
}

function primaryRuns({ primary }: ClusterState): boolean {
  return primary.condition !== "hostLost" && primary.condition !== "serverDown";
}

function hasLeader(state: ClusterState): boolean {
  return primaryRuns(state) && state.primary.condition !== "agentDown";
}

function acknowledgers({ replicas }: ClusterState): number {
  return replicas.filter(({ condition }) => replicaConditions[condition].acknowledges).length;
}

function quorumOf({ replicas }: ClusterState): NodeStatus["quorum"] {
  const n = replicas.length + 1;
  const q = Math.floor(n / 2) + 1;
  return { n, q, k: n - q };
}

function replicaId(index: number): string {
  return `192.168.0.${index + 1}:8801`;
}

function ineligible(name: string): Changes {
  return { ineligible: { message: name.replaceAll("_", " "), reasons: [{ name }] } };
}

function warning(name: string): Changes {
  return { warnings: [{ name, message: name.replaceAll("_", " ") }] };
}

function keysOf<Key extends string>(record: Readonly<Record<Key, unknown>>): fc.Arbitrary<Key> {
  return fc.constantFrom(...Object.keys(record) as Key[]);
}
