/** Schedules the periodic health checks that need I/O: logins, other members, locks and certificates. */
import { Periodic, type PeriodicOptions } from "../../../lib/periodic.ts";
import { type Certificates, checkCertificates } from "../../shared/checks/server.ts";
import type { Administration } from "../../base/ports.ts";
import { isLeading } from "../../../raft/state.ts";
import { answering } from "../../../raft/describe.ts";
import type { Context } from "../context.ts";
import type { LoginProbeResult } from "../../../mysql/client/login_probe.ts";
import { memberOf, quorum, replicaOf } from "../../../raft/quorum.ts";
import { parseEndpoint } from "../../base/config/endpoint.ts";
import { leaderOf } from "../status/snapshot.ts";
import {
  checkLogins,
  isUnconfirmed,
  type LoginTarget,
  type Outcome,
  record,
} from "../../shared/checks/logins.ts";
import type { Finding } from "../../base/schemas/checks.ts";
import { EMPTY_POSITION } from "../../../raft/types.ts";
import { fetchNodeInfo } from "../status/node_info.ts";
import type { NodeInfo } from "../../base/schemas/cluster.ts";
import { position } from "../../base/schemas/positions.ts";
import { ReaderTracker } from "../../base/schemas/readers.ts";
import type { Store } from "../../base/state/store.ts";
import { purgedOnPrimary } from "../../shared/checks/data.ts";
import { Durations } from "../../shared/checks/durations.ts";
import { checkAcknowledgers, checkUpgrade, ownConflicts } from "../../shared/checks/members.ts";
import {
  describeLocks,
  lastingLocks,
  type Lock,
  releaseLocks,
} from "../../../mysql/facts/locks.ts";
import { applyingMsOf } from "../../../raft/priority.ts";
import { BinaryLogCheck, type BinaryLogCheckOptions } from "./binary_logs.ts";
import { statusOrNull } from "../peer_calls.ts";

type Options =
  & LoginProbesOptions
  & MemberProbesOptions
  & BinaryLogCheckOptions
  & Pick<Context, "date" | "seed">
  & {
    readonly certificates?: Certificates;
    /** What this host lacks for a promotion. */
    readonly checkPromotion: () => Promise<readonly Finding[]>;
  };

const firstMs = 5_000;

export class HealthProbes {
  readonly #tasks: (readonly [task: Periodic, firstMs: number])[] = [];

  constructor(options: Options) {
    const { protocol, clock, certificates, date, reportFindings, seed, state, administration } =
      options;
    const add = (intervalMs: number, run: PeriodicOptions["run"], spreadMs = seed % firstMs) =>
      this.#tasks.push([new Periodic({ clock, run, intervalMs }), firstMs + spreadMs]);
    const [logins, members] = [new LoginProbes(options), new MemberProbes(options)];
    add(5_000, () => members.run((findings) => reportFindings("members", findings)));
    if (!protocol.witness) {
      add(20_000, () => logins.run((findings) => reportFindings("logins", findings)));
    }
    const [locks, binaryLogs] = [new LockCheck(), new BinaryLogCheck(options)];
    add(2_500, async () => {
      const of = isLeading(state()) ? "primary" : "applier";
      const applies = of === "primary" || applyingMsOf(state().server, clock.now()) > 1_000;
      // A server that does not respond is reported elsewhere.
      const found = applies ? await administration.locks(of).catch(() => []) : [];
      reportFindings("locks", locks.next(of, found));
    }, 0);
    add(1_000, () => binaryLogs.run(), -firstMs);
    add(1_000, async () => reportFindings("promotion", await options.checkPromotion()), -firstMs);
    add(500, async () => {
      if (locksOutReplica(options)) await administration.makeRoom();
    }, 0);
    add(30_000, async () => {
      if (!protocol.witness) await certificates?.read();
      reportFindings("certificates", [...checkCertificates(certificates?.known ?? [], date())]);
    }, 0);
  }

  start(): void {
    for (const [task, firstMs] of this.#tasks) task.start(firstMs);
  }

  stop(): void {
    for (const [task] of this.#tasks) task.stop();
  }
}

/** Whether this node is the leader, and a replica reports that it gets no connection here. */
function locksOutReplica({ protocol, state }: Options): boolean {
  const current = state();
  return current.role === "leader" &&
    answering(protocol, current).some((id) =>
      current.replies[id]?.healthWarning === "receiver_locked_out"
    );
}

export type LoginProbesOptions = Pick<
  Context,
  "protocol" | "clock" | "peers" | "logins" | "state" | "facts"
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
    const { clock, protocol, state, facts } = this.#options;
    const targets = this.#targets();
    this.#outcomes = this.#outcomes.filter((one) => targets.some(same(one.target)));
    // Retries alternate with the other targets, so that those are not starved.
    const retry = this.#outcomes.find((one) => isUnconfirmed(one) && one.target !== this.#last);
    const target = this.#last = retry?.target ??
      targets[this.#next++ % Math.max(1, targets.length)];
    if (target === undefined) {
      found([]);
      return cycleMs;
    }
    const login = await this.#probe(target);
    const before = this.#outcomes.find((one) => same(target)(one.target));
    const now = login === null ? [] : [record(before, { target, login, since: clock.now() })];
    this.#outcomes = [...this.#outcomes.filter((one) => one !== before), ...now];
    const initConnect = facts()?.initConnect ?? "";
    found(checkLogins(this.#outcomes, { primary: leaderOf(protocol, state()), initConnect }));
    if (this.#outcomes.some(isUnconfirmed)) return pauseMs;
    return Math.max(pauseMs, cycleMs / targets.length);
  }

  #targets(): readonly LoginTarget[] {
    const { protocol: { id }, state, facts } = this.#options;
    const [own, { membership }] = [facts(), state().durable];
    if (own === null || membership === null) return [];
    // The account of a former member is locked.
    if (memberOf(membership, id) === undefined) return [{ kind: "agent", id }];
    const replicas: LoginTarget[] = membership.members
      .filter((one) => one.kind === "voter" && one.id !== id)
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

export interface MemberProbesOptions
  extends Pick<Context, "protocol" | "clock" | "peers" | "state"> {
  readonly nodeInfo: () => NodeInfo;
  readonly administration: Pick<Administration, "acknowledgers" | "readers">;
  readonly store: Pick<Store, "current" | "remember">;
}

/** Only the readers of a primary can receive transactions that are later rewound. */
const replicaReadersMs = 15_000;

/**
 * Fetches the node info of the other members and compares it with the local one. Also records which
 * unmanaged replicas read this server's binary log.
 */
export class MemberProbes {
  readonly #options: MemberProbesOptions;
  readonly #conflicts = new Durations<string>();
  readonly #acknowledgers = new Durations<number>();
  /** Consecutive runs in which this server lacked transactions that the primary has purged. */
  #lacking = 0;
  readonly #readers = new ReaderTracker();
  #readersAt = -Infinity;

  constructor(options: MemberProbesOptions) {
    this.#options = options;
  }

  async run(found: (findings: readonly Finding[]) => void): Promise<void> {
    const { protocol, clock, peers, state, nodeInfo, administration } = this.#options;
    const { membership } = state().durable;
    if (membership === null || memberOf(membership, protocol.id) === undefined) return found([]);
    const request = { self: protocol.id, nodeInfo, peers, deadlineMs: 2_000 };
    const answers = await Promise.all(
      membership.members.map(({ id }) => fetchNodeInfo(request, id)),
    );
    const nodes = answers.map((one) => "node" in one ? one.node : null);
    const others = nodes.filter((node) => node !== null).filter(({ id }) => id !== protocol.id);
    const uuids = nodes.filter((_, index) => membership.members[index]?.kind !== "witness")
      .map((node) => node?.server?.uuid ?? null);
    const waitsForAcks = state().role === "leader" && quorum(membership).k > 0;
    // A server that does not respond is reported elsewhere.
    const sessions = waitsForAcks ? await administration.acknowledgers().catch(() => []) : [];
    const [self, primary, at] = [nodeInfo(), leaderOf(protocol, state()), clock.now()];
    found([
      ...ownConflicts(self, others, { durations: this.#conflicts, at }),
      ...checkUpgrade(self, others, primary),
      ...this.#checkPurged(self, others.find(({ id }) => id === primary)),
      ...checkAcknowledgers(sessions, uuids, { durations: this.#acknowledgers, at }),
    ]);
    await this.#trackReaders(uuids);
    await this.#rememberNames(membership.members, others);
  }

  async #rememberNames(members: readonly { id: string }[], nodes: readonly NodeInfo[]) {
    const { store } = this.#options;
    const { hostNames: before = {} } = store.current.memory;
    const hostNames = Object.fromEntries(members.flatMap(({ id }) => {
      const name = nodes.find((node) => node.id === id)?.config?.hostName ?? before[id];
      return name === undefined ? [] : [[id, name]];
    }));
    if (JSON.stringify(hostNames) !== JSON.stringify(before)) await store.remember({ hostNames });
  }

  /** Waits for a second run, because transactions that were just purged may be in transit. */
  #checkPurged(self: NodeInfo, primary: NodeInfo | undefined): readonly Finding[] {
    const { protocol, state } = this.#options;
    const { errant, health } = state().server;
    const missing = primary === undefined || self.server === null || errant || health !== "alive"
      ? EMPTY_POSITION
      : protocol.positions.subtract(position(primary.purged), position(self.held));
    this.#lacking = missing === EMPTY_POSITION ? 0 : this.#lacking + 1;
    return primary && this.#lacking >= 2 ? [purgedOnPrimary("this node", missing, primary.id)] : [];
  }

  async #trackReaders(members: readonly (string | null)[]): Promise<void> {
    const { protocol, clock, state, administration, store } = this.#options;
    const at = clock.now();
    const recent = state().role !== "leader" && at - this.#readersAt < replicaReadersMs;
    if (protocol.witness || recent) return;
    // While the server is down the list stays as it is, for a rewind.
    const sessions = await administration.readers().catch(() => null);
    if (sessions === null) return;
    this.#readersAt = at;
    const { readers: before = [], standbys = [] } = store.current.memory;
    const managed = [...members, ...standbys.flatMap(({ serverUuid }) => serverUuid ?? [])];
    const readers = this.#readers.next(before, sessions, { members: managed, at });
    if (JSON.stringify(readers) !== JSON.stringify(before)) await store.remember({ readers });
  }
}

/** Reports the locks that two consecutive probes have found. Backups take locks, so none is killed. */
export class LockCheck {
  #previous: readonly Lock[] = [];

  next(of: "primary" | "applier", found: readonly Lock[]): readonly Finding[] {
    const lasting = lastingLocks(this.#previous, found);
    this.#previous = found;
    const report = (name: Finding["name"], impact: string, kind?: Lock["kind"]) => {
      const locks = lasting.filter((lock) => lock.kind === (kind ?? lock.kind));
      const message = `${describeLocks(locks)}, which blocks ${impact}`;
      return locks.length === 0
        ? []
        : [{ name, message, ...releaseLocks(locks), countsAt: Infinity }];
    };
    return of === "applier" ? report("applier_blocked", "the applier") : [
      ...report("global_read_lock", "all writes", "global"),
      ...report("table_locked", "a switchover", "write"),
    ];
  }
}
