/**
 * The health checks `/primary?drain&wait=`, `/replica?max-lag=`, `/reader`, `/drained` and
 * `/throttle`. Like the plain ones in `status/endpoints.ts`, they never wait for MySQL or for another
 * node.
 */
import {
  HttpError,
  type HttpReply,
  type HttpRequest,
  jsonReply,
} from "../../../transport/http/route.ts";
import {
  type ShownNode,
  whyNoPrimary,
  whyNoReplica,
  whyUnreadable,
} from "../../monitoring/status/endpoints.ts";
import type { NodeStatus } from "../../../schemas/status.ts";
import type { Traffic } from "./traffic.ts";
import type { Context } from "../../context.ts";
import { statusOrNull } from "../../peer_calls.ts";
import type { ReadsCoordinator } from "../reads/coordinator.ts";

export interface HealthCheckOptions extends Pick<Context, "clock" | "peers"> {
  readonly node: ShownNode;
  readonly traffic: Traffic;
  readonly reads: Pick<ReadsCoordinator, "whyThrottled">;
}

type CheckRequest = Pick<HttpRequest, "url" | "headers" | "remote">;

const throttleSeconds = 1;
const waitSecondsMax = 10;
/** Further checks are answered at once. */
const waitingMax = 64;
/** The status is built at most this often, however many checks arrive. */
const statusMs = 50;
/** While `/reader` is in use, the primary asks the other members for their status this often. */
const replicasMs = 1_000;
const replicasAgeMsMax = 15_000;

export class HealthChecks {
  readonly #options: HealthCheckOptions;
  #waiting = 0;
  #status: { readonly at: number; readonly value: NodeStatus } | null = null;
  #replicas = { at: -Infinity, statuses: [] as readonly NodeStatus[] };
  #askedAt = -Infinity;

  constructor(options: HealthCheckOptions) {
    this.#options = options;
  }

  serves({ pathname, search }: URL): boolean {
    return ["/reader", "/drained", "/throttle"].includes(pathname) ||
      (search !== "" && ["/primary", "/replica"].includes(pathname));
  }

  async serve(request: CheckRequest): Promise<HttpReply> {
    const reason = await this.#whyNot(request);
    return reason === null
      ? jsonReply(200, { ok: true })
      : jsonReply(503, { ok: false, because: reason });
  }

  #whyNot(request: CheckRequest): Promise<string | null> | string | null {
    const { url } = request;
    if (url.pathname === "/primary") return this.#primary(request);
    if (url.pathname === "/drained") {
      return this.#options.traffic.phase === "readOnly"
        ? null
        : "no switchover has drained this node";
    }
    if (url.pathname === "/throttle") {
      return this.#options.reads.whyThrottled(secondsOf(url, "max-lag") ?? throttleSeconds);
    }
    if (url.pathname === "/reader" && url.searchParams.has("stale")) {
      return whyUnreadable(this.#ownStatus());
    }
    const lagMax = secondsOf(url, "max-lag") ?? Infinity;
    const isPrimary = this.#options.node.isWritable() || this.#ownStatus().readOnlyPrimary;
    if (url.pathname === "/replica" || !isPrimary) {
      return whyNoReplica(this.#ownStatus(), lagMax);
    }
    const replica = this.#replicaStatuses().find((status) => whyNoReplica(status, lagMax) === null);
    return replica === undefined ? null : `this node is the primary, and ${replica.id} takes reads`;
  }

  /**
   * With `http-check send-state`, HAProxy reports the state that it assumes. While that is right, the
   * reply is held back, so that HAProxy learns of a change at once rather than at its next check.
   */
  async #primary({ url, headers, remote }: CheckRequest): Promise<string | null> {
    const { node, traffic } = this.#options;
    const drains = url.searchParams.has("drain");
    const whyNot = () =>
      whyNoPrimary(node) ??
        (drains && traffic.phase === "draining" ? "a switchover is draining this primary" : null);
    const waitMs = 1_000 * Math.min(secondsOf(url, "wait") ?? 0, waitSecondsMax);
    // "UP 1/2" and "DOWN 1/2" are transitions, which the next reply must complete.
    const [, assumed] = /^(UP|DOWN);/.exec(headers.get("x-haproxy-server-state") ?? "") ?? [];
    if (drains && whyNot() === null) traffic.recordAnswer(remote, true);
    if (assumed !== undefined && waitMs > 0) {
      await this.#until(() => (whyNot() === null) !== (assumed === "UP"), waitMs);
    }
    const reason = whyNot();
    if (drains) traffic.recordAnswer(remote, reason === null);
    return reason;
  }

  async #until(changed: () => boolean, limitMs: number): Promise<void> {
    if (changed() || this.#waiting >= waitingMax) return;
    const { traffic, clock } = this.#options;
    const { promise, resolve } = Promise.withResolvers<void>();
    const unlisten = traffic.listen(() => changed() && resolve());
    const cancel = clock.after(limitMs, resolve);
    this.#waiting++;
    await promise;
    this.#waiting--;
    unlisten();
    cancel();
  }

  #ownStatus(): NodeStatus {
    const { node, clock } = this.#options;
    if (this.#status === null || clock.now() - this.#status.at >= statusMs) {
      this.#status = { at: clock.now(), value: node.status() };
    }
    return this.#status.value;
  }

  /** Empty until the first replies arrive: the primary then takes reads, which is always correct. */
  #replicaStatuses(): readonly NodeStatus[] {
    const now = this.#options.clock.now();
    if (now - this.#askedAt >= replicasMs) {
      this.#askedAt = now;
      void this.#askReplicas();
    }
    return now - this.#replicas.at < replicasAgeMsMax ? this.#replicas.statuses : [];
  }

  async #askReplicas(): Promise<void> {
    const { peers, clock } = this.#options;
    const { id, members } = this.#ownStatus();
    const others = members.filter((member) => member !== id);
    const statuses = await Promise.all(
      others.map((other) => statusOrNull(peers, other, replicasMs)),
    );
    this.#replicas = { at: clock.now(), statuses: statuses.filter((status) => status !== null) };
  }
}

function secondsOf({ searchParams }: URL, name: string): number | null {
  const value = searchParams.get(name);
  if (value === null) return null;
  if (/^\d{1,9}s?$/.test(value)) return parseInt(value, 10);
  throw new HttpError(400, `${name} must be a whole number of seconds, such as ${name}=5`);
}
