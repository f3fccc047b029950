/** Keeps the leader of a standby replicating from its upstream, for one term. */
import { messageOf } from "../../../../lib/text.ts";
import { Connection } from "../../../../mysql/client/client.ts";
import { DatabaseError } from "../../../../mysql/client/client_error.ts";
import { applierHasFailed, type ServerFacts } from "../../../../mysql/facts/facts.ts";
import type { AppliedTransaction } from "../../../../mysql/operations/upstream.ts";
import {
  connectUpstream,
  ignoreServiceTables,
  maintainUpstream,
  type Until,
} from "../../../../mysql/plans/plan_upstream.ts";
import { CaFile } from "../../../../mysql/replication/source_tls.ts";
import { quoteApplierError } from "../../../../mysql/row_values.ts";
import type { Upstream } from "../../../../raft/model/types.ts";
import { lostUpstream } from "../../../../raft/sites/standby.ts";
import { type Endpoint, formatEndpoint, parseEndpoint } from "../../../config/endpoint.ts";
import { callEach, type Peers } from "../../../transport/rpc/calls.ts";
import { intersection, minus, plus } from "../../../schemas/errant_record.ts";
import { position } from "../../../schemas/positions.ts";
import type { Context } from "../../context.ts";
import type { UpstreamSecrets } from "../../../schemas/standby.ts";
import { isDeepStrictEqual } from "node:util";
import { PositionTracker } from "./position.ts";
import { pinAdvice, siteTransport } from "./upstream_tls.ts";
import { sitePeers } from "./site_peers.ts";
import { ReplicaLag } from "../../monitoring/status/lag.ts";
import { countIn, parse } from "../../../../mysql/gtid.ts";
import {
  describeDivergence,
  type History,
  permanentLoss,
  readHistory,
  refuseRetry,
  relayLogHandling,
  reseed,
  shown,
  sourceBehind,
} from "./divergence.ts";
import { ApplierRetries, committedLimit, type Finish, retryMs } from "./applier.ts";
import { ReuseSchedule } from "./reuse_schedule.ts";
import { findReused } from "./reused_gtids.ts";
import { ownOrigins } from "./own_data.ts";

export interface ReplicatorOptions extends
  Pick<
    Context,
    | "protocol"
    | "clock"
    | "date"
    | "log"
    | "database"
    | "peers"
    | "version"
    | "state"
    | "config"
    | "store"
    | "endpoint"
  > {
  readonly upstream: Upstream;
  /** Throws if they cannot be read, which must not prevent a forced promotion. */
  readonly credentials: () => UpstreamSecrets;
  /** Whether the channel may still run. Evaluated right before each change. */
  readonly isActive: () => boolean;
}

const loginMs = 3_000;
const reconnectMs = 1_000;
/** A receiver may reconnect by itself, so a plain server is also checked while it runs. */
const recheckMs = 5_000;

export class Replicator implements Disposable {
  last: AppliedTransaction | null = null;
  /** Why only a new seed can resume replication. `Standby` stores it. */
  diverged: string | null = null;
  readonly #options: ReplicatorOptions;
  /** Null for a plain MySQL server. */
  readonly #tracker: PositionTracker | null;
  readonly #caFile = new CaFile("upstream");
  #sitePeers: (Peers & Disposable) | null = null;
  /** What the channel was created for; see `#connect`. */
  #created = "";
  #attempt = { wanted: "", nextAt: -Infinity };
  #connectError: string | null = null;
  /** Why the receiver must not run. */
  #conflict: string | null = null;
  readonly #lag = new ReplicaLag();
  /** What the source had at its last check. */
  #logged = { set: "", isNew: false };
  #executed = "";
  readonly #retries = new ApplierRetries();
  readonly #reuse: ReuseSchedule;

  constructor(options: ReplicatorOptions) {
    const { clock, upstream: { cluster, addresses } } = this.#options = options;
    this.#tracker = cluster === null ? null : new PositionTracker({ clock, cluster, addresses });
    this.#reuse = new ReuseSchedule(clock, { cluster });
  }

  [Symbol.dispose](): void {
    this.#sitePeers?.[Symbol.dispose]();
  }

  /** The agents of an upstream cluster, once its primary has replied. */
  get members(): readonly string[] {
    return this.#tracker?.members ?? [];
  }

  get source(): Endpoint | null {
    const tracker = this.#tracker;
    const [address = ""] = this.#options.upstream.addresses;
    return tracker === null ? parseEndpoint(address) : tracker.primary?.source ?? null;
  }

  /** Returns the facts from before its changes. */
  async round(finish: Finish | null): Promise<ServerFacts> {
    const { database, clock, isActive, state } = this.#options;
    this.diverged ??= state().durable.membership?.access?.diverged ?? null;
    const drains = finish?.until === null;
    const facts = await database.upstream.change((now) => {
      if (!isActive()) return [];
      const mayRun = this.#obstacle(now) === null;
      const mayApply = drains
        ? this.#retries.mayDrain(now, this.#conflict !== null)
        : this.#retries.mayApply(now, !mayRun, clock.now());
      const until = mayApply ? this.#until(now, finish) : null;
      const limited = this.#tracker !== null;
      return maintainUpstream(now, { mayReceive: mayRun && !drains, until, limited });
    });
    if (facts.executed !== this.#executed) {
      this.last = await database.upstream.lastApplied() ?? this.last;
    }
    this.#executed = facts.executed;
    if (drains || !isActive()) return facts;
    this.#pollPosition(facts);
    if (this.diverged === null) await this.#connect(facts);
    return facts;
  }

  /** Whether a forced promotion cannot apply the rest of the relay log. */
  get drainFailed(): boolean {
    return this.#retries.drainFailed;
  }

  /** Makes the next round check the source's history. */
  checkSoon(): void {
    this.#attempt.nextAt = -Infinity;
  }

  /** Why the last check of the source failed, or null. */
  get checkError(): string | null {
    return this.diverged === null
      ? this.#connectError
      : describeDivergence(this.diverged, this.#options.upstream);
  }

  #obstacle(facts: ServerFacts): string | null {
    return this.diverged === null ? this.#lost(facts) ?? this.#conflict : this.checkError;
  }

  /** Why received transactions cannot be applied, or null. */
  applyError(facts: ServerFacts): string | null {
    const { upstream: channel } = facts;
    // After a skip, a limited applier keeps its error until there is something to apply.
    const isPast = this.#tracker !== null && minus(channel?.received ?? "", facts.executed) === "";
    const failure = channel !== undefined && applierHasFailed(channel) && !isPast
      ? quoteApplierError(
        channel.applierErrorNumber,
        shown(channel.workerError || channel.applierError),
      ) +
        (this.#retries.drainStarts === 0 ? "; the agent retries it" : "")
      : null;
    return this.#obstacle(facts) ?? failure;
  }

  /** Why no transactions arrive, or null. */
  receiveError({ upstream: channel }: ServerFacts): string | null {
    const stopped = channel?.receiver === "running"
      ? null
      : shown(channel?.receiverError || "the receiver is not connected");
    return this.#tracker?.error ?? this.#connectError ?? stopped;
  }

  /** Call it after each round. MySQL reports no lag for an applier that has reached its limit. */
  lagSeconds({ executed, upstream: channel }: ServerFacts): number | null {
    const { date, clock } = this.#options;
    const tracker = this.#tracker;
    if (tracker !== null && (tracker.primary === null || tracker.error !== null)) return null;
    const known = tracker?.primary?.committed ?? plus(this.#logged.set, channel?.received ?? "");
    const unapplied = countIn(minus(known, executed));
    const caughtUp = tracker !== null || this.#logged.isNew;
    this.#logged.isNew = false;
    const all = position(plus(known, executed));
    this.#lag.observe({ origin: "", position: all, unapplied, caughtUp }, clock.now());
    if (tracker === null) return this.#lag.seconds(channel?.lagSeconds ?? null);
    const appliedAt = this.last === null ? -Infinity : Date.parse(this.last.committedAt);
    const seconds = this.#lag.seconds(Math.floor((date() - appliedAt) / 1_000));
    return seconds === Infinity ? null : seconds;
  }

  #pollPosition({ executed, serverUuid }: ServerFacts): void {
    const { credentials, state } = this.#options;
    const cluster = state().durable.membership?.cluster ?? "";
    this.#tracker?.poll(this.#sitePeers ??= sitePeers(this.#options, credentials().site), {
      cluster,
      executed,
      serverUuid,
    });
  }

  #until(facts: ServerFacts, finish: Finish | null): Until | null {
    if (this.#tracker === null) return "unlimited";
    return committedLimit(facts, this.#tracker.primary?.committed ?? "", finish);
  }

  #lost({ executed }: ServerFacts): string | null {
    const { committed = "", origins = [] } = this.#tracker?.primary ?? {};
    const upstream = { committed: position(committed), origins };
    const lost = lostUpstream(this.#options.protocol, position(executed), upstream);
    if (lost === "") return null;
    return `the upstream lost ${shown(lost)} in a failover, after this cluster had applied it: ` +
      reseed(this.#options.upstream);
  }

  /**
   * Starts the receiver, after a login has shown that it can connect. A new term of the upstream gets
   * a new channel, because the relay log may end with rewound transactions.
   */
  async #connect(facts: ServerFacts): Promise<void> {
    const { database, clock, log, state, isActive } = this.#options;
    const { source } = this;
    const members = state().durable.membership?.members.map(({ id }) => id) ?? [];
    const wanted = JSON.stringify([source, this.#tracker?.primary?.term, members]);
    const runs = wanted === this.#created && (facts.upstream?.receiver ?? "stopped") !== "stopped";
    if (runs && this.#tracker?.error === null) {
      this.#connectError = null;
      this.#reuse.passed({ at: clock.now(), executed: facts.executed });
    }
    const waits = wanted === this.#attempt.wanted && clock.now() < this.#attempt.nextAt;
    if (source === null || (runs && this.#tracker !== null) || waits) return;
    let waitMs = runs ? recheckMs : reconnectMs;
    try {
      const { address, relayLog } = await this.#check(source, facts, runs ? [] : members);
      if (wanted === this.#created) refuseRetry(facts);
      const { ssl, sslCa, sslVerifyName } = address;
      // As when the source's certificate has expired, or was renewed.
      const tlsDiffers = !runs && facts.upstream !== undefined &&
        !isDeepStrictEqual({ ssl, sslCa, sslVerifyName }, facts.upstream.tls);
      if (wanted !== this.#created || relayLog === "onlyCopy" || tlsDiffers) {
        await database.upstream.remove(relayLog);
      }
      await database.upstream.change((now) => {
        const filter = now.upstream === undefined && this.#tracker === null
          ? [ignoreServiceTables]
          : [];
        return runs || !isActive() ? [] : [...connectUpstream(now, address), ...filter];
      });
      if (wanted !== this.#created) {
        log.write("info", `Replicating from the upstream server ${formatEndpoint(source)}`, {});
      }
      this.#created = wanted;
      this.#reuse.receiverStarted();
      this.#connectError = null;
    } catch (error) {
      this.#connectError = messageOf(error) + pinAdvice(error, this.#options.upstream);
      if (error instanceof DatabaseError && error.kind === "denied") waitMs = retryMs;
    }
    this.#attempt = { wanted, nextAt: clock.now() + waitMs };
  }

  /**
   * Throws unless the receiver may run. `members` is empty if it runs already. With a `relayLog` of
   * "onlyCopy", the channel must be created again.
   */
  async #check({ host, port }: Endpoint, facts: ServerFacts, members: readonly string[]) {
    const { upstream, credentials, peers, protocol, clock } = this.#options;
    const { user } = upstream;
    const transport = this.#sitePeers === null
      ? upstream.transport
      : await siteTransport(this.#sitePeers, upstream, formatEndpoint({ host, port }));
    const login = { host, port, user, password: credentials().password };
    const at = clock.now();
    const connect = () => Connection.connect({ ...login, transport, connectMs: loginMs });
    await using connection = await connect();
    const history = await readHistory((sql) => connection.query(sql, { deadlineMs: loginMs }));
    this.#logged = { set: history.logged, isNew: true };
    const relayLog = relayLogHandling(facts, history, upstream);
    const applying = relayLog === "onlyCopy" && facts.upstream && !applierHasFailed(facts.upstream)
      ? "applying the relay log before reconnecting"
      : null;
    const behind = this.#lost(facts) ??
      sourceBehind(facts, history, upstream, ownOrigins(this.#options)) ?? applying;
    this.diverged = permanentLoss(facts, history, upstream, this.#tracker?.primary ?? null) ??
      (behind === null ? await this.#reused(facts, history, connect) : null);
    const problem = this.diverged ?? behind;
    if (problem !== null) throw new Error(problem);
    this.#reuse.passed({ at, executed: facts.executed, stopped: members.length > 0 });
    const purged = minus(history.purged, facts.executed);
    if (purged !== "" && members.length > 0) {
      throw new Error(
        `${connection.target} has purged ${shown(purged)}: ${reseed(this.#options.upstream)}`,
      );
    }
    const call = { method: "node.introduce", params: {}, deadlineMs: protocol.requestMs } as const;
    const same = (await callEach(peers, members, call))
      .find((member) => "ok" in member && member.ok.server?.serverId === history.serverId);
    this.#conflict = same === undefined
      ? null
      : `${same.id} would skip the transactions of ${connection.target}, which has the same ` +
        `server_id ${history.serverId}: change it on ${same.id}`;
    if (this.#conflict !== null) throw new Error(this.#conflict);
    // The certificate may have been renewed by the pinned CA.
    const pinned = transport.pinned && connection.chain() + transport.pinned;
    const { options } = await this.#caFile.prepare({ ...transport, pinned }, {
      directory: facts.dataDirectory,
    });
    const ssl = transport.mode === "PREFERRED" ? connection.offersTls : options.ssl;
    return { address: { ...login, ...options, ssl }, relayLog };
  }

  async #reused(
    facts: ServerFacts,
    history: History,
    connect: () => Promise<Connection>,
  ): Promise<string | null> {
    const { origin, logged, purged } = history;
    return await this.#reuse.compare(facts, history, (applied) => {
      const shared = parse(minus(intersection(applied, logged), facts.purged, purged));
      return findReused(this.#options, { connect }, shared, origin);
    });
  }
}
