/**
 * What a former leader wrote and nobody acknowledged is taken back before its server starts again: until
 * that start those commits are only prepared, and cut off the binary log they are rolled back. So the
 * node follows at once, without a new copy.
 *
 * The start waits for that until a later leader is known. Its election met everything that any client was
 * told of, so whatever it lacks was promised to nobody.
 */
import { type Cut, cutOf, type LogEnd } from "../../mysql/binary_log/tail.ts";
import { count, formatLine, type GtidSet, isEmpty, parse } from "../../mysql/gtid.ts";
import { plural } from "../../lib/plural.ts";
import { messageOf } from "../../lib/message_of.ts";
import { usualStartMsMax } from "../../mysql/server/restart.ts";
import { acknowledgedPart } from "../../raft/committed.ts";
import type { Event } from "../../raft/event.ts";
import { extraTransactions } from "../../raft/heartbeat.ts";
import { otherVoters, quorum } from "../../raft/quorum.ts";
import type { KnownLeader, State } from "../../raft/state.ts";
import type { Config, Position } from "../../raft/types.ts";
import type { Clock, Log, Peers } from "../ports.ts";
import { position } from "../positions.ts";
import { readerName } from "../status/readers.ts";
import type { NodeMemory } from "../state/store.ts";
import { readersWarning } from "./records.ts";
import type { NodeStatus } from "../status/wire_status.ts";
import { callPeer } from "../rpc/call_peer.ts";

/** The end of the server's binary log, while no server runs. */
export interface OfflineBinlog {
  /** Everything that its log holds. */
  readonly held: GtidSet;
  /** How it ends: with at least so many transactions, if it has them. */
  end(transactions: number): Promise<LogEnd>;
  /** Keeps what is cut off, cuts it off, and gives the server another UUID; names the folder. */
  cut(cut: Extract<Cut, { readonly kind: "cut" }>, readers?: readonly string[]): Promise<string>;
}

export interface RewindOptions {
  /** Is anything taken back? What an operator decides anew counts from the next start on. */
  readonly rewinds: () => boolean;
  readonly config: Config;
  readonly clock: Pick<Clock, "now">;
  readonly log: Log;
  readonly state: () => State;
  readonly peers: Peers;
  /** GTIDs that are known to be errant: the protocol leaves them out. */
  readonly errant: () => string;
  /** Has the readers outside the cluster, which may have received what is rewound. */
  readonly store: { readonly current: { readonly memory: Pick<NodeMemory, "readers"> } };
  /** False while an operator lets the leader go on without semi-sync. */
  readonly checksSemiSync: () => boolean;
  /** Rejects with a reason where the log cannot be read, or clients may have been told what is in it. */
  readonly open: () => Promise<OfflineBinlog>;
  readonly post: (event: Event) => void;
}

/** Others that could elect a leader by themselves have done so by then, or need what is here. */
const electionsMax = 3;
/** An agent that is there answers within this time. */
const answerMs = 300;
/** In a minority, a server serves nobody but readers of old data, who wait no longer than this. */
const aloneMsMax = 600_000;

const waiting = "it led, and starts when another leader is known: what nobody acknowledged is " +
  'taken back before ("xenon mysql start" starts it at once, and takes nothing back)';

const unchecked =
  "semi-sync is not checked here, as an operator switched that off, so that clients may have " +
  'been told "committed"';

type MayStart = "start" | "wait" | "rewind";

/** What the other voters say of themselves. */
interface Others {
  /** Whose agents answer. */
  readonly heard: readonly string[];
  /** Who of them could vote now: a dead server cannot. */
  readonly able?: readonly string[];
  /** Who of them can when the start of its server is over. */
  readonly restarting?: readonly string[];
  /** Does one of them know a later leader? It will be heard here as well. */
  readonly led?: boolean;
}

interface Waited {
  readonly deadMs: number;
  /** What `laterLeader` has made of all states until now. */
  readonly later?: KnownLeader | null;
  /** For how long enough of the others have been able to vote. */
  readonly ableMs?: number;
}

/**
 * The newest leader that was heard after this node's own term, given the one `before` this state. While the
 * server is dead one that is gone again still counts: it was elected, so what it lacked was promised to nobody.
 */
export function laterLeader(
  config: Config,
  state: State,
  before: KnownLeader | null,
): KnownLeader | null {
  const { lastLeader } = state.durable;
  if (lastLeader?.id !== config.id) return null;
  const present = state.role === "follower" ? state.leader : null;
  const newest = present ?? (state.server.health === "dead" ? before : null);
  return newest !== null && newest.term > lastLeader.term ? newest : null;
}

/** Whether the dead server may start now. Pure. */
export function mayStart(config: Config, state: State, seen: Others & Waited): MayStart {
  const { deadMs, ableMs = deadMs, heard, able = heard, restarting = [], led = false } = seen;
  const { lastLeader, membership, term } = state.durable;
  if (membership === null || lastLeader?.id !== config.id) return "start";
  // A lost majority was given up since: what the later leader lacks may have been promised to clients.
  if (lastLeader.term < (membership.override?.term ?? 0)) return "start";
  const { k, q } = quorum(membership);
  // Without acknowledgements nothing waits for any.
  if (k === 0) return "start";
  // Also before it has opened: beside a witness it needs this server for that.
  if (laterLeader(config, state, seen.later ?? null) !== null) return "rewind";
  const others = otherVoters(membership, config.id);
  const near = others.filter((id) => heard.includes(id)).length;
  // A minority elects nobody with this server either. Who began a later term has heard a majority.
  const needed = !led && near > 0 && (near + 1 >= q || term > lastLeader.term);
  if (!needed) return deadMs < aloneMsMax ? "wait" : "start";
  // Nobody else is elected meanwhile: this node is to lead again.
  if (state.paused) return "start";
  const votes = others.filter((id) => able.includes(id)).length;
  if (votes >= q) return ableMs < electionsMax * config.electionMs ? "wait" : "start";
  // They would elect somebody while this server starts, and its start commits what they lack.
  const soon = others.filter((id) => restarting.includes(id)).length;
  return votes + soon >= q && deadMs < usualStartMsMax ? "wait" : "start";
}

/** Asked before each start of the server. One for each agent. */
export class Rewind {
  readonly #options: RewindOptions;
  #deadSince: number | null = null;
  /** When too few of the others were last seen able to vote. */
  #tooFewAt = -Infinity;
  /** When each voter was last seen able to vote, or restarting its server. */
  readonly #expectedAt = new Map<string, number>();
  #later: KnownLeader | null = null;
  #busy = false;
  #note: string | null = null;
  #refused: string | null = null;

  constructor(options: RewindOptions) {
    this.#options = options;
  }

  /** Is told of every state: a leader may come and go between two questions. */
  changed(state: State): void {
    this.#later = laterLeader(this.#options.config, state, this.#later);
    // Somebody else may have started it.
    if (state.server.health === "alive") this.#deadSince = null;
  }

  /** Why the server does not start yet; null when it may. Whoever asks for a start waits for nobody. */
  async hindrance(wished: boolean): Promise<string | null> {
    const { config, clock, state, log, rewinds } = this.#options;
    if (!rewinds()) return null;
    const now = clock.now();
    this.#deadSince ??= now;
    const deadMs = now - this.#deadSince;
    let known = state();
    let verdict = mayStart(config, known, { deadMs, heard: [], later: this.#later });
    if (verdict === "wait" && !wished) {
      const others = this.#withRecent(await this.#answering());
      known = state();
      const { membership } = known.durable;
      if (membership !== null && others.able.length < quorum(membership).q) this.#tooFewAt = now;
      const ableMs = Math.min(deadMs, now - this.#tooFewAt);
      verdict = mayStart(config, known, { deadMs, ableMs, later: this.#later, ...others });
      if (verdict === "wait") return waiting;
    }
    this.#deadSince = null;
    this.#expectedAt.clear();
    this.#refused = null;
    if (verdict !== "rewind") return null;
    this.#busy = true;
    try {
      await this.#rewind(known);
    } catch (error) {
      this.#refused = messageOf(error);
      log.write("warning", `Nothing is taken back before the start: ${this.#refused}`, {});
    }
    this.#busy = false;
    return null;
  }

  /** Is it reading or cutting the log? Then the start follows. */
  get busy(): boolean {
    return this.#busy;
  }

  /** What an operator should know of it, as a part of the node's sentence; null while nothing happened. */
  get note(): string | null {
    if (!this.#options.rewinds()) return null;
    const state = this.#options.state();
    if (state.role !== "follower" || state.invalid?.kind !== "extra") return this.#note;
    return this.#refused === null
      ? "its server has committed them, and nothing undoes that"
      : `they could not be taken back: ${this.#refused}`;
  }

  /**
   * Starting the server cannot be undone, so one late answer, or one from between two phases of a restart,
   * must not end the wait. Such a voter counts as restarting for one more election timeout.
   */
  #withRecent(others: Required<Others>): Required<Others> {
    const { clock, config } = this.#options;
    const now = clock.now();
    for (const id of [...others.able, ...others.restarting]) this.#expectedAt.set(id, now);
    const recent = [...this.#expectedAt].flatMap(([id, at]) =>
      now - at < config.electionMs && !others.able.includes(id) ? id : []
    );
    return { ...others, restarting: recent };
  }

  /** Nobody sends anything to a node whose cluster has no leader, so the others are asked. */
  async #answering(): Promise<Required<Others>> {
    const { config, peers, state } = this.#options;

    const { membership, lastLeader } = state().durable;
    const others = otherVoters(membership, config.id);
    const answers = await Promise.all(others.map(async (id) => {
      const answer = await callPeer(peers, id, {
        method: "node.status",
        params: {},
        deadlineMs: answerMs,
      });
      if ("ok" in answer) return [{ id, status: answer.ok as NodeStatus | null }];
      // An agent whose status cannot be read may still vote.
      return answer.failed.kind === "decode" ? [{ id, status: null }] : [];
    }));
    const heard = answers.flat();
    return {
      heard: heard.map(({ id }) => id),
      able: heard.flatMap(({ id, status }) => couldVote(id, status) ? id : []),
      restarting: heard.flatMap(({ id, status }) =>
        status?.mysqld.restarting && !couldVote(id, status) ? id : []
      ),
      led: heard.some(({ status }) =>
        status !== null && status.leader !== "" && status.term > (lastLeader?.term ?? 0)
      ),
    };
  }

  async #rewind(known: State): Promise<void> {
    const { clock, config, log, open, errant, checksSemiSync, post } = this.#options;
    const leader = laterLeader(config, known, this.#later);
    const { membership } = known.durable;
    if (leader === null || membership === null) throw new Error("no later leader is known");
    const dead = await open();
    const all = position(formatLine(dead.held));
    const before = config.positions.subtract(all, position(errant()));
    const { extra, markers } = lacking(config, before, {
      base: leader.base,
      cluster: membership.cluster,
    });
    if (isEmpty(extra)) return;
    const acknowledged = acknowledgedPart(config, known.durable, position(formatLine(extra)));
    if (acknowledged !== "") throw new Error(`clients saw ${acknowledged} committed`);
    if (!checksSemiSync()) throw new Error(unchecked);
    const end = await dead.end(Number(count(extra) + count(markers)));
    const cut = cutOf(end, extra, markers);
    if (cut.kind === "nothing") return;
    if (cut.kind === "refused") throw new Error(cut.because);
    const readers = (this.#options.store.current.memory.readers ?? []).map(readerName);
    const folder = await dead.cut(cut, readers);
    const gtids = formatLine(cut.gtids);
    const held = config.positions.subtract(before, position(gtids));
    post({ kind: "tookBack", at: clock.now(), before, held });
    const what = plural(Number(count(cut.gtids)), "transaction");
    const warning = readers.length === 0 ? "" : `; ${readersWarning(readers)}`;
    this.#note = `took back ${what} that nobody acknowledged: see xenon mysql takenback${warning}`;
    const sentence =
      `Took back ${what} that nobody acknowledged, ${gtids}: they are kept in ${folder}${warning}`;
    log.write("warning", sentence, {});
  }
}

/** What a server holds and the later leader has given up, and the markers that it lacks. */
function lacking(
  config: Config,
  held: Position,
  { base, cluster }: { readonly base: KnownLeader["base"]; readonly cluster: string },
): Readonly<Record<"extra" | "markers", GtidSet>> {
  const beyond = config.positions.subtract(held, base.position);
  return {
    extra: parse(extraTransactions(config, held, { base, cluster })),
    markers: parse(config.positions.ofOrigin(beyond, cluster)),
  };
}

/** The vote of an uncertain one counts only together with all others, that of this node too. */
function couldVote(id: string, status: NodeStatus | null): boolean {
  if (status === null) return true;
  const uncertain = status.unfit?.reasons.some(({ name }) => name === "transactions_uncertain");
  if (status.role === "IDLE" || uncertain) return false;
  return status.mysql.state === "ALIVE" || status.witness === id;
}
