/** What agents report about the backup repository. Times are milliseconds since 1970. */
import * as v from "valibot";

const time = v.pipe(v.number(), v.finite());
const list = <Item extends v.GenericSchema>(item: Item) => v.pipe(v.array(item), v.readonly());

export const jobKindSchema = v.picklist(["backup", "drill"]);
export type RepositoryJobKind = v.InferOutput<typeof jobKindSchema>;

/** The content of the repository, as the leader last read it. */
export const overviewSchema = v.object({
  id: v.string(),
  /** Of the repository. Format 3 has differential backups. */
  format: v.optional(v.number()),
  history: v.object({ number: v.number(), reason: v.string(), createdAt: time }),
  ranges: list(
    v.object({
      history: v.number(),
      from: time,
      to: time,
      series: v.optional(v.string()),
      keys: v.optional(list(v.string())),
    }),
  ),
  /** Oldest first. */
  backups: list(v.object({
    name: v.string(),
    history: v.number(),
    takenAt: time,
    kind: v.picklist(["full", "differential"]),
    /** The full backup that a differential one needs. */
    base: v.optional(v.string()),
    /** Why it is not a differential backup. */
    fullReason: v.optional(v.string()),
    /** It remains only as a monthly backup, without the binary logs after it. */
    monthly: v.optional(v.boolean()),
    source: v.string(),
    /** It was stored while differential backups were on, and so can be a base. */
    hasBlockHashes: v.optional(v.boolean()),
    /** The member that ran the job. */
    takenBy: v.optional(v.string()),
    bytes: v.number(),
    storedBytes: v.number(),
    damaged: v.boolean(),
    /** It counts as damaged because its base is damaged or missing. */
    baseDamaged: v.optional(v.boolean()),
    serverVersion: v.optional(v.string()),
    /** The tables whose rows it lacks. */
    excluded: v.optional(list(v.string())),
  })),
  lastDrill: v.nullable(v.object({
    endedAt: time,
    node: v.string(),
    ok: v.boolean(),
    seconds: v.number(),
    message: v.string(),
  })),
  /** Transactions after the newest backup that are not archived and that the primary's binary log lacks. */
  gap: v.string(),
  /** Transactions that stopped an applier. `current`: the newest point must replay it. */
  applierErrors: v.optional(
    list(v.object({ gtid: v.string(), message: v.string(), current: v.boolean() })),
  ),
  missingObjects: list(v.string()),
  /** The public keys that some data needs and the primary's key file lacks. */
  missingKeys: v.optional(list(v.string())),
  /** The newest point needs one of them. */
  keyReplaced: v.optional(v.boolean()),
  /** Set if another cluster has archived here at the same time. */
  shared: v.optional(v.object({ own: v.string(), other: v.string() })),
  /** The transactions that need no archiving any more, for the purge of binary logs. */
  covered: v.string(),
  /** Like `gap`, including older transactions. Other members archive them if their logs have them. */
  wanted: v.string(),
  /** The primary's gtid_purged, while `wanted` is not empty. */
  purged: v.string(),
});

export type Overview = Readonly<v.InferOutput<typeof overviewSchema>>;

export const repositoryStatusSchema = v.object({
  location: v.string(),
  /** Null until the leader has read the repository. */
  overview: v.nullable(overviewSchema),
  /** The age of the oldest committed transaction that is not archived; null without a leader. */
  lagSeconds: v.nullable(v.number()),
  /** Why archiving fails. */
  error: v.nullable(v.string()),
  /** The last run of retention and merging. */
  maintenance: v.optional(
    v.object({ error: v.nullable(v.string()), conditionalWrites: v.optional(v.boolean()) }),
  ),
  /** Why the last attempt at a backup failed. */
  lastBackupError: v.nullable(v.string()),
  nextBackupAt: v.nullable(time),
  /** A scheduled backup that is not in the repository yet was due at this time. */
  backupDueAt: v.nullable(time),
  /** Likewise for a restore drill. */
  drillDueAt: v.optional(v.nullable(time)),
  running: v.nullable(v.object({ node: v.string(), kind: jobKindSchema, job: v.number() })),
});

export type RepositoryStatus = Readonly<v.InferOutput<typeof repositoryStatusSchema>>;

/** With `checkNewest`, the leader first lists the objects of the newest backup. */
export const statusParamsSchema = v.nullish(v.object({
  checkNewest: v.optional(v.boolean()),
  /** Until there is a backup: opens a new repository, and looks for a finished job, in the background. */
  refresh: v.optional(v.boolean()),
}));

export const backupStatusSchema = v.object({
  /** Only with `checkNewest`: an object that the newest backup lacks, or null. */
  missingObject: v.optional(v.nullable(v.string())),
  /** Null if the node has no repository configured. */
  repository: v.nullable(repositoryStatusSchema),
  /** The leader's committed GTID set; null on other nodes. */
  committed: v.nullable(v.string()),
  /** Why this node cannot use the repository. The leader names the members that have none configured. */
  accessError: v.nullable(v.string()),
  /** This member's own settings. Only the response to `backup.status` has them. */
  retention: v.optional(
    v.object({ keepCount: v.number(), keepDays: v.number(), keepMonths: v.number() }),
  ),
});

export type BackupStatus = Readonly<v.InferOutput<typeof backupStatusSchema>>;

/** The part that every node status carries. */
export const repositorySummarySchema = v.object({
  /** The time of this report, from which ages are computed. */
  at: time,
  lagSeconds: v.nullable(v.number()),
  /** The repository has not been read, so null does not mean that there is no backup or drill. */
  unknown: v.exactOptional(v.boolean()),
  lastBackupAt: v.nullable(time),
  lastDrill: v.nullable(v.object({ endedAt: time, ok: v.boolean(), seconds: v.number() })),
});

export type RepositorySummary = Readonly<v.InferOutput<typeof repositorySummarySchema>>;

export const testParamsSchema = v.object({
  location: v.object({
    url: v.string(),
    s3Endpoint: v.string(),
    s3Region: v.string(),
    s3VirtualHosted: v.boolean(),
  }),
  /** The contents that replace those of the configured files. */
  files: v.partial(
    v.object({ keyFile: v.string(), s3CredentialsFile: v.string(), s3CaFile: v.string() }),
  ),
  create: v.boolean(),
  /** How long the repository may take to respond. */
  silenceMs: v.pipe(v.number(), v.minValue(1)),
});

export const testedSchema = v.object({
  /** The repository's ID; null if the location has none. */
  repository: v.nullable(v.string()),
  /** The location is the member's configured one, and the member has seen a repository there. */
  isInUse: v.boolean(),
});

export const startParamsSchema = v.object({
  kind: v.optional(jobKindSchema, "backup"),
  /** Rules out a differential backup. */
  full: v.optional(v.boolean()),
});
export type StartParams = Readonly<v.InferOutput<typeof startParamsSchema>>;
export const startedSchema = v.object({ node: v.string(), job: v.number() });
export type Started = Readonly<v.InferOutput<typeof startedSchema>>;

/** The parameters of the jobs "repository-backup" and "restore-drill". */
export const jobParamsSchema = v.object({
  /** The scheduled time, or the time of the request. */
  name: v.pipe(v.string(), v.regex(/^\d{4}-\d\d-\d\dT\d\d-\d\d-\d\dZ$/)),
  repository: v.string(),
  history: v.pipe(v.number(), v.safeInteger()),
  full: v.exactOptional(v.boolean()),
  /** The member to copy, if this one cannot copy itself. */
  donor: v.exactOptional(v.string()),
});

export type JobParams = Readonly<v.InferOutput<typeof jobParamsSchema>>;

export const jobNames = { backup: "repository-backup", drill: "restore-drill" } as const;
