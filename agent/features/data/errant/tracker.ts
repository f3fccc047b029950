/**
 * Keeps the persistent record of errant transactions up to date, and reports it to the Raft core
 * and the status.
 */
import {
  applierHasFailed,
  type LogPosition,
  type ServerFacts,
} from "../../../../mysql/facts/facts.ts";
import { messageOf, plural, truncate } from "../../../../lib/text.ts";
import { memberOf } from "../../../../raft/model/quorum.ts";
import * as record from "../../../schemas/errant_record.ts";
import type { Context } from "../../context.ts";
import type { Finding } from "../../../diagnosis/registry/finding.ts";
import {
  confirmedDiverged,
  emptied,
  intersection,
  type Known,
} from "../../../schemas/errant_record.ts";
import type { ServerView } from "../../../../raft/model/server_view.ts";
import { commands } from "../../../diagnosis/registry/commands.ts";

export type TrackerOptions = Pick<
  Context,
  "reportFindings" | "protocol" | "log" | "store" | "state" | "pollNow"
>;

/** The errant transactions of one node. */
export class ErrantTracker {
  /** The last successful poll. */
  facts: ServerFacts | null = null;
  /** Where the binary log ended shortly before the first unclassified transaction; null if that is not known. */
  hint: LogPosition | null = null;
  readonly #options: TrackerOptions;
  #earlierEnd: LogPosition | null = null;
  /** What was tracked at the previous poll. GTIDs added since may be newer than the facts of this one. */
  #tracked: string | null = null;

  constructor(options: TrackerOptions) {
    this.#options = options;
  }

  get known(): record.Known {
    const { errant, errantRecord } = this.#options.store.current.memory;
    return { errant, errantRecord };
  }

  /**
   * Processes a poll and returns the errant set. `following`: a follower with no operation in
   * progress.
   */
  observe(facts: ServerFacts, following: boolean): string {
    const { protocol, state, log } = this.#options;
    const before = this.known;
    const { role, durable } = state();
    const leads = role === "leader" || memberOf(durable.membership, protocol.id) === undefined;
    const followerDuty = following && facts.superReadOnly ? "replica" : "between";
    const duty = leads ? "primary" : followerDuty;
    const known = this.#withoutVanished(record.polled(before, facts, duty), facts);
    const found = known.errant === before.errant ? "" : record.minus(known.errant, before.errant);
    if (found !== "") this.hint ??= this.#earlierEnd;
    this.#earlierEnd = this.facts?.serverUuid === facts.serverUuid ? this.facts.binlogEnd : null;
    this.facts = facts;
    if (known !== before) {
      this.#options.store.remember(known).catch((error) => {
        log.write("error", `Cannot store the errant transactions: ${messageOf(error)}`, {});
      });
    }
    const conflict = facts.replication !== null && applierHasFailed(facts.replication);
    this.#options.reportFindings("errant", errantWarnings({ id: protocol.id, conflict }, known));
    if (found !== "") {
      log.write("warning", `Found errant transactions on this replica: ${found}`, {});
    }
    return known.errant;
  }

  /** The fields added to each view for the Raft core. */
  view(): Pick<ServerView, "errant" | "errants"> {
    const errants = record.errantsOf(this.known, this.facts?.executed ?? "");
    return errants === undefined ? { errant: false } : { errant: true, errants };
  }

  /** Resolves when the record is on disk. */
  async change(how: (known: record.Known) => record.Known): Promise<void> {
    const before = this.known;
    const known = how(before);
    if (known === before) return;
    await this.#options.store.remember(known);
    this.#options.pollNow();
  }

  /** A vote must not count an errant transaction that no poll has seen yet. */
  demandSeen(position: string): void {
    const found = record.newlyErrant(this.known, {
      executed: position,
      received: this.facts?.received ?? "",
    });
    if (found === "") return;
    this.#options.pollNow();
    throw new Error(`the errant transactions ${found} have only just appeared`);
  }

  /** Must be on disk before the first commit as primary, or client writes would be errant after a restart. */
  promoting(): Promise<void> {
    return this.change((known) =>
      known.errantRecord.baseline === null
        ? known
        : { ...known, errantRecord: { ...known.errantRecord, baseline: null } }
    );
  }

  /** Every replica that acknowledged the term marker already has the errant GTIDs as empty transactions. */
  async promoted(staysReadOnly: boolean): Promise<void> {
    const { executed = "", purged = "" } = this.facts ?? {};
    await this.change((known) => record.settled(known, executed, purged));
    const emptied = record.emptied(this.known);
    if (staysReadOnly || emptied === "") return;
    const tables = this.known.errantRecord.tables.join(", ");
    const message = `A restart emptied the MEMORY tables ${tables} on this new primary, and the ` +
      "replicas still have the old rows: run TRUNCATE TABLE on the primary to make them equal";
    this.#options.log.write("warning", message, {});
    await this.change((known) => record.cleared(known, emptied));
  }

  #withoutVanished(known: record.Known, { executed }: ServerFacts): record.Known {
    const { accepted, skipped } = known.errantRecord;
    const tracked = record.minus(record.plus(known.errant, accepted), skipped);
    const expected = record.intersection(tracked, this.#tracked ?? tracked);
    this.#tracked = tracked;
    const gone = expected === "" ? "" : record.minus(expected, executed);
    return gone === "" ? known : record.vanished(known, gone);
  }
}

// The health warnings about errant transactions.

const charactersMax = 120;

interface Replica {
  readonly id: string;
  /** Its applier stopped with an error. */
  readonly conflict: boolean;
}

/** Nothing for transactions that are harmless, or not classified yet. */
function errantWarnings(replica: Replica, known: Known): readonly Finding[] {
  const commits = record.xaCommits(known);
  if (commits.length > 0) return [xaWarning(replica, commits), ...otherWarnings(replica, known)];
  return otherWarnings(replica, known);
}

/** With the same GTID on the primary, this replica skips the commit, and its applier continues. */
function xaWarning({ id }: Replica, commits: readonly record.Detail[]): Finding {
  const [{ gtid = "", statement = "" } = {}] = commits;
  const message = `${plural(commits.length, "XA transaction was", "XA transactions were")} ` +
    "committed ONLY ON THIS SERVER, which is not the primary";
  const fix = `on the primary, run "SET gtid_next = '${gtid}'; ${statement}", and then ` +
    `"xenon errant accept ${id}". If the transaction has already ended there, copy any missing ` +
    'rows to the primary, and run "xenon mysql rebuildme --force" here';
  return { name: "only_copy", message, fix };
}

function otherWarnings(replica: Replica, known: Known): readonly Finding[] {
  const changed = confirmedDiverged(known);
  if (changed !== "") {
    const what = intersection(changed, known.errant) === ""
      ? "are empty transactions on the other members, which repairs no data"
      : "may have changed its data";
    const message = `this server has diverged: the errant transactions ${cut(changed)} ${what}. ` +
      remedies(replica);
    return [{ name: "diverged", message, command: commands.rebuildErrant(replica.id) }];
  }
  if (emptied(known) === "") return [];
  const tables = cut(known.errantRecord.tables.join(", "));
  const message = `a restart emptied MEMORY tables on this server (${tables}), so it is no ` +
    `switchover target: empty them on the primary, then run "xenon errant accept ${replica.id}"`;
  return [{ name: "memory_table_emptied", message }];
}

function remedies({ id, conflict }: Replica): string {
  const [show, rebuild, accept] = ["show", "rebuild", "accept"].map((verb) =>
    `xenon errant ${verb} ${id}`
  );
  return conflict
    ? `While there is a primary, discard the changes with "${rebuild}". Without one, this server ` +
      `may hold the last writes: undo what "${show}" lists, then start its applier`
    : `See "${show}". While there is a primary, discard the changes with "${rebuild}", or compare ` +
      `checksums with "${accept}". If no node can become primary, "${accept} --force" makes this one eligible`;
}

function cut(text: string): string {
  const line = text.replace(/\p{Cc}/gu, "?");
  return truncate(line, charactersMax);
}
