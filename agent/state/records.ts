/**
 * What the commit record and the heard record have gained since the state file was written. They grow
 * every second under writes, and the state file is large if there are many server UUIDs. This small
 * file applies only to the state file whose checksum it names, so the two need no atomic update.
 */
import * as v from "valibot";
import type { Durable, Position } from "../../raft/model/types.ts";
import { gtidPositions, position } from "../schemas/positions.ts";
import { decodeState, encodeState } from "./codec.ts";

const recordKeys = ["committed", "heard"] as const;

export type RecordKey = typeof recordKeys[number];

/** A state file on disk. */
export interface WrittenState {
  readonly durable: Durable;
  /** Of the file's text. */
  readonly checksum: string;
}

const recordsSchema = v.object({
  state: v.string(),
  added: v.record(v.picklist(recordKeys), v.string()),
});

type Records = v.InferOutput<typeof recordsSchema>;

export function recordsPath(statePath: string): string {
  return `${statePath}.records`;
}

/** Null if a record is new, removed or has lost transactions, which only the state file can express. */
export function encodeRecords(written: WrittenState, durable: Durable): string | null {
  const added: Record<string, Position> = {};
  for (const key of recordKeys) {
    const before = written.durable[key];
    const now = durable[key];
    if (before === now) continue;
    if (before === undefined || now === undefined || !gtidPositions.contains(now, before)) {
      return null;
    }
    added[key] = gtidPositions.subtract(now, before);
  }
  return encodeState({ state: written.checksum, added });
}

/** Null if the file does not exist. */
export function decodeRecords(text: string | null): Records | "damaged" | null {
  if (text === null) return null;
  const decoded = decodeState(text);
  const read = v.safeParse(recordsSchema, decoded.kind === "intact" && decoded.payload);
  return read.success ? read.output : "damaged";
}

export function applyRecords(
  { durable, checksum }: WrittenState,
  records: Records | null,
): Durable {
  if (records?.state !== checksum) return durable;
  return recordKeys.reduce((result, key) => {
    const before = durable[key];
    const added = records.added[key];
    if (before === undefined || added === undefined) return result;
    return { ...result, [key]: gtidPositions.union(before, position(added)) };
  }, durable);
}
