/** What a standby has stored about its own data. */
import { truncate } from "../../../../lib/text.ts";
import type { GtidSet } from "../../../../mysql/gtid.ts";
import { purposeUuid } from "../../../../mysql/sql/empty_transaction.ts";
import type { Access } from "../../../../raft/model/types.ts";
import { timeOf } from "../../../diagnosis/cluster/text.ts";
import { failedCheck, type Finding } from "../../../diagnosis/registry/finding.ts";
import type { Params } from "../../../schemas/methods.ts";
import type { AgentContext } from "../../context.ts";

export type DataNotes = Pick<Access, "diverged" | "dump" | "verified">;

const skipLengthMax = 200;

/** The UUIDs under which this cluster is known to have committed. */
export function ownOrigins({ store }: Pick<AgentContext, "store">): readonly string[] {
  const { membership, checked, origin } = store.current.durable;
  const known = [membership?.cluster ?? "", origin, ...checked.map((check) => check.origin)];
  return [...new Set([...known, ...membership?.access?.upstream?.own ?? []])].filter(Boolean);
}

/** What is known about the data. It stays in the record until a seed replaces the data. */
export function dataNotes({ diverged, dump, verified }: Partial<Access> = {}): DataNotes {
  return { ...diverged && { diverged }, ...dump && { dump }, ...verified && { verified } };
}

/** For data that is kept while it follows `addresses`. Equal rows prove nothing about another source. */
export function notesForSource(record: Partial<Access>, addresses: readonly string[]): DataNotes {
  const { verified, ...notes } = dataNotes(record);
  const stays = addresses.some((address) => record.upstream?.addresses.includes(address));
  const holds = verified && (stays || verified.result === "different");
  return { ...notes, ...holds && { verified } };
}

/** Whether kept data was loaded by hand. A source with this cluster's term markers has been its standby. */
export function isDump(record: Partial<Access>, cluster: string, source: GtidSet): boolean {
  return record.upstream === undefined && !source.sources.has(cluster);
}

/** The replicas are physical copies of the primary, so one that is down or delayed does not matter. */
export function provesDump(
  { partial, differing, uncompared }: Pick<
    Params<"site.verified">,
    "partial" | "differing" | "uncompared"
  >,
  primary: string,
): boolean {
  return !partial && differing.length === 0 && !uncompared.includes(primary);
}

/** It counts as a difference, which prevents a planned promotion. */
export function skipNote(action: string, date: number): DataNotes {
  return {
    verified: { result: "different", endedAt: date, skip: truncate(action, skipLengthMax) },
  };
}

/** Null if the stored result stays. Only a complete and equal result ends a known difference. */
export function verificationToStore(
  stored: Access["verified"],
  { result, partial, endedAt, startedAt = endedAt }: Pick<
    Params<"site.verified">,
    "result" | "partial" | "endedAt" | "startedAt"
  >,
) {
  if (result === "equal" && stored?.skip !== undefined && startedAt < stored.endedAt) return null;
  const verified = {
    result: partial && result === "equal" ? "incomplete" : result,
    endedAt,
  } as const;
  return stored === undefined || verified.result !== "incomplete" ? verified : null;
}

export function describeVerification({ verified }: Partial<Access> = {}): string {
  if (verified === undefined) {
    return 'warning: the rows were not compared with "xenon cluster verify --upstream"';
  }
  const time = timeOf(new Date(verified.endedAt).toISOString());
  if (verified.skip !== undefined) {
    return `All members may lack changes of the upstream, because the primary has ${verified.skip} (${time})`;
  }
  return `Last comparison with the upstream (${time}): ${verified.result}`;
}

/** The leader reports this for the cluster. */
export function differenceFindings(record: Partial<Access> = {}): readonly Finding[] {
  if (record.verified?.result !== "different") return [];
  const message = describeVerification(record).replace(/^./, (letter) => letter.toLowerCase());
  return [failedCheck("upstream_differs", message)];
}

/** The part of `gtids` that began elsewhere: the source has its UUID, which is not among `own`. */
export function foreignGtids(gtids: GtidSet, source: GtidSet, own: readonly string[]): GtidSet {
  const isForeign = (origin: string) => source.sources.has(origin) && !isOfOrigins(origin, own);
  return { sources: new Map([...gtids.sources].filter(([origin]) => isForeign(origin))) };
}

/** `source` is a UUID, possibly with a tag. */
export function isOfOrigins(source: string, origins: readonly string[]): boolean {
  return origins.some((uuid) => source.startsWith(uuid) || source === purposeUuid(uuid));
}
