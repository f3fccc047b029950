/** The results of `node.checkup` (the host checks) and `cluster.examine` (the preflight). */
import * as v from "valibot";
import { destinationSchema } from "./sender.ts";

/**
 * error: the host cannot be a member, or the next failover would fail. warning: a likely cause of
 * future problems. note: a recommendation. good: the check passed.
 */
export const severities = ["error", "warning", "note", "good"] as const;
export type Severity = typeof severities[number];

const textMax = 4_000;
const findingsMax = 256;
const text = v.pipe(v.string(), v.maxLength(textMax));

/** `thorough` adds the slow tests, for doctor. A switchover waits only a few seconds for the result. */
export const checkupParams = v.nullish(v.object({
  thorough: v.exactOptional(v.boolean()),
  /** False omits the scans of all tables. */
  scans: v.exactOptional(v.boolean()),
}));

export const diagnosticsSchema = v.object({
  /** The host's clock, in milliseconds since 1970. */
  date: v.number(),
  findings: v.pipe(
    v.array(v.object({
      severity: v.picklist(severities),
      /** A newer agent may report names that this one does not know. */
      name: text,
      about: text,
      sentence: text,
      fix: v.nullable(text),
      restart: v.boolean(),
    })),
    v.maxLength(findingsMax),
  ),
  /** See `comparedVariables`. */
  variables: v.record(v.string(), text),
  /** See `ClientKeys`. Absent if they could not be read. */
  clientKeys: v.exactOptional(v.object({ ca: v.nullable(text), rsa: v.nullable(text) })),
  /** Where this host receives XtraBackup streams; null if it uses the clone plugin. */
  destination: v.nullable(destinationSchema),
  /** Whether this host has the clone plugin. */
  canClone: v.boolean(),
});

export type Diagnostics = Readonly<v.InferOutput<typeof diagnosticsSchema>>;

export const proofSchema = v.object({
  unlike: v.array(v.object({ name: text, setting: text, sentence: text })),
  unreached: v.array(text),
  /** The entries of `unreached` that are a failed call to one node; absent if no call was made. */
  failedCalls: v.exactOptional(v.array(v.object({ node: text, message: text }))),
});
