/** The results of `node.checkup` (the host checks) and `cluster.examine` (the preflight). */
import * as v from "valibot";
import { destinationSchema } from "./sender.ts";
import { severities } from "./checks.ts";

const textMax = 4_000;
const findingsMax = 256;
const text = v.pipe(v.string(), v.maxLength(textMax));

export const checkupSchema = v.object({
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
      restart: v.optional(v.boolean(), false),
    })),
    v.maxLength(findingsMax),
  ),
  /** See `comparedVariables`. */
  variables: v.record(v.string(), text),
  /** Where this host receives XtraBackup streams; null if it uses the clone plugin. */
  destination: v.nullable(destinationSchema),
});

export type Checkup = Readonly<v.InferOutput<typeof checkupSchema>>;

export const proofSchema = v.object({
  unlike: v.array(v.object({ name: text, setting: text, sentence: text })),
  unreached: v.array(text),
});
