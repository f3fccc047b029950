/**
 * Lets `restore --copy` and `undo` write to the primary. The agent's MySQL account may be local, so they
 * use a temporary one.
 */
import { hasAgent, ownServerRoute } from "../../agent/host/own_route.ts";
import { parseEndpoint } from "../../agent/config/endpoint.ts";
import { callPeer } from "../../agent/transport/rpc/calls.ts";
import type { NodeStatus } from "../../agent/schemas/status.ts";
import { callOrRefuse } from "../../procedures/calls.ts";
import { gather } from "../../procedures/gather.ts";
import { askStatus, statusesOf } from "../../agent/diagnosis/cluster/gather.ts";
import { temporaryName } from "../../backup/table_import/plan.ts";
import { newPassword } from "../../mysql/accounts/new_password.ts";
import { Connection } from "../../mysql/client/client.ts";
import { quoteAccount } from "../../mysql/sql/quote.ts";
import { findConfig, readConfig } from "../lookup.ts";
import { hasWarning } from "../../agent/diagnosis/cluster/conditions.ts";
import { changeDeadlineMs, queryDeadlineMs } from "../calls/connect.ts";
import { CommandError } from "../exit.ts";
import type { Cluster, CommandContext, Screen } from "../ports.ts";

export interface Writing extends CommandContext {
  readonly screen: Pick<Screen, "line" | "progress">;
  readonly signal: AbortSignal;
}

/** Selects the replicas to wait for, from those whose applier runs. */
type LagRule = (replicas: readonly NodeStatus[]) => readonly NodeStatus[];

const lagSecondsMax = 2;
const lagCheckMs = 1_000;
const leaderCheckMs = 1_000;

/** `route` returns how to connect from this host to its server, or to that of another member. */
export async function findPrimary(context: CommandContext, cluster: Cluster) {
  const config = readConfig(await findConfig(context.env, context.config));
  const { nodes, view } = await gather(cluster, queryDeadlineMs(context));
  const primary = statusesOf(nodes).find(({ id }) => id === view.leader);
  if (primary === undefined || parseEndpoint(primary.mysql.endpoint) === null) {
    throw new CommandError("The cluster has no primary", { next: "see xenon why" });
  }
  const route = async ({ id, mysql } = primary, deadlineMs = changeDeadlineMs(context)) => {
    const address = parseEndpoint(mysql.endpoint)!;
    const own = id === config.server.id && hasAgent(config) ? await ownServerRoute(config) : null;
    const transport = own !== null ? config.mysql.transport : await callOrRefuse(cluster, {
      method: "certificate.transport",
      params: address,
      deadlineMs,
      action: `read the TLS certificate of ${id === primary.id ? "the primary" : id}`,
      next: "see xenon why",
    });
    return { ...own ?? address, transport, connectMs: deadlineMs };
  };
  return { primary, view, nodes, route };
}

/** The account is locked after these logins, in case this process cannot drop it. */
export async function connectToPrimary(
  context: Writing,
  cluster: Cluster,
  resources: AsyncDisposableStack,
  count: number,
): Promise<Connection[]> {
  const { primary, view, route } = await findPrimary(context, cluster);
  if (primary.mysql.option === "READONLY") {
    throw new CommandError(`The primary ${primary.id} accepts no writes`, {
      next: "see xenon why; a standby cluster gets its changes from its upstream",
    });
  }
  const server = await route();
  const user = temporaryName();
  const deadlineMs = changeDeadlineMs(context);
  const password = newPassword(crypto.randomUUID(), Infinity);
  const account = { user, host: "%" };
  const call = { method: "user.change", deadlineMs } as const;
  await callOrRefuse(cluster, {
    ...call,
    node: view.id,
    params: {
      ...account,
      kind: "create",
      password,
      requireX509: false,
      grants: { kind: "everything" },
    },
    action: "create an account on the primary",
    next: "see xenon why",
  });
  let leader = view.id;
  resources.defer(async () => {
    const answer = await callPeer(cluster, leader, {
      ...call,
      params: { ...account, kind: "drop" },
    });
    if ("failed" in answer) {
      context.screen.line(`Warning: the account ${user} remains until the next copy or undo`);
    }
  });
  const login = { ...server, user, password };
  const connect = async () => resources.use(await Connection.connect(login));
  const connections = await Array.fromAsync({ length: count }, connect);
  await connections[0]!.query(`ALTER USER ${quoteAccount(user, "%")} ACCOUNT LOCK`, { deadlineMs });
  const ended = new AbortController();
  resources.defer(() => ended.abort());
  void awaitLaterLeader(context, cluster, primary.term, ended.signal).then((successor) => {
    if (successor === null) return;
    leader = successor;
    context.screen.line(`Warning: ${successor} has been elected as the primary meanwhile`);
    for (const connection of connections) connection.destroy();
  });
  return [...connections];
}

/**
 * A host that has lost power resets no connection, so a statement would wait until its deadline, which
 * is minutes. Returns the leader of a later term, or null once the signal is aborted.
 */
async function awaitLaterLeader(
  context: Writing,
  cluster: Cluster,
  term: number,
  signal: AbortSignal,
): Promise<string | null> {
  while (!signal.aborted) {
    const answer = await askStatus(cluster, cluster.local, queryDeadlineMs(context));
    if (signal.aborted) break;
    if ("ok" in answer && answer.ok.term > term && answer.ok.leader !== "") return answer.ok.leader;
    await context.env.sleep(leaderCheckMs);
  }
  return null;
}

/** Asking all members would delay each check if one of them is unreachable. */
export async function checkPrimaryDisk(context: Writing, cluster: Cluster): Promise<void> {
  const ask = async (node: string) => {
    const answer = await askStatus(cluster, node, queryDeadlineMs(context));
    return "ok" in answer ? answer.ok : null;
  };
  const leader = (await ask(cluster.local))?.leader;
  const primary = leader ? await ask(leader) : null;
  if (primary !== null && hasWarning(primary, "disk_nearly_full")) {
    throw new Error("the primary's disk is too full for the temporary tables");
  }
}

function lags({ mysql }: NodeStatus): boolean {
  const isUnknown = mysql.secondsBehind === "" && mysql.receiverRunning && mysql.applierRunning;
  return isUnknown || Number(mysql.secondsBehind) > lagSecondsMax;
}

/** A failover would have to wait for one of them. */
export const whileAllVotersLag: LagRule = (replicas) => {
  const voting = replicas.filter(({ id, voters }) => voters.includes(id));
  return voting.every(lags) ? voting : [];
};

export const whileAnyLags: LagRule = (replicas) =>
  replicas.filter((replica) => lags(replica) && !replica.mysql.delaySeconds);

/** Returns a function that shows a line of progress, and waits for lagging replicas. */
export function throttled(
  context: Writing,
  cluster: Cluster,
  rule: LagRule,
): (line: string) => Promise<void> {
  const { env, screen, signal } = context;
  let checkAt = 0;
  let lagging = "";
  const check = async () => {
    checkAt = Infinity;
    const { nodes } = await gather(cluster, queryDeadlineMs(context)).catch(() => ({ nodes: [] }));
    const replicas = statusesOf(nodes).filter(({ mysql }) => mysql.applierRunning);
    lagging = rule(replicas).map(({ id }) => id).join(", ");
    checkAt = env.now() + lagCheckMs;
  };
  return async (line) => {
    if (checkAt === 0) await check();
    for (;; await env.sleep(lagCheckMs / 4)) {
      signal.throwIfAborted();
      // In the background, so that an unreachable member does not slow the writes down.
      if (env.now() >= checkAt) void check();
      screen.progress(lagging === "" ? line : `${line}; waiting for the replicas: ${lagging}`);
      if (lagging === "") return;
    }
  };
}
