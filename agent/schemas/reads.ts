/** What agents tell each other about lag and the read address. */
import * as v from "valibot";
import type { DeepReadonly } from "../../lib/json.ts";

const name = v.pipe(v.string(), v.maxLength(300));
/** Null while it is unknown. */
const lagSeconds = v.nullable(v.number());

/**
 * How well a member can serve the read address, best first.
 *
 * - current: the primary, or a replica within half of the lag limit.
 * - behind: a replica within the limit.
 * - interrupted: the same, but it does not replicate at the moment. It may only keep the address.
 * - leaving: it keeps the address only until another member can take it.
 * - unusable: it must not have the address.
 */
const grade = v.picklist(["current", "behind", "interrupted", "leaving", "unusable"]);

/** The sender's own state. */
const reportSchema = v.object({
  /** Absent unless it replicates without a delay. */
  lagSeconds: v.exactOptional(lagSeconds),
  /** Absent without a read address. */
  offer: v.exactOptional(
    v.object({ address: name, grade, priority: v.number(), holds: v.boolean() }),
  ),
});

/** The leader's view. `number` orders the notices of one agent process, which `run` identifies. */
const noticeSchema = v.object({
  term: v.number(),
  run: v.number(),
  number: v.number(),
  leader: name,
  writable: v.boolean(),
  /** The last known end of its binary log, however old. */
  logEnd: v.nullable(v.string()),
  /** It is older than an election timeout, so the reported lags may be too low. */
  endIsOld: v.boolean(),
  /** The voter with the highest lag. */
  slowest: v.nullable(v.object({ id: name, lagSeconds })),
  /** With null, a member may keep the address, but none may take it. */
  holder: v.nullable(name),
  /** The member that was named before `holder`. */
  former: v.nullable(name),
});

/** Accompanies each heartbeat and its reply, and is also sent directly when the address moves. */
export const readsMessageSchema = v.object({
  from: name,
  report: reportSchema,
  notice: v.nullable(noticeSchema),
  /** The sender has just removed the address. */
  released: v.exactOptional(v.boolean()),
});

export type Grade = v.InferOutput<typeof grade>;
export type ReadsMessage = DeepReadonly<v.InferOutput<typeof readsMessageSchema>>;
export type ReadsReport = ReadsMessage["report"];
export type ReadsNotice = NonNullable<ReadsMessage["notice"]>;
export type Offer = NonNullable<ReadsReport["offer"]>;

export function withReads(envelope: unknown, reads: ReadsMessage): unknown {
  return Object.assign({ reads }, envelope);
}

/** Null if the envelope has none that this version can read. */
export function readsIn(envelope: unknown): ReadsMessage | null {
  const result = v.safeParse(attachmentSchema, envelope);
  return result.success ? result.output.reads : null;
}

const attachmentSchema = v.object({ reads: readsMessageSchema });
