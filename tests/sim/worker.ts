/** A worker of `main.ts`: runs batches of seeds and reports the results. */
import { profileNamed } from "./profiles.ts";
import { run } from "./world.ts";

/** Seeds from `from` on, `count` of them. */
export interface Batch {
  readonly from: number;
  readonly count: number;
  readonly profile: string;
}

/** The result of a batch, which ends at its first failing seed. */
export interface BatchResult {
  readonly seeds: number;
  readonly acknowledged: number;
  readonly leaders: number;
  readonly faults: number;
  readonly failed: number | null;
}

export function runBatch({ from, count, profile }: Batch): BatchResult {
  let acknowledged = 0;
  let leaders = 0;
  let faults = 0;
  for (let seed = from; seed < from + count; seed++) {
    const result = run(seed, profileNamed(profile));
    acknowledged += result.acknowledged;
    leaders += result.leaders;
    faults += result.faults.length;
    const seeds = seed - from + 1;
    if (result.violation !== null) return { seeds, acknowledged, leaders, faults, failed: seed };
  }
  return { seeds: count, acknowledged, leaders, faults, failed: null };
}

interface WorkerScope {
  onmessage: (event: MessageEvent<Batch>) => void;
  postMessage(result: BatchResult): void;
}

// Tests import this file as an ordinary module.
if ("WorkerGlobalScope" in globalThis) {
  const scope = globalThis as unknown as WorkerScope;
  scope.onmessage = ({ data }) => scope.postMessage(runBatch(data));
}
