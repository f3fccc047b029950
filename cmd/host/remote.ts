/** Calls the agents with a token, through the HTTP API of one member. */
import { type ApiClient, ApiError, createApiClient, relayCall } from "../../agent/api/client.ts";
import { readSecretFile } from "../../agent/credentials/secrets.ts";
import type { Cluster } from "../../agent/transport/rpc/agents.ts";
import { messageOf } from "../../lib/text.ts";
import type { RemoteAccess } from "../ports.ts";
import { CommandError } from "../exit.ts";
import { agentPort } from "../../agent/config/endpoint.ts";
import { readUserText } from "../../lib/text_file.ts";

const connectMs = 5_000;
/** Added to a call's deadline for the way to the relaying member and back. */
const relayMs = 3_000;

export async function openRemote(access: RemoteAccess, version: string): Promise<Cluster> {
  const failures: string[] = [];
  for (const client of await createClients(access)) {
    try {
      const { node } = await client.whoami({}, { signal: AbortSignal.timeout(connectMs) });
      return {
        local: node,
        // No command with a token may make a confidential call, so the password need not leave this host.
        call: (id, { method, params, confidential }, { deadlineMs }) =>
          relayCall(client, id, {
            method,
            params: confidential ? {} : params,
            deadlineMs,
            relayMs,
            version,
          }),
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
    next: portHint(access.agents) ??
      "check XENON_AGENT and XENON_CA_FILE; for a cluster without TLS, begin the address with http://",
  });
}

/** A URL without a port keeps its usual meaning, because a proxy may listen there. */
function portHint(agents: readonly string[]): string | null {
  const url = URL.parse(
    agents.find((agent) => /^https?:\/\/(?![^/]*:\d+(\/|$))/i.test(agent)) ?? "",
  );
  if (url === null) return null;
  return `${url.origin} means port ${url.protocol === "http:" ? 80 : 443}; for an agent on its ` +
    `default port, set XENON_AGENT=${url.origin}:${agentPort}`;
}

async function createClients(
  { agents, token, caFile }: RemoteAccess,
): Promise<readonly ApiClient[]> {
  try {
    const text = "text" in token
      ? token.text
      : (await readSecretFile(token.file, "XENON_TOKEN_FILE")).reveal();
    const ca = caFile === undefined ? undefined : await readUserText(caFile);
    return agents.map((agent) => createApiClient({ agent, token: text, ca }));
  } catch (error) {
    throw new CommandError(messageOf(error), {
      next: "check XENON_AGENT, XENON_CA_FILE and the token",
    });
  }
}
