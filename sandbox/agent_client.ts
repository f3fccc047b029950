/** Reads an agent's status and health checks. */
import { decodeNodeStatus, type ReleasedStatus } from "../agent/schemas/status.ts";
import { getPage, type Page } from "./get_page.ts";
import type { Secret } from "../agent/config/secret.ts";
import { createPeers, type PeerConnections } from "../agent/transport/rpc/peers.ts";
import { callPeer } from "../agent/transport/rpc/calls.ts";
import { readSecretFile } from "../agent/credentials/secrets.ts";
import { encodeKeys } from "../agent/schemas/released_keys.ts";

/** The default deadline, long enough for a busy machine: a late answer would count as none. */
const answerMs = 10_000;
/** The deadline for a repeated call, so that a frozen agent does not delay the next round. */
export const probeMs = 500;
/** After a refused login, so that polling does not fill the audit log. */
const anonymousMs = 10_000;

export class AgentClient {
  /** `host:port` of the agent. */
  readonly id: string;
  #anonymousUntil = 0;
  #signed: { readonly secret: string; readonly peers: PeerConnections } | null = null;
  #calls = 0;

  constructor(id: string) {
    this.id = id;
  }

  /** The file with the cluster secret. Without it, the messages in the status are redacted. */
  protected secretFile(): string | null {
    return null;
  }

  /** The agent's status with its released keys, or null if it does not respond. */
  async status(deadlineMs = answerMs): Promise<ReleasedStatus | null> {
    const path = performance.now() < this.#anonymousUntil ? null : this.secretFile();
    const secret = path === null
      ? null
      : await readSecretFile(path, "the secret").catch(() => null);
    if (secret !== null) {
      const peers = this.#peersFor(secret);
      const call = { method: "node.status", params: {}, deadlineMs } as const;
      this.#calls++;
      const answer = await callPeer(peers, this.id, call);
      if (--this.#calls === 0) peers.close();
      if ("ok" in answer) return encodeKeys(answer.ok);
      // A test may have given this agent another secret, or require TLS.
      if (answer.failed.kind !== "denied") return null;
      this.#anonymousUntil = performance.now() + anonymousMs;
    }
    const said = await this.#page("status", deadlineMs);
    if (said === null) return null;
    const decoded = decodeNodeStatus(said.value);
    return decoded.kind === "decoded" ? encodeKeys(decoded.status) : null;
  }

  /** True if this node is the primary and writable. */
  async isWritable(deadlineMs = answerMs): Promise<boolean> {
    return (await this.#page("primary", deadlineMs))?.ok ?? false;
  }

  async healthy(): Promise<boolean> {
    return (await this.#page("health", answerMs))?.ok ?? false;
  }

  /** Reused, because a new one needs an extra request for the agent's challenge. */
  #peersFor(secret: Secret): PeerConnections {
    if (this.#signed?.secret !== secret.reveal()) {
      this.#signed?.peers.close();
      this.#signed = { secret: secret.reveal(), peers: createPeers({ self: null, secret }) };
    }
    return this.#signed.peers;
  }

  async #page(page: string, deadlineMs: number): Promise<Page | null> {
    try {
      return await getPage(`http://${this.id}/${page}`, AbortSignal.timeout(deadlineMs));
    } catch {
      // The agent is down, frozen or unreachable.
      return null;
    }
  }
}
