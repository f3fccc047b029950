/**
 * Each batch of an undo names its rows in a SAVEPOINT, which MySQL writes to the binary log. That record
 * commits with the rows, survives a failover and needs no table. It is a stored format. Pure.
 */

export interface NumberRange {
  readonly first: number;
  readonly last: number;
}

const rangesPerMarker = 100;

/** Joins consecutive numbers. */
export function rangesOf(numbers: readonly number[]): readonly NumberRange[] {
  const ranges: { first: number; last: number }[] = [];
  for (const number of Uint32Array.from(numbers).sort()) {
    const range = ranges.at(-1);
    if (range?.last === number - 1) range.last = number;
    else ranges.push({ first: number, last: number });
  }
  return ranges;
}

export function* markerStatements(gtid: string, numbers: readonly number[]): Generator<string> {
  const ranges = rangesOf(numbers).map(({ first, last }) => `${first}-${last}`);
  while (ranges.length > 0) {
    yield `SAVEPOINT \`xenon_undo:${gtid}:${ranges.splice(0, rangesPerMarker)}\``;
  }
}

/** Empty unless the logged statement is a marker for this transaction. */
export function markedRanges(gtid: string, sql: string): readonly NumberRange[] {
  const [, marked, ranges = ""] = /^SAVEPOINT [`"]xenon_undo:(.+):([\d,-]+)[`"]$/.exec(sql) ?? [];
  if (marked !== gtid) return [];
  return ranges.split(",").map((range) => {
    const [first = 0, last = 0] = range.split("-").map(Number);
    return { first, last };
  });
}
