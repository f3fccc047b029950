/**
 * Reconciles errant transactions about once a second: classifies new ones, has the primary commit
 * the harmless ones as empty transactions, and tracks which GTIDs the primary has.
 */
import type { ErrantServer } from "../../../../mysql/errant/errant_server.ts";
import type { ServerFacts } from "../../../../mysql/facts/facts.ts";
import { parse } from "../../../../mysql/gtid.ts";
import { messageOf } from "../../../../lib/text.ts";
import { extraTransactions } from "../../../../raft/roles/heartbeat.ts";
import type { Reason } from "../../../../raft/model/reason.ts";
import type { Follower, KnownLeader } from "../../../../raft/model/state.ts";
import type { Position } from "../../../../raft/model/types.ts";
import type { RpcMethods } from "../../../schemas/rpc.ts";
import { batchOf, ErrantCalls } from "./calls.ts";
import { lookUp } from "./lookup.ts";
import { ErrantTracker, type TrackerOptions } from "./tracker.ts";
import { atMost } from "../../../../lib/clock.ts";
import type { Context } from "../../context.ts";
import * as record from "../../../schemas/errant_record.ts";
import { callOrThrow } from "../../peer_calls.ts";

export interface ErrantReconcilerOptions
  extends TrackerOptions, Pick<Context, "config" | "clock" | "peers"> {
  readonly administration: { readonly errant: ErrantServer };
  readonly beforeSkip?: (gtids: string) => Promise<void>;
}

/** The minimum time between two rounds. */
const roundMs = 900;
const refreshMs = 2_000;
const callMs = 10_000;

/** Driven by the polls of the server. */
export class ErrantReconciler {
  readonly tracker: ErrantTracker;
  readonly #options: ErrantReconcilerOptions;
  #roundAt = -Infinity;
  #running: Promise<void> | null = null;
  #nextPoll = Promise.withResolvers<void>();
  #failure = "";
  /** The last known GTID set of this term's primary. */
  #primary = { term: 0, executed: "" };
  /** The last classified set that prevented this node from following. */
  #examined = "";

  constructor(options: ErrantReconcilerOptions) {
    this.#options = options;
    this.tracker = new ErrantTracker(options);
  }

  /**
   * Processes a poll and returns the errant set. `following`: a follower with no operation in
   * progress.
   */
  observe(facts: ServerFacts, following: boolean): string {
    const before = this.tracker.known.errant;
    const errant = this.tracker.observe(facts, following);
    const now = this.#options.clock.now();
    if (errant !== before || now - this.#roundAt >= roundMs) {
      this.#roundAt = now;
      void this.#round();
    }
    this.#nextPoll.resolve();
    this.#nextPoll = Promise.withResolvers();
    return errant;
  }

  /** Why this node must not take over. It polls first, because other replicas connect to it before it leads. */
  async beforeSwitchover(): Promise<Reason | null> {
    const { id: node } = this.#options.protocol;
    await this.#refresh();
    const transactions = record.diverged(this.tracker.known);
    if (transactions !== "") return { name: "diverged", node, transactions };
    return record.emptied(this.tracker.known) === "" ? null : { name: "successor_emptied", node };
  }

  methods(): RpcMethods {
    const { tracker } = this;
    return new ErrantCalls({ ...this.#options, tracker, refresh: () => this.#refresh() }).methods();
  }

  /**
   * Commits a leader's errant transactions here as empty ones, so that the receiver never asks for them. True when
   * these facts show them all; until then the server must not connect.
   */
  async skip(skip: Position, { executed, received }: ServerFacts): Promise<boolean> {
    const missing = record.minus(skip, executed);
    if (missing === "") return true;
    const { administration, log, pollNow } = this.#options;
    const batch = batchOf(missing);
    await this.tracker.change((known) => record.skipping(known, record.minus(batch, received)));
    await this.#options.beforeSkip?.(batch);
    await administration.errant.commitEmpty(parse(batch));
    log.write("info", `Skipped the leader's errant transactions ${batch} with empty ones`, {});
    pollNow();
    return false;
  }

  /** Updates the record, if the server responds in time. */
  #refresh(): Promise<void> {
    const { clock, protocol, pollNow } = this.#options;
    const work = async () => {
      // The first poll may have begun before this call.
      for (let polls = 0; polls < 2; polls++) {
        const next = this.#nextPoll.promise;
        pollNow();
        await next;
      }
      await this.#running;
      await this.#round();
    };
    return protocol.witness ? Promise.resolve() : atMost(refreshMs, clock, work());
  }

  #round(): Promise<void> {
    return this.#running ??= this.#check().finally(() => this.#running = null);
  }

  async #check(): Promise<void> {
    const { facts } = this.tracker;
    const { state, log } = this.#options;
    if (facts === null) return;
    try {
      await this.#classify(facts);
      const now = state();
      if (now.role === "follower" && now.leader !== null) await this.#follows(now, now.leader);
      this.#failure = "";
    } catch (error) {
      const failure = `Cannot check errant transactions: ${messageOf(error)}`;
      if (failure !== this.#failure) log.write("warning", failure, {});
      this.#failure = failure;
    }
  }

  async #classify({ purged }: ServerFacts): Promise<void> {
    const { tracker } = this;
    const gtids = record.unclassified(tracker.known);
    if (gtids === "") return;
    const { hint } = tracker;
    tracker.hint = null;
    const found = await lookUp(this.#options.administration.errant, { gtids, purged, hint });
    await tracker.change((known) => record.classified(known, found));
  }

  async #follows(state: Follower, leader: KnownLeader): Promise<void> {
    const { tracker } = this;
    const { facts } = tracker;
    if (facts === null || !(leader.writable || leader.interim)) return;
    if (state.invalid?.kind === "extra") return await this.#examine(state.invalid.set, facts);
    await tracker.change((known) => record.settled(known, leader.base.position, facts.purged));
    const suspect = this.#suspect(state, leader, facts);
    if (suspect === "" && tracker.known.errant === "") return;
    // The replica was read first, so whatever it got from this primary is in the answer.
    const { executed, owned } = await this.#askPrimary(leader, this.#reconcilable(facts));
    const now = this.#options.state();
    if (now.durable.term !== leader.term) return;
    this.#primary = { term: leader.term, executed };
    await tracker.change((known) => record.settled(known, executed, facts.purged));
    const found = record.minus(suspect, executed, owned);
    if (found === "") return;
    this.#options.log.write("warning", `Found errant transactions on this replica: ${found}`, {});
    await tracker.change((known) => ({ ...known, errant: record.plus(known.errant, found) }));
    await this.#classify(facts);
  }

  /** GTIDs of other servers that did not come from the primary, as after replaying a binary log on this replica. */
  #suspect({ durable }: Follower, { base, term }: KnownLeader, facts: ServerFacts): string {
    if (durable.lastLeader?.term !== term || durable.membership === null) return "";
    const confirmed = this.#primary.term === term ? this.#primary.executed : "";
    const rest = record.minus(facts.executed, this.tracker.known.errant, facts.received, confirmed);
    return extraTransactions(this.#options.protocol, rest, {
      base,
      cluster: durable.membership.cluster,
    });
  }

  /**
   * Only transactions that originated here and were read completely, and the empty transactions of
   * `skip`.
   */
  #reconcilable({ serverUuid, executed }: ServerFacts): string {
    if (!this.#options.config.raft.reconcileErrant) return "";
    const { errant, errantRecord: { harmless, memory, skipped } } = this.tracker.known;
    const own = record.ownPart(record.plus(harmless, memory), serverUuid);
    return record.intersection(record.plus(own, skipped), record.intersection(errant, executed));
  }

  #askPrimary({ id }: KnownLeader, gtids: string) {
    const { peers, protocol } = this.#options;
    const params = { gtids, node: protocol.id, automatic: true };
    const call = { method: "errant.commit", params, deadlineMs: callMs } as const;
    return callOrThrow(peers, id, { ...call, errorPrefix: `${id}: ` });
  }

  /** A former primary may log a FLUSH or an emptied MEMORY table before its first poll. That needs no rebuild. */
  async #examine(extra: Position, facts: ServerFacts): Promise<void> {
    const { serverUuid, purged } = facts;
    if (extra === this.#examined || record.ownPart(extra, serverUuid) !== extra) return;
    const { errant: server } = this.#options.administration;
    const found = await lookUp(server, { gtids: extra, purged, hint: null });
    this.#examined = extra;
    const isHarmless = found.data === "" && found.unreadable === "";
    const errant = isHarmless ? extra : xaCommitsSinceStart(found, facts);
    if (errant === "") return;
    const details = found.details.filter(({ gtid }) => record.intersection(gtid, errant) !== "");
    await this.tracker.change((known) =>
      record.classified({ ...known, errant: record.plus(known.errant, errant) }, {
        ...found,
        details,
      })
    );
  }
}

/**
 * No automatic rebuild may discard these, because their clients saw them succeed. One from before a crash
 * was still waiting for its acknowledgement, and its client repeats it on the new primary.
 */
function xaCommitsSinceStart(
  { details }: record.Findings,
  { startedAt = 0 }: ServerFacts,
): Position {
  const commits = details.filter(record.isXaCommit)
    .filter(({ at }) => at === null || Date.parse(at) >= 1_000 * startedAt);
  return record.plus("", ...commits.map(({ gtid }) => gtid));
}
