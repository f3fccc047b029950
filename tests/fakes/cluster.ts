/**
 * A fake cluster whose nodes respond, refuse or hang. Time advances only when a hanging call
 * reaches its deadline.
 */
import type { NodeStatus } from "../../agent/schemas/status.ts";
import type { Cluster } from "../../cmd/ports.ts";
import { votingPosition } from "../../agent/diagnosis/cluster/conditions.ts";
import { electionWarning } from "../../agent/diagnosis/registry/effects.ts";
import { isHeldName } from "../../raft/data/held.ts";
import { isNeverWritable } from "../../raft/election/priority.ts";
import { emptyFields } from "./status.ts";
import { settle } from "./clock.ts";
import {
  type CallDeadline,
  type CallResult,
  errorResult,
  type RpcRequest,
} from "../../agent/transport/rpc/calls.ts";
import { encodeKeys } from "../../agent/schemas/released_keys.ts";

/** A command awaits one thing after another before it waits for a node. */
const settleRounds = 200;

export type FakeNode =
  | {
    readonly kind: "up";
    readonly status: NodeStatus;
    /** Responses to other methods. A method without an entry reports success. */
    readonly answers?: Readonly<Record<string, unknown>>;
  }
  | {
    readonly kind: "refusing";
    readonly reason: string;
    readonly reasons?: readonly string[];
  }
  /** Its host is up, but no agent listens. */
  | { readonly kind: "stopped" }
  /** Accepts the call and never answers. */
  | { readonly kind: "hanging" }
  /** Answers something that is not a NodeStatus. */
  | { readonly kind: "garbled"; readonly result: unknown };

export interface RecordedCall extends RpcRequest, CallDeadline {
  readonly endpoint: string;
  readonly params: Readonly<Record<string, unknown>>;
}

export interface FakeCluster extends Cluster {
  /** Every call in the order it was made. */
  readonly calls: readonly RecordedCall[];
  /** Advances time to the deadlines of waiting calls until none is left. */
  finish<Result>(command: Promise<Result>): Promise<{ result: Result; elapsedMs: number }>;
}

/** A cluster whose first node is the local one. */
export function createFakeCluster(nodes: Readonly<Record<string, FakeNode>>): FakeCluster {
  const calls: RecordedCall[] = [];
  let waiting: { readonly deadlineMs: number; readonly give: () => void }[] = [];

  async function call(
    endpoint: string,
    question: RpcRequest,
    { deadlineMs }: CallDeadline,
  ): Promise<CallResult> {
    const recorded = { endpoint, ...question, deadlineMs } as RecordedCall;
    // Only the method's own parameters are recorded.
    const { run, ...params } = Object(question.params);
    calls.push(run === undefined ? recorded : { ...recorded, params });
    const node = nodes[endpoint];
    await Promise.resolve();
    if (node === undefined || node.kind === "stopped") {
      return { failed: { kind: node ? "refused" : "unreachable", message: "connection refused" } };
    }
    if (node.kind === "refusing") return errorResult("refused", node.reason, node.reasons);
    if (node.kind === "garbled") return { ok: node.result };
    if (node.kind === "up") {
      const result = question.method === "node.status"
        ? encodeKeys(node.status)
        : node.answers?.[question.method] ?? { sentences: [`${endpoint} did ${question.method}`] };
      return { ok: result };
    }
    return await new Promise<CallResult>((resolve) => {
      const reason = `no answer within ${deadlineMs / 1000} s`;
      waiting.push({
        deadlineMs,
        give: () => resolve({ failed: { kind: "timeout", message: reason } }),
      });
    });
  }

  async function finish<Result>(command: Promise<Result>) {
    let ended = false;
    let elapsedMs = 0;
    const watched = command.finally(() => ended = true);
    watched.catch(() => "The caller sees the rejection when it awaits the result below.");
    const roundsMax = 10;
    for (let round = 0; round < roundsMax && !ended; round++) {
      await settle(settleRounds);
      const due = waiting;
      waiting = [];
      elapsedMs += Math.max(0, ...due.map((one) => one.deadlineMs));
      for (const one of due) one.give();
      await settle(settleRounds);
    }
    return { result: await watched, elapsedMs };
  }

  return { local: Object.keys(nodes)[0] ?? "", calls, call, finish };
}

/** The three healthy agents of the operator guide: .155 leads in view 182. */
export const guideNodes: readonly string[] = [
  "192.168.0.109:8801",
  "192.168.0.154:8801",
  "192.168.0.155:8801",
];

/** The status of one of the guide's nodes, healthy except for the given changes. */
export function statusOf(id: string, changes: Partial<NodeStatus> = {}): NodeStatus {
  const leader = "192.168.0.155:8801";
  const leads = id === leader;
  const status: Omit<NodeStatus, keyof ReturnType<typeof derivedFrom>> = {
    ...emptyFields,
    version: 1,
    priority: 100,
    zone: "",
    id,
    cluster: "5d4b9f7e-0000-4000-8000-000000000182",
    role: leads ? "LEADER" : "FOLLOWER",
    term: 182,
    epoch: 2,
    leader,
    voters: guideNodes,
    idle: [],
    witness: null,
    members: guideNodes,
    quorum: { n: 3, q: 2, k: 1 },
    tolerance: { losses: 1, message: "3/3 voters healthy; tolerates 1 failure", reasons: [] },
    downtime: leads ? { ms: 1_450, crashMs: 300, message: "about 1.4 s" } : null,
    message: leads ? "leading term 182: 3 of 3 voters answered" : `following ${leader}`,
    reasons: [],
    ineligible: null,
    errant: "",
    warnings: [],
    mysqld: { running: "RUNNING", monitor: "ON", restarting: false },
    backup: { state: "NONE", lastError: "", last: null },
    mysql: mysqlOf(id, leads),
    uptimeSeconds: 3600.5,
    counters: {
      leaderPromotes: leads ? 1 : 0,
      leaderDegrades: 0,
      leaderGetHeartbeats: 0,
      leaderGetVotes: 0,
      candidatePromotes: leads ? 1 : 0,
      candidateDegrades: 0,
      stateUptimeSeconds: 3500,
    },
    ageMs: 120,
    agentVersion: "0.9.0",
    promotion: "",
    settings: [
      { name: "LogLevel", value: "INFO" },
      { name: "BackupDir", value: "/u01/backup" },
      { name: "Mysql", value: "localhost:5001" },
    ],
    ...changes,
  };
  return { ...derivedFrom(status as NodeStatus), ...status };
}

/** The fields that an agent in this state would report, unless a test sets them itself. */
function derivedFrom(
  status: NodeStatus,
): Pick<NodeStatus, "lowestCount" | "acknowledges" | "election"> {
  const { cluster, role, ineligible, mysql, quorum, warnings } = status;
  const name = ineligible?.reasons[0]?.name ?? "";
  const readOnly = name === "diverged" || isNeverWritable({ ineligibleName: name });
  const election = {
    votes: role === "WITNESS" || role !== "IDLE" && mysql.state === "ALIVE",
    stands: ineligible === null || readOnly || name === "transactions_uncertain",
    readOnly,
    needed: quorum.q,
    uncertain: ineligible?.reasons.some(({ name }) => name === "transactions_uncertain") ?? false,
    healthWarning: electionWarning(warnings),
    promised: votingPosition(status),
    committed: "",
    lastLeader: null,
    checked: [],
  };
  const acknowledges = acknowledgementOf(status);
  return { lowestCount: quorum.k, acknowledges, ...cluster !== null && { election } };
}

function acknowledgementOf({ role, mysql, ineligible }: NodeStatus): NodeStatus["acknowledges"] {
  if (role !== "FOLLOWER" || mysql.state !== "ALIVE" || !mysql.receiverRunning) return "no";
  if (mysql.semiSync.replica) return "yes";
  return ineligible?.reasons.some(({ name }) => isHeldName(name)) ? "spare" : "no";
}

function mysqlOf(id: string, leads: boolean): NodeStatus["mysql"] {
  const set = "84030605-66aa-11e6-9465-52540e7fd51c:1-160";
  return {
    state: "ALIVE",
    option: leads ? "READWRITE" : "READONLY",
    executed: leads ? set : `${set},\n84030605-66aa-11e6-9465-52540e7fd51d:1-7`,
    received: leads ? "" : set,
    receiverRunning: !leads,
    applierRunning: !leads,
    secondsBehind: leads ? "" : "0",
    lastError: "",
    sourceLogFile: "mysql-bin.000002",
    sourceLogPosition: 1547,
    endpoint: id.replace("8801", "5001"),
    serverUuid: "84030605-66aa-11e6-9465-52540e7fd51c",
    version: "9.7.4",
    semiSync: { source: leads, replica: !leads, k: leads ? 1 : 0, clients: leads ? 2 : 0 },
  };
}
