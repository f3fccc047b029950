/** Calls the agents with a token, through the HTTP API of one member. */
import {
  type ApiClient,
  ApiError,
  createApiClient,
  decodeRelayed,
  readSecretFile,
} from "../../agent/exports/connection.ts";
import type { Cluster } from "../../agent/exports/cluster.ts";
import { messageOf } from "../../lib/text.ts";
import type { RemoteAccess } from "../ports.ts";
import { CommandError } from "../exit.ts";
import {
  type CallDeadline,
  type CallResult,
  errorResult,
  type RpcRequest,
} from "../../agent/exports/client.ts";
import { isRecord } from "../../lib/json.ts";

const connectMs = 5_000;
/** Added to a call's deadline for the way to the relaying member and back. */
const relayMs = 3_000;

export async function openRemote(access: RemoteAccess): Promise<Cluster> {
  const failures: string[] = [];
  for (const client of await createClients(access)) {
    try {
      const { node } = await client.whoami({}, { signal: AbortSignal.timeout(connectMs) });
      return {
        local: node,
        call: (id, request, deadline) => relay(client, id, { ...request, ...deadline }),
      };
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      if (error.status === 401) {
        throw new CommandError("The token is unknown, expired or revoked", {
          next: "check it with xenon token list on a member, or create one with xenon token create",
        });
      }
      failures.push(error.message);
    }
  }
  throw new CommandError(failures.join("; "), {
    next:
      "check XENON_AGENT and XENON_CA_FILE; for a cluster without TLS, begin the address with http://",
  });
}

async function createClients(
  { agents, token, caFile }: RemoteAccess,
): Promise<readonly ApiClient[]> {
  try {
    const text = "text" in token
      ? token.text
      : (await readSecretFile(token.file, "XENON_TOKEN_FILE")).reveal();
    const ca = caFile === undefined ? undefined : await Deno.readTextFile(caFile);
    return agents.map((agent) => createApiClient({ agent, token: text, ca }));
  } catch (error) {
    throw new CommandError(messageOf(error), {
      next: "check XENON_AGENT, XENON_CA_FILE and the token",
    });
  }
}

async function relay(
  client: ApiClient,
  node: string,
  { method, params, confidential, deadlineMs }: RpcRequest & CallDeadline,
): Promise<CallResult> {
  // No token may make such a call, so the password need not leave this host.
  const call = {
    node,
    method,
    params: !confidential && isRecord(params) ? params : {},
    deadlineMs,
  };
  const signal = AbortSignal.timeout(Math.ceil(deadlineMs) + relayMs);
  try {
    return decodeRelayed(await client.rpc(call, { signal }));
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    const because = error.message;
    return error.status === null
      ? { failed: { kind: signal.aborted ? "timeout" : "unreachable", because } }
      : errorResult("refused", because);
  }
}
