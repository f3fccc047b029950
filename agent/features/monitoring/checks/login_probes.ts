/** Reports logins that would fail in a failover. */
import type { Context } from "../../context.ts";
import type { LoginProbeResult } from "../../../../mysql/client/login_probe.ts";
import { memberOf, replicaOf } from "../../../../raft/model/quorum.ts";
import { parseEndpoint } from "../../../config/endpoint.ts";
import { leaderOf } from "../status/snapshot.ts";
import {
  checkLogins,
  isUnconfirmed,
  type LoginTarget,
  type Outcome,
  record,
} from "../../../diagnosis/checks/logins.ts";
import type { Finding } from "../../../diagnosis/registry/finding.ts";
import { statusOrNull } from "../../peer_calls.ts";
import { named } from "../../../diagnosis/registry/problems.ts";

export type LoginProbesOptions = Pick<
  Context,
  "protocol" | "clock" | "peers" | "logins" | "state" | "facts" | "endpoint"
>;

/** The intended time for probing all targets, and the minimum between two probes. */
const cycleMs = 20_000;
const pauseMs = 5_000;

/**
 * Tests the logins that a failover needs, one at a time: the agent's at its own server, and this
 * replica's at every other voter. Open sessions do not prove that a new login works.
 */
export class LoginProbes {
  readonly #options: LoginProbesOptions;
  #outcomes: readonly Outcome[] = [];
  #next = 0;
  #last: LoginTarget | undefined;

  constructor(options: LoginProbesOptions) {
    this.#options = options;
  }

  /** Probes one target, and returns the delay until the next probe. */
  async run(found: (findings: readonly Finding[]) => void): Promise<number> {
    const { clock, protocol, state, facts, endpoint: { user } } = this.#options;
    const targets = this.#targets();
    this.#outcomes = this.#outcomes.filter((outcome) => targets.some(same(outcome.target)));
    // Retries alternate with the other targets, so that those are not starved.
    const retry = this.#outcomes.find((outcome) =>
      isUnconfirmed(outcome) && outcome.target !== this.#last
    );
    const target = this.#last = retry?.target ??
      targets[this.#next++ % Math.max(1, targets.length)];
    if (target === undefined) {
      found([]);
      return cycleMs;
    }
    const login = await this.#probe(target);
    // A server that has stopped responding meanwhile is reported elsewhere.
    if (facts() === null) return await this.run(found);
    const before = this.#outcomes.find((outcome) => same(target)(outcome.target));
    const now = login === null ? [] : [record(before, { target, login, since: clock.now() })];
    this.#outcomes = [...this.#outcomes.filter((outcome) => outcome !== before), ...now];
    const initConnect = facts()?.initConnect ?? "";
    found(checkLogins(this.#outcomes, { primary: leaderOf(protocol, state()), initConnect, user }));
    if (this.#outcomes.some(isUnconfirmed)) return pauseMs;
    return Math.max(pauseMs, cycleMs / targets.length);
  }

  #targets(): readonly LoginTarget[] {
    const { protocol: { id }, state, facts } = this.#options;
    const own = facts();
    const { membership } = state().durable;
    if (own === null || membership === null) return [];
    // The account of a former member is locked.
    if (memberOf(membership, id) === undefined) return [{ kind: "agent", id }];
    const replicas: LoginTarget[] = membership.members
      .filter((member) => member.kind === "voter" && member.id !== id)
      .map(({ id }) => ({ kind: "member", id }));
    if (own.initConnect !== "") replicas.unshift({ kind: "replica", id });
    // Promotion depends on the agent's own login, so that is every second probe.
    const agent = { kind: "agent", id } as const;
    return replicas.length === 0 ? [agent] : replicas.flatMap((target) => [agent, target]);
  }

  /** Null if the member's agent or MySQL is down, which says nothing about logins. */
  async #probe({ kind, id }: LoginTarget): Promise<LoginProbeResult | null> {
    const { protocol, peers, logins, state, facts } = this.#options;
    if (kind === "agent") return await logins.agent();
    let source = null;
    if (kind === "member") {
      const status = await statusOrNull(peers, id, 2_000);
      if (status?.mysql.state !== "ALIVE") return null;
      // Its promotion would end that offline_mode.
      if (status.warnings.some(named("xa_prepared"))) return null;
      source = parseEndpoint(status.mysql.endpoint);
      if (source === null) return null;
    }
    const replica = replicaOf(memberOf(state().durable.membership, protocol.id) ?? protocol);
    const user = facts()?.replication?.user || null;
    return await logins.replica({ source, replica, user });
  }
}

function same({ kind, id }: LoginTarget): (other: LoginTarget) => boolean {
  return (other) => other.kind === kind && other.id === id;
}
