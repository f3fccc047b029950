/** Keeps the leader of a standby replicating from its upstream, for one term. */
import { messageOf } from "../../../lib/text.ts";
import { Connection } from "../../../mysql/client/client.ts";
import { DatabaseError } from "../../../mysql/client/client_error.ts";
import { applierHasFailed, type ServerFacts } from "../../../mysql/facts/facts.ts";
import type { AppliedTransaction } from "../../../mysql/operations/upstream.ts";
import {
  connectUpstream,
  maintainUpstream,
  type Until,
} from "../../../mysql/plans/plan_upstream.ts";
import { SourceTls } from "../../../mysql/replication/source_tls.ts";
import { quoteApplierError } from "../../../mysql/row_values.ts";
import type { SourceAddress } from "../../../mysql/sql/dialect.ts";
import { integer, text } from "../../../mysql/sql/rows.ts";
import { applyLimit, lostUpstream, type Upstream } from "../../../raft/standby.ts";
import { type Endpoint, formatEndpoint, parseEndpoint } from "../../base/config/endpoint.ts";
import { callEach, type Peers } from "../../base/schemas/calls.ts";
import { minus, plus } from "../../base/schemas/errant_record.ts";
import { position } from "../../base/schemas/positions.ts";
import type { Context } from "../context.ts";
import type { UpstreamSecrets } from "../../base/schemas/standby.ts";
import { PositionTracker } from "./position.ts";

export interface ReplicatorOptions
  extends Pick<Context, "protocol" | "clock" | "date" | "log" | "database" | "peers" | "state"> {
  readonly upstream: Upstream;
  /** Throws if they cannot be read, which must not prevent a forced promotion. */
  readonly credentials: () => UpstreamSecrets;
  readonly sitePeers: (site: string | undefined) => Peers & Disposable;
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
const reseed = 'copy its data again with "xenon cluster follow --replace"';

export class Replicator implements Disposable {
  last: AppliedTransaction | null = null;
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
  #caughtUpAt = -Infinity;
  #executed = "";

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
    const [tracker, [address = ""]] = [this.#tracker, this.#options.upstream.addresses];
    return tracker === null ? parseEndpoint(address) : tracker.primary?.source ?? null;
  }

  /** Returns the facts from before its changes. */
  async round(finish: Finish | null): Promise<ServerFacts> {
    const { database, clock, isActive } = this.#options;
    const drains = finish?.until === null;
    const facts = await database.upstream.change((now) => {
      if (!isActive()) return [];
      const mayRun = this.#lost(now) === null && this.#conflict === null;
      const failed = now.upstream !== undefined && applierHasFailed(now.upstream);
      const mayApply = mayRun && (!failed || clock.now() >= this.#retryAt);
      if (failed && mayApply) this.#retryAt = clock.now() + retryMs;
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
    if (this.#lost(facts) === null) await this.#connect(facts);
    return facts;
  }

  /** Why received transactions cannot be applied, or null. */
  applyError(facts: ServerFacts): string | null {
    const { upstream: channel } = facts;
    const failure = channel !== undefined && applierHasFailed(channel)
      ? quoteApplierError(
        channel.applierErrorNumber,
        shown(channel.workerError || channel.applierError),
      ) +
        "; the agent retries it"
      : null;
    return this.#lost(facts) ?? this.#conflict ?? failure;
  }

  /** Why no transactions arrive, or null. */
  receiveError({ upstream: channel }: ServerFacts): string | null {
    const stopped = channel?.receiver === "running"
      ? null
      : shown(channel?.receiverError || "the receiver is not connected");
    return this.#tracker?.error ?? this.#connectError ?? stopped;
  }

  /** MySQL reports no lag for an applier that has reached its limit. */
  lagSeconds(facts: ServerFacts): number | null {
    const { date } = this.#options;
    const tracker = this.#tracker;
    if (tracker === null) return facts.upstream?.lagSeconds ?? null;
    if (tracker.primary === null || tracker.error !== null) return null;
    if (minus(tracker.primary.committed, facts.executed) === "") this.#caughtUpAt = date();
    const appliedAt = this.last === null ? -Infinity : Date.parse(this.last.committedAt);
    const lagMs = date() - Math.max(this.#caughtUpAt, appliedAt);
    return lagMs === Infinity ? null : Math.max(0, Math.floor(lagMs / 1_000));
  }

  #pollPosition({ executed, serverUuid }: ServerFacts): void {
    const { sitePeers, credentials, state } = this.#options;
    const cluster = state().durable.membership?.cluster ?? "";
    this.#tracker?.poll(this.#sitePeers ??= sitePeers(credentials().site), {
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
      reseed;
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
    if (runs) this.#connectError = null;
    const waits = wanted === this.#attempt.wanted && clock.now() < this.#attempt.nextAt;
    if (source === null || runs || waits) return;
    let refused = facts.upstream?.receiverErrorNumber === sourceRefused;
    try {
      const address = await this.#check(source, { executed: facts.executed, members });
      if (wanted !== this.#created) await database.upstream.remove();
      await database.upstream.change((now) => isActive() ? connectUpstream(now, address) : []);
      if (wanted !== this.#created) {
        log.write("info", `Replicating from the upstream server ${formatEndpoint(source)}`, {});
      }
      this.#created = wanted;
      this.#connectError = null;
    } catch (error) {
      this.#connectError = messageOf(error);
      refused = error instanceof DatabaseError && error.kind === "denied";
    }
    this.#attempt = { wanted, nextAt: clock.now() + (refused ? retryMs : reconnectMs) };
  }

  async #check(
    { host, port }: Endpoint,
    own: { readonly executed: string; readonly members: readonly string[] },
  ): Promise<SourceAddress> {
    const { upstream: { user, transport }, credentials, peers, protocol } = this.#options;
    const login = { host, port, user, password: credentials().password };
    await using connection = await Connection.connect({ ...login, transport, connectMs: loginMs });
    const sql = "SELECT @@GLOBAL.server_id AS server_id, @@GLOBAL.gtid_purged AS purged";
    const [row = {}] = await connection.query(sql, { deadlineMs: loginMs });
    const purged = minus(text(row, "purged"), own.executed);
    if (purged !== "") {
      throw new Error(`${connection.target} has purged ${shown(purged)}: ${reseed}`);
    }
    const serverId = integer(row, "server_id");
    const call = { method: "node.introduce", params: {}, deadlineMs: protocol.requestMs } as const;
    const same = (await callEach(peers, own.members, call))
      .find((member) => "ok" in member && member.ok.server?.serverId === serverId);
    this.#conflict = same === undefined
      ? null
      : `${same.id} would skip the transactions of ${connection.target}, which has the same ` +
        `server_id ${serverId}: change it on ${same.id}`;
    if (this.#conflict !== null) throw new Error(this.#conflict);
    return { ...login, ...new SourceTls(transport).options(login, connection.offersTls) };
  }
}

/** One line of limited length. */
function shown(message: string): string {
  return message.replaceAll(/[\s\p{Cc}]+/gu, " ").slice(0, shownMax);
}
