/** Exponential backoff. */

export interface Backoff {
  readonly firstMs: number;
  /** The default is no limit. */
  readonly maxMs?: number;
}

/** The pause that follows `earlier` pauses of the same series: each is twice as long as the last. */
export function backoffMs({ firstMs, maxMs = Infinity }: Backoff, earlier: number): number {
  return Math.min(firstMs * 2 ** earlier, maxMs);
}
