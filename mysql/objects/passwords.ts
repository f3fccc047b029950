/** Tells an unlogged password change on the primary from times that have differed all along. */
import { compareKind, type Difference, type KindResult, type Pair } from "./compare.ts";
import type { Entry, ReadRequest } from "./read.ts";
import { keySeparator } from "./source.ts";

/** Compares the passwords of one replica and one primary repeatedly. */
export class PasswordComparison {
  /** For each bucket, the last checksum that both servers had. */
  readonly #agreed = new Map<number, number>();

  async compare(pair: Pair, known: readonly Difference[]): Promise<KindResult> {
    const checksums = { primary: new Map<number, number>(), replica: new Map<number, number>() };
    const accounts = new Map<string, Entry>();
    const recording = (side: keyof Pair) => async (request: ReadRequest) => {
      const reading = await pair[side](request);
      for (const entry of reading.entries) {
        if (request.buckets === null) checksums[side].set(entry.bucket, entry.checksum);
        else accounts.set(entry.id, entry);
      }
      return reading;
    };
    const recorded = { primary: recording("primary"), replica: recording("replica") };
    const result = await compareKind(recorded, "password", known);
    const unchanged = new Set<number | undefined>();
    for (const [bucket, checksum] of checksums.replica) {
      if (this.#agreed.get(bucket) === checksum) unchanged.add(bucket);
      if (checksums.primary.get(bucket) === checksum) this.#agreed.set(bucket, checksum);
    }
    const differences = result.differences.map((difference) => {
      const bucket = accounts.get(difference.key.join(keySeparator))?.bucket;
      return unchanged.has(bucket) ? { ...difference, setOnPrimary: true } : difference;
    });
    return { ...result, differences };
  }
}
