/** Records which load balancers check this agent, and finds those that check only other members. */
import type { Clock } from "../../../../lib/clock.ts";
import { unmapped } from "../../../config/endpoint.ts";
import { type Balancer, balancersMax } from "../../../schemas/clients.ts";
import { Durations } from "../../../diagnosis/checks/durations.ts";
import type { HeaderReader, HttpRequest } from "../../../transport/http/route.ts";

export interface BalancersOptions {
  readonly clock: Pick<Clock, "now">;
  /** A load balancer on a member's host has another source address there than on the other hosts. */
  readonly isLocal: (address: string) => boolean;
}

interface Checker {
  readonly at: number;
  readonly intervalMs: number;
  readonly count: number;
  readonly local: boolean;
}

const balancerAgents = /^(HAProxy|ELB-HealthChecker|GoogleHC|Envoy\/HC|Load Balancer Agent)/i;
/** So many checks make a load balancer, and so many missed ones end it. */
const checksMin = 3;
const intervalMsMax = 60_000;
const lateMs = 3_000;
/** Longer than the members can disagree about a load balancer that starts or stops. */
const confirmMs = 9_000;

export class Balancers {
  readonly #options: BalancersOptions;
  readonly #checkers = new Map<string, Checker>();
  readonly #absent = new Durations<string>();
  #missing = new Set<string>();

  constructor(options: BalancersOptions) {
    this.#options = options;
  }

  /** Those on other hosts that check this agent regularly. */
  get active(): readonly Balancer[] {
    return [...this.#checkers]
      .filter(([, checker]) => checker.count >= checksMin && !checker.local)
      .filter(([address]) => this.#checks(address))
      .map(([address, { intervalMs }]) => ({ address, intervalMs }));
  }

  /** The addresses of those that check another member, but not this one. */
  get missing(): readonly string[] {
    return [...this.#missing];
  }

  /** Called for every request to an open endpoint. */
  record({ url, headers, remote }: Pick<HttpRequest, "url" | "headers" | "remote">): void {
    if (url.pathname !== "/primary" || !isFromBalancer(headers)) return;
    const address = unmapped(remote);
    const last = this.#checkers.get(address);
    this.#missing.delete(address);
    if (last === undefined && this.#checkers.size >= balancersMax) return;
    const at = this.#options.clock.now();
    // The estimate falls slowly, because several backends of one load balancer may check together.
    const intervalMs = last ? Math.round(Math.max(at - last.at, 0.8 * last.intervalMs)) : 0;
    const local = last?.local ?? this.#options.isLocal(address);
    this.#checkers.set(address, { at, intervalMs, local, count: (last?.count ?? 0) + 1 });
  }

  /** Called every few seconds with the `active` list of each other member that responded. */
  compare(others: readonly (readonly Balancer[])[]): void {
    const { clock, isLocal } = this.#options;
    const now = clock.now();
    for (const [address, { at }] of this.#checkers) {
      if (now - at > intervalMsMax) this.#checkers.delete(address);
    }
    const byAddress = Map.groupBy(others.flat(), ({ address }) => address);
    const lists = others.filter((list) => list.length > 0)
      .map((list) => list.map(({ address }) => address));
    const absent = [...byAddress.keys()].filter((address) =>
      !this.#checks(address) && !isLocal(address) && this.#isAnother(address, lists)
    );
    const since = this.#absent.update(absent, now);
    const isConfirmed = (address: string) => {
      const silentMs = now - Math.max(since(address), this.#checkers.get(address)?.at ?? -Infinity);
      return this.#missing.has(address) ||
        byAddress.get(address)?.every((one) => silentMs >= confirmMs + checksMin * one.intervalMs);
    };
    this.#missing = new Set(absent.filter(isConfirmed).sort());
  }

  /**
   * Whether this is none of the load balancers that check this agent. NAT, a second interface or a
   * zone gives one of them different addresses, so a list that merely differs shows nothing.
   */
  #isAnother(address: string, lists: readonly (readonly string[])[]): boolean {
    const own = [...this.#checkers].filter(([one]) => this.#checks(one));
    const seenBy = (list: readonly string[]) =>
      own.every(([one, { local }]) =>
        local ? list.some(this.#options.isLocal) : list.includes(one)
      );
    return own.length === 0 || own.length < balancersMax && lists.length > 1 &&
        lists.every((list) => list.includes(address) && seenBy(list));
  }

  #checks(address: string): boolean {
    const { at = -Infinity, intervalMs = 0 } = this.#checkers.get(address) ?? {};
    return this.#options.clock.now() - at <= lateMs + checksMin * intervalMs;
  }
}

/** By default HAProxy sends neither Host nor User-Agent, unlike curl, libraries and monitoring systems. */
function isFromBalancer(headers: HeaderReader): boolean {
  if (headers.get("x-haproxy-server-state") !== null) return true;
  const agent = headers.get("user-agent");
  return agent === null ? headers.get("host") === null : balancerAgents.test(agent);
}
