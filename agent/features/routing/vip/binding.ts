/** Whether MySQL, or a proxy in its place, accepts connections at the virtual IP on this host. */
import { readListenAddress } from "../../../../mysql/client/listen_address.ts";
import { sameRun } from "../../../../raft/data/uncertain.ts";
import { type Endpoint, isIpv6 } from "../../../config/endpoint.ts";
import { sameAddress } from "../../../config/ip_address.ts";
import type { Finding, Result } from "../../../diagnosis/registry/finding.ts";
import type { NodeStatus } from "../../../schemas/status.ts";
import { unboundVirtualIp } from "../../../diagnosis/checks/remedies.ts";
import type { Context } from "../../context.ts";
import type { ServerView } from "../../../../raft/model/server_view.ts";

export interface BindingProbes {
  readonly address: string;
  listeners(): Promise<readonly Endpoint[]>;
  /** Whether database clients were seen at this port of the virtual IP, on any member. */
  hasClients(port: number): boolean;
}

type Options = Pick<Context, "clock" | "query">;

/** A proxy may start or stop at any time, whereas only a restart changes bind_address. */
const listenersMs = 1_000;

export class VipBinding {
  readonly #options: Options;
  readonly #probes: BindingProbes;
  /** Null until the current mysqld process has been checked. */
  #found: { readonly unbound: Result | null; readonly proxied: boolean } | null = null;
  #incarnation: ServerView["incarnation"] = null;
  #checkAt = -Infinity;
  /** The other members whose MySQL listened at the virtual IP when they last responded. */
  readonly #boundMembers = new Set<string>();
  #compared = false;

  constructor(options: Options, probes: BindingProbes) {
    this.#options = options;
    this.#probes = probes;
  }

  /** Whether bind_address includes the virtual IP. */
  get bound(): boolean | undefined {
    return this.#found === null ? undefined : this.#found.unbound === null;
  }

  /**
   * Undefined while unknown. If MySQL listens at the virtual IP on no member, clients must have a way
   * that the agent cannot see, such as a NAT rule or a proxy that `leader-start-command` starts.
   */
  get accepts(): boolean | undefined {
    if (this.#found === null) return undefined;
    if (this.finding === null) return true;
    return this.#compared ? this.#boundMembers.size === 0 : undefined;
  }

  /** It does not reduce the failure tolerance, because its repair may need a rolling restart. */
  get finding(): Finding | null {
    if (!this.#found?.unbound || this.#found.proxied) return null;
    return { name: "virtual_address_unbound", ...this.#found.unbound };
  }

  compare(others: readonly Pick<NodeStatus, "id" | "clients">[], members: readonly string[]): void {
    this.#compared = true;
    for (const { id, clients } of others) {
      if (clients.bound === true) this.#boundMembers.add(id);
      if (clients.bound === false) this.#boundMembers.delete(id);
    }
    for (const id of this.#boundMembers) if (!members.includes(id)) this.#boundMembers.delete(id);
  }

  /** Called for every poll. Never rejects. */
  async observe({ incarnation, health }: ServerView): Promise<void> {
    const { clock, query } = this.#options;
    if (!sameRun(incarnation, this.#incarnation)) this.#found = null;
    this.#incarnation = incarnation;
    const responds = health === "alive" || health === "blocked";
    if (!responds || this.bound || clock.now() < this.#checkAt) return;
    this.#checkAt = Infinity;
    try {
      const unbound = this.#found?.unbound ??
        unboundVirtualIp(await readListenAddress(query), this.#probes.address);
      const proxied = unbound !== null && await this.#hasProxy();
      if (sameRun(incarnation, this.#incarnation)) this.#found = { unbound, proxied };
    } catch {
      // A server that does not respond is reported elsewhere.
    }
    this.#checkAt = clock.now() + listenersMs;
  }

  /** Many programs listen on all addresses, so such a listener counts only if clients use its port. */
  async #hasProxy(): Promise<boolean> {
    const { address, listeners, hasClients } = this.#probes;
    const wildcards = isIpv6(address) ? ["::"] : ["::", "0.0.0.0"];
    return (await listeners()).some(({ host, port }) =>
      sameAddress(host, address) ||
      hasClients(port) && wildcards.some((wildcard) => sameAddress(host, wildcard))
    );
  }
}
