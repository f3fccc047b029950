/** The safety properties, checked throughout a run. Each has a name. */
import type { Envelope } from "../../raft/model/message.ts";
import type { Reason } from "../../raft/model/reason.ts";
import type { Durable } from "../../raft/model/types.ts";
import type { SimAgent } from "./agent.ts";
import type { Observer } from "./environment.ts";
import type { Clock } from "./clock.ts";
import type { FakeServer, Session } from "./fake_mysql.ts";
import type { Connection } from "./replication.ts";
import { compactPositions, type Transaction, type TransactionSet } from "./transactions.ts";
import { Rows } from "./rows.ts";
import { nameOf } from "./view.ts";
import { isNewer } from "../../raft/model/quorum.ts";

export type CheckerName =
  | "oneLeaderATerm"
  | "oneAcknowledger"
  | "acknowledgedIsKept"
  | "durableNeverGoesBack"
  | "persistBeforeSend"
  | "oneVoteATerm"
  | "invariant"
  | "oneCluster"
  | "disabledNeverVotes"
  | "numberedOnce"
  | "rowsKept"
  | "noFalseRevert"
  | "neverMixed"
  | "oneAddress"
  | "oneReadAddress"
  | "readsAreRecent"
  | "readAddressStays"
  | "leaseEnds"
  | "fencedInTime"
  | "killNeeded"
  | "primaryStays"
  | "leaderStays"
  | "clientsReach"
  | "equalPrimary"
  | "predicted"
  | "closedStays"
  | "errantStays"
  | "divergedStaysReadOnly"
  | "relayLogKept"
  | "accessStays"
  | "standbyMatches"
  | "oneWritableSite"
  | "holdStays"
  | "countKept"
  | "unloggedKept"
  | "liveness";

/** A violated property ends the run. */
export class Violation extends Error {
  override readonly name = "Violation";
  readonly checker: CheckerName;

  constructor(checker: CheckerName, message: string) {
    super(`${checker}: ${message}`);
    this.checker = checker;
  }
}

/** A transaction that changed data on a replica never reaches another server. */
function demandNotSpread({ index }: FakeServer, { origin, changedOn = index }: Transaction): void {
  if (changedOn === index) return;
  const message = `${nameOf(index)} executed ${origin}, which changed data on ${nameOf(changedOn)}`;
  throw new Violation("errantStays", message);
}

interface Opening {
  readonly index: number;
  readonly term: number;
  readonly at: number;
}

export class Checkers implements Observer {
  readonly #clock: Clock;
  readonly #servers: readonly FakeServer[];
  readonly #leaders = new Map<number, string>();
  readonly #votes = new Map<string, string>();
  readonly #openings: Opening[] = [];
  readonly #bootstraps = new Map<string, readonly string[]>();
  /** The highest transaction number that each origin has assigned. */
  readonly #numbered = new Map<string, number>();
  /** The latest acknowledged write of each origin, which suffices because sets have no gaps. */
  readonly #acknowledged = new Map<string, number>();
  /** The newest leader's origin, and its GTID set at the promotion. */
  #began: { readonly origin: string; readonly position: TransactionSet } | null = null;
  /** The origins of later leaders that had no own transaction which that one lacked. */
  #electedSince = new Set<string>();
  /** The latest writes, including those that a forced failover gave up. */
  readonly #everAcknowledged = new Map<string, number>();
  readonly #rewound = new Set<number>();
  readonly rows: Rows;
  acknowledgedCount = 0;
  lastAcknowledgedAt = 0;
  /** Answered operator requests, as `node/request`. */
  readonly answers = new Map<string, Reason | null>();
  isOff: (index: number) => boolean = () => false;
  onAnswered: (index: number, request: number, refused: Reason | null) => void = () => {};
  onRecorded: (index: number, disk: Durable) => void = () => {};
  onOpened: (index: number, term: number) => void = () => {};
  onStepped: (agent: SimAgent) => void = () => {};

  constructor(clock: Clock, servers: readonly FakeServer[], agents: readonly SimAgent[]) {
    this.rows = new Rows({ clock, servers, agents });
    this.#clock = clock;
    this.#servers = servers;
    for (const server of servers) {
      server.onAcknowledged = (session) => this.#heardOk(server, session);
      server.onExecuted = (transaction) => demandNotSpread(server, transaction);
      server.onNumbered = (transaction) => this.#numberedOnce(server, transaction);
    }
  }

  get leaderCount(): number {
    return this.#leaders.size;
  }

  /** The promoted leader with the highest term. */
  get newestOpening(): Opening | undefined {
    return this.#openings.reduce<Opening | undefined>(
      (best, opening) => best === undefined || opening.term > best.term ? opening : best,
      undefined,
    );
  }

  /** Records a leader when it acts. A decision that a crash erased from memory does not count. */
  leads = (index: number, run: number, term: number): void => {
    this.rows.elected(index, term);
    this.#leads(index, run, term);
  };

  #leads(index: number, run: number, term: number): void {
    const leader = `${nameOf(index)} (life ${run})`;
    const known = this.#leaders.get(term);
    if (known === leader) return;
    if (known !== undefined && !this.rows.mayFork(term)) {
      throw new Violation("oneLeaderATerm", `term ${term} is led by ${known} and by ${leader}`);
    }
    this.#leaders.set(term, leader);
    const { origin, position } = this.#servers[index]!;
    const isLater = term > (this.newestOpening?.term ?? 0);
    if (isLater && position.count(origin) <= (this.#began?.position.count(origin) ?? -1)) {
      this.#electedSince.add(origin);
    }
  }

  resumesLeading = (index: number, run: number, term: number): void => {
    const known = this.#leaders.get(term) ?? "nobody";
    if (known.startsWith(`${nameOf(index)} `)) this.#leaders.delete(term);
    this.#leads(index, run, term);
  };

  persisted = (index: number, before: Durable, after: Durable): void => {
    this.onRecorded(index, after);
    const went = (what: string) => {
      throw new Violation("durableNeverGoesBack", `${what} on the disk of ${nameOf(index)}`);
    };
    if (after.term < before.term) went(`the term fell from ${before.term} to ${after.term}`);
    const revoted = after.term === before.term && before.votedFor !== null &&
      after.votedFor !== before.votedFor;
    if (revoted) went(`the vote of term ${after.term} changed`);
    const list = after.membership;
    const former = before.membership;
    if (former !== null && (list === null || isNewer(former, list))) went("the list became older");
    const hasRevert = this.#servers.some((one) => one.wentBack) ||
      this.rows.losses.some(({ isRevert }) => isRevert);
    if (after.reverted && !this.#servers[index]!.wentBack || after.reused && !hasRevert) {
      throw new Violation("noFalseRevert", `${nameOf(index)} reports a revert, but there was none`);
    }
    if (after.resigned < before.resigned) went("a resignation was reverted");
    this.#bootstrappedOnce(after.membership);
    // After catching up with a later leader, a node drops the promised transactions that this
    // leader lacked.
    const healed = compactPositions.markerTerm(after.promised, "") >
        compactPositions.markerTerm(before.promised, "") ||
      compactPositions.seeds(after.promised, "") > compactPositions.seeds(before.promised, "");
    const forcedFailover = (list?.override?.term ?? 0) > (former?.override?.term ?? 0);
    const shrank = !compactPositions.contains(after.promised, before.promised);
    const bounded = after.rebuilding && after.bound !== before.bound;
    if (shrank && !healed && !forcedFailover && !bounded && !this.#rewound.delete(index)) {
      went(`the promise shrank from ${before.promised} to ${after.promised}`);
    }
  };

  logged = (index: number, message: string): void => this.rows.logged(index, message);

  rewound = (index: number): void => void this.#rewound.add(index);

  /** An agent may delete an acknowledged write only if its source can send it again. */
  deletesRelayLog = (index: number, from: number): void => {
    const { relay, applied } = this.#servers[index] as FakeServer;
    const source = this.#servers[from];
    const lost = relay.slice(applied).find((write) =>
      write.number <= (this.#everAcknowledged.get(write.origin) ?? 0) &&
      (!source?.position.has(write) || source.purged.has(write))
    );
    if (lost === undefined) return;
    throw new Violation(
      "relayLogKept",
      `${nameOf(index)} deleted ${lost.origin}${lost.number}, which its source cannot send again`,
    );
  };

  /** No node may be a member of two clusters. */
  #bootstrappedOnce(membership: Durable["membership"]): void {
    if (membership === null || membership.epoch !== 1) return;
    const ids = membership.members.map((member) => member.id as string);
    this.#bootstraps.set(membership.cluster, ids);
    for (const [cluster, others] of this.#bootstraps) {
      if (cluster === membership.cluster) continue;
      const both = ids.find((id) => others.includes(id));
      if (both === undefined) continue;
      const message = `${both} is an initial member of ${cluster} and of ${membership.cluster}`;
      throw new Violation("oneCluster", message);
    }
  }

  said = (index: number, disk: Durable, envelope: Envelope): void => {
    const { message } = envelope;
    const unwritten = (what: string) => {
      throw new Violation("persistBeforeSend", `${nameOf(index)} said ${what} before writing it`);
    };
    if ((message.kind === "heartbeat" || message.kind === "vote") && message.term > disk.term) {
      unwritten(`term ${message.term}`);
    }
    if (message.kind === "vote" && disk.term === message.term && disk.votedFor !== envelope.from) {
      unwritten(`its own vote of term ${message.term}`);
    }
    if (message.kind === "transferGrant" && disk.resigned < message.term) unwritten("a consent");
    if (message.kind !== "voteReply" || message.granted === "no") return;
    if (disk.disabled || this.isOff(index)) {
      throw new Violation(
        "disabledNeverVotes",
        `${nameOf(index)} is disabled and votes in ${message.term}`,
      );
    }
    if (disk.term < message.term) unwritten(`a vote of term ${message.term}`);
    if (disk.term === message.term && disk.votedFor !== envelope.to) unwritten("a vote");
    const ballot = `${message.term}/${index}`;
    const known = this.#votes.get(ballot) ?? envelope.to;
    if (known !== envelope.to && !this.#forgot(index, message.term)) {
      const both = `${known} and for ${envelope.to}`;
      throw new Violation("oneVoteATerm", `${nameOf(index)} voted for ${both} in ${message.term}`);
    }
    this.#votes.set(ballot, envelope.to);
  };

  #forgot(index: number, term: number): boolean {
    return this.rows.losses.some((loss) =>
      loss.index === index && (!loss.isRevert || this.rows.mayFork(term))
    );
  }

  opened = (index: number, term: number): void => {
    const server = this.#servers[index] as FakeServer;
    if (server.errant.hasDiverged) {
      throw new Violation(
        "divergedStaysReadOnly",
        `${nameOf(index)} has diverged and takes writes`,
      );
    }
    this.#openings.push({ index, term, at: this.#clock.now });
    const newest = this.newestOpening;
    // A leader promoted after a newer one cannot acknowledge anything, which is checked elsewhere.
    if (newest?.term === term) {
      this.#demandAll(server, `leader ${nameOf(index)} of term ${term}`);
      this.#demandUnmixed(server);
    }
    for (const other of this.#servers) this.#demandStarved(other);
    this.onOpened(index, term);
  };

  stepped = (agent: SimAgent): void => {
    this.rows.stepped(agent);
    this.onStepped(agent);
  };

  answered = (index: number, request: number, refused: Reason | null): void => {
    this.answers.set(`${index}/${request}`, refused);
    this.onAnswered(index, request, refused);
  };

  /** A receiver has connected. Checks that no old leader could commit again. */
  connected = (connection: Connection): void => this.#demandStarved(connection.source);

  /** A forced failover may lose only the writes that none of these servers has. */
  forcedFailover(left: readonly FakeServer[]): void {
    this.#began = null;
    this.rows.forcedFailover(left);
    for (const [origin, number] of this.#acknowledged) {
      const kept = Math.max(...left.map(({ position }) => position.count(origin)));
      this.#acknowledged.set(origin, Math.min(number, kept));
    }
  }

  /** A host has returned to a snapshot. From now on, only rows show which writes are kept. */
  reverted(index: number): void {
    this.forcedFailover([]);
    for (const ballot of this.#votes.keys()) {
      if (ballot.endsWith(`/${index}`)) this.#votes.delete(ballot);
    }
  }

  /** At the end, the leader must have every acknowledged write. */
  finish(leader: FakeServer): void {
    this.#demandAll(leader, `final leader ${nameOf(leader.index)}`);
    if (this.rows.losses.length > 0) this.rows.demandNotHidden(leader);
  }

  /** A GTID must never be reused, because set comparisons could not tell the transactions apart. */
  #numberedOnce(server: FakeServer, transaction: Transaction): void {
    const { origin, number } = transaction;
    if (number <= (this.#numbered.get(origin) ?? 0)) {
      if (this.rows.mayReuse(server, transaction)) return;
      throw new Violation("numberedOnce", `${origin}${number} was given to a second transaction`);
    }
    this.#numbered.set(origin, number);
  }

  #heardOk(server: FakeServer, session: Session): void {
    const write = session.transaction;
    const term = server.openedFor;
    if (write === null) return;
    const newest = this.newestOpening;
    this.acknowledgedCount++;
    this.rows.acknowledged(server, write);
    this.lastAcknowledgedAt = this.#clock.now;
    const text = `${write.origin}${write.number}`;
    if (term === null && (newest === undefined || newest.at < session.began)) {
      throw new Violation(
        "oneAcknowledger",
        `${nameOf(server.index)} acknowledged ${text} without being opened`,
      );
    }
    const isSuperseded = newest !== undefined && newest.term > (term ?? 0);
    const later = isSuperseded && !this.rows.mayFork(term ?? 0) ? newest : undefined;
    if (later !== undefined && later.index !== server.index && later.at < session.began) {
      throw new Violation(
        "oneAcknowledger",
        `${nameOf(server.index)} acknowledged ${text}, begun after ` +
          `${nameOf(later.index)} opened term ${later.term}`,
      );
    }
    this.#acknowledged.set(
      write.origin,
      Math.max(write.number, this.#acknowledged.get(write.origin) ?? 0),
    );
    this.#everAcknowledged.set(write.origin, write.number);
    if (later !== undefined) this.#demand(this.#servers[later.index] as FakeServer, write);
  }

  #demand(server: FakeServer, write: Transaction): void {
    if (server.position.has(write)) return;
    const text = `${write.origin}${write.number}`;
    throw new Violation(
      "acknowledgedIsKept",
      `${text} was acknowledged, but ${nameOf(server.index)} opened without it`,
    );
  }

  #demandAll(server: FakeServer, who: string): void {
    if (this.rows.replaceGtids) return this.rows.demandAll(server, who);
    for (const [origin, number] of this.#acknowledged) {
      if (server.position.has({ origin, number })) continue;
      const position = server.position.count(origin);
      throw new Violation(
        "acknowledgedIsKept",
        `${origin}${number} was acknowledged, but ${who} holds only ${origin}${position}`,
      );
    }
  }

  /**
   * A transaction that a promoted leader lacked must stay out, or it would be applied after writes
   * that never saw it.
   */
  #demandUnmixed(server: FakeServer): void {
    const before = this.#began;
    const electedSince = this.#electedSince;
    this.#began = { origin: server.origin, position: server.position.clone() };
    this.#electedSince = new Set();
    if (before === null) return;
    for (const origin of this.#acknowledged.keys()) {
      const number = server.position.count(origin);
      // A server that still has this origin may create an errant transaction.
      // An unfinished promotion may have added a no-op commit, after all earlier writes.
      const writes = electedSince.has(origin) ||
        [before, ...this.#servers].some((one) => one.origin === origin);
      if (writes || number <= before.position.count(origin)) continue;
      throw new Violation("neverMixed", `${nameOf(server.index)} brings ${origin}${number} back`);
    }
  }

  /** A writable server of an older term must not have enough connected receivers to commit. */
  #demandStarved(server: FakeServer): void {
    const newest = this.newestOpening;
    const term = server.openedFor;
    if (!newest || term === null || term >= newest.term || !server.writable) return;
    if (this.rows.mayFork(term)) return;
    const able = server.semiSyncClients;
    if (server.semiSync.on && able < server.semiSync.k) return;
    const name = nameOf(server.index);
    throw new Violation(
      "oneAcknowledger",
      `${name} of term ${term} can still acknowledge (${able} receivers) although ` +
        `${nameOf(newest.index)} opened term ${newest.term}`,
    );
  }
}
