/**
 * One node's part in the preflight (see preflight.ts): it provides a temporary account on its
 * MySQL, and probes the agents and servers of the other nodes.
 */
import type { Probe } from "../../../diagnosis/checks/logins.ts";
import { callPeer, type Peers } from "../../../transport/rpc/calls.ts";
import { type Admission, encodeAdmission } from "../../../schemas/cluster.ts";
import type { LoginProbeResult } from "../../../../mysql/client/login_probe.ts";
import type { Clock, TemporaryAccountsPort } from "../../../ports.ts";
import type { RpcMethods } from "../../../schemas/rpc.ts";
import { refusing, serve } from "../../../transport/rpc/serve.ts";
import { atMost } from "../../../../lib/clock.ts";
import { waitingApplier } from "../../../../mysql/client/slow_logins.ts";
import type { Context } from "../../context.ts";
import type { Input } from "../../../schemas/methods.ts";

export interface PreflightCallsOptions {
  readonly self: string;
  readonly peers: Peers;
  readonly clock: Pick<Clock, "after">;
  /** Null for a witness. */
  readonly temporaryAccounts: TemporaryAccountsPort | null;
  /** The address at which replicas connect to this node's MySQL. */
  readonly source: { readonly host: string; readonly port: number };
  /** Whether this node belongs to a cluster. */
  readonly member: () => boolean;
  /** Takes the replication password of the member that adds this node, if it has none of its own. */
  readonly learnPassword?: (from: string | null) => Promise<void>;
  /** Learns the certificate of a node's server, which may not be a member's. */
  readonly learnCertificate?: (id: string) => Promise<void>;
  /** Why its server must not become a member, or null. */
  readonly admissionBlocker?: () => Promise<string | null>;
}

/** Shorter than the caller's wait for `admit`. */
const ownLoginMs = 2_000;

/** Why a server accepts no login, if its applier is the cause. One that waits in another statement does no harm. */
export async function blockedLogins(
  { facts, logins, clock }: Pick<Context, "facts" | "logins" | "clock">,
): Promise<string | null> {
  const server = facts();
  const cause = server && waitingApplier(server);
  if (cause === null) return null;
  let hasEnded = false;
  await atMost(ownLoginMs, clock, logins.agent().then(() => hasEnded = true));
  return hasEnded ? null : cause;
}

export type LoginProbeTarget = Input<"node.visit">["nodes"][number];

/** The timeout of the login and of the agent call, which run in parallel. */
export const loginProbeMs = 8_000;
/** A temporary account is dropped after this time, in case the caller has failed. */
const dismissAfterMs = 30_000;

export class PreflightCalls {
  readonly #options: PreflightCallsOptions;

  constructor(options: PreflightCallsOptions) {
    this.#options = options;
  }

  methods(): RpcMethods {
    return serve({
      "node.admit": (params, { from }) =>
        refusing(async () => {
          await this.#options.learnPassword?.(from);
          return encodeAdmission(await this.admit(params));
        }),
      "node.visit": ({ nodes }) => this.visit(nodes),
      "node.dismiss": ({ user }) => this.dismiss(user),
    });
  }

  /** Provides an account until `dismiss`, or for 30 seconds. */
  async admit({ existing }: { readonly existing: boolean }): Promise<Admission> {
    const { temporaryAccounts, source: { host, port }, member, clock } = this.#options;
    if (temporaryAccounts === null) return { host, port, user: null, listenAddress: null };
    const blocker = member() ? null : await this.#options.admissionBlocker?.();
    if (blocker) throw new Error(blocker);
    const user = await temporaryAccounts.create({ member: member(), existing });
    // The timer starts first, so that the account is dropped even if the next query is slow.
    if (user !== null) clock.after(dismissAfterMs, () => void this.dismiss(user).catch(() => {}));
    const listenAddress = await temporaryAccounts.listenAddress().catch(() => null);
    return { host, port, user, listenAddress };
  }

  async dismiss(user: string): Promise<void> {
    await this.#options.temporaryAccounts?.drop(user);
  }

  /** Probes all nodes in parallel. */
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

  /** Any response, even an error, shows that the agent is reachable. */
  async #call(id: string): Promise<string | null> {
    const call = { method: "node.ping", params: {}, deadlineMs: loginProbeMs } as const;
    const answer = await callPeer(this.#options.peers, id, call);
    return "ok" in answer || answer.failed.kind === "rpc" ? null : answer.failed.message;
  }

  async #login({ id, host, port, user }: LoginProbeTarget): Promise<LoginProbeResult | null> {
    const { temporaryAccounts, learnCertificate } = this.#options;
    if (temporaryAccounts === null) return null;
    await learnCertificate?.(id);
    return user === null
      ? null
      : await temporaryAccounts.probeLogin({ host, port, user }, loginProbeMs);
  }
}
