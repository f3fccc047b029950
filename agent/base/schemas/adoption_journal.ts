/** What an unfinished adoption changed on this server. It is in the state file, so that the next agent can undo it. */
import * as v from "valibot";

export const journalSchema = v.object({
  /** The primary's settings before the adoption; null if they are unchanged. */
  semiSync: v.nullable(v.object({
    enabled: v.boolean(),
    waitForCount: v.number(),
    timeoutMs: v.number(),
    waitNoReplica: v.boolean(),
    waitPoint: v.string(),
  })),
  /** The replication threads may be stopped, for a change of the source. */
  restarting: v.boolean(),
  /** The server had no source before the adoption. */
  unverified: v.boolean(),
});

export type AdoptionJournal = v.InferOutput<typeof journalSchema>;

export const emptyJournal: AdoptionJournal = {
  semiSync: null,
  restarting: false,
  unverified: false,
};
