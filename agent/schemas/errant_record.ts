/**
 * A node's persistent record of its errant transactions, and its transitions. `NodeMemory.errant`
 * is the set that the primary lacks; every GTID added there is classified and tracked. Pure.
 */
import * as v from "valibot";
import { errantClasses, scopes, wider } from "../../mysql/errant/classify.ts";
import type { ServerFacts } from "../../mysql/facts/facts.ts";
import { formatLine, intersect, ofSource, parse } from "../../mysql/gtid.ts";
import type { Position } from "../../raft/model/types.ts";
import { gtidPositions, position } from "./positions.ts";
import type { Errants } from "../../raft/model/server_view.ts";

const gtids = v.optional(v.string(), "");

/** One transaction, as operators see it. */
export const detailSchema = v.object({
  gtid: v.string(),
  kind: v.picklist(errantClasses),
  /** ISO time; null if unknown. */
  at: v.nullable(v.string()),
  tables: v.array(v.string()),
  statement: v.string(),
});

export const recordSchema = v.object({
  /** The server to which this record applies. */
  uuid: v.optional(v.string(), ""),
  /** The server's own GTIDs that are not errant; null while it may be the primary. */
  baseline: v.optional(v.nullable(v.string()), null),
  /** Formerly errant: the primary has these GTIDs as empty transactions, and no replica may fetch them from here. */
  accepted: gtids,
  /** The class of each GTID that has been looked up. */
  harmless: gtids,
  memory: gtids,
  data: gtids,
  unreadable: gtids,
  /** Committed here as empty transactions, in place of a leader's errant ones. */
  skipped: gtids,
  /** An operator verified the data after these, or forced it. */
  cleared: gtids,
  /** Data-changing GTIDs that were removed from gtid_executed by hand. Their changes are still there. */
  removed: gtids,
  /** What a verification has to compare. */
  tables: v.optional(v.array(v.string()), () => []),
  scope: v.optional(v.picklist(scopes), "tables"),
  /** The first `detailsMax` transactions, kept because the binary log expires. */
  details: v.optional(v.array(detailSchema), () => []),
});

export type ErrantRecord = Readonly<v.InferOutput<typeof recordSchema>>;

export const emptyRecord: ErrantRecord = v.parse(recordSchema, {});

/** The two fields of the state file. */
export interface Known {
  readonly errant: string;
  readonly errantRecord: ErrantRecord;
}

/** The state file is written with every vote, so it stays small. */
export const detailsMax = 50;
const tablesMax = 200;

export function plus(...sets: readonly string[]): Position {
  return sets.map(position).reduce(gtidPositions.union);
}

export function minus(whole: string, ...parts: readonly string[]): Position {
  return parts.map(position).reduce(gtidPositions.subtract, position(whole));
}

export function intersection(one: string, other: string): Position {
  return position(formatLine(intersect(parse(one), parse(other))));
}

/** The part of a set that one server UUID created. */
export function ownPart(set: string, uuid: string): Position {
  return position(formatLine(ofSource(parse(set), uuid.toLowerCase())));
}

/** GTIDs that are not classified yet. They count as data-changing until then. */
export function unclassified({ errant, errantRecord: record }: Known): Position {
  const { accepted, harmless, memory, data, unreadable } = record;
  return minus(plus(errant, accepted), harmless, memory, data, unreadable);
}

export function diverged({ errant, errantRecord: record }: Known): Position {
  const { accepted, harmless, memory, cleared, removed } = record;
  return plus(minus(plus(errant, accepted), harmless, memory, cleared), removed);
}

/** Without the GTIDs that may still turn out to be harmless. */
export function confirmedDiverged(known: Known): Position {
  return minus(diverged(known), unclassified(known));
}

export function emptied({ errantRecord: { memory, cleared } }: Known): Position {
  return minus(memory, cleared);
}

export type Detail = ErrantRecord["details"][number];

/** Its client takes the transaction for committed, although the primary has it only prepared. */
export function isXaCommit({ statement }: Pick<Detail, "statement">): boolean {
  return statement.startsWith("XA COMMIT ");
}

/** The XA commits on this server that the primary lacks. */
export function xaCommits({ errant, errantRecord: { details } }: Known): readonly Detail[] {
  return details.filter((detail) => isXaCommit(detail) && intersection(detail.gtid, errant) !== "");
}

/** The summary for the Raft core; undefined if there is nothing to report. */
export function errantsOf(known: Known, executed: string): Errants | undefined {
  const { errant, errantRecord: { accepted, removed } } = known;
  if (errant === "" && accepted === "" && removed === "") return undefined;
  return {
    set: intersection(errant, executed),
    // Only executed GTIDs, because a free number may still be assigned to a client's write.
    skip: intersection(plus(errant, accepted), executed),
    diverged: diverged(known),
    emptied: emptied(known) !== "",
  };
}

type Seen = Pick<ServerFacts, "serverUuid" | "executed" | "received" | "purged">;

/** GTIDs of the server's own UUID that it created as a replica and that are not recorded yet. */
export function newlyErrant(
  { errant, errantRecord: { baseline, uuid } }: Known,
  { executed, received }: Pick<Seen, "executed" | "received">,
): Position {
  return baseline === null
    ? position("")
    : minus(ownPart(executed, uuid), baseline, errant, received);
}

/**
 * replica: read-only and idle in the protocol. primary: the leader, or not a member. between:
 * anything else.
 */
export type Duty = "replica" | "primary" | "between";

/** Processes one poll. Returns the same object if nothing changed. */
export function polled(before: Known, facts: Seen, duty: Duty): Known {
  const known = before.errantRecord.uuid === facts.serverUuid ? before : replaced(before, facts);
  const { errant, errantRecord: record } = known;
  const withBaseline = (baseline: string | null, all = errant): Known =>
    baseline === record.baseline && all === errant
      ? known
      : { errant: all, errantRecord: { ...record, baseline } };
  if (duty === "primary") return withBaseline(null);
  const own = ownPart(facts.executed, facts.serverUuid);
  if (record.baseline === null) {
    return duty === "replica" ? withBaseline(minus(own, errant)) : known;
  }
  const found = newlyErrant(known, facts);
  const all = found === "" ? errant : plus(errant, found);
  // MySQL reuses a GTID number that is no longer in gtid_executed.
  return withBaseline(minus(own, all), all);
}

/** A rebuilt server has another UUID and no binary log of its past. After a rewind the log is still there. */
function replaced(known: Known, { serverUuid: uuid, executed, purged }: Seen): Known {
  const { errant, errantRecord: record } = known;
  if (record.uuid === "") return { errant, errantRecord: { ...record, uuid } };
  const logged = minus(executed, purged);
  const accepted = intersection(record.accepted, logged);
  const errantRecord = { ...record, uuid, baseline: null, accepted, removed: "" };
  return pruned({ errant: intersection(errant, logged), errantRecord });
}

/** These left gtid_executed, as by RESET BINARY LOGS AND GTIDS. That repairs no data. */
export function vanished(known: Known, gone: string): Known {
  const { errant, errantRecord: record } = known;
  const changed = minus(intersection(gone, plus(record.data, record.unreadable)), record.cleared);
  const accepted = minus(record.accepted, gone);
  const removed = plus(record.removed, changed);
  return pruned({ errant: minus(errant, gone), errantRecord: { ...record, accepted, removed } });
}

/** The primary has committed these GTIDs, so they count in comparisons again. */
export function settled(known: Known, committed: string, purged: string): Known {
  const { errant, errantRecord: record } = known;
  const done = intersection(errant, committed);
  if (done === "") return known;
  // A harmless transaction may be replicated from here, as long as the binary log has it.
  const accepted = plus(record.accepted, minus(done, minus(record.harmless, purged)));
  const baseline = record.baseline === null
    ? null
    : plus(record.baseline, ownPart(done, record.uuid));
  return pruned({ errant: minus(errant, done), errantRecord: { ...record, accepted, baseline } });
}

/** What a search of the binary log found. */
export type Findings = Pick<
  ErrantRecord,
  typeof errantClasses[number] | "tables" | "scope" | "details"
>;

export function classified({ errant, errantRecord: record }: Known, found: Findings): Known {
  const tables = [...new Set([...record.tables, ...found.tables])];
  const scope = wider(record.scope, found.scope);
  return pruned({
    errant,
    errantRecord: {
      ...record,
      ...Object.fromEntries(errantClasses.map((kind) => [kind, plus(record[kind], found[kind])])),
      tables: tables.slice(0, tablesMax),
      scope: tables.length > tablesMax ? wider(scope, "all") : scope,
      details: [...record.details, ...found.details],
    },
  });
}

/** An operator verified the data after these transactions, or forced it. */
export function cleared({ errant, errantRecord: record }: Known, set: string): Known {
  const change = { cleared: plus(record.cleared, set), removed: minus(record.removed, set) };
  return pruned({ errant, errantRecord: { ...record, ...change } });
}

/** These are about to be committed here as empty transactions. They are errant until a primary has them. */
export function skipping({ errant, errantRecord: record }: Known, set: string): Known {
  const change = { harmless: plus(record.harmless, set), skipped: plus(record.skipped, set) };
  return { errant: plus(errant, set), errantRecord: { ...record, ...change } };
}

/** Drops the details of resolved GTIDs. */
function pruned({ errant, errantRecord: record }: Known): Known {
  const tracked = plus(errant, record.accepted);
  const kept: ErrantRecord = {
    ...record,
    ...Object.fromEntries(
      [...errantClasses, "cleared" as const].map((
        kind,
      ) => [kind, intersection(record[kind], tracked)]),
    ),
    skipped: intersection(record.skipped, errant),
  };
  const known = { errant, errantRecord: kept };
  const unverified = plus(diverged(known), emptied(known));
  const shown = plus(errant, unverified);
  const details = kept.details.filter(({ gtid }) => intersection(gtid, shown) !== "").slice(
    0,
    detailsMax,
  );
  const verified = unverified === "" ? { tables: [], scope: "tables" as const } : {};
  return { errant, errantRecord: { ...kept, details, ...verified } };
}
