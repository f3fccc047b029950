/** Records of the rewinds on this host. See rewind.ts. */
import * as v from "valibot";

/** One rewind. */
export interface RewindRecord {
  /** Local time in ISO format. */
  readonly at: string;
  readonly gtids: string;
  readonly transactions: number;
  /** A binary log with exactly these transactions, readable by `mysqlbinlog`. */
  readonly file: string;
  /** Replicas and readers outside the cluster that were connected shortly before. */
  readonly readers?: readonly string[];
}

export function readersWarning(readers: readonly string[]): string {
  return `these readers outside the cluster may hold the rewound transactions: ${
    readers.join(", ")
  }`;
}

export const rewindSchema = v.object({
  at: v.string(),
  gtids: v.string(),
  transactions: v.pipe(v.number(), v.safeInteger(), v.minValue(1)),
  file: v.string(),
  readers: v.exactOptional(v.array(v.string())),
});

/** Null if the text is not a valid record. */
export function readRewindRecord(text: string): RewindRecord | null {
  try {
    const result = v.safeParse(rewindSchema, JSON.parse(text));
    return result.success ? result.output : null;
  } catch {
    return null;
  }
}
