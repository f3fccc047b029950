/** The request, checkpoint and result of a verification, and the `verify.*` methods. */
import * as v from "valibot";
import { differenceKinds } from "../../mysql/verify/compare_table.ts";
import {
  lockKinds,
  snapshotRangesMax,
  tablesPerBatch,
} from "../../mysql/verify/compared_server.ts";

const text = v.string();
const count = v.pipe(v.number(), v.safeInteger(), v.minValue(0));
const between = (min: number, max: number) => v.pipe(count, v.minValue(min), v.maxValue(max));
const list = <T extends v.GenericSchema>(item: T) => v.pipe(v.array(item), v.readonly());

export const lagMsMax = 600_000;

const tableName = v.object({ schema: text, name: text });
const table = v.object({ ...tableName.entries, layout: text });
const range = v.object({ after: v.nullable(list(text)), through: v.nullable(list(text)) });
const definition = v.object({ layout: text, portable: text, full: text, series: text });
const position = v.object({ executed: text, owned: text });

const callEntries = { session: v.pipe(text, v.maxLength(200)) };

function operation<P extends v.ObjectEntries, R extends v.GenericSchema>(request: P, result: R) {
  return [v.object({ ...callEntries, ...request }), result] as const;
}

/** The parameters and the result of each operation of a `ComparedServer`. */
export const operations = {
  tables: operation(
    { after: v.nullable(tableName) },
    list(v.object({ ...tableName.entries, bytes: v.number(), rows: v.number() })),
  ),
  describe: operation(
    { table: tableName },
    v.nullable(v.object({
      engine: text,
      key: list(v.object({ name: text, type: text, collation: text, nullable: v.boolean() })),
      definition,
      columnNames: list(text),
      perServer: v.exactOptional(v.boolean()),
    })),
  ),
  digests: operation(
    { tables: v.pipe(v.array(tableName), v.maxLength(tablesPerBatch)) },
    list(v.nullable(v.object({ definition, rows: count, sum: text }))),
  ),
  position: operation({}, position),
  split: operation({ table, range, rows: between(1, 2 ** 48) }, v.nullable(list(range))),
  snapshot: operation({ after: text, waitMs: between(1, lagMsMax) }, v.nullable(position)),
  checksums: operation(
    { table, ranges: v.pipe(v.array(range), v.maxLength(snapshotRangesMax)) },
    v.nullable(list(v.object({ rows: count, sum: text }))),
  ),
  lock: operation({ table, range, kind: v.picklist(lockKinds) }, v.nullable(v.boolean())),
  unlock: operation({}, v.boolean()),
};

export const closeParams = v.object(callEntries);

export const requestSchema = v.object({
  /** `SCHEMA` or `SCHEMA.TABLE`; empty for all. */
  tables: v.optional(list(text), []),
  /** The replicas to compare with the primary; empty for all. */
  nodes: v.optional(list(text), []),
  /** Compares the members of a standby with its upstream. */
  upstream: v.exactOptional(v.boolean()),
  /** Null uses the configuration. */
  maxLagMs: v.optional(v.nullable(between(1, lagMsMax)), null),
  /** The number of an unfinished job on this node, whose tables and nodes then apply. */
  resume: v.optional(v.nullable(count), null),
  /** No operator has started it. */
  background: v.exactOptional(v.boolean()),
});

const differenceSchema = v.object({
  node: text,
  table: text,
  kind: v.picklist([...differenceKinds, "unreadable"]),
  ranges: list(v.object({ keyRange: text, primaryRows: count, replicaRows: count })),
  /** See `Chunk`. */
  inMemory: v.exactOptional(v.boolean()),
});

/** What a verification has found so far. The key ranges are row values. */
export const reportSchema = v.object({
  /** The time of the last checkpoint. */
  savedAt: count,
  startedAt: v.exactOptional(count),
  /** The `tables` of the request. */
  selection: list(text),
  primary: text,
  /** The reference is the upstream, instead of the primary. */
  upstream: v.exactOptional(v.boolean()),
  /** All members with data, as they were at the start. */
  members: list(v.object({
    id: text,
    serverUuid: text,
    /** `changedAt` of its suspicion; null if it was not suspect. */
    suspectSince: v.nullable(count),
    /** It has replicated with a setting that skips changes. */
    skipsChanges: v.exactOptional(v.boolean()),
    /** It had the warning `unlogged_writes`. */
    unlogged: v.exactOptional(v.boolean()),
    selected: v.boolean(),
    /** Why it is not compared, or null. */
    skipped: v.nullable(text),
    /** It was skipped during the run, so it may have been equal in the tables before that. */
    skippedLate: v.exactOptional(v.boolean()),
    differingTables: count,
    uncomparedTables: count,
  })),
  tables: count,
  rows: count,
  /** The number of `tables` of which only the definition was compared; absent if it is 0. */
  withoutRows: v.exactOptional(count),
  /** Limited in size, unlike the counts of the members. */
  differences: list(differenceSchema),
});

export const checkpointSchema = v.object({
  report: reportSchema,
  /** The last table that `report` includes. */
  finished: v.nullable(tableName),
  /** The table in progress. */
  current: v.nullable(v.object({
    table: tableName,
    cursor: v.nullable(v.object({ layout: text, after: list(text) })),
    rows: count,
    differences: list(v.object({
      replica: text,
      kind: differenceSchema.entries.kind,
      range: v.exactOptional(
        v.object({ ...range.entries, primaryRows: count, replicaRows: count }),
      ),
    })),
  })),
});

/** The last result, which every member stores. It has no table names or row values. */
export const summarySchema = v.object({
  result: v.picklist(["equal", "different", "incomplete"]),
  endedAt: count,
  /** Where the job ran, and its number there. */
  node: text,
  job: count,
  /** Only chosen tables or nodes were compared. */
  partial: v.boolean(),
  upstream: v.exactOptional(v.boolean()),
  tables: count,
  rows: count,
  withoutRows: reportSchema.entries.withoutRows,
  differing: list(text),
  uncompared: list(text),
});

/** The tables outside InnoDB are not yet compared after a start that may have been unclean. */
export const tableCheckSchema = v.object({
  /** They are known to differ, so the server is never promoted. */
  differ: v.exactOptional(v.boolean()),
  /** It has joined with its own data, which may be the only copy of some rows, and is not repaired. */
  joined: v.exactOptional(v.boolean()),
  /** The agent cannot connect to another server, so only a verification can compare them. */
  byVerification: v.exactOptional(v.boolean()),
  /** The repair has set replica_exec_mode, and the binary logs lack the changes that were skipped. */
  skipped: v.exactOptional(v.boolean()),
});

export type TableCheck = Readonly<v.InferOutput<typeof tableCheckSchema>>;

/** Why a server's data may differ from that of the others, although its GTID set does not. */
export const suspicionSchema = v.object({
  /** A rebuilt server has a new UUID. */
  serverUuid: text,
  /** Only a verification that started after the last change can clear it. */
  changedAt: count,
  /** The settings that skip changes with which it has replicated. */
  settings: list(text),
  /** It still replicates with one of them. */
  skipping: v.boolean(),
  differs: v.boolean(),
  /** The suspect member from which it was rebuilt. */
  donor: v.exactOptional(text),
  /** The file in which a page checksum was wrong. */
  damaged: v.exactOptional(text),
  /** With `differs`: it has rows that no other member has. */
  extraRows: v.exactOptional(v.boolean()),
  /** The beginning of the GTID set that an operator skipped last. */
  skipped: v.exactOptional(text),
  /** It has only the rows that are in the binary logs, and is never promoted. */
  startedEmpty: v.exactOptional(v.boolean()),
  tables: v.exactOptional(tableCheckSchema),
});

/** Whether it is not even the last choice as the primary. */
export function lacksRows(suspicion: Pick<Suspicion, "startedEmpty" | "tables"> | null): boolean {
  return suspicion?.startedEmpty === true || suspicion?.tables?.differ === true;
}

/** How far a replica's binary log has been searched for skipped transactions. */
export const skipSearchSchema = v.object({
  serverUuid: text,
  file: text,
  position: count,
  /** Identifies the start of the applier that was running then; empty if it was stopped. */
  applier: text,
});

/** Changes that are in no binary log, and that some members lack; see `Unlogged` in raft/. */
export const unloggedCopySchema = v.object({
  firstAt: count,
  /** Only a verification that started later can clear it. */
  changedAt: count,
  /** Some of the tables. */
  tables: list(text),
  /** The schemas of all the tables, if they are known and few. */
  schemas: v.exactOptional(list(text)),
});

/** The same in the state file of a server that has them. 0.9.0 stores no `firstAt`. */
export const unloggedSchema = v.object({
  ...unloggedCopySchema.entries,
  serverUuid: text,
  firstAt: v.exactOptional(count),
});

/** A session has set sql_log_bin, and the tables have not been compared yet. */
export const unloggedHintSchema = v.object({ fromDump: v.boolean(), tables: list(tableName) });

/** The result of a check of a member's page checksums. */
export const checkedParams = v.object({ damaged: v.nullable(text) });

export const recordParams = v.object({
  serverUuid: text,
  suspectSince: v.nullable(count),
  verdict: v.picklist(["verified", "differs", "unknown"]),
  /** Null while the job is running. */
  summary: v.nullable(summarySchema),
  /** Some tables in which only this member, the primary, has certain rows. */
  onlyCopies: v.exactOptional(list(text)),
  /** This replica has rows that no other member has. */
  extraRows: v.exactOptional(v.boolean()),
  /** The start of a complete run that found no difference on any member. */
  equalSince: v.exactOptional(count),
  /** This member need not ask for another run. */
  settled: v.exactOptional(v.boolean()),
  /** This replica has these unlogged writes of the primary. */
  unlogged: v.exactOptional(unloggedCopySchema),
});

export const requestResult = v.object({ started: v.boolean() });

export const upstreamResultParams = v.object({
  ...summarySchema.entries,
  /** Absent if the job continues an old checkpoint. */
  startedAt: v.exactOptional(count),
});

export const reportParams = v.object({ job: count });

export type VerifyRequest = v.InferOutput<typeof requestSchema>;
export type VerifyReport = v.InferOutput<typeof reportSchema>;
export type Checkpoint = v.InferOutput<typeof checkpointSchema>;
export type VerifySummary = v.InferOutput<typeof summarySchema>;
export type Suspicion = v.InferOutput<typeof suspicionSchema>;
export type SkipSearch = v.InferOutput<typeof skipSearchSchema>;
export type UnloggedCopy = v.InferOutput<typeof unloggedCopySchema>;
export type MemberResult = v.InferOutput<typeof recordParams>;
