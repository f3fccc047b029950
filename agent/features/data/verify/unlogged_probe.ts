/** Opens the sessions in which this server is compared with other members for unlogged writes. */
import { Connection } from "../../../../mysql/client/client.ts";
import { quoteTable, type TableName } from "../../../../mysql/facts/engines.ts";
import { caughtUp, type Probe } from "../../../../mysql/verify/probe_table.ts";
import { createCluster } from "../../../transport/rpc/agents.ts";
import { hasWarning } from "../../../diagnosis/cluster/conditions.ts";
import { type ClusterView, gatherCluster, statusesOf } from "../../../diagnosis/cluster/gather.ts";
import { obstacleOf, primaryOf } from "../../../operations/verify/members.ts";
import { remoteServer } from "../../../operations/verify/remote_server.ts";
import type { NodeStatus } from "../../../schemas/status.ts";
import type { AgentContext } from "../../context.ts";
import { roundMs } from "./probe_queue.ts";

export type ProbeOptions = Pick<AgentContext, "self" | "clock" | "date" | "peers" | "endpoint">;

export interface MemberProbe extends Probe {
  /** The status of each of `others`. */
  readonly members: readonly NodeStatus[];
}

export const callMs = 5_000;

export function gather({ peers, self }: ProbeOptions): Promise<ClusterView> {
  return gatherCluster(createCluster(peers, self), callMs);
}

/** The members that this server can be compared with: the replicas of a primary, or the primary. */
export function counterparts(self: string, gathered: ClusterView): readonly NodeStatus[] {
  const primary = primaryOf(gathered);
  const able = statusesOf(gathered.nodes.filter((node) => obstacleOf(node) === null));
  const own = able.find(({ id }) => id === self);
  if (primary === null || own === undefined) return [];
  // A member with unlogged writes of its own would differ from a correct server too.
  if (primary.id !== self) return own.lacksUnlogged ? [] : [primary];
  return able.filter((one) => one !== own && !hasWarning(one, "unlogged_writes"));
}

/** Whether its data is known to differ for another reason. */
export function mayDiffer({ suspect, errant }: NodeStatus): boolean {
  return suspect !== null || errant !== "";
}

/** Null unless this server and one of `members` have the primary's transactions. */
export async function openProbe(
  options: ProbeOptions,
  { gathered, members }: {
    readonly gathered: ClusterView;
    readonly members: readonly NodeStatus[];
  },
  resources: AsyncDisposableStack,
): Promise<MemberProbe | null> {
  const { peers, self, clock, date } = options;
  const leader = primaryOf(gathered);
  if (leader === null || members.length === 0) return null;
  // Closing the sessions kills a query that outlasts the round.
  const limit = new AbortController();
  resources.defer(clock.after(2 * roundMs, () => limit.abort()));
  const session = {
    session: `${self} unlogged ${date()} ${++sessions}`,
    clock,
    signal: limit.signal,
  };
  const cluster = createCluster(peers, self);
  const open = (id: string) => resources.use(remoteServer(cluster, id, session)).server;
  const own = open(self);
  const others = members.map((status) => ({ status, server: open(status.id) }));
  const primary = others.find(({ status }) => status.id === leader.id)?.server ?? own;
  const ready = await caughtUp(primary, [own, ...others.map(({ server }) => server)]);
  const compared = others.filter(({ server }) => ready.includes(server));
  if (!ready.includes(own) || compared.length === 0) return null;
  return {
    own,
    primary,
    others: compared.map(({ server }) => server),
    members: compared.map(({ status }) => status),
    hasSamePrimary: async () => primaryOf(await gather(options))?.term === leader.term,
    exceeds: (table, rows) => exceeds(options, table, rows),
    now: () => clock.now(),
  };
}

let sessions = 0;

/** The tables that another server does not list, of the first page of this server's list. */
export async function tablesOnlyHere({ own, others }: Probe): Promise<readonly TableName[]> {
  const pages = await Promise.all([own, ...others].map((one) => one.tables({ after: null })));
  const [here = [], ...elsewhere] = pages;
  const lists = elsewhere.map((page) => new Set(page.map(quoteTable)));
  return here.filter((table) => lists.some((list) => !list.has(quoteTable(table))))
    .map(({ schema, name }) => ({ schema, name }));
}

async function exceeds(options: ProbeOptions, table: TableName, rows: number): Promise<boolean> {
  await using connection = await connect(options);
  const quoted = quoteTable(table);
  const sql = `SELECT /*+ MAX_EXECUTION_TIME(1000) */ 1 FROM ${quoted} LIMIT ${rows}, 1`;
  return (await connection.query(sql, { deadlineMs: callMs })).length > 0;
}

/** Slower queries must not occupy one of the agent's own sessions. */
export function connect({ endpoint }: ProbeOptions): Promise<Connection> {
  return Connection.connect({ ...endpoint, connectMs: callMs, programName: "xenon-verify" });
}
