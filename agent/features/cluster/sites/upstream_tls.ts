/**
 * Verifies the certificate of a standby's source without a CA from the user. An empty `pinned` asks for
 * that: a cluster's agents report their certificates, and a plain server keeps that of the first contact.
 */
import { isDeepStrictEqual } from "node:util";
import { releaseOf } from "../../../../lib/release_version.ts";
import { DatabaseError, tlsFailed } from "../../../../mysql/client/client_error.ts";
import type { TransportSettings } from "../../../../mysql/client/transport.ts";
import type { Upstream } from "../../../../raft/model/types.ts";
import { type Endpoint, parseEndpoint } from "../../../config/endpoint.ts";
import { previousRelease } from "../../../schemas/previous_release.ts";
import { callPeer, type Peers } from "../../../transport/rpc/calls.ts";

const callMs = 5_000;

/** The settings for the server at `endpoint`. `peers` reach the agents of `addresses`. */
export async function siteTransport(
  peers: Peers,
  { transport, addresses }: Pick<Upstream, "transport" | "addresses">,
  endpoint: string,
): Promise<TransportSettings> {
  if (transport.pinned !== "") return transport;
  const server = parseEndpoint(endpoint);
  if (server === null) {
    throw new Error(`${JSON.stringify(endpoint)} is not the address of a server`);
  }
  const params = { ...server, otherSite: true };
  const call = { method: "certificate.transport", params, deadlineMs: callMs } as const;
  return await Promise.any(addresses.map(async (id) => {
    const answer = await callPeer(peers, id, call);
    if ("ok" in answer) return { ...transport, pinned: answer.ok.pinned };
    if (answer.failed.kind === "rpc" && await isUnreported(peers, id, server)) return transport;
    throw new Error(answer.failed.message);
  })).catch(({ errors: [first] }: AggregateError) => {
    throw new Error(`Cannot read the TLS certificate of ${endpoint}: ${first.message}`);
  });
}

/**
 * Whether this is the server's own agent, and runs the previous release. That reports no certificate,
 * and its API refuses the methods that it does not know.
 */
async function isUnreported(peers: Peers, id: string, server: Endpoint): Promise<boolean> {
  const status = await callPeer(peers, id, {
    method: "node.status",
    params: {},
    deadlineMs: callMs,
  });
  return "ok" in status && releaseOf(status.ok.agentVersion) === previousRelease &&
    isDeepStrictEqual(parseEndpoint(status.ok.mysql.endpoint), server);
}

/** The end of an error message, or "". */
export function pinAdvice(error: unknown, { transport }: Upstream): string {
  return transport.pinned && error instanceof DatabaseError && error.code === tlsFailed
    ? '; if its certificate was replaced, repeat "xenon cluster follow"'
    : "";
}
