/** Finds the server that a standby follows, and logs in to it with the standby's account. */
import { messageOf } from "../../../../lib/text.ts";
import { Connection } from "../../../../mysql/client/client.ts";
import type { Query } from "../../../../mysql/sql/rows.ts";
import { type Endpoint, formatEndpoint, parseEndpoint } from "../../../config/endpoint.ts";
import { callEach, type Peers } from "../../../transport/rpc/calls.ts";
import type { MethodCall, MethodName, Result } from "../../../schemas/methods.ts";
import type { SiteAccess, SourceRequest } from "../../../schemas/sites.ts";
import type { NodeStatus } from "../../../schemas/status.ts";
import { ApiError } from "../../../api/client.ts";
import { siteClient } from "./site_peers.ts";
import { dictionaryScanMs } from "../../../../mysql/facts/engines.ts";
import { callOrThrow } from "../../peer_calls.ts";

export interface SourceServer {
  readonly address: Endpoint;
  /** Each query has its own connection, because hours may pass between two. */
  readonly query: Query;
  /** For a query that visits every table. */
  readonly scan: Query;
  readonly connect: () => Promise<Connection>;
}

export const readMs = 5_000;
const changeMs = 20_000;

export function sourceServer(
  endpoint: string,
  { user, password, transport }: Pick<SourceRequest, "user" | "password" | "transport">,
): SourceServer {
  const address = parseEndpoint(endpoint);
  if (address === null) throw new Error(`The source ${JSON.stringify(endpoint)} is not HOST:PORT`);
  const login = {
    ...address,
    user,
    password,
    transport,
    connectMs: readMs,
    programName: "xenon-job",
  };
  const connect = () =>
    Connection.connect(login).catch((cause) => {
      throw new Error(
        `Cannot log in to the source ${formatEndpoint(address)} as "${user}": ${messageOf(cause)}`,
        { cause },
      );
    });
  const within = (deadlineMs: number): Query => async (sql) => {
    await using connection = await connect();
    return await connection.query(sql, { deadlineMs });
  };
  return { address, connect, query: within(changeMs), scan: within(dictionaryScanMs) };
}

/** The member ID of the agent at `address`, which may be another name for it. Verifies the token. */
export async function identifyAgent(address: string, access: SiteAccess): Promise<string> {
  using client = siteClient(access, address);
  const create = 'run "xenon token create NAME --role site" on the source cluster';
  const signal = AbortSignal.timeout(readMs);
  const { node, role } = await client.whoami({}, { signal }).catch((error) => {
    const status = error instanceof ApiError ? error.status : null;
    if (status === 401) throw new Error(`The token is unknown, expired or revoked: ${create}`);
    if (status === 403 && access.ca === null) {
      throw new Error(
        `${address} refuses the call: if its agents use TLS, give their CA with --ca-file`,
      );
    }
    throw new Error(`${messageOf(error)}; give an agent's address, and --ca-file if it uses TLS`);
  });
  if (role !== "site") throw new Error(`The token has the ${role} role: ${create}`);
  return node;
}

/** The status of the leader that the first responding agent knows. */
export async function findLeader(peers: Peers, ids: readonly string[]): Promise<NodeStatus> {
  const read = { method: "node.status", params: {}, deadlineMs: readMs } as const;
  return await Promise.any(ids.map(async (id) => {
    const own = await call(peers, id, read);
    const status = own.role === "LEADER" || own.leader === ""
      ? own
      : await call(peers, own.leader, read);
    if (status.role !== "LEADER" || status.promotion !== "") {
      throw new Error(`${id} knows no primary`);
    }
    return status;
  })).catch(({ errors }: AggregateError) => {
    throw new Error(
      `Cannot find the primary of the other cluster: ${errors.map(messageOf).join("; ")}`,
    );
  });
}

/** Rejects with the node's error. */
export function call<M extends MethodName>(
  peers: Peers,
  id: string,
  request: MethodCall<M> & { readonly deadlineMs?: number },
): Promise<Result<M>> {
  return callOrThrow(peers, id, { deadlineMs: changeMs, ...request, errorPrefix: `${id}: ` });
}

/** Rejects unless every member responds. A witness has no `serverId`. */
export async function readMemberStatuses(peers: Peers, ids: readonly string[]) {
  const answers = await callEach(peers, ids, {
    method: "node.status",
    params: {},
    deadlineMs: readMs,
  });
  return await Promise.all(answers.map(async (answer) => {
    if ("failed" in answer) {
      throw new Error(
        `Cannot check the member ${answer.id}: ${answer.failed.message}; start or remove it`,
      );
    }
    if (answer.ok.role === "WITNESS") return { ...answer.ok, serverId: null };
    const { server } = await call(peers, answer.id, { method: "node.replication", params: {} });
    if (server === null) {
      throw new Error(`Cannot check the member ${answer.id}: its MySQL is not responding`);
    }
    return { ...answer.ok, serverId: server.serverId };
  }));
}
