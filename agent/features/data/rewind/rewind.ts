/**
 * Rewinds a former primary's unacknowledged transactions before its server restarts. Until the
 * start they are only prepared, so crash recovery rolls them back once they are removed from the
 * binary log. The node can then replicate at once, without a rebuild.
 *
 * The start waits until a later leader is known. That leader's election saw every transaction that
 * a client saw committed, so anything it lacks can be discarded.
 */
import { type Cut, cutOf, type LogEnd } from "../../../../mysql/binary_log/tail.ts";
import { count, formatLine, type GtidSet, isEmpty, parse } from "../../../../mysql/gtid.ts";
import { messageOf, plural } from "../../../../lib/text.ts";
import { usualStartMsMax } from "../../../../mysql/server/restart.ts";
import { acknowledgedPart } from "../../../../raft/data/committed.ts";
import { extraTransactions } from "../../../../raft/roles/heartbeat.ts";
import {
  coversReduction,
  isLowered,
  otherVoters,
  quorum,
  serversOf,
  waitCount,
} from "../../../../raft/model/quorum.ts";
import { gtidFault, type KnownLeader, type State } from "../../../../raft/model/state.ts";
import type { Config, NodeId, Position, Reduction } from "../../../../raft/model/types.ts";
import type { Clock } from "../../../ports.ts";
import { position } from "../../../schemas/positions.ts";
import { readerName } from "../../../schemas/readers.ts";
import { readersWarning } from "../../../schemas/node.ts";
import type { NodeStatus } from "../../../schemas/status.ts";
import { callPeer } from "../../../transport/rpc/calls.ts";
import { reductionOf } from "../../../diagnosis/cluster/redundancy.ts";
import type { Context } from "../../context.ts";
import { recordDiscarded } from "../external/record.ts";
import { upstreamOf } from "../../../../raft/sites/standby.ts";

/** The binary log of a stopped server. */
export interface OfflineBinlog {
  /** All transactions in the log. */
  readonly gtids: GtidSet;
  /** Reads at least this many transactions from the end, if the log has them. */
  end(transactions: number): Promise<LogEnd>;
  /**
   * Saves and removes the transactions, and resets the server_uuid. Returns the directory of the
   * saved ones.
   */
  cut(cut: Extract<Cut, { readonly kind: "cut" }>, readers?: readonly string[]): Promise<string>;
}

export interface RewindOptions
  extends
    Pick<Context, "config" | "store" | "protocol" | "log" | "peers" | "state" | "post" | "facts"> {
  readonly clock: Pick<Clock, "now">;
  /** Rejects if the log cannot be read, or if clients may have seen its transactions committed. */
  readonly open: () => Promise<OfflineBinlog>;
}

/** If the others have not elected a leader after this many timeouts, they need this server. */
const electionsMax = 3;
/** The wait for a restarting voter if this server has nothing to rewind. */
const shortWaitMs = 30_000;
/** The shortest timeout for another agent's status. */
const answerMsMin = 300;
/** In a minority the server is useful only for stale reads, which wait at most this long. */
const aloneMsMax = 600_000;

/** It stays in the status during the rewind, when the successor is known. */
const waiting =
  "it was the primary and starts after a comparison with its successor, so that unacknowledged " +
  'transactions can be rewound first ("xenon mysql start" starts it at once, without a rewind, so it may then need a rebuild)';

const unchecked = "an operator disabled the semi-sync check here, so clients may have " +
  "seen the transactions committed";

type MayStart = "start" | "wait" | "rewind";

/** The state of the other voters. */
interface Others {
  /** Voters whose agents respond. */
  readonly heard: readonly string[];
  /** Those that could vote now, which needs a running server. */
  readonly able?: readonly string[];
  /** Those that can vote once their server has started. */
  readonly restarting?: readonly string[];
  /** Whether one of them knows a later leader, whose heartbeats will also arrive here. */
  readonly led?: boolean;
  readonly continued?: Continued | null;
  /** Those that lack the unlogged writes of a primary, and so cannot be elected. */
  readonly lacking?: readonly string[];
}

/** The record of a later leader that has continued with a lower wait count. */
interface Continued extends Reduction {
  /** Whether its server runs or is starting. */
  readonly isBack: boolean;
  /** Voters whose servers run or are starting, but whose votes will not count, as after a reboot. */
  readonly discounted: readonly string[];
}

interface Polled extends Required<Others> {
  /** Voters whose replies timed out. */
  readonly late: readonly string[];
  /** Voters whose agents are not running or not reachable. */
  readonly absent: readonly string[];
  /** No other host has responded, not even by refusing the connection. */
  readonly isCutOff: boolean;
  /** Their executed and received GTID sets. */
  readonly sets: readonly string[];
}

interface Waited {
  readonly deadMs: number;
  /** The result of `laterLeader` over all states so far. */
  readonly later?: KnownLeader | null;
  /** How long a quorum of the others has been able to vote. */
  readonly ableMs?: number;
  /** The binary log has transactions that no running voter has. */
  readonly ahead?: boolean;
}

/**
 * The newest leader heard after this node's own term; `before` is the previous result. While the
 * server is down, a leader that has since failed still counts: it was elected, so no client saw
 * what it lacked.
 */
export function laterLeader(
  protocol: Config,
  state: State,
  before: KnownLeader | null,
): KnownLeader | null {
  const { lastLeader } = state.durable;
  if (lastLeader?.id !== protocol.id) return null;
  const present = state.role === "follower" ? state.leader : null;
  const newest = present ?? (state.server.health === "dead" ? before : null);
  return newest !== null && newest.term > lastLeader.term ? newest : null;
}

/** Whether the stopped server may start now. Pure. */
export function mayStart(protocol: Config, state: State, situation: Others & Waited): MayStart {
  const { deadMs, ableMs = deadMs, heard, able = heard, restarting = [], led = false } = situation;
  const { lastLeader, membership, term } = state.durable;
  if (membership === null || lastLeader?.id !== protocol.id) return "start";
  // After a forced failover, the later leader may lack transactions that clients saw committed.
  if (lastLeader.term < (membership.override?.term ?? 0)) return "start";
  if (gtidFault(state.durable) !== null) return "start";
  const { q } = quorum(membership);
  // Without semi-sync there are no unacknowledged transactions, and a pair's election needs this server.
  if (waitCount(state.durable) === 0 || membership.pairWaits) return "start";
  // The leader need not be writable yet: with a witness, its promotion needs this server.
  if (laterLeader(protocol, state, situation.later ?? null) !== null) return "rewind";
  const others = otherVoters(membership, protocol.id);
  const reachable = others.filter((id) => heard.includes(id)).length;
  // This server is needed only if it completes a majority. A later term shows that a majority
  // exists.
  const needed = !led && reachable > 0 && (reachable + 1 >= q || term > lastLeader.term) &&
    matters(situation.continued, {
      self: protocol.id,
      heard: others.filter((id) => heard.includes(id)),
      q,
    });
  if (!needed) return deadMs < aloneMsMax ? "wait" : "start";
  // During a pause no other node is elected, so this one must lead again.
  if (state.paused) return "start";
  // The same holds if no other server has its unlogged writes.
  const { lacking = [] } = situation;
  const servers = serversOf(membership).filter((id) => id !== protocol.id && heard.includes(id));
  if (lacking.length > 0 && servers.every((id) => lacking.includes(id))) return "start";
  const couldElect = (voters: readonly string[]) => {
    const ids = others.filter((id) => voters.includes(id));
    return ids.length >= q &&
      (!isLowered(state.durable) || coversReduction(membership.reduced, ids));
  };
  if (couldElect(able)) return ableMs < electionsMax * protocol.electionMs ? "wait" : "start";
  // The others could elect a leader during this server's start, which would commit transactions
  // that they lack. Only a rebuild removes those.
  return couldElect([...able, ...restarting]) &&
      deadMs < (situation.ahead ? usualStartMsMax : shortWaitMs)
    ? "wait"
    : "start";
}

/**
 * After a later leader has continued without this server, its vote matters only if it completes an
 * election. A needless start would commit the transactions that the leader lacks.
 */
function matters(
  continued: Others["continued"],
  { self, heard, q }: {
    readonly self: NodeId;
    readonly heard: readonly NodeId[];
    readonly q: number;
  },
): boolean {
  if (!continued) return true;
  if (continued.isBack) return heard.length < q;
  const counted = heard.filter((id) =>
    id !== continued.leader && !continued.discounted.includes(id)
  );
  return coversReduction(continued, [self, ...counted]);
}

/** Consulted before each start of the server. */
export class Rewind {
  readonly #options: RewindOptions;
  #deadSince: number | null = null;
  /** When fewer than a quorum of the others were last seen able to vote. */
  #tooFewAt = -Infinity;
  /** When each voter was last seen able to vote, or restarting its server. */
  readonly #expectedAt = new Map<string, number>();
  /** The voters that were absent in the previous poll. */
  #absent: readonly string[] = [];
  #partition: "none" | "present" | "ended" = "none";
  #later: KnownLeader | null = null;
  /** The GTIDs in the stopped server's binary log, read once in a long wait. */
  #logged: Promise<string> | null = null;
  #busy = false;
  #note: string | null = null;
  #refused: string | null = null;

  constructor(options: RewindOptions) {
    this.#options = options;
  }

  /** Called with every state, because a leader may come and go between two start attempts. */
  changed(state: State): void {
    this.#later = laterLeader(this.#options.protocol, state, this.#later);
    // The server may have been started outside the agent.
    if (state.server.health === "alive") this.#deadSince = null;
  }

  /** Why the server must not start yet, or null. An operator's start does not wait. */
  async startBlocker(requested: boolean): Promise<string | null> {
    const { protocol, clock, state, log, config } = this.#options;
    if (config.raft.rejoin === "manual") return null;
    const now = clock.now();
    if (this.#deadSince === null) this.#logged = null;
    this.#deadSince ??= now;
    const deadMs = now - this.#deadSince;
    let known = state();
    let verdict = mayStart(protocol, known, { deadMs, heard: [], later: this.#later });
    if (verdict === "wait" && !requested) {
      const polled = await this.#pollVoters();
      const others = this.#withRecent(polled, now - deadMs);
      const ahead = deadMs >= shortWaitMs && await this.#isAhead(polled);
      known = state();
      const { membership } = known.durable;
      if (membership !== null && others.able.length < quorum(membership).q) this.#tooFewAt = now;
      const ableMs = Math.min(deadMs, now - this.#tooFewAt);
      verdict = mayStart(protocol, known, { deadMs, ableMs, ahead, later: this.#later, ...others });
      if (verdict === "wait") return waiting;
    }
    this.#deadSince = null;
    this.#expectedAt.clear();
    this.#absent = [];
    this.#partition = "none";
    this.#refused = null;
    if (verdict !== "rewind") return null;
    this.#busy = true;
    try {
      await this.#rewind(known);
    } catch (error) {
      this.#refused = messageOf(error);
      log.write("warning", `Starting without a rewind: ${this.#refused}`, {});
    }
    this.#busy = false;
    return null;
  }

  /** Whether the next start waits for a later leader. */
  get awaitsLeader(): boolean {
    const { protocol, state } = this.#options;
    return mayStart(protocol, state(), { deadMs: 0, heard: [], later: this.#later }) === "wait";
  }

  /** Whether a start has been delayed for that reason, and still is. */
  get delaysStart(): boolean {
    return this.#deadSince !== null && this.awaitsLeader;
  }

  /** Whether the log is being read or truncated, after which the server starts. */
  get busy(): boolean {
    return this.#busy;
  }

  /** A note for the node's status message, or null. */
  get note(): string | null {
    if (this.#options.config.raft.rejoin === "manual") return null;
    const state = this.#options.state();
    if (state.role !== "follower" || state.invalid?.kind !== "extra") return this.#note;
    if (gtidFault(state.durable) !== null) return null;
    if (this.#refused !== null) return `they could not be rewound: ${this.#refused}`;
    const executed = this.#options.facts()?.executed;
    if (executed === undefined) return null;
    const { subtract } = this.#options.protocol.positions;
    return subtract(state.invalid.set, position(executed)) === state.invalid.set
      ? "they are in its relay log, and have not been applied"
      : "the server has committed them, so they cannot be rewound";
  }

  /**
   * Starting the server cannot be undone, so one late reply, or one between two phases of a
   * restart, must not end the wait. Such a voter counts as restarting for one more election
   * timeout. If even its first reply is late, that timeout counts from `deadSince`.
   *
   * Hosts that failed together often return together. When one returns and cannot vote yet, all
   * that were absent get that timeout to report their restart. They also get it once when a partition
   * ends, because one is reached before the others.
   */
  #withRecent({ late, absent, isCutOff, ...others }: Polled, deadSince: number): Required<Others> {
    const { clock, protocol } = this.#options;
    const now = clock.now();
    for (const id of [...others.able, ...others.restarting]) this.#expectedAt.set(id, now);
    for (const id of late) if (!this.#expectedAt.has(id)) this.#expectedAt.set(id, deadSince);
    const unable = others.heard.filter((id) => !others.able.includes(id));
    if (unable.some((id) => this.#absent.includes(id))) {
      for (const id of this.#absent) this.#expectedAt.set(id, now);
    }
    if (isCutOff && this.#partition === "none") this.#partition = "present";
    if (others.heard.length > 0 && this.#partition === "present") {
      this.#partition = "ended";
      for (const id of [...late, ...absent]) this.#expectedAt.set(id, now);
    }
    this.#absent = absent;
    const recent = [...this.#expectedAt].flatMap(([id, at]) =>
      now - at < protocol.electionMs && !others.able.includes(id) ? id : []
    );
    return { ...others, restarting: recent };
  }

  /** A log that cannot be read cannot be rewound either. */
  async #isAhead({ sets }: Polled): Promise<boolean> {
    const { open, protocol: { positions } } = this.#options;
    this.#logged ??= open().then(({ gtids }) => formatLine(gtids), () => "");
    const logged = position(await this.#logged);
    return sets.reduce<Position>((left, set) => positions.subtract(left, position(set)), logged) !==
      "";
  }

  /** Polls the other voters, because no heartbeats arrive while there is no leader. */
  async #pollVoters(): Promise<Polled> {
    const { protocol, peers, state } = this.#options;

    const { membership, lastLeader } = state().durable;
    const others = otherVoters(membership, protocol.id);
    const late: string[] = [];
    let unreachable = 0;
    const answers = await Promise.all(others.map(async (id) => {
      const answer = await callPeer(peers, id, {
        method: "node.status",
        params: {},
        deadlineMs: Math.max(answerMsMin, protocol.requestMs),
      });
      if ("ok" in answer) return [{ id, status: answer.ok as NodeStatus | null }];
      if (answer.failed.kind === "timeout") late.push(id);
      if (answer.failed.kind === "unreachable") unreachable++;
      // An agent whose status cannot be read may still vote.
      return answer.failed.kind === "decode" ? [{ id, status: null }] : [];
    }));
    const heard = answers.flat();
    return {
      late,
      isCutOff: late.length + unreachable === others.length,
      absent: others.filter((id) => !late.includes(id) && heard.every((voter) => voter.id !== id)),
      sets: heard.flatMap(({ id, status }) =>
        status && couldVote(id, status) ? [status.mysql.executed, status.mysql.received] : []
      ),
      heard: heard.map(({ id }) => id),
      able: heard.flatMap(({ id, status }) => couldVote(id, status) ? id : []),
      restarting: heard.flatMap(({ id, status }) =>
        status?.mysqld.restarting && !couldVote(id, status) ? id : []
      ),
      lacking: heard.flatMap(({ id, status }) => status?.lacksUnlogged ? id : []),
      continued: laterReduction(heard.flatMap(({ status }) => status ?? []), lastLeader?.term ?? 0),
      led: heard.some(({ status }) =>
        status !== null && status.leader !== "" && status.term > (lastLeader?.term ?? 0)
      ),
    };
  }

  async #rewind(known: State): Promise<void> {
    const { clock, protocol, log, open, store, post } = this.#options;
    const leader = laterLeader(protocol, known, this.#later);
    const { membership } = known.durable;
    if (leader === null || membership === null) throw new Error("no later leader is known");
    const dead = await open();
    const all = position(formatLine(dead.gtids));
    const before = protocol.positions.subtract(all, position(store.current.memory.errant));
    const { extra, markers } = lacking(protocol, before, {
      base: leader.base,
      cluster: membership.cluster,
    });
    if (isEmpty(extra)) return;
    const acknowledged = acknowledgedPart(protocol, known.durable, position(formatLine(extra)));
    if (acknowledged !== "") throw new Error(`clients saw ${acknowledged} committed`);
    if (!store.current.memory.semiSyncCheck) throw new Error(unchecked);
    const end = await dead.end(Number(count(extra) + count(markers)));
    const cut = cutOf(end, extra, markers);
    if (cut.kind === "nothing") return;
    if (cut.kind === "refused") throw new Error(cut.reason);
    // Readers outside the cluster may have received the rewound transactions.
    const readers = (store.current.memory.readers ?? []).map(readerName);
    await recordDiscarded(store, extra);
    const { suspicion, awaitsComparison, uncheckedTables } = store.current.memory;
    await store.remember({
      ...(suspicion || awaitsComparison || cut.keepsRows) && { rewoundUuid: known.durable.origin },
      // The repair misses a table of an unknown engine, or one that the new primary converts first.
      ...cut.keepsRows && { awaitsComparison: known.durable.origin },
      uncheckedTables: { ...uncheckedTables, ...cut.keepsRows && { differ: true } },
    });
    const directory = await dead.cut(cut, readers);
    const gtids = formatLine(cut.gtids);
    const after = protocol.positions.subtract(before, position(gtids));
    post({ kind: "rewound", at: clock.now(), before, position: after });
    const what = plural(Number(count(cut.gtids)), "unacknowledged transaction");
    const resent = upstreamOf(known.durable) === null ? "" : "; the upstream sends them again";
    const warning = readers.length === 0 ? "" : `; ${readersWarning(readers)}`;
    this.#note = `rewound ${what}: see xenon mysql rewound${resent}`;
    const message = `Rewound ${what} (${gtids}), saved in ${directory}${resent}${warning}`;
    log.write("warning", message, {});
  }
}

/** The server's transactions and term markers that the later leader lacks. */
function lacking(
  protocol: Config,
  logged: Position,
  { base, cluster }: { readonly base: KnownLeader["base"]; readonly cluster: string },
): Readonly<Record<"extra" | "markers", GtidSet>> {
  const beyond = protocol.positions.subtract(logged, base.position);
  return {
    extra: parse(extraTransactions(protocol, logged, { base, cluster })),
    markers: parse(protocol.positions.ofOrigin(beyond, cluster)),
  };
}

function laterReduction(statuses: readonly NodeStatus[], term: number): Continued | null {
  const newest = reductionOf(statuses);
  if (newest === null || newest.term <= term) return null;
  const back = statuses.filter(({ mysql, mysqld }) =>
    mysql.state === "ALIVE" || mysqld.restarting || mysqld.starting
  );
  const discounted = back.filter((one) => !couldVote(one.id, one) && !one.mysqld.restarting)
    .map(({ id }) => id);
  return { ...newest, isBack: back.some(({ id }) => id === newest.leader), discounted };
}

/** An uncertain voter does not count, because its vote needs all others, including this node's. */
function couldVote(id: string, status: NodeStatus | null): boolean {
  if (status === null) return true;
  const uncertain = status.ineligible?.reasons.some(({ name }) =>
    name === "transactions_uncertain"
  );
  if (status.role === "IDLE" || uncertain) return false;
  return status.mysql.state === "ALIVE" || status.witness === id;
}
