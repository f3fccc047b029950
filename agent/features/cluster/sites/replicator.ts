/** Keeps the leader of a standby replicating from its upstream, for one term. */
import { messageOf } from "../../../../lib/text.ts";
import { Connection } from "../../../../mysql/client/client.ts";
import { DatabaseError } from "../../../../mysql/client/client_error.ts";
import {
  applierHasFailed,
  applierMayResume,
  type ServerFacts,
} from "../../../../mysql/facts/facts.ts";
import type { AppliedTransaction } from "../../../../mysql/operations/upstream.ts";
import {
  connectUpstream,
  ignoreServiceTables,
  maintainUpstream,
  type Until,
} from "../../../../mysql/plans/plan_upstream.ts";
import { SourceTls } from "../../../../mysql/replication/source_tls.ts";
import { quoteApplierError } from "../../../../mysql/row_values.ts";
import { applyLimit, lostUpstream, permanentlyLost } from "../../../../raft/sites/standby.ts";
import { type Endpoint, formatEndpoint, parseEndpoint } from "../../../config/endpoint.ts";
import { callEach, type Peers } from "../../../transport/rpc/calls.ts";
import { intersection, minus, plus } from "../../../schemas/errant_record.ts";
import { position } from "../../../schemas/positions.ts";
import type { Context } from "../../context.ts";
import type { UpstreamSecrets } from "../../../schemas/standby.ts";
import { PositionTracker } from "./position.ts";
import { sitePeers } from "./site_peers.ts";
import { ReplicaLag } from "../../monitoring/status/lag.ts";
import { count, formatLine, parse } from "../../../../mysql/gtid.ts";
import { describeDivergence, findReused, type History, readHistory, reseed } from "./divergence.ts";
import { isOfOrigins, ownOrigins } from "./own_data.ts";
import type { Upstream } from "../../../../raft/model/types.ts";

export interface ReplicatorOptions extends
  Pick<
    Context,
    | "protocol"
    | "clock"
    | "date"
    | "log"
    | "database"
    | "peers"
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

/** The end of replication: the upstream's final GTID set, or null to apply whatever was received. */
export interface Finish {
  readonly until: string | null;
}

const loginMs = 3_000;
const reconnectMs = 1_000;
/** After an error that probably needs an operator. */
const retryMs = 10_000;
/** ER_SERVER_SOURCE_FATAL_ERROR_READING_BINLOG */
const sourceRefused = 13114;
const shownMax = 400;
/** A receiver may reconnect by itself, so a plain server is also checked while it runs. */
const recheckMs = 5_000;
/** The server reports its uptime in whole seconds. */
const uptimeErrorMs = 2_000;
/** How often a forced promotion starts an applier that fails on a lock or a full disk. */
const drainAttempts = 3;

export class Replicator implements Disposable {
  last: AppliedTransaction | null = null;
  /** Why only a new seed can resume replication. `Standby` stores it. */
  diverged: string | null = null;
  readonly #options: ReplicatorOptions;
  /** Null for a plain MySQL server. */
  readonly #tracker: PositionTracker | null;
  #sitePeers: (Peers & Disposable) | null = null;
  /** What the channel was created for; see `#connect`. */
  #created = "";
  #attempt = { wanted: "", nextAt: -Infinity };
  #connectError: string | null = null;
  /** Why the receiver must not run. */
  #conflict: string | null = null;
  #retryAt = -Infinity;
  readonly #lag = new ReplicaLag();
  /** What the source had at its last check. */
  #logged = { set: "", isNew: false };
  #executed = "";
  /** The starts of a failed applier in this forced promotion. */
  #drainStarts = 0;
  #drainFailed = false;
  /** When the source last had this cluster's history, and what had been applied by then. */
  #checked: { readonly at: number; readonly executed: string; readonly stopped?: boolean } | null =
    null;
  /** The start of a plain source on this clock, and what it had sent at the last check. */
  #sourceRun: { readonly startedAt: number; readonly sent: string } | null = null;
  /** What an earlier process of the source had sent. It is compared once it is applied. */
  #uncompared: string | null = null;

  constructor(options: ReplicatorOptions) {
    const { clock, upstream: { cluster, addresses } } = this.#options = options;
    this.#tracker = cluster === null ? null : new PositionTracker({ clock, cluster, addresses });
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
    const { database, isActive, state } = this.#options;
    this.diverged ??= state().durable.membership?.access?.diverged ?? null;
    const drains = finish?.until === null;
    const facts = await database.upstream.change((now) => {
      if (!isActive()) return [];
      const mayRun = this.#obstacle(now) === null;
      const until = this.#mayApply(now, drains) ? this.#until(now, finish) : null;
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
    return this.#drainFailed;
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

  /** A retry of the applier begins with the failed transaction, so it skips nothing. */
  #mayApply(facts: ServerFacts, drains: boolean): boolean {
    const { upstream: channel } = facts;
    const now = this.#options.clock.now();
    const failed = channel !== undefined && applierHasFailed(channel);
    if (drains) {
      const attempts = failed && applierMayResume(channel) ? drainAttempts : 1;
      this.#drainFailed = this.#conflict !== null || (failed && ++this.#drainStarts > attempts);
      return !this.#drainFailed;
    }
    this.#drainStarts = 0;
    if (this.#obstacle(facts) !== null || (failed && now < this.#retryAt)) return false;
    if (failed) this.#retryAt = now + retryMs;
    return true;
  }

  /** Why received transactions cannot be applied, or null. */
  applyError(facts: ServerFacts): string | null {
    const { upstream: channel } = facts;
    const failure = channel !== undefined && applierHasFailed(channel)
      ? quoteApplierError(
        channel.applierErrorNumber,
        shown(channel.workerError || channel.applierError),
      ) +
        (this.#drainStarts === 0 ? "; the agent retries it" : "")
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
    const unapplied = Number(count(parse(minus(known, executed))));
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

  #until({ upstream: channel, executed }: ServerFacts, finish: Finish | null): Until | null {
    if (this.#tracker === null) return "unlimited";
    const received = position(channel?.received ?? "");
    const final = finish === null ? "" : finish.until ?? received;
    const committed = plus(this.#tracker.primary?.committed ?? "", final);
    return applyLimit(this.#options.protocol, {
      received,
      executed: position(executed),
      committed,
    });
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
      this.#checked = { at: clock.now(), executed: facts.executed };
    }
    const waits = wanted === this.#attempt.wanted && clock.now() < this.#attempt.nextAt;
    if (source === null || (runs && this.#tracker !== null) || waits) return;
    let waitMs = runs ? recheckMs : reconnectMs;
    try {
      const { address, relayLog } = await this.#check(source, facts, runs ? [] : members);
      if (wanted === this.#created) refuseRetry(facts);
      if (wanted !== this.#created || relayLog === "onlyCopy") {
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
      if (this.#checked) this.#checked = { ...this.#checked, stopped: false };
      this.#connectError = null;
    } catch (error) {
      this.#connectError = messageOf(error);
      if (error instanceof DatabaseError && error.kind === "denied") waitMs = retryMs;
    }
    this.#attempt = { wanted, nextAt: clock.now() + waitMs };
  }

  /**
   * Throws unless the receiver may run. `members` is empty if it runs already. With a `relayLog` of
   * "onlyCopy", the channel must be created again.
   */
  async #check({ host, port }: Endpoint, facts: ServerFacts, members: readonly string[]) {
    const { upstream: { user, transport }, credentials, peers, protocol, clock } = this.#options;
    const login = { host, port, user, password: credentials().password };
    const at = clock.now();
    const connect = () => Connection.connect({ ...login, transport, connectMs: loginMs });
    await using connection = await connect();
    const history = await readHistory((sql) => connection.query(sql, { deadlineMs: loginMs }));
    this.#logged = { set: history.logged, isNew: true };
    // Only applied transactions can be compared, and the source may have reused the others' GTIDs.
    const { upstream: channel } = facts;
    const pending = this.#tracker === null && channel?.receiver === "stopped" &&
      minus(channel.received, facts.executed) !== "";
    const applying = pending && !applierHasFailed(channel)
      ? "applying the relay log before reconnecting"
      : null;
    const behind = this.#lost(facts) ?? this.#behind(facts, history) ?? applying;
    this.diverged = this.#permanentlyLost(facts, history) ??
      (behind === null ? await this.#reused(facts, history, connect) : null);
    const problem = this.diverged ?? behind;
    if (problem !== null) throw new Error(problem);
    this.#checked = { at, executed: facts.executed, stopped: members.length > 0 };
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
    // What the primary of a cluster lacks was never committed.
    const resends = this.#tracker !== null || minus(channel?.received ?? "", history.logged) === "";
    const address = { ...login, ...new SourceTls(transport).options(login, connection.offersTls) };
    if (pending) return { address, relayLog: "onlyCopy" } as const;
    return { address, relayLog: resends ? "resent" : "saved" } as const;
  }

  /** `facts` were read before `history`, so a healthy source has all that it has sent. */
  #permanentlyLost(facts: ServerFacts, { origin, logged }: History): string | null {
    const { protocol, upstream } = this.#options;
    const { term = 0, origins = [] } = this.#tracker?.primary ?? {};
    const had = plus(facts.executed, this.#tracker === null ? facts.upstream?.received ?? "" : "");
    // A primary that was replaced lacks the transactions of its successors.
    const replaced = protocol.positions.markerTerm(had, upstream.cluster ?? "") > term;
    const lost = permanentlyLost(protocol, had, {
      logged,
      origins: [origin, ...replaced ? [] : origins],
    });
    if (lost !== "") return `the upstream lost ${shown(lost)} after sending it`;
    const { receiverError = "", sourceUuid } = facts.upstream ?? {};
    return sourceUuid === origin && receiverError.includes("has more GTIDs than")
      ? "the upstream lost transactions after sending them, and has reused their GTIDs"
      : null;
  }

  /** This reads binary logs, so it runs only once after a restart or a lost connection. */
  async #reused(
    facts: ServerFacts,
    history: History,
    connect: () => Promise<Connection>,
  ): Promise<string | null> {
    const { clock } = this.#options;
    const { origin, logged, uptimeMs } = history;
    const { receiver = "stopped" } = facts.upstream ?? {};
    const { at = -Infinity, executed = facts.executed } = this.#checked ?? {};
    const restarted = uptimeMs < clock.now() - at + uptimeErrorMs;
    const reconnects = receiver === "stopped" && this.#tracker === null && !this.#checked?.stopped;
    // A receiver that reconnected by itself has since received transactions of the new history.
    const before = this.#sourceRun;
    const startedAt = clock.now() - uptimeMs;
    if (before && Math.abs(before.startedAt - startedAt) > uptimeErrorMs) {
      this.#uncompared ??= before.sent;
    }
    if (this.#tracker === null) {
      this.#sourceRun = { startedAt, sent: plus(facts.executed, facts.upstream?.received ?? "") };
    }
    const due = [this.#uncompared ?? []].flat().filter((sent) =>
      minus(sent, facts.executed) === ""
    );
    for (
      const applied of new Set([
        ...due,
        ...restarted || reconnects ? [facts.executed, executed] : [],
      ])
    ) {
      const shared = parse(minus(intersection(applied, logged), facts.purged, history.purged));
      const reused = await findReused(this.#options, { connect }, shared, origin);
      if (reused !== null) return reused;
    }
    if (due.length > 0) this.#uncompared = null;
    return null;
  }

  /** A plain server may lack what it once replicated, or wrote under an earlier UUID. */
  #behind({ executed }: ServerFacts, { logged }: History): string | null {
    if (this.#tracker !== null || this.#options.upstream.own === undefined) return null;
    const own = ownOrigins(this.#options);
    const known = parse(logged).sources;
    const lacking = [...parse(minus(executed, logged)).sources]
      .filter(([source]) => known.has(source) && !isOfOrigins(source, own));
    if (lacking.length === 0) return null;
    const gtids = shown(formatLine({ sources: new Map(lacking) }));
    const fix = reseed(this.#options.upstream);
    return `the upstream lacks ${gtids}, which this cluster has applied: unless it catches up, ${fix}`;
  }
}

/** Error 1236 is known to be transient only if another receiver with this identity displaced this one. */
function refuseRetry({ upstream: channel }: ServerFacts): void {
  if (
    channel?.receiverErrorNumber !== sourceRefused ||
    channel.receiverError.includes("same server_uuid")
  ) return;
  throw new Error(
    `${shown(channel.receiverError)}; this is not retried until "xenon cluster follow" is repeated`,
  );
}

/** One line of limited length. */
function shown(message: string): string {
  return message.replaceAll(/[\s\p{Cc}]+/gu, " ").slice(0, shownMax);
}
