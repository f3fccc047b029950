/** Parameters and results of the RPC methods for one agent's configuration, log, history and rewinds. */
import * as v from "valibot";
import { disturbancesSchema, eventsSchema, readRecords } from "./history.ts";
import { grantSchema } from "./join.ts";
import { type DeepReadonly, parseJson } from "../../lib/json.ts";

export function readersWarning(readers: readonly string[]): string {
  const names = readers.join(", ");
  return `these readers outside the cluster may hold the rewound transactions: ${names}`;
}

export const rewindSchema = v.object({
  /** Local time in ISO format. */
  at: v.string(),
  gtids: v.string(),
  transactions: v.pipe(v.number(), v.safeInteger(), v.minValue(1)),
  /** A binary log with exactly these transactions, readable by `mysqlbinlog`. */
  file: v.string(),
  /** Replicas and readers outside the cluster that were connected shortly before. */
  readers: v.exactOptional(v.array(v.string())),
});

export type RewindRecord = DeepReadonly<v.InferOutput<typeof rewindSchema>>;

/** Null if the text is not a valid record. */
export function readRewindRecord(text: string): RewindRecord | null {
  const result = v.safeParse(rewindSchema, parseJson(text));
  return result.success ? result.output : null;
}

const listMax = 1_000;
const text = v.pipe(v.string(), v.maxLength(10_000));
const count = v.pipe(v.number(), v.safeInteger(), v.minValue(0));
const value = v.nullable(v.union([text, v.number(), v.boolean()]));

/** Entries of a kind that only a newer agent knows are dropped. */
export const historySchema = v.object({
  parts: v.pipe(v.array(v.unknown()), v.readonly(), v.transform((parts) => readRecords(parts))),
  disturbances: disturbancesSchema,
  events: eventsSchema,
});

export const rewindsSchema = v.object({ taken: v.array(rewindSchema) });

const instant = v.pipe(v.string(), v.regex(/^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z$/));

export const logParams = v.object({ since: instant, until: instant });

export const logPageSchema = v.object({
  /** `time` is ISO 8601 in UTC by this host's clock, as at the start of the line. */
  lines: v.pipe(v.array(v.object({ time: v.string(), line: v.string() })), v.readonly()),
  /** The node's clock at the time of the reply. */
  now: v.string(),
  /** If requested lines were dropped, the time from which the result is complete. */
  forgotBefore: v.nullable(v.string()),
});

export type LogPage = DeepReadonly<v.InferOutput<typeof logPageSchema>>;
export type KeptLine = LogPage["lines"][number];

export const settingsSchema = v.object({
  settings: v.pipe(
    v.array(v.object({
      section: text,
      key: text,
      value,
      origin: v.picklist(["file", "derived", "default"]),
    })),
    v.maxLength(listMax),
    v.readonly(),
  ),
});

/** If `findings` contains a problem, no setting was changed. */
export const reloadedSchema = v.object({
  path: text,
  findings: v.pipe(
    v.array(v.object({
      severity: v.picklist(["problem", "warning"]),
      line: count,
      column: count,
      key: text,
      sentence: text,
    })),
    v.maxLength(listMax),
    v.readonly(),
  ),
  changes: v.pipe(
    v.array(v.object({ key: text, from: value, to: value, effect: text })),
    v.maxLength(listMax),
    v.readonly(),
  ),
});

export type Reloaded = v.InferOutput<typeof reloadedSchema>;

/** With `write` false the setting is only checked. */
export const setParams = v.object({
  key: v.pipe(v.string(), v.maxLength(200)),
  value: v.pipe(v.string(), v.maxLength(4096)),
  write: v.boolean(),
});

/** `effect` is when the setting applies; a newer agent may know more values. */
export const setSchema = v.object({
  path: text,
  key: text,
  from: value,
  to: value,
  effect: text,
  written: v.boolean(),
});

export type SettingAnswer = v.InferOutput<typeof setSchema>;

/** Part of what a new host inherits. With `write` false it is only checked. */
export const configureParams = v.object({
  settings: v.optional(grantSchema.entries.settings, {}),
  files: v.optional(grantSchema.entries.files, {}),
  write: v.boolean(),
});

export const configuredSchema = v.object({
  /** The keys whose value or file differed. */
  changed: v.array(text),
  /** Those of them that had a value; absent after a write. */
  replaced: v.optional(v.array(text), []),
  /** Where each file is on that host, by its key. */
  paths: v.record(v.string(), text),
});

export const switchParams = v.object({
  name: v.picklist(["monitor", "purgeBinlog", "checkSemiSync"]),
  on: v.boolean(),
});

/** Each URL without its secret parts, and why delivery failed. */
export const webhookTestSchema = v.object({
  tried: v.pipe(v.array(v.object({ url: text, because: v.nullable(text) })), v.readonly()),
});

export type WebhookTestResults = v.InferOutput<typeof webhookTestSchema>["tried"];

/** A value is null while it is unknown. */
export const sampleSchema = v.object({
  /** Milliseconds since 1970. */
  at: v.number(),
  lagSeconds: v.nullable(v.number()),
  /** Committed on a primary, applied on a replica. */
  transactionsPerSecond: v.nullable(v.number()),
});

export type Sample = Readonly<v.InferOutput<typeof sampleSchema>>;

/** Keeps a list of the virtual IP's connections within the size limit of an RPC request. */
export const connectionsMax = 10_000;

const port = v.pipe(v.number(), v.integer(), v.minValue(1), v.maxValue(65_535));

export type ClientConnection = [clientAddress: string, clientPort: number, serverPort: number];

export const connectionsParams = v.object({
  connections: v.pipe(
    v.array(v.tuple([v.pipe(v.string(), v.ip()), port, port])),
    v.maxLength(connectionsMax),
  ),
});

/** Connection attempts to one member. A gap is a series of unanswered ones. */
const linkRoundSchema = v.object({
  to: v.string(),
  sent: v.number(),
  lost: v.number(),
  gaps: v.number(),
});
export const linkRoundsSchema = v.object({
  rounds: v.pipe(v.array(linkRoundSchema), v.readonly()),
});
export type LinkRound = v.InferOutput<typeof linkRoundSchema>;
