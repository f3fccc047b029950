/**
 * What a node does for the proof that it can work with others: it lets them log in at its server for a
 * moment, and visits their agents and servers from where it stands. `preflight.ts` leads it.
 */
import type { ListenAddress } from "../../mysql/client/listen_address.ts";
import type { LoginProbeResult } from "../../mysql/client/login_probe.ts";
import type { Clock, Peers, TemporaryAccountsPort } from "../ports.ts";
import type { Probe } from "../checks/logins.ts";
import type { RpcMethods } from "../rpc/wire_rpc.ts";
import { refusing, serve } from "../rpc/serve.ts";
import { callPeer } from "../rpc/call_peer.ts";

export interface PreflightCallsOptions {
  readonly self: string;
  readonly peers: Peers;
  readonly clock: Pick<Clock, "after">;
  /** Null for a witness. */
  readonly trials: TemporaryAccountsPort | null;
  /** Where replicas find the server of this node. */
  readonly source: { readonly host: string; readonly port: number };
  /** Does this node belong to a cluster? */
  readonly member: () => boolean;
}

/** A node that lets others in for a moment. */
export interface Admission {
  readonly host: string;
  readonly port: number;
  /** With whose name they log in; null where there is nothing to try. */
  readonly user: string | null;
  readonly door: ListenAddress | null;
}

/** Whom to visit. */
export interface LoginProbeTarget {
  readonly id: string;
  readonly host: string;
  readonly port: number;
  readonly user: string | null;
}

/** A login and a call go on side by side, and both are over by then. */
export const loginProbeMs = 8_000;
/** Whoever asked for an account is gone after so long, or has forgotten it. */
const dismissAfterMs = 30_000;

/** One agent's part of the proof. */
export class PreflightCalls {
  readonly #options: PreflightCallsOptions;

  constructor(options: PreflightCallsOptions) {
    this.#options = options;
  }

  methods(): RpcMethods {
    return serve({
      "node.admit": (params) => refusing(() => this.admit(params)),
      "node.visit": ({ nodes }) => this.visit(nodes),
      "node.dismiss": ({ user }) => this.dismiss(user),
    });
  }

  /** Lets others in until `dismiss`, or for half a minute. */
  async admit({ existing }: { readonly existing: boolean }): Promise<Admission> {
    const { trials, source: { host, port }, member, clock } = this.#options;
    if (trials === null) return { host, port, user: null, door: null };
    const user = await trials.admit({ member: member(), existing });
    // A server that was slow to say it is no reason to leave the account there.
    if (user !== null) clock.after(dismissAfterMs, () => void this.dismiss(user).catch(() => {}));
    const door = await trials.door().catch(() => null);
    return { host, port, user, door };
  }

  async dismiss(user: string): Promise<void> {
    await this.#options.trials?.dismiss(user);
  }

  /** Visits all of them at once. */
  async visit(
    nodes: readonly LoginProbeTarget[],
  ): Promise<{ readonly sights: readonly Probe[] }> {
    const others = nodes.filter(({ id }) => id !== this.#options.self);
    const sights = await Promise.all(others.map(async (node): Promise<Probe> => {
      const [agent, mysql] = await Promise.all([this.#call(node.id), this.#login(node)]);
      return { from: this.#options.self, to: node.id, agent, mysql };
    }));
    return { sights };
  }

  /** An agent that answers at all can be reached, whatever it says. */
  async #call(id: string): Promise<string | null> {
    const call = { method: "node.ping", params: {}, deadlineMs: loginProbeMs } as const;
    const answer = await callPeer(this.#options.peers, id, call);
    return "ok" in answer || answer.failed.kind === "rpc" ? null : answer.failed.because;
  }

  async #login({ host, port, user }: LoginProbeTarget): Promise<LoginProbeResult | null> {
    const { trials } = this.#options;
    return trials === null || user === null
      ? null
      : await trials.visit({ host, port, user }, loginProbeMs);
  }
}
